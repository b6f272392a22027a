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
// long the lists and terms of their pods take, so those of unchanged pods are copied from the last record.

// Stamps say which versions of pods a node's record has. They keep no pod in memory. Each policy has
// them for each node, so they take one word where no pods are read. [measured: BenchmarkMemory]
type Stamps struct{ kept *stamps }

type stamps struct {
	pods, terms []uint64 // for each entry of these sections
	crowd       int      // how many pods the node had when they were found to have no room; 0 if they have
}

// keep replaces them with a copy of s.
func (to *Stamps) keep(s *stamps) {
	if len(s.pods)+len(s.terms)+s.crowd == 0 {
		to.kept = nil
		return
	}
	if to.kept == nil {
		to.kept = new(stamps)
	}
	*to.kept = stamps{Refill(to.kept.pods, s.pods), Refill(to.kept.terms, s.terms), s.crowd}
}

// Refill copies a list into the room of one that is kept for a node. It takes new room unless this fits about: append would
// double the room, and keep it for ever after large pods have been on the node.
func Refill[T any](kept, list []T) []T {
	if len(list) > cap(kept) || cap(kept) > 2*len(list)+8 {
		kept = nil
	}
	return append(kept[:0], list...)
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

// entriesBefore stamps the next n entries of a section, which are those of a pod. It returns the last
// record from the pod's entries on; nil if it has none.
func (e *Encoder) entriesBefore(section uint32, pod *v1.Pod, n int) []byte {
	stamps, before := &e.stamps.pods, e.before.pods
	if section == abi.NodePodAffinity {
		stamps, before = &e.stamps.terms, e.before.terms
	}
	stamp := stampOf(pod)
	for range n {
		*stamps = append(*stamps, stamp)
	}
	if stamp == 0 {
		return nil
	}
	place := slices.Index(before[e.next:], stamp) // most pods keep their order
	if place >= 0 {
		place += e.next
	} else if place = slices.Index(before[:e.next], stamp); place < 0 {
		return nil
	}
	le := binary.LittleEndian
	list := e.last[le.Uint32(e.last[abi.RecordTable+4*section:]):]
	if place+n > int(le.Uint32(list[abi.ListCount:])) { // the section had no room
		return nil
	}
	e.next = place + n
	return list[abi.ListEntries+place*int(le.Uint32(list[abi.ListStride:])):]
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
	} else if entry := e.entriesBefore(abi.NodePods, pi.GetPod(), 1); entry != nil {
		l, known = listsOf(e.last, entry), true
	}
	if !known || e.full { // the table had no room even for its namespace
		whole := e.encodeLists(off, pi, have)
		e.keepTried(pi.GetPod(), off, whole)
		return whole
	}
	for i, f := range podListFields {
		to := e.w.list(off+f.at, len(l.bytes[i])/int(f.stride), f.stride)
		copy(e.w.from(to), l.bytes[i])
	}
	return l.whole
}

// putTerms is encodeTerms, or copies them if they are known.
func (e *Encoder) putTerms(off uint32, pod *v1.Pod, n int) bool {
	terms := e.entriesBefore(abi.NodePodAffinity, pod, n)
	if terms == nil {
		return e.encodeTerms(off, pod, n)
	}
	copy(e.w.from(off), terms[:n*abi.PodTermSize])
	for range n {
		e.copySelector(off + abi.PodTermSelector)
		e.copyList(off+abi.PodTermNamespaces, 4)
		e.copySelector(off + abi.PodTermNamespaceSelector)
		off += abi.PodTermSize
	}
	le := binary.LittleEndian // a term that had room names namespaces or selects them
	return le.Uint32(terms[abi.PodTermNamespaces:])|le.Uint32(terms[abi.PodTermNamespaceSelector+abi.SelectorKind:]) != 0
}

func (e *Encoder) copySelector(at uint32) {
	off, n := e.copyList(at+abi.SelectorRequirements, abi.RequirementSize)
	for i := range n {
		e.copyList(off+i*abi.RequirementSize+abi.RequirementValues, 4)
	}
}

// copyList brings over the entries of the list at, which still points into the last record.
func (e *Encoder) copyList(at, stride uint32) (off, n uint32) {
	from, n := binary.LittleEndian.Uint32(e.w.from(at)), binary.LittleEndian.Uint32(e.w.from(at+4))
	off = e.w.list(at, int(n), stride)
	copy(e.w.from(off), e.last[from:][:n*stride])
	return off, n
}
