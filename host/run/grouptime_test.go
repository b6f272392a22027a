// SPDX-License-Identifier: Apache-2.0

package run

import (
	"slices"
	"strings"
	"testing"
	"time"

	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/framework"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/hosttest"
)

func TestGroupTime(t *testing.T) {
	for name, c := range map[string]struct {
		fields            string
		took              time.Duration
		preempts          bool
		rejected, ignored bool
	}{
		"in time":              {took: GroupTime + 2*MemberTime},
		"Fail":                 {took: GroupTime + 3*MemberTime, rejected: true},
		"Ignore":               {fields: "failurePolicy: Ignore", took: time.Hour, ignored: true},
		"Ignore in preemption": {fields: "failurePolicy: Ignore", took: time.Hour, preempts: true, rejected: true},
	} {
		t.Run(name, func(t *testing.T) {
			x := newCluster(t, settings{nodes: 3, wasm: impurePools, policies: 2, fields: c.fields})
			try := func(group *framework.CycleState, pod string) (*CycleState, *fwk.Status) {
				state := groupState(group)
				_, status := x.plugin.PreFilter(t.Context(), state, hosttest.ClusterPod("a", pod), x.nodes)
				return StateOf(state), status
			}
			group := framework.NewCycleState()
			cs, _ := try(group, "first")
			if cs.Filter(x.nodes[0]); cs.Policies[0].inGroup.Load() == 0 {
				t.Fatal("want the policy's time counted")
			}
			cs.End()
			if cs.Policies[0].inGroup.Store(int64(c.took)); c.preempts {
				x.host.cycles.StartSimulation()
				group = framework.NewCycleState()
			}
			cs, status := try(group, "second")
			if strings.Contains(status.Message(), "too much time") != c.rejected || (len(cs.leftOut()) == 1) != c.ignored {
				t.Errorf("want rejected %t and ignored %t, got %v and %v", c.rejected, c.ignored, status, cs.leftOut())
			}
			if (cs.CutShort() != nil) != (c.rejected || c.ignored) || cs.Policies[len(cs.Policies)-1].Version != x.versions[1] {
				t.Errorf("want only the slow policy cut short, got %v", cs.CutShort())
			}
			if _, status = try(group, "third"); status.IsRejected() != c.rejected {
				t.Errorf("want no new time from further pods, got %v", status)
			}
			x.host.cycles.stage.simulating = false
			if cs, status = try(framework.NewCycleState(), "first"); status != nil || len(cs.Policies) != 2 {
				t.Errorf("want new time for the next attempt, got %v", status)
			}
			if x.host.cycles.End(); x.versions[0].Refs.Load() != 1 {
				t.Errorf("want the version released, got %d references", x.versions[0].Refs.Load())
			}
		})
	}
}

// A policy that proposes sets of nodes answers for all that is done on them, whatever its failure policy.
func TestProposedSets(t *testing.T) {
	for name, c := range map[string]struct {
		proposed bool
		ago      time.Duration
		want     int
	}{"kube-scheduler's": {false, 0, MaxPlaced + 1}, "many": {true, -time.Hour, MaxPlaced}, "slow": {true, time.Hour, 1}} {
		v := testVersion(t, "p", "failurePolicy: Ignore", abi.GeneratePlacements)
		h, _, _ := testHost(entryOf(v))
		group, pod, nodes, placed := framework.NewCycleState(), hosttest.Pod("p"), hosttest.Nodes("n"), 0
		for ; placed <= MaxPlaced; placed++ {
			state := groupState(group)
			if _, status := h.cycles.PreFilter(state, "berth", pod, nodes); strings.Contains(status.Message(), "too long to try") {
				break
			}
			cs := StateOf(state)
			if cs.assumed.Store(true); c.proposed && placed == 0 {
				cs.Proposed(cs.Policies[0], "g", nil)
				cs.group.time.proposal.at = time.Now().Add(-c.ago)
			}
		}
		sets := make([]*fwk.Placement, 100)
		for i := range sets {
			sets[i] = &fwk.Placement{}
		}
		again, next := slices.Clone(sets), h.cycles.Begin(groupState(framework.NewCycleState()), "berth", pod, nodes)
		if next.Proposed(next.Policies[0], "g", again); slices.Equal(again, sets) == c.proposed {
			t.Errorf("%s: want another order of the sets only after an attempt that was cut short", name)
		}
		if h.cycles.End(); placed != c.want {
			t.Errorf("%s: want %d pods placed, got %d", name, c.want, placed)
		}
	}
}
