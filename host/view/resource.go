// SPDX-License-Identifier: Apache-2.0

package view

import (
	"cmp"
	"encoding/binary"
	"slices"

	v1 "k8s.io/api/core/v1"
	fwk "k8s.io/kube-scheduler/framework"
	schedutil "k8s.io/kubernetes/pkg/scheduler/util"

	"github.com/berth-scheduler/berth/abi"
)

// amount is what one source says of a resource: column is where its row takes
// it.
type amount struct {
	name   string
	column int
	value  int64
	keep   bool // the row stays even if all its columns are 0
}

// row is a resource with its columns.
type row struct {
	name   string
	id     uint32
	keep   bool
	values [4]int64
}

func (r *row) take(a *amount) { r.name, r.values[a.column], r.keep = a.name, a.value, r.keep || a.keep }

func (r *row) shown() bool { return r.keep || r.values != [4]int64{} }

func (e *Encoder) add(column int, name v1.ResourceName, value int64, keep bool) {
	e.amounts = append(e.amounts, amount{string(name), column, value, keep})
}

// addCounted adds what the scheduler counts, all but the number of pods. With
// keep, cpu, memory and ephemeral-storage get a row in any case.
func (e *Encoder) addCounted(column int, r fwk.Resource, keep bool) {
	e.add(column, v1.ResourceCPU, r.GetMilliCPU(), keep)
	e.add(column, v1.ResourceMemory, r.GetMemory(), keep)
	e.add(column, v1.ResourceEphemeralStorage, r.GetEphemeralStorage(), keep)
	for name, v := range r.GetScalarResources() {
		e.add(column, name, v, false)
	}
}

// addList adds a list of quantities, of the resources that the scheduler counts
// or, with all, of every one.
func (e *Encoder) addList(column int, list v1.ResourceList, counted fwk.Resource, all bool) {
	for name, q := range list {
		if all || countable(name, counted) {
			e.add(column, name, Unit(name, &q), all)
		}
	}
}

// countable says whether the scheduler counts a resource. The names that
// counted holds are known to be; for others it takes a slow check of the name.
func countable(name v1.ResourceName, counted fwk.Resource) bool {
	switch name {
	case v1.ResourceCPU, v1.ResourceMemory, v1.ResourceEphemeralStorage, v1.ResourcePods:
		return true
	}
	if _, ok := counted.GetScalarResources()[name]; ok {
		return true
	}
	return schedutil.IsScalarResourceName(name)
}

// merge makes rows of the amounts, sorted by name id, and forgets the amounts.
// Rows of zeros are left out, for the scheduler keeps some from pods that are
// gone. The rows are in scratch memory, good until the next call.
func (e *Encoder) merge() []row {
	var sums [usualResources]row
	others := e.amounts[:0]
	for i := range e.amounts {
		a := &e.amounts[i]
		if at := usual(a.name); at >= 0 {
			sums[at].take(a)
		} else {
			others = append(others, *a)
		}
	}
	rows := e.rows[:0]
	for i := range sums {
		if sums[i].shown() {
			rows = append(rows, sums[i])
		}
	}
	if len(others) > 0 {
		rows = withOthers(rows, others)
	}
	for i := range rows { // new names are interned in their order
		rows[i].id = e.resourceID(rows[i].name)
	}
	e.amounts, e.rows = e.amounts[:0], rows
	slices.SortFunc(rows, func(a, b row) int { return cmp.Compare(a.id, b.id) })
	return rows
}

// withOthers adds the rows of resources that aren't the usual ones, and sorts all by name.
func withOthers(rows []row, others []amount) []row {
	slices.SortFunc(others, func(a, b amount) int { return cmp.Compare(a.name, b.name) })
	for i := 0; i < len(others); {
		var r row
		for name := others[i].name; i < len(others) && others[i].name == name; i++ {
			r.take(&others[i])
		}
		if r.shown() {
			rows = append(rows, r)
		}
	}
	slices.SortFunc(rows, func(a, b row) int { return cmp.Compare(a.name, b.name) })
	return rows
}

// usualResources is how many resources all nodes have. To sort their names and look them up took half
// of the time for a node that got a pod.
const usualResources = 4

// usual is the place of a resource among them, by name; -1 for any other.
func usual(name string) int {
	switch v1.ResourceName(name) {
	case v1.ResourceCPU:
		return 0
	case v1.ResourceEphemeralStorage:
		return 1
	case v1.ResourceMemory:
		return 2
	case v1.ResourcePods:
		return 3
	}
	return -1
}

func (e *Encoder) resourceID(name string) uint32 {
	i := usual(name)
	if i < 0 {
		return e.id(name)
	}
	if e.usualIDs[i] == 0 {
		e.usualIDs[i] = e.id(name)
	}
	return e.usualIDs[i]
}

// quantityList writes the amounts' first column as a list of quantities at.
func (e *Encoder) quantityList(at uint32) {
	rows := e.merge()
	off := e.w.list(at, len(rows), abi.QuantitySize)
	for i := range rows {
		e.w.u32(off+abi.QuantityName, rows[i].id)
		e.w.i64(off+abi.QuantityValue, rows[i].values[0])
		off += abi.QuantitySize
	}
}

func (e *Encoder) nodeResources(ni fwk.NodeInfo) {
	const allocatable, capacity, requested, nonZero = 0, 1, 2, 3
	have, used, least := ni.GetAllocatable(), ni.GetRequested(), ni.GetNonZeroRequested()
	if len(used.GetScalarResources()) == 0 && e.usualAgain(used, least, len(ni.GetPods())) {
		return
	}
	e.addCounted(allocatable, have, true)
	e.add(allocatable, v1.ResourcePods, int64(have.GetAllowedPodNumber()), true)
	if e.addOffered(requested, used, have); !e.addStrays(requested, used, have) {
		e.addStraysByNamespace(requested, ni)
	}
	e.add(requested, v1.ResourcePods, int64(len(ni.GetPods())), true)
	e.addList(capacity, ni.Node().Status.Capacity, have, false)
	rows := e.merge()
	off := e.listSection(abi.NodeResources, len(rows), abi.NodeResourceSize)
	for i := range rows {
		v := &rows[i].values
		v[nonZero] = v[requested]
		switch v1.ResourceName(rows[i].name) {
		case v1.ResourceCPU:
			v[nonZero] = least.GetMilliCPU()
		case v1.ResourceMemory:
			v[nonZero] = least.GetMemory()
		}
		e.w.u32(off+abi.NodeResourceName, rows[i].id)
		e.w.i64(off+abi.NodeResourceAllocatable, v[allocatable])
		e.w.i64(off+abi.NodeResourceCapacity, v[capacity])
		e.w.i64(off+abi.NodeResourceRequested, v[requested])
		e.w.i64(off+abi.NodeResourceNonZeroRequested, v[nonZero])
		off += abi.NodeResourceSize
	}
}

// usualAgain writes the resources of a node by its last record, if that has only the usual ones. Each
// policy does this for each pod that is placed. [measured: view_sync_ns]
func (e *Encoder) usualAgain(used, least fwk.Resource, pods int) bool {
	if e.last == nil {
		return false
	}
	le := binary.LittleEndian
	list := e.last[le.Uint32(e.last[abi.RecordTable+4*abi.NodeResources:]):]
	if le.Uint32(list[abi.ListCount:]) != usualResources {
		return false
	}
	off := e.listSection(abi.NodeResources, usualResources, abi.NodeResourceSize)
	copy(e.w.from(off), list[abi.ListEntries:])
	requested := [usualResources]int64{used.GetMilliCPU(), used.GetEphemeralStorage(), used.GetMemory(), int64(pods)}
	nonZero := [usualResources]int64{least.GetMilliCPU(), requested[1], least.GetMemory(), requested[3]}
	for row := range uint32(usualResources) {
		at := row * abi.NodeResourceSize
		i := slices.Index(e.usualIDs[:], le.Uint32(list[abi.ListEntries+at+abi.NodeResourceName:]))
		e.w.i64(off+at+abi.NodeResourceRequested, requested[i])
		e.w.i64(off+at+abi.NodeResourceNonZeroRequested, nonZero[i])
	}
	return true
}

// addOffered is addCounted of the resources that a node has.
func (e *Encoder) addOffered(column int, used, have fwk.Resource) {
	e.add(column, v1.ResourceCPU, used.GetMilliCPU(), false)
	e.add(column, v1.ResourceMemory, used.GetMemory(), false)
	e.add(column, v1.ResourceEphemeralStorage, used.GetEphemeralStorage(), false)
	for name := range have.GetScalarResources() {
		e.add(column, name, used.GetScalarResources()[name], false)
	}
}

// addLeast adds what a pod takes of its node. That is shown in any case, or the pod would escape every quota.
func (e *Encoder) addLeast(pod *v1.Pod, total, have fwk.Resource) {
	e.addOffered(podRequest, total, have)
	if needs := fewNeeds(pod, total); needs != nil {
		e.addStrays(podRequest, needs, have)
	}
}

// The columns of a pod's resources.
const podRequest, podNonZero, podLimit, podOverhead = 0, 1, 2, 3

func (e *Encoder) podResources(pod *v1.Pod, total fwk.PodResource, limits func(*v1.Pod) v1.ResourceList) {
	e.addCounted(podRequest, total.Resource, false)
	e.addLimits(podLimit, pod, total.Resource, limits)
	e.addList(podOverhead, pod.Spec.Overhead, total.Resource, false)
	e.podAmounts(total)
}

// podAmounts writes the amounts as a pod's resources.
func (e *Encoder) podAmounts(total fwk.PodResource) {
	e.add(podNonZero, v1.ResourceCPU, total.Non0CPU, true)
	e.add(podNonZero, v1.ResourceMemory, total.Non0Mem, true)
	rows := e.merge()
	off := e.listSection(abi.PodResources, len(rows), abi.PodResourceSize)
	for i := range rows {
		v := &rows[i].values
		if n := v1.ResourceName(rows[i].name); n != v1.ResourceCPU && n != v1.ResourceMemory {
			v[podNonZero] = v[podRequest]
		}
		e.w.u32(off+abi.PodResourceName, rows[i].id)
		e.w.i64(off+abi.PodResourceRequest, v[podRequest])
		e.w.i64(off+abi.PodResourceNonZeroRequest, v[podNonZero])
		e.w.i64(off+abi.PodResourceLimit, v[podLimit])
		e.w.i64(off+abi.PodResourceOverhead, v[podOverhead])
		off += abi.PodResourceSize
	}
}
