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
	in.given += uint64(s.len)
	return NodeRef{s.ptr, s.len, slot, 0, s.version}
}

// SetNode makes slot hold a record under a version, which is not 0 and stands
// for these bytes alone. Where there is no room for that, the view is good for the next call only.
func (in *Instance) SetNode(slotIndex uint32, version uint64, record []byte) (NodeRef, error) {
	for int(slotIndex) >= len(in.slots) {
		in.slots = append(in.slots, slot{})
	}
	s := &in.slots[slotIndex]
	s.version = 0
	if size := uint32(len(record)); size > s.cap && in.opts.HostBytes > 0 && !in.heap.has(size, in.opts.HostBytes/12*5) {
		in.DropNode(slotIndex)
		return in.PassNode(slotIndex, version, record)
	}
	if err := in.place(abi.Filter, &s.region, record); err != nil {
		return NodeRef{}, err
	}
	s.len, s.version = uint32(len(record)), version
	return in.Ref(slotIndex), nil
}

// PassNode is SetNode for the next call only. Version 0 is a modified copy.
func (in *Instance) PassNode(slotIndex uint32, version uint64, record []byte) (NodeRef, error) {
	ptr, err := in.pass(record)
	ref := NodeRef{ptr, uint32(len(record)), slotIndex, 0, version}
	if version == 0 {
		ref.flags = abi.NodeRefScratch
	}
	return ref, err
}

// passing is room for the views of one call, in blocks that hold the largest one. Tenants decide how
// large views are. Dropping some to make room for others would leave gaps that fit none.
type passing struct {
	small  region // for views of the usual size, which then need no block
	taken  uint32 // of it
	blocks []region
	block  int    // that is being filled
	used   uint32 // of it
}

const (
	smallBytes  = 64 * PaidView
	blockBytes  = 1 << 20
	usualBlocks = 2 // for a call that ends at Enough
)

// pass writes a view for the next call.
func (in *Instance) pass(record []byte) (ptr uint32, _ error) {
	p, size := &in.passing, uint32(len(record)+7)&^7
	if p.taken+size <= smallBytes {
		if err := in.heap.grow(&p.small, smallBytes); err != nil {
			return 0, in.memoryFault(abi.Filter, err)
		}
		ptr = p.small.ptr + p.taken
		p.taken, in.given = p.taken+size, in.given+uint64(size)
		return ptr, in.write(abi.Filter, ptr, record)
	}
	if p.used+size > blockBytes {
		p.block, p.used = p.block+1, 0
	}
	most := max(in.opts.HostBytes/3, usualBlocks*blockBytes)
	if !in.heap.has(blockBytes, in.opts.HostBytes) {
		most = uint64(max(len(p.blocks), usualBlocks)) * blockBytes
	}
	if size > blockBytes || uint64(p.block)*blockBytes >= most {
		in.EndTurn()
		return 0, Unfit(fmt.Errorf("data of the nodes of one call: want at most %d bytes, got more", most))
	}
	if p.block == len(p.blocks) {
		r, err := in.heap.get(blockBytes)
		if err != nil {
			return 0, in.memoryFault(abi.Filter, err)
		}
		p.blocks = append(p.blocks, r)
	}
	ptr = p.blocks[p.block].ptr + p.used
	p.used, in.given = p.used+size, in.given+uint64(size)
	return ptr, in.write(abi.Filter, ptr, record)
}

// Enough says that the next call should be about no more nodes.
func (in *Instance) Enough() bool { return in.given > blockBytes }

// EndTurn lets go of the views of a call. Call does it, so this is for one that isn't made.
func (in *Instance) EndTurn() {
	in.given, in.passing.taken, in.passing.block, in.passing.used = 0, 0, 0, 0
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
