// SPDX-License-Identifier: Apache-2.0

package run

import (
	fwk "k8s.io/kube-scheduler/framework"

	"github.com/berth-scheduler/berth/abi"
)

// Judgement is what one policy by itself means for a pod that got a node.
type Judgement uint8

// Judgements.
const (
	Agrees      Judgement = iota
	RejectsPod            // on all nodes: the attempt would have ended
	RejectsNode           // that the pod got; others may do
	Blind                 // the policy wants to see more than the pod and this node, or the pod would be tried again
)

// Judge asks policy i about the cycle's pod and the only node of the cycle, as PreFilter and
// Filter do, faults included. reason is the policy's.
func (cs *CycleState) Judge(i int, ni fwk.NodeInfo) (_ Judgement, reason string) {
	cp := cs.Policies[i]
	if cp.Blocked != nil {
		return RejectsPod, cp.Blocked.Message()
	}
	if len(cp.Counts) > 0 || cp.Points[abi.PreFilter] && cp.chunked[abi.PreFilter] {
		return Blind, ""
	}
	defer cs.Part(i).finish()
	cs.World.Unseen.Store(false)
	status, nodes := cs.preFilter(i, []fwk.NodeInfo{ni})
	said := RejectsPod
	switch {
	case status != nil:
	case nodes != nil && !nodes.Has(ni.Node().Name):
		status, said = fwk.NewStatus(fwk.Unschedulable, cp.Name+": wants other nodes"), RejectsNode
	case !cp.skip && cp.filters:
		slot, _ := cs.World.Index.SlotOf(ni)
		if status = cs.filterBy(i, ni, slot, true); status.Code() != fwk.Error {
			said = RejectsNode
		}
	}
	switch {
	case cs.World.Unseen.Load(), Foreign(status):
		return Blind, ""
	case status == nil:
		return Agrees, ""
	}
	return said, status.Message()
}

// Clear ends the attempt, and forgets its nodes. They would keep their pods in memory until the next cycle.
func (x *Cycles) Clear() {
	defer x.mu.Unlock()
	s := x.lock()
	s.turn(nil, "", nil, nil)
	s.noteNodes(x.Active.Load(), nil, x.world.Clock())
	x.last.forget()
}

// finish frees the policy's states before the cycle ends, so that this counts as its own time.
func (x Part) finish() {
	t := x.talk(abi.Unreserve)
	defer t.end()
	t.freeStates()
	t.turn.states = false
}
