// SPDX-License-Identifier: Apache-2.0

// Package nodes numbers the nodes of the scheduler's snapshot.
package nodes

import (
	"iter"
	"math/bits"
	"slices"

	"k8s.io/apimachinery/pkg/util/sets"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/framework"
)

// Index gives each node of the snapshot a slot that it keeps while it
// exists, and remembers where it stands in the framework's list. All policies
// share it. It changes only at the start of a serial cycle; in between any
// goroutine may read it.
type Index struct {
	slots map[string]uint32
	infos infoTable // of list
	names []string  // by slot; "" is free
	pos   []int32   // by slot: place in list
	free  []uint32
	list  []fwk.NodeInfo
	at    []uint32 // by place in list: slot
}

// Update takes the list that the framework passed to PreFilter. The framework
// passes the same slice until a node comes or goes, so most calls do nothing.
// It returns the slots of nodes that are gone.
func (x *Index) Update(list []fwk.NodeInfo) (gone []uint32) {
	if len(list) == len(x.list) && (len(list) == 0 || &list[0] == &x.list[0]) {
		return nil
	}
	if x.slots == nil {
		x.slots = make(map[string]uint32, len(list))
	}
	x.list, x.at = list, make([]uint32, len(list))
	for i := range x.pos {
		x.pos[i] = -1
	}
	for i, ni := range list {
		name := ni.Node().Name
		slot, ok := x.slots[name]
		if !ok {
			slot = x.take(name)
		}
		x.pos[slot], x.at[i] = int32(i), slot
	}
	x.infos = newInfoTable(list, x.at, len(x.names))
	for name, slot := range x.slots {
		if x.pos[slot] < 0 {
			delete(x.slots, name)
			x.names[slot] = ""
			x.free = append(x.free, slot)
			gone = append(gone, slot)
		}
	}
	return gone
}

func (x *Index) take(name string) uint32 {
	var slot uint32
	if n := len(x.free); n > 0 {
		slot = x.free[n-1]
		x.free = x.free[:n-1]
		x.names[slot] = name
	} else {
		slot = uint32(len(x.names))
		x.names = append(x.names, name)
		x.pos = append(x.pos, -1)
	}
	x.slots[name] = slot
	return slot
}

// Slot finds a node by name.
func (x *Index) Slot(name string) (uint32, bool) {
	s, ok := x.slots[name]
	return s, ok
}

// Places are where nodes stand in the list, in its order. It is not nil.
func (x *Index) Places(names sets.Set[string]) []int32 {
	named := make([]uint64, len(x.list)/64+1) // [measured] sorting thousands of places takes longer than finding them
	for name := range names {
		if slot, ok := x.slots[name]; ok {
			named[x.pos[slot]/64] |= 1 << (x.pos[slot] % 64)
		}
	}
	places := make([]int32, 0, len(names))
	for i, word := range named {
		for ; word != 0; word &= word - 1 {
			places = append(places, int32(64*i+bits.TrailingZeros64(word)))
		}
	}
	return places
}

// SlotOf finds the slot of exactly this node info: one from the list of
// this cycle, not a modified copy of it.
func (x *Index) SlotOf(ni fwk.NodeInfo) (uint32, bool) {
	slot, _, ok := x.Find(ni)
	return slot, ok
}

// Find is SlotOf with the node's generation.
func (x *Index) Find(ni fwk.NodeInfo) (slot uint32, generation int64, ok bool) {
	if info, ok := ni.(*framework.NodeInfo); ok && len(x.infos.entries) > 0 {
		if n := *x.infos.find(info); n != 0 {
			return n - 1, info.Generation, true
		}
	}
	slot, ok = x.byName(ni)
	return slot, ni.GetGeneration(), ok
}

func (x *Index) byName(ni fwk.NodeInfo) (uint32, bool) {
	slot, ok := x.slots[ni.Node().Name]
	if !ok {
		return 0, false
	}
	p := x.pos[slot]
	return slot, p >= 0 && x.list[p] == ni
}

// Copied says whether nodes are copies of those in the list, as while another
// plugin takes pods away from them to look for victims.
func (x *Index) Copied(nodes []fwk.NodeInfo) bool {
	if len(nodes) == 0 {
		return false
	}
	slot, ok := x.slots[nodes[0].Node().Name]
	return ok && x.list[x.pos[slot]] != nodes[0]
}

// Names is a copy of the nodes' names by slot. That of a free one is "".
func (x *Index) Names() []string { return slices.Clone(x.names) }

// Slots is how many slots there are, free ones included.
func (x *Index) Slots() int { return len(x.names) }

// Nodes is how many nodes there are in the list.
func (x *Index) Nodes() int { return len(x.list) }

// At is the node at a place in the list, and its slot.
func (x *Index) At(place int32) (uint32, fwk.NodeInfo) { return x.at[place], x.list[place] }

// In is the node that has a slot.
func (x *Index) In(slot uint32) fwk.NodeInfo { return x.list[x.pos[slot]] }

// Behind are up to n other nodes that follow a slot's in the list, with their slots. Behind the last comes the first.
func (x *Index) Behind(slot uint32, n int) iter.Seq2[uint32, fwk.NodeInfo] {
	return func(yield func(uint32, fwk.NodeInfo) bool) {
		place := int(x.pos[slot])
		for range min(n, len(x.list)-1) {
			if place++; place == len(x.list) {
				place = 0
			}
			if !yield(x.at[place], x.list[place]) {
				return
			}
		}
	}
}

// Place is where a node stands in the list, -1 if it doesn't.
func (x *Index) Place(ni fwk.NodeInfo) int32 {
	if slot, ok := x.slots[ni.Node().Name]; ok {
		return x.pos[slot]
	}
	return -1
}
