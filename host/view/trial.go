// SPDX-License-Identifier: Apache-2.0

package view

import (
	"encoding/binary"
	"slices"

	v1 "k8s.io/api/core/v1"
	fwk "k8s.io/kube-scheduler/framework"
)

// Preemption shows a node once for each pod that it might spare, and tenants decide how long their
// pods take to encode. The lists of these pods are therefore encoded once, and then copied.

// maxTried is how many lists are kept: those of 16 nodes of 300 pods, which are tried at once.
const maxTried = 16 * 300 * 3

// listOf names a list of a pod by its field in abi.NodePod.
type listOf struct {
	pod   *v1.Pod
	field uint32
}

// Trial is Node for one that may be shown many times, with more or fewer pods. The Encoder keeps
// its pods until EndTrials, and they must not be changed meanwhile.
func (e *Encoder) Trial(dst []byte, ni fwk.NodeInfo) ([]byte, error) {
	if e.tried == nil || len(e.tried) > maxTried {
		e.tried = map[listOf][]byte{}
	}
	e.trying = true
	defer func() { e.trying = false }()
	return e.Node(dst, ni)
}

// EndTrials lets go of the pods of all trials.
func (e *Encoder) EndTrials() { e.tried, e.moved = nil, nil }

// maxMovedBytes is the room for the records of pods that trials add or remove.
const maxMovedBytes = 4 << 20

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

// podList has write fill a field of the entry at off with a list that holds no offsets.
func (e *Encoder) podList(pod *v1.Pod, off, field, stride uint32, write func(at uint32)) {
	at, key := off+field, listOf{pod, field}
	if !e.trying {
		write(at)
		return
	}
	if list, ok := e.tried[key]; ok {
		first := e.w.list(at, len(list)/int(stride), stride)
		copy(e.w.b[e.w.base+int(first):], list)
		return
	}
	if write(at); !e.overflows() {
		entries := binary.LittleEndian.Uint32(e.w.b[e.w.base+int(at)+4:])
		e.tried[key] = slices.Clone(e.w.b[len(e.w.b)-int(entries*stride):])
	}
}
