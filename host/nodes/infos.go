// SPDX-License-Identifier: Apache-2.0

package nodes

import (
	"math/bits"
	"unsafe"

	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/framework"
)

// infoTable finds slots by the addresses of node infos, which don't move: each look-up at Filter and
// Score begins here. Addresses aren't hashed, so that neighbours in memory share a line of the
// processor's cache. [measured: cycle_warm_us_5000]
type infoTable struct {
	entries []uint32              // 1 + slot. A power of two of them, of which few are used.
	infos   []*framework.NodeInfo // by slot. They stay alive, so no other gets one of their addresses.
}

func newInfoTable(list []fwk.NodeInfo, at []uint32, slots int) infoTable {
	t := infoTable{make([]uint32, 1<<bits.Len(uint(8*len(list)))), make([]*framework.NodeInfo, slots)}
	for i, ni := range list {
		if info, ok := ni.(*framework.NodeInfo); ok {
			*t.find(info), t.infos[at[i]] = at[i]+1, info
		}
	}
	return t
}

// find is the entry of an info, or else an empty one for it.
func (t *infoTable) find(info *framework.NodeInfo) *uint32 {
	const farAndOdd = 0x9e3779b1
	for at := uintptr(unsafe.Pointer(info)) / unsafe.Sizeof(*info); ; at += farAndOdd {
		if e := &t.entries[at&uintptr(len(t.entries)-1)]; *e == 0 || t.infos[*e-1] == info {
			return e
		}
	}
}
