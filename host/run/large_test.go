// SPDX-License-Identifier: Apache-2.0

package run

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/framework"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/hosttest"
	"github.com/berth-scheduler/berth/host/view"
	"github.com/berth-scheduler/berth/host/world"
)

// Large pods that are slow to look at use up the time of their own namespace's large pods, and nothing else.
func TestLargePodsShare(t *testing.T) {
	x := newCluster(t, settings{nodes: 50, wasm: purePools, fit: true})
	for _, ni := range x.nodes {
		ni.Node().Spec.Taints = []v1.Taint{{Key: "example.com/batch", Value: "yes", Effect: v1.TaintEffectNoSchedule}}
	}
	putOff := func(namespace string, tolerations int) bool {
		pod := hosttest.ClusterPod("a", "p")
		pod.Namespace = namespace
		pod.Spec.Tolerations = append(slices.Repeat([]v1.Toleration{{Key: "a", Operator: v1.TolerationOpExists}}, tolerations), pod.Spec.Tolerations...)
		return strings.Contains(fmt.Sprint(x.schedule(pod, len(x.nodes), 4)), "too much time")
	}
	large := &x.versions[0].own.large
	large.Took("evil", time.Now(), time.Hour)
	for range 2 * QuarantineAfter {
		if !putOff("evil", 1000) {
			t.Fatal("want a large pod put off")
		}
	}
	if putOff("evil", 0) || putOff("other", 1000) {
		t.Error("want time for its ordinary pods, and for large ones of others")
	}
	if large.Most = time.Nanosecond; !putOff("third", 30_000) {
		t.Error("want a long attempt ended")
	}
}

// Preemption calls a policy for each pod that it might evict. That time counts as for a large pod.
func TestSimulationsShare(t *testing.T) {
	x := neighbourhood(t, "Fail")
	x.versions[0].own.large.Took("evil", time.Now(), time.Hour)
	for namespace, want := range map[string]bool{"evil": true, "other": false} {
		state := framework.NewCycleState()
		x.plugin.PreFilter(t.Context(), state, hosttest.PodOn("", namespace, "p", nil), x.nodes)
		if s := StateOf(state).Filter(x.nodes[0]); s != nil {
			t.Errorf("%s: want time for Filter, got %v", namespace, s)
		}
		s := StateOf(state.Clone()).Change(abi.RemovePod, x.nodes[0].GetPods()[0], x.nodes[0].Snapshot(), -1)
		if strings.Contains(s.Message(), "too much time") != want {
			t.Errorf("%s: want a simulation put off %t, got %v", namespace, want, s)
		}
		member := groupState(framework.NewCycleState())
		x.plugin.PreFilter(t.Context(), member, hosttest.PodOn("", namespace, "member", nil), x.nodes)
		if s := StateOf(member).Filter(x.nodes[0]); s != nil {
			t.Errorf("%s: want time for the pods of a group, got %v", namespace, s)
		}
		s = StateOf(member).Change(abi.AddPod, x.nodes[0].GetPods()[0], x.nodes[0], 1)
		if strings.Contains(s.Message(), "too much time") != want {
			t.Errorf("%s: want a group's preemption put off %t, got %v", namespace, want, s)
		}
		for at, ask := range map[string]func(*CycleState) *fwk.Status{
			"filter": func(cs *CycleState) *fwk.Status { return cs.Filter(x.nodes[0]) },
			"reserve": func(cs *CycleState) *fwk.Status {
				return cs.Reserve(cs.Pod, func() (fwk.NodeInfo, error) { return x.nodes[0], nil })
			},
		} {
			member = groupState(framework.NewCycleState())
			x.plugin.PreFilter(t.Context(), member, hosttest.PodOn("", namespace, "member", nil), x.nodes)
			StateOf(member).changes(abi.AddPod, "n0") // as for a policy without add_pod
			if s := ask(StateOf(member)); strings.Contains(s.Message(), "too much time") != want {
				t.Errorf("%s: want %s in a group's preemption put off %t, got %v", namespace, at, want, s)
			}
			cp := StateOf(member).Policies[0]
			cp.filters, cp.Points[abi.AddPod] = false, false // kube-scheduler doesn't look at the status of Reserve
			s := StateOf(member).Change(abi.AddPod, x.nodes[0].GetPods()[0], x.nodes[0], 1)
			if cp.Points[abi.AddPod] = true; s.IsSuccess() == want {
				t.Errorf("%s: want the search ended after %s %t, got %v", namespace, at, want, s)
			}
		}
	}
}

func TestSearchesApart(t *testing.T) {
	x := neighbourhood(t, "Fail")
	v, greedy := x.versions[0], new("greedy")
	v.World.Searcher.Store(greedy)
	v.own.account(&world.Scene{World: v.World}).Took("a", time.Now(), time.Hour)
	for who, searcher := range map[string]*string{"the same policy": greedy, "another policy": new("modest"), "kube-scheduler": nil} {
		v.World.Searcher.Store(searcher)
		state := framework.NewCycleState()
		x.plugin.PreFilter(t.Context(), state, hosttest.PodOn("", "a", "p", nil), x.nodes)
		s := StateOf(state.Clone()).Change(abi.RemovePod, x.nodes[0].GetPods()[0], x.nodes[0].Snapshot(), -1)
		if want := searcher == greedy; strings.Contains(s.Message(), "too much time") != want {
			t.Errorf("%s: want a simulation put off %t, got %v", who, want, s)
		}
	}
}

// An attempt that was let in goes on when the share is spent, with all pods of its group.
func TestLargeGroupGoesOn(t *testing.T) {
	l, pod := largePods{Most: LargeTime, Share: LargeShare}, hosttest.Pod("p")
	l.admits(&world.Scene{Pod: pod, Group: 1, ID: 1})
	l.Took(pod.Namespace, time.Now(), time.Hour)
	if !l.admits(&world.Scene{Pod: pod, Group: 1, ID: 2}) || l.admits(&world.Scene{Pod: pod, Group: 2, ID: 3}) {
		t.Error("want the next pod of the group let in, and no other attempt")
	}
}

// With the time for preemption spent and failurePolicy Ignore, the policy's rule still holds: next to a nominated
// pod, which takes no such time, and in preemption, which ends.
func TestSpentShareKeepsRule(t *testing.T) {
	x := newCluster(t, settings{nodes: 10, wasm: impurePools, fields: "failurePolicy: Ignore"})
	x.versions[0].own.large.Took("default", time.Now(), time.Hour)
	x.versions[0].own.large.Took("other", time.Now(), 10*time.Hour)
	state, other := framework.NewCycleState(), hosttest.PodOn("", "evil", "other", nil)
	x.plugin.PreFilter(t.Context(), state, hosttest.ClusterPod("a", "p"), x.nodes)
	for place, want := range map[int]fwk.Code{0: fwk.Success, 9: StateOf(state).Filter(x.nodes[9]).Code()} {
		cs, ni := StateOf(state.Clone()), x.nodes[place].Snapshot()
		if s := cmp.Or(cs.Change(abi.AddPod, view.Placed(other), ni, 1), cs.Filter(ni)); s.Code() != want || s.IsSuccess() != (place == 0) {
			t.Errorf("node %d with a nominated pod: want %v, got %v", place, want, s)
		}
	}
	cs, ni := StateOf(state.Clone()), x.nodes[9].Snapshot()
	if s := cmp.Or(cs.Change(abi.RemovePod, view.Placed(other), ni, -1), cs.Filter(ni)); s.Code() != fwk.Error {
		t.Errorf("want preemption to get an error, got %v", s)
	}
	if s := cs.Change(abi.RemovePod, view.Placed(other), ni, -1); s.Code() != fwk.Error {
		t.Errorf("want no further victim, got %v", s)
	}
	want := time.Duration(float64(time.Hour-LargeTime) / LargeShare)
	if s, got := cs.OutOfTime(); s.Code() != fwk.Error || (got-want).Abs() > time.Minute {
		t.Errorf("want an error, and the pod tried again after %v; got %v, %v", want, s, got)
	}
}

// A policy that is slow for each node doesn't keep the scheduler at one ordinary pod for minutes.
func TestSlowAttempt(t *testing.T) {
	x := newCluster(t, settings{nodes: 50, wasm: impurePools, fit: true, fields: "config: {remembers: garbage}"})
	state, pod := framework.NewCycleState(), hosttest.ClusterPod("a", "p")
	x.plugin.PreFilter(t.Context(), state, pod, x.nodes)
	cs := StateOf(state)
	talk := cs.Part(0).talk(abi.Filter)
	err := talk.inst.GC()
	if talk.end(); err != nil || cs.Policies[0].slow.Swap(0) == 0 {
		t.Fatalf("want the time between calls counted, got %v", err)
	}
	if s := cs.Filter(x.nodes[0]); s != nil || cs.Policies[0].slow.Swap(0) == 0 {
		t.Fatalf("want the time for megabytes of garbage counted, got %v", s)
	}
	talk = cs.Part(0).talk(abi.Filter)
	if err := talk.newInstance(t.Context()); err != nil {
		t.Fatal(err)
	}
	talk.inst.Chores() // its allocs
	if talk.end(); cs.Policies[0].slow.Load() == 0 {
		t.Fatal("want the start of an instance counted")
	}
	cs.Policies[0].slow.Add(int64(LargeTime))
	if s := cs.Filter(x.nodes[1]); !strings.Contains(s.Message(), "too much time") {
		t.Errorf("want the attempt ended, got %v", s)
	}
	x.mustSchedule(pod, 1, 1) // the next one has its own time
}

// The views for a call that isn't made leave their room to the next one, which may be for another namespace.
func TestRefusedCallKeepsNoViews(t *testing.T) {
	x := neighbourhood(t, "Fail")
	talk := x.reserve(hosttest.Pod("p")).Part(0).talk(abi.Filter)
	for !talk.inst.Enough() {
		if _, err := talk.inst.PassNode(0, 0, make([]byte, 100<<10)); err != nil {
			t.Fatal(err)
		}
	}
	if talk.end(); x.versions[0].own.inst.Enough() {
		t.Error("want room for the next call")
	}
}

// A policy whose lists of nodes get shorter and shorter would fill the memory with what is behind their ends.
func TestOldListsGo(t *testing.T) {
	x := newCluster(t, settings{nodes: 1, wasm: purePools, fit: true})
	last := []string{"a", "b"}
	x.versions[0].own.Result.List = last
	if x.mustSchedule(hosttest.ClusterPod("a", "p"), 1, 1); last[0]+last[1] != "" {
		t.Errorf("want the names of the last call gone, got %q", last)
	}
}

// Encoding needs time from the namespace's share: that of nodes in preemption, and that of a large pod.
func TestEncodingCounts(t *testing.T) {
	x := neighbourhood(t, "Fail")
	v, node := x.versions[0], x.nodes[0].Snapshot()
	v.own.large.Took("evil", time.Now(), time.Hour)
	for at, ask := range map[string]func(*CycleState) *fwk.Status{
		"remove_pod": func(cs *CycleState) *fwk.Status {
			return cs.Change(abi.RemovePod, node.GetPods()[0], node, -1)
		},
		"filter": func(cs *CycleState) *fwk.Status { return cs.Filter(node) },
	} {
		state := framework.NewCycleState()
		x.plugin.PreFilter(t.Context(), state, hosttest.PodOn("", "evil", "p", nil), x.nodes)
		cs := StateOf(state.Clone())
		cs.Try()
		v.views.records.buf = nil
		if s := ask(cs); s.IsSuccess() || v.views.records.buf != nil {
			t.Errorf("%s: want no node encoded without time, got %v", at, s)
		}
	}

	x = newCluster(t, settings{nodes: 1, wasm: purePools, fit: true, memo: 8})
	pod := hosttest.ClusterPod("a", "p")
	pod.Spec.Tolerations = make([]v1.Toleration, 20*HeavyEntries)
	x.versions[0].own.large.Took(pod.Namespace, time.Now(), time.Hour)
	if _, err := x.schedule(pod, 1, 1); len(x.versions[0].views.records.pod) > 0 {
		t.Errorf("want a large pod without time not encoded, got %v", err)
	}
}

// Others can make a search for victims slow. The next plugin then doesn't evict the pods that the policy protects.
func TestSlowSearchKeepsRule(t *testing.T) {
	x := neighbourhood(t, "Ignore")
	state := framework.NewCycleState()
	x.plugin.PreFilter(t.Context(), state, hosttest.Pod("p"), x.nodes)
	part := StateOf(state).Part(0)
	arg, err := abi.EncodeValue(map[string]any{"candidates": 0})
	if err != nil {
		t.Fatal(err)
	}
	q := Conversation{Part: part, Point: abi.PostFilter, Fuel: 1 << 30, Arg: arg}
	q.Answer = func(context.Context, abi.Value, time.Time) ([]fwk.NodeInfo, []byte, error) { return nil, nil, ErrSlow }
	if _, _, _, f := q.Run(t.Context()); !errors.Is(f, ErrSlow) || part.Cp.OnFault(abi.PostFilter, f) == nil {
		t.Errorf("want the attempt ended, got %v", f)
	}
}

// kube-scheduler unreserves a group's pods for each pod that it might evict.
func TestUnreserveInPreemption(t *testing.T) {
	for _, preempts := range []bool{false, true} {
		x := neighbourhood(t, "Fail")
		state, pod := groupState(framework.NewCycleState()), hosttest.PodOn("", "evil", "member", nil)
		x.place(0, "evil", "unreserve")
		x.plugin.PreFilter(t.Context(), state, pod, x.nodes)
		StateOf(state).Reserve(pod, func() (fwk.NodeInfo, error) { return x.nodes[0], nil })
		StateOf(state).preempts = preempts
		x.plugin.Unreserve(t.Context(), state, pod, "n0") // a crash takes longer than ordinaryView
		if took := x.versions[0].own.large.took; (took > 0) != preempts {
			t.Errorf("want the time counted for preemption: %t, got %s", preempts, took)
		}
	}
}

// A group's preemption asks a policy that doesn't filter only to reserve, again and again.
func TestReservedAgain(t *testing.T) {
	x := neighbourhood(t, "Fail")
	x.versions[0].own.large.Took("evil", time.Now(), time.Hour)
	state, pod := groupState(framework.NewCycleState()), hosttest.PodOn("", "evil", "member", nil)
	x.plugin.PreFilter(t.Context(), state, pod, x.nodes)
	for i := range maxReserves + 2 {
		s := x.plugin.Reserve(t.Context(), state, pod, "n0")
		if s.IsSuccess() != (i < maxReserves) || i > maxReserves && StateOf(state).Policies[0].undo.Load() {
			t.Fatalf("time %d: want calls only until it is known to be preemption, got %v", i+1, s)
		}
		x.plugin.Unreserve(t.Context(), state, pod, "n0")
	}
}
