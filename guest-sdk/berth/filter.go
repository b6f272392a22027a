// SPDX-License-Identifier: Apache-2.0

package berth

import (
	"unsafe"

	"github.com/berth-scheduler/berth/abi"
)

// FilterPlugin says which nodes a pod may run on.
type FilterPlugin interface {
	// Filter answers for one node. Cycle state may only be read. The host asks
	// for several nodes in one call, in any order, and keeps the answers for the
	// cycle.
	Filter(c *Cycle, pod Pod, node Node) *Status
}

func (g *guest) filter(f frame) bool {
	f.items(abi.VerdictSize)
	pod := f.pod()
	plugin, n := g.plugin.filter, f.nodes()
	ref, verdict := at(u32(f.at, abi.FrameNodesPtr)), unsafe.Add(f.result, abi.ResultSize)
	readLoad = false
	for range n {
		if s := plugin.Filter(&g.cycle, pod, Node{at(u32(ref, abi.NodeRefPtr))}); s != nil {
			s.verdict(verdict)
		} else {
			setU32(verdict, abi.VerdictCode, uint32(abi.Success))
		}
		ref, verdict = unsafe.Add(ref, abi.NodeRefSize), unsafe.Add(verdict, abi.VerdictSize)
	}
	if !readLoad {
		setU32(f.result, abi.ResultFlags, abi.ResultStatic)
	}
	f.done(nil)
	return true
}
