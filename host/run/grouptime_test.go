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
			if cs.Filter(x.nodes[0]); cs.Policies[0].inGroup.all.Load() == 0 {
				t.Fatal("want the policy's time counted")
			}
			cs.End()
			if cs.Policies[0].inGroup.all.Store(int64(c.took)); c.preempts {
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
		proposed, off bool
		ago           time.Duration
		want          int
	}{
		"kube-scheduler's": {want: MaxPlaced + 1},
		"many":             {proposed: true, ago: -time.Hour, want: MaxPlaced},
		"slow":             {proposed: true, ago: time.Hour, want: 1},
		"off":              {proposed: true, off: true, ago: OffTime + time.Second, want: 1},
	} {
		v := testVersion(t, "p", "failurePolicy: Ignore", abi.GeneratePlacements)
		v.Suspended.Store(c.off)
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

// A group's attempt ends with a call of cycle_end for each simulated pod. Those after the limit aren't made.
func TestSlowEnds(t *testing.T) {
	for took, faults := range map[time.Duration]int{GroupTime - time.Second: 0, timeFor(1): 1} {
		x, group, got := newCluster(t, settings{nodes: 1, wasm: tolerantGuest}), framework.NewCycleState(), 0
		var cycles []*CycleState
		for range 3 {
			state := groupState(group)
			x.plugin.PreFilter(t.Context(), state, hosttest.Pod("p"), x.nodes)
			StateOf(state).assumed.Store(true)
			cycles = append(cycles, StateOf(state))
		}
		spent := &cycles[0].Policies[0].inGroup.ends
		spent.Store(int64(took))
		x.host.cycles.EndAttempt()
		for _, cs := range cycles {
			if got += cs.Policies[0].inSession.faults; !cs.Done.Load() {
				t.Errorf("after %s: want each cycle ended with the attempt", took)
			}
		}
		if dead := x.versions[0].own.inst.Dead(); got != faults || dead != (faults > 0) || spent.Load() == int64(took) {
			t.Errorf("after %s: want the time counted and %d faults that end the instance, got %d and ended %t", took, faults, got, dead)
		}
		if _, status := x.plugin.PreFilter(t.Context(), framework.NewCycleState(), hosttest.Pod("next"), x.nodes); !status.IsSuccess() && !status.IsSkip() {
			t.Errorf("after %s: want the next pod decided about, got %v", took, status)
		}
	}
}

// No cycle begins while a simulation is undone or carried out, so these calls need a limit of their own.
func TestLateCalls(t *testing.T) {
	for _, p := range []abi.Point{abi.Reserve, abi.Permit, abi.Unreserve} {
		x, group := neighbourhood(t, "Fail"), framework.NewCycleState()
		x.versions[0].Points[p] = true
		var cycles []*CycleState
		for range 4 {
			state := groupState(group)
			x.plugin.PreFilter(t.Context(), state, hosttest.PodOn("", "evil", "member", nil), x.nodes)
			cycles = append(cycles, StateOf(state))
		}
		calls, faults := 0, 0
		for i, cs := range cycles {
			status := cs.Ask(0, p, func(t *Talk) (*fwk.Status, error) {
				calls, t.counted = calls+1, t.counted.Add(-timeFor(1)-time.Second)
				return nil, nil
			})
			if faults += cs.Policies[0].inSession.faults; p != abi.Unreserve && strings.Contains(status.Message(), "for this pod group within") != (i >= 2) {
				t.Errorf("%s, call %d: want the limit named from the third call on, got %v", p, i+1, status)
			}
		}
		if dead := x.versions[0].own.inst.Dead(); calls != 2 || faults != 1 || !dead {
			t.Errorf("%s: want 2 calls and a fault that ends the instance, got %d, %d and ended %t", p, calls, faults, dead)
		}
		x.host.cycles.EndAttempt()
		x.mustSchedule(hosttest.PodOn("", "other", "next", nil), 20, 1)
	}
}

// In mode Shadow each policy has its own time, which is that of Judge.
func TestJudgeFreesStates(t *testing.T) {
	x := newCluster(t, settings{nodes: 1, wasm: tolerantGuest})
	cs := x.host.cycles.Begin(framework.NewCycleState(), x.plugin.profile, hosttest.Pod("p"), x.nodes)
	if said, _ := cs.Judge(0, x.nodes[0]); said != Agrees || cs.states[0] == 0 || cs.Policies[0].inSession.states {
		t.Errorf("want the state that was set freed already, got the judgement %d and the handle %d", said, cs.states[0])
	}
}

// A policy that is off ends the attempt, also with Ignore: its reservations and its part in a search for victims are gone.
func TestOffTimeInGroup(t *testing.T) {
	for _, p := range []abi.Point{abi.RemovePod, abi.Reserve, abi.Unreserve} {
		for off, want := range map[bool]int{false: 4, true: 2} {
			x, group := neighbourhood(t, "Ignore"), framework.NewCycleState()
			var cycles []*CycleState
			for range 4 {
				state := groupState(group)
				x.plugin.PreFilter(t.Context(), state, hosttest.PodOn("", "evil", "member", nil), x.nodes)
				cycles = append(cycles, StateOf(state))
			}
			v, calls := x.versions[0], 0
			v.Suspended.Store(off)
			var last *fwk.Status
			for _, cs := range cycles {
				last = cs.Ask(0, p, func(t *Talk) (*fwk.Status, error) {
					calls, t.counted = calls+1, t.counted.Add(-OffTime*2/3)
					return nil, nil
				})
			}
			if calls != want || strings.Contains(last.Message(), errOff.Error()) != off || v.own.inst.Dead() != off {
				t.Errorf("%s, off %t: want %d calls, got %d and %v", p, off, want, calls, last)
			}
			if v.Suspended.Store(false); off {
				x.host.cycles.EndAttempt()
				x.mustSchedule(hosttest.PodOn("", "other", "next", nil), 20, 1)
			}
		}
	}
}
