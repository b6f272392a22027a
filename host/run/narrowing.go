// SPDX-License-Identifier: Apache-2.0

package run

import (
	"cmp"
	"fmt"
	"slices"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	fwk "k8s.io/kube-scheduler/framework"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/guest"
)

// PreFilter begins a cycle, and asks the policies that implement pre_filter. It is Skip when
// no policy has anything to filter.
func (x *Cycles) PreFilter(state fwk.CycleState, profile string, pod *v1.Pod, nodes []fwk.NodeInfo) (*fwk.PreFilterResult, *fwk.Status) {
	cs := x.Begin(state, profile, pod, nodes)
	if x.world.Closed.Load() {
		return nil, fwk.AsStatus(ErrClosed)
	}
	if cs == nil {
		return nil, fwk.NewStatus(fwk.Skip)
	}
	var (
		allowed  sets.Set[string] // nil is all
		narrowed []string         // who narrowed it
		rejected *fwk.Status
		filters  bool
	)
	for i, cp := range cs.Policies {
		if cp.Blocked != nil {
			rejected = cmp.Or(rejected, cs.Refuse(cp, cp.Blocked.Clone()))
			continue
		}
		status, set := cs.preFilter(i, nodes)
		switch {
		case status.Code() == fwk.UnschedulableAndUnresolvable:
			return nil, cs.Refuse(cp, status)
		case status.Code() == fwk.Unschedulable:
			rejected = cmp.Or(rejected, cs.Refuse(cp, status))
		case status != nil:
			return nil, status
		}
		if set != nil {
			narrowed = append(narrowed, cp.Name)
			cs.Cycles.Refused(cs.Cycle, cp) // what lets it take other nodes may help, too
			allowed = narrow(allowed, set)
		}
		if cp.failed.Load() != nil { // or nodes that it accepted earlier would pass, also with Fail at Filter
			cp.forget()
		}
		if cp.shuns() {
			cs.shunning, filters = append(cs.shunning, cp), true
		}
		filters = filters || (!cp.skip && (cp.Points[abi.Filter] || cp.Points[abi.AddPod] || cp.Points[abi.RemovePod]))
	}
	if allowed != nil {
		cs.Order, cs.narrowed = cs.World.Index.Places(allowed), narrowed
		for _, place := range slices.Backward(cs.Order) { // so that it grows once
			cs.within.SetBit(&cs.within, int(place), 1)
		}
	}
	if cs.Rejected = rejected != nil; cs.Rejected {
		return nil, rejected
	}
	if cs.joint = x.joints.of(cs.Cycle); cs.apart == len(cs.Policies) && len(cs.shunning) == 0 && allowed == nil {
		cs.whole = cs.joint
	}
	if allowed == nil && !filters {
		return nil, fwk.NewStatus(fwk.Skip)
	}
	if allowed == nil {
		return nil, nil
	}
	if len(allowed) == 0 {
		return nil, fwk.NewStatus(fwk.UnschedulableAndUnresolvable, fmt.Sprintf("no node is in the sets of the policies %v together", narrowed))
	}
	return &fwk.PreFilterResult{NodeNames: allowed}, nil
}

// outside is the status of a node that PreFilter left out, else nil. The scheduler tries such a node all the
// same if the pod is nominated to it, and preempts there if another policy rejected the pod in PreFilter.
func (c *Cycle) outside(ni fwk.NodeInfo) *fwk.Status {
	if c.narrowed == nil {
		return nil
	}
	if place := c.World.Index.Place(ni); place >= 0 && c.within.Bit(int(place)) == 1 {
		return nil
	}
	return fwk.NewStatus(fwk.UnschedulableAndUnresolvable, fmt.Sprintf("the node isn't in the sets of the policies %v together", c.narrowed))
}

// preFilter asks one policy: in one call, or about each node. The set of nodes is nil if it
// doesn't narrow it.
func (cs *CycleState) preFilter(i int, nodes []fwk.NodeInfo) (_ *fwk.Status, set sets.Set[string]) {
	cp := cs.Policies[i]
	cp.prepared = true
	status := cs.Ask(i, abi.PreFilter, func(t *Talk) (*fwk.Status, error) {
		var err error
		if t.chunked[abi.PreFilter] {
			set, err = narrowInPhases(t, nodes)
		} else if err = t.call(&guest.Call{}); err == nil {
			set = listed(t)
		}
		if err != nil {
			set = nil
			return nil, err
		}
		verdict := cp.brief(t.Result.Verdict)
		if len(t.Result.Verdicts) > 0 && verdict.Code != abi.Error { // rejected at a node: preemption mustn't go on with half of a state
			*t.state, cp.prepared = 0, false
		}
		switch {
		case verdict.Code == abi.Success:
			return nil, nil
		case verdict.Code == abi.Skip, t.Cp.ForgivesError(abi.PreFilter, verdict):
			cp.skip, cp.out = true, verdict.Code == abi.Error && !cp.needed(InCycles)
			return nil, nil
		case verdict.Code != abi.Error && *t.state == 0:
			cp.rejected = &verdict
		}
		return Status(verdict), nil
	})
	if status != nil || cp.skip {
		set = nil
	}
	return status, set
}

// listed is the set of nodes that the last answer has; nil is all. Names of no node would
// read as "all nodes" further on.
func listed(t *Talk) sets.Set[string] {
	if !t.Result.ListSet {
		return nil
	}
	names := make(sets.Set[string], min(len(t.Result.List), t.scene.World.Index.Nodes()))
	for _, name := range t.Result.List {
		if _, ok := t.scene.World.Index.Slot(name); ok {
			names.Insert(name)
		}
	}
	return names
}

// narrowInPhases shows the policy every node. The set is what all its answers leave.
func narrowInPhases(t *Talk, nodes []fwk.NodeInfo) (set sets.Set[string], _ error) {
	left, out := sets.New[string](), false
	err := t.InPhases(nodes, nil, func(part []fwk.NodeInfo) error {
		if by := listed(t); by != nil {
			set = narrow(set, by)
		}
		for i, ni := range part {
			if t.Result.Verdicts[i].Code == abi.Skip {
				out = true
			} else {
				left.Insert(ni.Node().Name)
			}
		}
		return nil
	})
	if out {
		set = narrow(set, left)
	}
	return set, err
}

// narrow is what two sets of nodes have in common; a nil set is all nodes.
func narrow(set, by sets.Set[string]) sets.Set[string] {
	if set == nil {
		return by
	}
	return set.Intersection(by)
}

// Change tells the policies that a pod is taken to be on a node, or to have left it. Without
// the point a policy's verdicts for this state are asked anew.
func (cs *CycleState) Change(p abi.Point, pod fwk.PodInfo, ni fwk.NodeInfo, by int) *fwk.Status {
	if cs == nil {
		return nil
	}
	return cs.reprieve.changed(cs, pod, p == abi.AddPod, cs.changeEach(p, pod, ni, by))
}

func (cs *CycleState) changeEach(p abi.Point, pod fwk.PodInfo, ni fwk.NodeInfo, by int) *fwk.Status {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	cs.changes(p, ni.Node().Name)
	cs.changed, cs.whole = true, nil
	cs.note(pod.GetPod(), ni, by)
	for i, cp := range cs.Policies {
		if cp.skip || cp.rejected != nil { // there is no state to change; Filter says so
			continue
		}
		if cp.avoids.hide(p, pod.GetPod()) {
			if p == abi.RemovePod && cp.Points[p] && !cp.Ignores(p, nil) { // else a pod that it protects would be evicted
				cp.Unsettle()
				return fwk.NewStatus(fwk.Error, cp.Name+": "+avoidedReason)
			}
			continue
		}
		if f := cp.failed.Load(); f != nil && (cp.filters || f.Strict) { // preemption would take Filter's errors for a need to evict more
			if s := cp.OnFault(abi.Filter, f); s != nil {
				return s
			}
		}
		if s := cs.Ask(i, p, func(t *Talk) (*fwk.Status, error) { return t.change(pod, ni) }); s != nil {
			return s
		}
	}
	return nil
}
