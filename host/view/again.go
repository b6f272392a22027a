// SPDX-License-Identifier: Apache-2.0

package view

import (
	"encoding/binary"
	"hash/maphash"
	"slices"

	v1 "k8s.io/api/core/v1"

	"github.com/berth-scheduler/berth/abi"
)

// When one pod of a node changes, the node is encoded again in the next attempt, whoever's that is. Tenants decide how
// long the lists of their pods take, so those of unchanged pods are copied from the last record.

// Stamps say which versions of pods a node's record has. They keep no pod in memory.
type Stamps struct {
	pods  []uint64 // in the record's order
	crowd int      // how many pods the node had when they were found to have no room; 0 if they have
}

// To try the pods of such a node again takes up to 50 ms. That is done when mustLeave have left, or few remain.
const mustLeave, fewPods = 32, 128

var stampSeed = maphash.MakeSeed()

// stampOf is 0 for a pod that isn't from an API server. The address tells the scheduler's copies apart.
func stampOf(pod *v1.Pod) uint64 {
	if pod.ResourceVersion == "" {
		return 0
	}
	return maphash.Comparable(stampSeed, pod) ^ maphash.Comparable(stampSeed, [2]string{string(pod.UID), pod.ResourceVersion})
}

// stillCrowded says whether so many pods are taken to have no room, without a try.
func (e *Encoder) stillCrowded(pods int) bool {
	return e.before.crowd > 0 && pods > max(e.before.crowd-mustLeave, fewPods)
}

// entryBefore stamps the next pod of a node, and returns its entry in the last record; nil if there is none.
func (e *Encoder) entryBefore(pod *v1.Pod) []byte {
	stamp, place := stampOf(pod), len(e.stamps.pods)
	if e.stamps.pods = append(e.stamps.pods, stamp); stamp == 0 {
		return nil
	}
	if place >= len(e.before.pods) || e.before.pods[place] != stamp {
		if place = slices.Index(e.before.pods, stamp); place < 0 {
			return nil
		}
	}
	le := binary.LittleEndian
	list := e.last[le.Uint32(e.last[abi.RecordTable+4*abi.NodePods:]):]
	if place >= int(le.Uint32(list[abi.ListCount:])) { // the section had no room
		return nil
	}
	return list[abi.ListEntries+place*abi.NodePodStructSize:]
}

// listsAgain is podLists by a pod's entry in the last record. An incomplete pod stays so until it changes.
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
