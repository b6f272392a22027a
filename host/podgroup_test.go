// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"strings"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	fwk "k8s.io/kube-scheduler/framework"
	internalcache "k8s.io/kubernetes/pkg/scheduler/backend/cache"
	"k8s.io/kubernetes/pkg/scheduler/framework"
	st "k8s.io/kubernetes/pkg/scheduler/testing"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/hosttest"
	"github.com/berth-scheduler/berth/host/intern"
	"github.com/berth-scheduler/berth/host/run"
	"github.com/berth-scheduler/berth/host/view"
)

// A group whose sets of nodes weren't all tried may fit as it is, so no later plugin may evict for it.
func TestNoPreemptionIfCutShort(t *testing.T) {
	for took, want := range map[time.Duration]fwk.Code{0: fwk.Unschedulable, 2 * run.GroupTime: fwk.UnschedulableAndUnresolvable} {
		inBubble(t, took.String(), func(t *testing.T) {
			x := newCluster(t, settings{wasm: queueingGuest})
			handle, _ := fullNodes(1, 1)
			nodes, _ := handle.Snapshot.List()
			x.plugin.handle = handle
			pod, state, group := hosttest.Pod("p"), framework.NewCycleState(), framework.NewCycleState()
			info := &framework.PodGroupInfo{Namespace: pod.Namespace, Name: "g", PodGroup: st.MakePodGroup().Name("g").Obj(), UnscheduledPods: []*v1.Pod{pod}}
			cs, err := x.host.cycles.BeginGroup(group, "berth", handle, info)
			if err != nil {
				t.Fatal(err)
			}
			cs.Proposed(cs.Policies[0], "g", nil)
			time.Sleep(took)
			state.SetPodGroupSchedulingCycle(group)
			x.plugin.PreFilter(t.Context(), state, pod, nodes)
			if _, s := x.plugin.PodGroupPostFilter(t.Context(), group, info, nil); s.Code() != want || strings.Contains(s.Message(), "too long") != (took > 0) {
				t.Errorf("want %v, got %v", want, s)
			}
			simulate := (&wrapped{Framework: listing{nodes: handle.SnapshotSharedLister()}}).reprieving(func(context.Context) (*fwk.PodGroupAssignments, *fwk.Status) {
				return &fwk.PodGroupAssignments{ProposedAssignments: []fwk.ProposedAssignment{proposed{state: state}}}, nil
			})
			if _, s := simulate(t.Context()); s.IsRejected() != (took > 0) {
				t.Errorf("want the simulation of a later plugin rejected only if it was cut short, got %v", s)
			}
		})
	}
}

type listing struct {
	framework.Framework
	nodes fwk.SharedLister
}

func (l listing) SnapshotSharedLister() fwk.SharedLister { return l.nodes }

type proposed struct {
	fwk.ProposedAssignment
	state fwk.CycleState
}

func (p proposed) GetCycleState() fwk.CycleState { return p.state }
func (proposed) GetNodeName() string             { return "n0" }

// A group that has to wait for the searches of others keeps the nodes that it has freed.
func TestGroupKeepsNominations(t *testing.T) {
	for _, c := range []struct {
		node, spender string
		keeps         bool
	}{{"", "other", false}, {"n0", "other", true}, {"n0", "default", false}} {
		x, pod := newCluster(t, settings{wasm: queueingGuest}), hosttest.Pod("p")
		x.plugin.handle, _ = fullNodes(1, 1)
		x.versions[0].Points[abi.PodGroupPostFilter], pod.Status.NominatedNodeName = true, c.node
		for _, namespace := range []string{c.spender, "b", "c"} {
			x.host.making.Took(namespace, time.Now(), time.Hour)
		}
		info := &framework.PodGroupInfo{Namespace: pod.Namespace, Name: "g", PodGroup: st.MakePodGroup().Name("g").Obj(), UnscheduledPods: []*v1.Pod{pod}}
		result, s := x.plugin.PodGroupPostFilter(t.Context(), framework.NewCycleState(), info, nil)
		if s.IsSuccess() != c.keeps || !strings.Contains(s.Message(), "asked again later") || (result != nil) != s.IsSuccess() {
			t.Errorf("%+v: want that and the reason, got %v and %v", c, s, result)
		}
	}
}

// A group's preemption reserves the same copy of a pod again and again. That must not keep the GPU of a simulation.
func TestPromiseEndsWithSimulation(t *testing.T) {
	const milli = "example.com/gpu-milli"
	x := newCluster(t, settings{wasm: func() (*guestModule, error) { return loadGuest("../examples/gpu-share", "") }, fields: "permissions: [{action: patch}]\n"})
	node := st.MakeNode().Name("n").Capacity(map[v1.ResourceName]string{milli: "1000"}).Obj()
	handle := &hosttest.Handle{Snapshot: internalcache.NewSnapshot(nil, []*v1.Node{node})}
	nodes, _ := handle.Snapshot.List()
	x.plugin.handle = handle
	pod, state := st.MakePod().Name("p").UID("p").Req(map[v1.ResourceName]string{milli: "1"}).Obj(), framework.NewCycleState()
	shown := func() string {
		record, _ := view.NewEncoder(intern.New(1<<10, 1<<10), x.versions[0].Desc.Reads).Node(nil, view.Sketch(node, nil, []fwk.PodInfo{view.Placed(pod)}))
		return string(record)
	}
	before := shown()
	state.SetPodGroupSchedulingCycle(framework.NewCycleState())
	x.plugin.PreFilter(t.Context(), state, pod, nodes)
	if s := x.plugin.Reserve(t.Context(), state, pod, "n"); s != nil || shown() == before {
		t.Fatalf("want the pod shown with a GPU, got %v", s)
	}
	if x.plugin.Unreserve(t.Context(), state, pod, "n"); shown() != before || run.StateOf(state).Promises() {
		t.Error("want the GPU taken back")
	}
}
