// SPDX-License-Identifier: Apache-2.0

package run

import (
	"encoding/binary"
	"fmt"
	"strings"
	"sync"
	"testing"

	v1 "k8s.io/api/core/v1"
	schedulingv1beta1 "k8s.io/api/scheduling/v1beta1"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/klog/v2"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/framework"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/engine"
	"github.com/berth-scheduler/berth/host/guest"
	"github.com/berth-scheduler/berth/host/hosttest"
	"github.com/berth-scheduler/berth/host/world"
)

// A composite group, its children and their pods are one cycle.
func TestGroupOfGroups(t *testing.T) {
	old, next := testVersion(t, "p", "", abi.Filter), testVersion(t, "p", "", abi.Filter)
	h, b, _ := testHost(entryOf(old))
	list := hosttest.Nodes("n0")
	root := framework.NewCycleState()
	placement := framework.NewCycleState()
	placement.SetPodGroupSchedulingCycle(root)
	child := func() *framework.CycleState {
		state := framework.NewCycleState()
		state.SetPlacementCycleState(placement)
		return state
	}
	first := h.cycles.Begin(groupState(child()), "berth", hosttest.Pod("a"), list)
	first.assumed.Store(true)
	h.cycles.Active.Store(NewActiveSet(2, []*Entry{entryOf(next)}))
	old.Release()
	second := h.cycles.Begin(groupState(child()), "berth", hosttest.Pod("b"), list)
	if second.Policies[0].Version != old || second.group != first.group {
		t.Error("want the second child in the cycle of the first")
	}
	if first.Done.Load() {
		t.Error("want the first child's pod, which may be committed, not ended")
	}
	h.cycles.Begin(groupState(framework.NewCycleState()), b.profile, hosttest.Pod("c"), list)
	if !first.Done.Load() || !old.own.closed {
		t.Error("want another group to end the cycle and close the version")
	}
}

// When a group failed, other plugins look for victims by simulating it again,
// with copies of the nodes: that is the same cycle. The group's next attempt
// isn't.
func TestSimulationsOfOthers(t *testing.T) {
	for name, c := range map[string]struct {
		pod  *v1.Pod
		copy bool
		same bool
	}{
		"a simulation":         {hosttest.Pod("a"), true, true},
		"another group's pod":  {hosttest.Pod("b"), true, false},
		"the group once more":  {hosttest.Pod("a"), false, false},
		"another group's turn": {hosttest.Pod("b"), false, false},
	} {
		t.Run(name, func(t *testing.T) {
			old, next := testVersion(t, "p", "", abi.Filter), testVersion(t, "p", "", abi.Filter)
			h, b, _ := testHost(entryOf(old))
			list, copies := hosttest.Nodes("n0", "n1"), hosttest.Nodes("n0", "n1")
			cs := h.cycles.Begin(groupState(framework.NewCycleState()), b.profile, hosttest.Pod("a"), list)
			cs.Pods = []*v1.Pod{cs.Pod}
			h.cycles.LeaveGroup(cs.Cycle)
			h.cycles.Active.Store(NewActiveSet(2, []*Entry{entryOf(next)}))
			nodes := list
			if c.copy {
				nodes = copies
			}
			want := map[bool]*Version{true: old, false: next}[c.same]
			if got := h.cycles.Begin(groupState(framework.NewCycleState()), b.profile, c.pod, nodes); got.Policies[0].Version != want {
				t.Errorf("same cycle: want %t, got the other version", c.same)
			}
			if got := h.cycles.Begin(groupState(framework.NewCycleState()), b.profile, hosttest.Pod("a"), list); got.Policies[0].Version != next {
				t.Error("want the group's next attempt on the new version")
			}
		})
	}
}

// What a host simulates itself is part of the cycle that it is for; afterwards
// the nodes are those of before.
func TestOwnSimulation(t *testing.T) {
	old, next := testVersion(t, "p", "", abi.Filter), testVersion(t, "p", "", abi.Filter)
	h, b, _ := testHost(entryOf(old))
	list, copies := hosttest.Nodes("n0", "n1"), hosttest.Nodes("n0", "n1")
	b.handle = &snapshotHandle{list: list}
	h.world.Handle = b.handle
	first := h.cycles.Begin(groupState(framework.NewCycleState()), b.profile, hosttest.Pod("a"), list)
	h.cycles.Active.Store(NewActiveSet(2, []*Entry{entryOf(next)}))
	h.cycles.StartSimulation()
	inner := h.cycles.Begin(groupState(framework.NewCycleState()), b.profile, hosttest.Pod("a"), copies)
	if inner.group != first.group || inner.Policies[0].Version != old {
		t.Error("want the simulation in the group's cycle")
	}
	info := &framework.PodGroupInfo{Name: "g", Type: fwk.PodGroupKeyType, PodGroup: &schedulingv1beta1.PodGroup{}, UnscheduledPods: []*v1.Pod{hosttest.Pod("a")}}
	group, err := h.cycles.BeginGroup(framework.NewCycleState(), b.profile, b.handle, info)
	if err != nil {
		t.Fatal(err)
	}
	if err := h.cycles.EndSimulation(b.handle); err != nil {
		t.Fatal(err)
	}
	if !inner.Done.Load() || !group.Done.Load() {
		t.Error("want the simulation's cycles ended")
	}
	if _, ok := h.world.Index.SlotOf(list[0]); !ok {
		t.Error("want the nodes of before in the index")
	}
	if got := h.cycles.Begin(groupState(framework.NewCycleState()), b.profile, hosttest.Pod("a"), list); got.Policies[0].Version != next {
		t.Error("want the next attempt on the new version")
	}
}

// snapshotHandle is a handle with a snapshot of some nodes.
type snapshotHandle struct {
	fwk.Handle
	fwk.SharedLister
	fwk.NodeInfoLister
	list []fwk.NodeInfo
}

func (h *snapshotHandle) SnapshotSharedLister() fwk.SharedLister { return h }
func (h *snapshotHandle) NodeInfos() fwk.NodeInfoLister          { return h }
func (h *snapshotHandle) List() ([]fwk.NodeInfo, error)          { return h.list, nil }

// What a policy stores at the points of pod groups counts for their namespace.
func TestGroupsShareState(t *testing.T) {
	v := testVersion(t, "p", "", abi.PodGroupPostFilter)
	h, _, _ := testHost(entryOf(v))
	v.Desc.Intents = []string{abi.IntentState}
	g := newGoGuest(t, v, make([]byte, own+ownBytes))
	stores := func(namespace, key string) bool {
		record, err := abi.EncodeValue(map[string]any{abi.IntentsKey: []any{map[string]any{"kind": abi.IntentState, "key": key, "value": strings.Repeat("x", 10_000)}}})
		if err != nil {
			t.Fatal(err)
		}
		copy(g.memory[own:], record)
		g.answer = func(_ *goGuest, r []byte) error {
			for at, n := range map[int]int{abi.ResultCode: int(abi.Success), abi.ResultPayloadPtr: own, abi.ResultPayloadLen: len(record)} {
				binary.LittleEndian.PutUint32(r[at:], uint32(n))
			}
			return nil
		}
		group := &world.Scene{World: &h.world, Pods: []*v1.Pod{hosttest.PodOn("", namespace, "p", nil)}}
		talk := Part{Cp: &CyclePolicy{Version: v}, scene: group, state: new(uint32)}.talk(abi.PodGroupPostFilter)
		defer talk.end()
		if err := talk.call(&guest.Call{Phase: abi.Begin}); err != nil {
			t.Fatal(err)
		}
		stored, _, _ := (&world.Reading{World: &h.world, Client: &v.Client}).Read(abi.ReadState, key)
		return stored != nil
	}
	for i := range 200 {
		stores("evil", fmt.Sprint(i))
	}
	if !stores("victim", "own") {
		t.Error("want room left for another namespace")
	}
}

var placer = sync.OnceValues(func() (*guestModule, error) {
	return loadGuest("../../../test/conformance/guests/placer", "", engine.NewWazero())
})

// beginGroup begins the cycle of a group of one pod on the cluster's nodes.
func (x *cluster) beginGroup(state *framework.CycleState, pod *v1.Pod) *CycleState {
	x.tb.Helper()
	x.plugin.handle = &snapshotHandle{list: x.nodes}
	info := &framework.PodGroupInfo{Namespace: pod.Namespace, Name: "g", Type: fwk.PodGroupKeyType, PodGroup: &schedulingv1beta1.PodGroup{}, UnscheduledPods: []*v1.Pod{pod}}
	cs, err := x.host.cycles.BeginGroup(state, x.plugin.profile, x.plugin.handle, info)
	if err != nil {
		x.tb.Fatal(err)
	}
	return cs
}

// Pods of other namespaces are bound during a group's cycle, and may end the instance that has the group's
// state. Its pods aren't asked about without it, and the policy isn't ignored for them.
func TestGroupStateLost(t *testing.T) {
	x := newCluster(t, settings{nodes: 3, wasm: placer, fields: "permissions: [{action: evict}]\nfailurePolicy: Ignore\nconfig: {zones: 3}\n"})
	group, pod := framework.NewCycleState(), hosttest.PodOn("", "victim", "p", nil)
	cs := x.beginGroup(group, pod)
	if s := cs.Ask(0, abi.GeneratePlacements, func(t *Talk) (*fwk.Status, error) {
		arg, err := cs.GroupArg(nil)
		if err != nil {
			return nil, err
		}
		return nil, t.InPhases(x.nodes, arg, nil)
	}); s != nil {
		t.Fatal(s)
	}
	filter := func() *fwk.Status {
		return x.host.cycles.Begin(groupState(group), x.plugin.profile, pod, x.nodes).Filter(x.nodes[0])
	}
	if s := filter(); !s.IsSuccess() {
		t.Fatal(s)
	}
	s := x.versions[0].lock()
	s.endedBy("evil")
	s.vacate()
	s.unlock()
	if s := filter(); s.Code() != fwk.Error || !strings.Contains(s.Message(), string(guest.LostState)) {
		t.Errorf("want the state lost, got %v", s)
	}
}

// The pods of a group share the views of nodes, but see each pod that the simulation has put on one.
func TestGroupKeepsViews(t *testing.T) {
	x := newCluster(t, settings{nodes: 1, wasm: purePools, fit: true})
	group, node := framework.NewCycleState(), x.nodes[0].(*framework.NodeInfo)
	filter := func() string {
		state := groupState(group)
		x.plugin.PreFilter(t.Context(), state, hosttest.ClusterPod("a", "p"), x.nodes)
		return StateOf(state).Filter(node).Message()
	}
	filter()
	if node.Requested.MilliCPU += node.Allocatable.MilliCPU; filter() != "" { // which only encoding would show
		t.Error("want the node not encoded again")
	}
	node.Requested.MilliCPU -= node.Allocatable.MilliCPU
	for _, cpu := range []string{"1m", "1000"} { // as on two sets of nodes
		other, generation := hosttest.ClusterPod("a", "other"), node.Generation
		other.Spec.Containers[0].Resources.Requests = v1.ResourceList{v1.ResourceCPU: resource.MustParse(cpu)}
		node.AddPod(other)
		node.Generation = generation
		if got := filter(); strings.Contains(got, "too little CPU") != (cpu == "1000") {
			t.Errorf("want a pod with %s CPU seen, got %q", cpu, got)
		}
		if err := node.RemovePod(klog.Background(), other); err != nil {
			t.Fatal(err)
		}
		node.Generation = generation
	}
}
