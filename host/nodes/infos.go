// SPDX-License-Identifier: Apache-2.0

package nodes

import (
	"math/bits"
	"slices"
	"unsafe"

	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/framework"
)

// infoTable finds slots by the addresses of node infos, which don't move: each look-up at Filter and
// Score begins here. Neighbours in memory share an entry, so that the table stays in the processor's
// cache. [measured: with an entry per node a cycle takes a tenth longer, and Go's map is slower still]
type infoTable struct {
	shift   uint
	entries []infoEntry    // a power of two of them, at least twice as many as are used
	alive   []fwk.NodeInfo // so that no other gets one of their addresses
}

// infoEntry is a block of memory with room for blockInfos infos. It fills a cache line.
type infoEntry struct {
	block uintptr
	slots [blockInfos]uint32 // 1 + slot
}

const blockInfos = 14

// placeOf is where an info is in memory. No two have the same place, since they don't overlap.
func placeOf(info *framework.NodeInfo) (block, at uintptr) {
	n := uintptr(unsafe.Pointer(info)) / unsafe.Sizeof(*info)
	return n / blockInfos, n % blockInfos
}

func newInfoTable(list []fwk.NodeInfo, slots []uint32) infoTable {
	blocks := map[uintptr]bool{}
	for _, ni := range list {
		info, _ := ni.(*framework.NodeInfo)
		block, _ := placeOf(info)
		blocks[block] = true
	}
	size := bits.Len(uint(2*len(blocks) + 1))
	t := infoTable{64 - uint(size), make([]infoEntry, 1<<size), slices.Clone(list)}
	for i, ni := range list {
		if info, ok := ni.(*framework.NodeInfo); ok {
			block, at := placeOf(info)
			e := t.find(block)
			e.block, e.slots[at] = block, slots[i]+1
		}
	}
	return t
}

// find is where a block is, or where there is room for it.
func (t *infoTable) find(block uintptr) *infoEntry {
	const golden = 0x9e3779b97f4a7c15
	for at := uint64(block) * golden >> (t.shift & 63); ; at++ {
		if e := &t.entries[at&uint64(len(t.entries)-1)]; e.block == block || e.block == 0 {
			return e
		}
	}
}
