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

// podLists are the labels, requests and limits of a pod on a node. They hold no offsets, so any record can have a copy.
type podLists struct {
	bytes [len(podListFields)][]byte
	whole bool // an incomplete pod stays so until it changes
}

var podListFields = [...]struct{ at, stride uint32 }{
	{abi.NodePodLabels, abi.PairSize}, {abi.NodePodRequests, abi.QuantitySize}, {abi.NodePodLimits, abi.QuantitySize},
}

// listsOf are those of an entry, within its record.
func listsOf(record, entry []byte) (l podLists) {
	le := binary.LittleEndian
	for i, f := range podListFields {
		l.bytes[i] = record[le.Uint32(entry[f.at:]):][:le.Uint32(entry[f.at+4:])*f.stride]
	}
	l.whole = le.Uint32(entry[abi.NodePodFlags:])&abi.NodePodIncomplete == 0
	return l
}

// putLists writes a pod's lists for the entry at off, and says whether they are whole. They are copied if they are known.
func (e *Encoder) putLists(off uint32, pi fwk.PodInfo, have fwk.Resource) bool {
	var l podLists
	var known bool
	if e.trying { // a trial has no last record, and nobody keeps its stamps
		l, known = e.tried[pi.GetPod()]
	} else if entry := e.entryBefore(pi.GetPod()); entry != nil {
		l, known = listsOf(e.last, entry), true
	}
	if !known || e.full { // the table had no room even for its namespace
		whole := e.encodeLists(off, pi, have)
		e.keepTried(pi.GetPod(), off, whole)
		return whole
	}
	for i, f := range podListFields {
		to := e.w.list(off+f.at, len(l.bytes[i])/int(f.stride), f.stride)
		copy(e.w.b[e.w.base+int(to):], l.bytes[i])
	}
	return l.whole
}
