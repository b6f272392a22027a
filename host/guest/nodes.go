// SPDX-License-Identifier: Apache-2.0

package guest

import (
	"fmt"

	"github.com/berth-scheduler/berth/abi"
)

// slot is the host's shadow of a resident view.
type slot struct {
	region
	len     uint32
	version uint64
	turn    int // of the call that it was last got ready for
}

// NodeRef refers to a node's view in the instance.
type NodeRef struct {
	ptr, len, slot, flags uint32
	version               uint64
}

// Version is that of the view, 0 in a scratch slot.
func (r NodeRef) Version() uint64 { return r.version }

// Resident says whether slot holds the view of this version.
func (in *Instance) Resident(slot uint32, version uint64) bool {
	return int(slot) < len(in.slots) && in.slots[slot].version == version && version != 0
}

// Ref refers to what slot holds.
func (in *Instance) Ref(slot uint32) NodeRef {
	s := &in.slots[slot]
	s.turn, in.given = in.turn, in.given+uint64(s.len)
	return NodeRef{s.ptr, s.len, slot, 0, s.version}
}

// SetNode makes slot hold a record under a version, which is not 0 and stands
// for these bytes alone.
func (in *Instance) SetNode(slotIndex uint32, version uint64, record []byte) (NodeRef, error) {
	for int(slotIndex) >= len(in.slots) {
		in.slots = append(in.slots, slot{})
	}
	s := &in.slots[slotIndex]
	s.version, s.turn = 0, in.turn
	if most := in.opts.HostBytes; most > 0 && in.heap.used+uint64(len(record)) > most {
		in.makeRoom(most / 8 * 7)
	}
	if most := in.opts.HostBytes; most > 0 && in.given > most/4*3 {
		in.endTurn()
		return NodeRef{}, Unfit(fmt.Errorf("views of the nodes of one call: want at most %d bytes, got more", most/4*3))
	}
	if err := in.place(abi.Filter, &s.region, record); err != nil {
		return NodeRef{}, err
	}
	if len(record) > slabSize {
		in.brief = append(in.brief, slotIndex)
	}
	s.len, s.version = uint32(len(record)), version
	return in.Ref(slotIndex), nil
}

// Enough says that the next call should be about no more nodes: tenants decide how large their
// views are.
func (in *Instance) Enough() bool { return in.opts.HostBytes > 0 && in.given > in.opts.HostBytes/48 }

// endTurn lets go of the views of a call. Very large ones don't stay: they would push out many
// others, and leave gaps that fit no other size.
func (in *Instance) endTurn() {
	for _, slot := range in.brief {
		in.DropNode(slot)
	}
	in.turn, in.given, in.brief = in.turn+1, 0, in.brief[:0]
}

// makeRoom drops views until the host uses no more than that, but none that the next
// call is about.
func (in *Instance) makeRoom(most uint64) {
	for range in.slots {
		if in.heap.used <= most {
			return
		}
		in.hand = (in.hand + 1) % len(in.slots)
		if in.slots[in.hand].turn != in.turn {
			in.DropNode(uint32(in.hand))
		}
	}
}

// Bloated says that the host has much more memory than it uses: sizes that come and go
// leave gaps. A new instance has none.
func (in *Instance) Bloated() bool {
	return in.opts.HostBytes > 0 && in.heap.total > in.opts.HostBytes/8*9
}

// DropNode frees a slot.
func (in *Instance) DropNode(slotIndex uint32) {
	if int(slotIndex) < len(in.slots) {
		in.heap.put(in.slots[slotIndex].region)
		in.slots[slotIndex] = slot{}
	}
}

// ScratchNode writes a modified copy of a node, good for the next call only.
// slotIndex is the slot of the node that it is a copy of.
func (in *Instance) ScratchNode(slotIndex uint32, record []byte) (NodeRef, error) {
	if err := in.place(abi.Filter, &in.scratch, record); err != nil {
		return NodeRef{}, err
	}
	return NodeRef{in.scratch.ptr, uint32(len(record)), slotIndex, abi.NodeRefScratch, 0}, nil
}
