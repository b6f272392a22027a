// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"fmt"
	"runtime"
	"slices"
	"testing"
	"testing/synctest"

	v1 "k8s.io/api/core/v1"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/framework"
	st "k8s.io/kubernetes/pkg/scheduler/testing"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/hosttest"
	"github.com/berth-scheduler/berth/host/run"
	"github.com/berth-scheduler/berth/host/run/runtest"
)

// fullSets is a framework that rejects each pod, and has one answer about each set of nodes.
type fullSets struct {
	framework.Framework
	node, set *fwk.Status
}

func (f fullSets) RunFilterPluginsWithNominatedPods(context.Context, fwk.CycleState, *v1.Pod, fwk.NodeInfo) *fwk.Status {
	return f.node
}

func (f fullSets) RunPlacementFeasiblePlugins(context.Context, fwk.PlacementCycleState, fwk.PodGroupInfo, framework.PlacementProgress) *fwk.Status {
	return f.set
}

// Rejected pods count where the scheduler keeps them: in sets that fit. On a full cluster, a group can still preempt.
func TestRejectedInSets(t *testing.T) {
	const sets, pods, nodes = 24, 256, 7 * 64 // a pod counts 8 times, so 16 sets reach the limit
	for code, want := range map[fwk.Code]int{fwk.Success: 16, fwk.Wait: sets} {
		h, _, _ := testHost(runtest.Entry(runtest.Version(t, "p", "", abi.GeneratePlacements)))
		f := &wrapped{Framework: fullSets{node: fwk.NewStatus(fwk.Unschedulable), set: fwk.NewStatus(code)}, cycles: &h.cycles, way: &way{largePods: &h.largePods}}
		group, list, tried := framework.NewCycleState(), hosttest.Nodes("n"), 0
		inGroup := func() *framework.CycleState {
			state := framework.NewCycleState()
			state.SetPodGroupSchedulingCycle(group)
			return state
		}
		goesOn := func(name string, remaining int) bool {
			info := &framework.PodGroupInfo{Name: name, PodGroup: st.MakePodGroup().Obj(), UnscheduledPods: slices.Repeat([]*v1.Pod{hosttest.Pod("p")}, pods)}
			return f.RunPlacementFeasiblePlugins(t.Context(), inGroup(), info, framework.PlacementProgress{Remaining: remaining}).Code() == code
		}
		first := h.cycles.Begin(inGroup(), "berth", hosttest.Pod("first"), list)
		first.Proposed(first.Policies[0], "g", nil)
		for ; tried < sets && goesOn("g", pods); tried++ {
			for i := range pods {
				state, pod := inGroup(), hosttest.Pod(fmt.Sprint(i))
				h.cycles.Begin(state, "berth", pod, list)
				for range nodes {
					f.RunFilterPluginsWithNominatedPods(t.Context(), state, pod, list[0])
				}
			}
			goesOn("g", 0)
		}
		if tried != want || (first.CutShort() == nil) != (want == sets) || !goesOn("sibling", pods) {
			t.Errorf("%s: want %d sets for a limit of %d and one for a sibling, got %d, %v", code, want, run.MaxPlaced, tried, first.CutShort())
		}
		h.cycles.End()
	}
}

// Each node can be one of kube-scheduler's own sets. Only the memory that stays in use counts.
func TestFittingSets(t *testing.T) {
	const sets, bytes = 20, maxSetBytes / 8
	policy := []*run.Entry{{Name: "any"}}
	for name, c := range map[string]struct {
		code       fwk.Code
		policies   []*run.Entry
		keeps, all bool
	}{
		"large results":    {fwk.Success, policy, true, false},
		"much garbage":     {fwk.Success, policy, false, true},
		"no set fits":      {fwk.Wait, policy, true, true},
		"without policies": {fwk.Success, nil, true, true},
	} {
		h, _, _ := testHost(c.policies...)
		f, state := &wrapped{Framework: fullSets{set: fwk.NewStatus(c.code)}, cycles: &h.cycles}, framework.NewCycleState()
		state.SetPodGroupSchedulingCycle(framework.NewCycleState())
		info := &framework.PodGroupInfo{PodGroup: st.MakePodGroup().Obj(), UnscheduledPods: []*v1.Pod{hosttest.Pod("p")}}
		var results [][]byte
		synctest.Test(t, func(t *testing.T) {
			for len(results) < sets && f.RunPlacementFeasiblePlugins(t.Context(), state, info, framework.PlacementProgress{Remaining: 1}).Code() == c.code {
				synctest.Wait() // for the first measurement
				if !c.keeps {
					clear(results)
				}
				results = append(results, make([]byte, bytes))
				runtime.GC()
				f.RunPlacementFeasiblePlugins(t.Context(), state, info, framework.PlacementProgress{})
			}
		})
		if tried := len(results); c.all != (tried == sets) || tried*bytes < maxSetBytes {
			t.Errorf("%s: want all %d sets tried: %t, got %d", name, sets, c.all, tried)
		}
	}
}
