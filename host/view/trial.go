// SPDX-License-Identifier: Apache-2.0

package view

import (
	"slices"

	v1 "k8s.io/api/core/v1"
	fwk "k8s.io/kube-scheduler/framework"
)

// Preemption shows a node once for each pod that it might spare, and tenants decide how long their
// pods take to encode. The lists of these pods are therefore encoded once, and then copied.

// maxTried is of how many pods the lists are kept: 16 nodes of 300 pods are tried at once.
const maxTried = 16 * 300

// Trial is Node for one that may be shown many times, with more or fewer pods. The Encoder keeps
// its pods until EndTrials, and they must not be changed meanwhile.
func (e *Encoder) Trial(dst []byte, ni fwk.NodeInfo) ([]byte, error) {
	if e.tried == nil || len(e.tried) > maxTried {
		e.tried = map[*v1.Pod]podLists{}
	}
	e.trying = true
	defer func() { e.trying = false }()
	return e.Node(dst, ni)
}

// EndTrials lets go of the pods of all trials.
func (e *Encoder) EndTrials() { e.tried, e.moved = nil, nil }

// maxMovedBytes is the room for the records of pods that trials add or remove.
const maxMovedBytes = 8 << 20

// keepMoved keeps a pod's record during trials. A search moves each pod several times.
func (e *Encoder) keepMoved(pod *v1.Pod, record []byte) {
	if e.tried == nil {
		return
	}
	if e.moved == nil || e.movedBytes > maxMovedBytes {
		e.moved, e.movedBytes = map[*v1.Pod][]byte{}, 0
	}
	e.moved[pod] = slices.Clone(record)
	e.movedBytes += len(record)
}

// keepTried keeps the lists of the entry at off during trials.
func (e *Encoder) keepTried(pod *v1.Pod, off uint32, whole bool) {
	if !e.trying || e.overflows() {
		return
	}
	record := e.w.b[e.w.base:]
	l := listsOf(record, record[off:])
	for i := range l.bytes {
		l.bytes[i] = slices.Clone(l.bytes[i])
	}
	l.whole = whole
	e.tried[pod] = l
}
