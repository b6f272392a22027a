// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/framework/plugins/volumebinding"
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

// spreading is a framework that proposes some sets. Each pod gets a state like that of a spread constraint on many domains.
type spreading struct {
	fullSets
	sets    int
	key     fwk.StateKey
	domains map[int]int
	results map[string][]byte
	nodes   []fwk.NodeInfo // of each set
	claims  *volumebinding.PodVolumeClaims
}

// spreadState also has fields of DynamicResources and VolumeBinding.
type spreadState struct {
	counts                            []map[int]int
	allocator                         any
	nodeAllocations, podVolumesByNode map[string][]byte
	podVolumeClaims                   *volumebinding.PodVolumeClaims
}

// unboundClaim is what VolumeBinding keeps of a pod with one claim of some size.
func unboundClaim(bytes int) *volumebinding.PodVolumeClaims {
	claims, claim := &volumebinding.PodVolumeClaims{}, &v1.PersistentVolumeClaim{Annotations: map[string]string{"a": strings.Repeat("x", bytes)}}
	fieldOf(reflect.ValueOf(claims), "unboundClaimsDelayBinding").Set(reflect.ValueOf([]*v1.PersistentVolumeClaim{claim}))
	return claims
}

func (s *spreadState) Clone() fwk.StateData { return s }

func (f spreading) RunPlacementGeneratePlugins(context.Context, fwk.PodGroupCycleState, fwk.PodGroupInfo, []fwk.NodeInfo) ([]*fwk.Placement, *fwk.Status) {
	return slices.Repeat([]*fwk.Placement{{Nodes: f.nodes}}, f.sets), nil
}

func (f spreading) RunPreFilterPlugins(_ context.Context, state fwk.CycleState, _ *v1.Pod) (*fwk.PreFilterResult, *fwk.Status, sets.Set[string]) {
	counts := slices.Repeat([]map[int]int{f.domains}, 1000)
	state.Write(f.key, &spreadState{counts, &spreadState{counts: counts}, f.results, f.results, f.claims})
	return nil, nil, nil
}

// Each node can be one of kube-scheduler's own sets. Beyond the limit, only better sets are kept.
func TestFittingSets(t *testing.T) {
	const pods, half = 4, maxSetBytes / 2 / 4 // of the limit for a set, per pod
	const domains = half/entryBytes/1000 + 1
	policy, room := []*run.Entry{{Name: "any"}}, []int{1, 1, 1, 3, 2, 3, 4, 4}
	better := []int{1, 1, 3, 4}
	for name, c := range map[string]struct {
		code                           fwk.Code
		policies                       []*run.Entry
		key                            fwk.StateKey
		bytes, domains, results, claim int
		kept                           []int
		tried                          int // pods
	}{
		"small pods":       {fwk.Success, policy, "", 0, 0, 0, 0, room, 32},
		"large pods":       {fwk.Success, policy, "", half, 0, 0, 0, better, 27},
		"many domains":     {fwk.Success, policy, "PreFilterPodTopologySpread", 0, domains, 0, 0, better, 27},
		"many devices":     {fwk.Success, policy, "DynamicResources", 0, domains, 0, 0, better, 27},
		"large claims":     {fwk.Success, policy, "DynamicResources", 0, 0, half, 0, better, 27},
		"shared volumes":   {fwk.Success, policy, "VolumeBinding", 0, 0, half, 0, room, 32},
		"unbound claims":   {fwk.Success, policy, "VolumeBinding", 0, 0, 0, half, better, 27},
		"huge states":      {fwk.Success, policy, "DynamicResources", 0, (maxBetterBytes/maxSetBytes + 1) * domains, 0, 0, []int{1, 3}, 16},
		"no set fits":      {fwk.Wait, policy, "", half, 0, 0, 0, nil, 32},
		"without policies": {fwk.Success, nil, "", half, 0, 0, 0, room, 32},
	} {
		h, _, _ := testHost(c.policies...)
		plugins := spreading{fullSets{set: fwk.NewStatus(c.code)}, len(room), c.key, map[int]int{}, map[string][]byte{"n": make([]byte, c.results)}, nil, unboundClaim(c.claim)}
		for i := range c.domains {
			plugins.domains[i] = 0
		}
		f, group, pod := &wrapped{Framework: plugins, cycles: &h.cycles, way: &way{world: &h.world, largePods: &h.largePods}}, framework.NewCycleState(), hosttest.Pod("p")
		inGroup := func() *framework.CycleState {
			state := framework.NewCycleState()
			state.SetPodGroupSchedulingCycle(group)
			return state
		}
		pod.Spec.Volumes = make([]v1.Volume, c.bytes/int(reflect.TypeFor[v1.Volume]().Size()))
		info := &framework.PodGroupInfo{PodGroup: st.MakePodGroup().Obj(), UnscheduledPods: slices.Repeat([]*v1.Pod{pod}, pods)}
		f.RunPlacementGeneratePlugins(t.Context(), group, info, nil)
		var kept []int
		tried := 0
		for _, fit := range room {
			for done := 0; done <= pods; done++ {
				status := f.RunPlacementFeasiblePlugins(t.Context(), inGroup(), info, framework.PlacementProgress{Remaining: pods - done, Scheduled: min(done, fit)})
				if status.Code() == fwk.Unschedulable {
					break
				}
				if done < pods {
					tried++
					f.RunPreFilterPlugins(t.Context(), inGroup(), pod)
				} else if status.IsSuccess() {
					kept = append(kept, fit)
				}
			}
		}
		if !slices.Equal(kept, c.kept) || tried != c.tried {
			t.Errorf("%s: want sets of %v pods kept and %d pods tried, got %v and %d", name, c.kept, c.tried, kept, tried)
		}
	}
}

// A placed pod keeps nothing for each node, so a large gang is scored in each zone. A rejected pod keeps each node's status.
func TestSetsOfManyNodes(t *testing.T) {
	const pods, zones, nodes = 1000, 5, 1000
	for fit, want := range map[int]int{pods: zones, 1: 3} {
		h, _, _ := testHost(&run.Entry{Name: "any"})
		f := &wrapped{Framework: spreading{sets: zones, nodes: make([]fwk.NodeInfo, nodes)}, cycles: &h.cycles}
		group, set := framework.NewCycleState(), framework.NewCycleState()
		set.SetPodGroupSchedulingCycle(group)
		info := &framework.PodGroupInfo{PodGroup: st.MakePodGroup().Obj(), UnscheduledPods: slices.Repeat([]*v1.Pod{hosttest.Pod("p")}, pods)}
		f.RunPlacementGeneratePlugins(t.Context(), group, info, nil)
		fits := func(remaining, placed int) bool { // as many had a node before
			return f.RunPlacementFeasiblePlugins(t.Context(), set, info, framework.PlacementProgress{Remaining: remaining, Scheduled: pods + placed}).IsSuccess()
		}
		kept := 0
		for range zones {
			if !fits(pods, 0) {
				continue
			}
			for range pods {
				setsOf(group).tries(framework.NewCycleState())
			}
			if fits(0, fit) {
				kept++
			}
		}
		if kept != want {
			t.Errorf("%d pods fit: want %d sets scored, got %d", fit, want, kept)
		}
	}
}

// Each of 100 sets takes a second, and only some may fit.
func TestTimeOfSets(t *testing.T) {
	const sets, pods, inTime = 100, 10, 22
	for name, c := range map[string]struct {
		policies     []*run.Entry
		fits, placed int // which set, and how many pods
		tried        int
		last         fwk.Code
	}{
		"one has fitted":      {[]*run.Entry{{Name: "any"}}, 5, pods, inTime, fwk.Unschedulable},
		"a later one fits":    {[]*run.Entry{{Name: "any"}}, 50, pods, inTime, fwk.Error},
		"one has placed none": {[]*run.Entry{{Name: "any"}}, 5, 0, inTime, fwk.Error},
		"without policies":    {nil, 50, pods, sets, fwk.Success},
	} {
		inBubble(t, name, func(t *testing.T) {
			h, _, _ := testHost(c.policies...)
			f := &wrapped{Framework: spreading{sets: sets}, cycles: &h.cycles}
			group, set := framework.NewCycleState(), framework.NewCycleState()
			set.SetPodGroupSchedulingCycle(group)
			info := &framework.PodGroupInfo{PodGroup: st.MakePodGroup().Obj(), UnscheduledPods: slices.Repeat([]*v1.Pod{hosttest.Pod("p")}, pods)}
			f.RunPlacementGeneratePlugins(t.Context(), group, info, nil)
			after := func(remaining, placed int) *fwk.Status { // three pods had a node before
				return f.RunPlacementFeasiblePlugins(t.Context(), set, info, framework.PlacementProgress{Remaining: remaining, Scheduled: 3 + placed})
			}
			tried, last := 0, (*fwk.Status)(nil)
			for i := 0; i < sets && !last.IsError(); i++ {
				if last = after(pods, 0); last.IsSuccess() {
					tried++
					time.Sleep(time.Second)
					if s := after(1, 0); !s.IsSuccess() {
						t.Errorf("want set %d finished, got %v", i, s)
					}
					if i == c.fits {
						after(0, c.placed)
					}
				}
			}
			if tried != c.tried || last.Code() != c.last || last.IsError() && !strings.Contains(last.Message(), "a set of nodes for the group within 21s") {
				t.Errorf("want %d sets tried and then %s, got %d and %v", c.tried, c.last, tried, last)
			}
		})
	}
}
