// SPDX-License-Identifier: Apache-2.0

package view

import (
	"encoding/binary"
	"hash/maphash"
	"slices"

	v1 "k8s.io/api/core/v1"
	fwk "k8s.io/kube-scheduler/framework"

	"github.com/berth-scheduler/berth/abi"
)

// When one pod of a node changes, the node is encoded again in the next attempt, whoever's that is. Tenants decide how
// long the lists of their pods take, so those of unchanged pods are copied from the last record.

// Stamps say which versions of pods a node's record has, in its order. They keep no pod in memory.
type Stamps []uint64

var stampSeed = maphash.MakeSeed()

// stampOf is 0 for a pod that isn't from an API server. The address tells the scheduler's copies apart.
func stampOf(pod *v1.Pod) uint64 {
	if pod.ResourceVersion == "" {
		return 0
	}
	return maphash.Comparable(stampSeed, pod) ^ maphash.Comparable(stampSeed, [2]string{string(pod.UID), pod.ResourceVersion})
}

// Stamps are those of the last node that was encoded. They are good until the next one.
func (e *Encoder) Stamps() Stamps { return e.stamps }

// entryBefore stamps the next pod of a node, and returns its entry in the last record; nil if there is none.
func (e *Encoder) entryBefore(pod *v1.Pod) []byte {
	stamp, place := stampOf(pod), len(e.stamps)
	if e.stamps = append(e.stamps, stamp); stamp == 0 || e.last == nil {
		return nil
	}
	if place >= len(e.before) || e.before[place] != stamp {
		place = slices.Index(e.before, stamp)
	}
	entries, n := e.podsBefore()
	if place < 0 || place >= n { // the section had no room
		return nil
	}
	return entries[place*abi.NodePodStructSize:]
}

func (e *Encoder) podsBefore() (entries []byte, n int) {
	list := e.last[binary.LittleEndian.Uint32(e.last[abi.RecordTable+4*abi.NodePods:]):]
	return list[abi.ListEntries:], int(binary.LittleEndian.Uint32(list[abi.ListCount:]))
}

// maxRetried is how many pods may be missing from the last record for the next one to try them again.
const maxRetried = 256

// stillCrowded says whether pods that had no room are taken to have none now. To find out takes up to 50 ms.
func (e *Encoder) stillCrowded(ni fwk.NodeInfo) bool {
	if e.last == nil || Incomplete(e.last)&(1<<abi.NodePods) == 0 {
		return false
	}
	_, shown := e.podsBefore()
	return len(ni.GetPods())-shown > maxRetried
}

// listsAgain is podLists by a pod's entry in the last record. Strings that had no room have none now either.
func (e *Encoder) listsAgain(off uint32, entry []byte) (whole bool) {
	le := binary.LittleEndian
	for _, l := range [...]struct{ field, stride uint32 }{
		{abi.NodePodLabels, abi.PairSize}, {abi.NodePodRequests, abi.QuantitySize}, {abi.NodePodLimits, abi.QuantitySize},
	} {
		from, n := le.Uint32(entry[l.field:]), le.Uint32(entry[l.field+4:])
		to := e.w.list(off+l.field, int(n), l.stride)
		copy(e.w.b[e.w.base+int(to):], e.last[from:from+n*l.stride])
	}
	return le.Uint32(entry[abi.NodePodFlags:])&abi.NodePodIncomplete == 0
}
