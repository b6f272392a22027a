// SPDX-License-Identifier: Apache-2.0

package guest

import (
	"encoding/binary"
	"fmt"

	"github.com/berth-scheduler/berth/abi"
)

// guestAlloc asks the guest for memory and checks what it answers.
func (in *Instance) guestAlloc(size uint32) (uint32, error) {
	stack := [1]uint64{uint64(size)}
	budget := min(in.opts.Budgets.Life, AllocFuel+uint64(size))
	if err := in.chore(in.alloc, stack[:], budget, abi.Describe); err != nil {
		return 0, err
	}
	ptr := uint32(stack[0])
	switch end := uint64(ptr) + uint64(size); {
	case ptr == 0 || ptr%8 != 0:
		return 0, fmt.Errorf("alloc(%d): want an 8-aligned address, got %d", size, ptr)
	case end > uint64(in.mem.Size()):
		return 0, fmt.Errorf("alloc(%d): want an address inside %d bytes, got %d", size, in.mem.Size(), ptr)
	case in.heap.overlaps(ptr, size):
		return 0, fmt.Errorf("alloc(%d): address %d overlaps memory that alloc gave before", size, ptr)
	}
	return ptr, nil
}

// write copies b to guest memory at a place that the host owns.
func (in *Instance) write(p abi.Point, ptr uint32, b []byte) error {
	if !in.mem.Write(ptr, b) {
		return in.kill(p, Memory, fmt.Errorf("write %d bytes at %d: outside memory", len(b), ptr))
	}
	return nil
}

// own is guest memory at a place that the host owns, good until the guest runs.
func (in *Instance) own(p abi.Point, ptr, n uint32) ([]byte, error) {
	b, ok := in.mem.Read(ptr, n)
	if !ok {
		return nil, in.kill(p, Memory, fmt.Errorf("%d bytes at %d: outside memory", n, ptr))
	}
	return b, nil
}

// place makes r hold b and copies it there.
func (in *Instance) place(p abi.Point, r *region, b []byte) error {
	if err := in.heap.grow(r, uint32(len(b))); err != nil {
		return in.memoryFault(p, err)
	}
	return in.write(p, r.ptr, b)
}

// memoryFault is the fault for memory that the guest didn't give, unless the
// guest's alloc itself ended it.
func (in *Instance) memoryFault(p abi.Point, err error) error {
	if f, ok := AsFault(err); ok {
		return &Fault{Cause: f.Cause, Point: p, Err: fmt.Errorf("alloc: %w", f.Err), Output: f.Output}
	}
	return in.kill(p, Memory, err)
}

// indexGrowth is the step between the sizes of the index of strings. The last size holds the full table, and
// all that were left behind take a third of it. Tenants decide when the index grows.
const indexGrowth = 4

// textBlock is room for texts. It reuses a block that an earlier call needed for very large views, if there is one.
func (in *Instance) textBlock(size uint32) (region, error) {
	p := &in.passing
	if last := len(p.blocks) - 1; last >= max(p.block+1, usualBlocks) {
		r := p.blocks[last]
		p.blocks = p.blocks[:last]
		return r, nil
	}
	return in.heap.get(size)
}

// syncStrings appends to the guest's table what the host's has gained.
func (in *Instance) syncStrings(p abi.Point) error {
	n := uint32(in.opts.Strings.Len())
	have := uint32(len(in.shadow)) / abi.StringRefSize
	if have == n {
		return nil
	}
	block := uint32(16 << 10) // grows, because each alloc has its own budget
	for id := have; id < n; id++ {
		s := in.opts.Strings.Text(id)
		if in.text.cap-in.textLen < uint32(len(s)) {
			// The old block stays: its texts are in use for the instance's life.
			r, err := in.textBlock(max(block, uint32(len(s))))
			if err != nil {
				return in.memoryFault(p, err)
			}
			in.text, in.textLen, block = r, 0, min(2*block, blockBytes)
		}
		ptr := in.text.ptr + in.textLen
		if len(s) > 0 {
			if err := in.write(p, ptr, []byte(s)); err != nil {
				return err
			}
		}
		in.textLen += uint32(len(s))
		in.shadow = binary.LittleEndian.AppendUint32(in.shadow, ptr)
		in.shadow = binary.LittleEndian.AppendUint32(in.shadow, uint32(len(s)))
	}
	from := have * abi.StringRefSize
	if uint32(len(in.shadow)) > in.index.cap {
		size := max(n, uint32(in.opts.Strings.MaxLen()))
		for size/indexGrowth >= n {
			size /= indexGrowth
		}
		if err := in.heap.grow(&in.index, size*abi.StringRefSize); err != nil {
			return in.memoryFault(p, err)
		}
		from = 0
	}
	return in.write(p, in.index.ptr+from, in.shadow[from:])
}
