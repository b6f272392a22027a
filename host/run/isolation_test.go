// SPDX-License-Identifier: Apache-2.0

package run

import (
	"maps"
	"runtime"
	"slices"
	"sync"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/framework"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/engine"
	"github.com/berth-scheduler/berth/host/guest"
	"github.com/berth-scheduler/berth/host/hosttest"
)

// A namespace that crashes a policy again and again costs others their known answers once.
func TestIsolation(t *testing.T) {
	const nodes = 50
	x := newCluster(t, settings{nodes: nodes, wasm: purePools, memo: 8, fields: "config: {remembers: crash}"})
	v, now := x.versions[0], hosttest.Now
	x.host.world.Clock = func() time.Time { return now }
	v.own.restarts.Most, v.isolated.restarts.Most = time.Hour, time.Hour // on a busy machine, too
	victim, good := hosttest.ClusterPod("a", "victim"), hosttest.ClusterPod("a", "good")
	good.Namespace = "evil"
	bad := good.DeepCopy()
	bad.Spec.Priority = new(int32(-1))
	crash := func() { _, _ = x.schedule(bad, 1, 1) }
	known := func() outcome {
		x.mustSchedule(victim, nodes, 1)
		return x.mustSchedule(victim, nodes, 1)
	}

	if crash(); v.isolation.has("evil", now) {
		t.Error("want no isolation where nobody else used the instance")
	}
	known()
	crash()
	want := known()
	inst, calls := v.own.inst, v.own.inst.Calls()
	for range 3 {
		now = now.Add(isolationTime / 2)
		crash()
		if got := x.mustSchedule(good, nodes, 4); !maps.Equal(got, want) {
			t.Errorf("want the same answers in isolation, got %v, not %v", got, want)
		}
		if known(); v.own.inst != inst || inst.Calls() != calls {
			t.Fatal("want the answers of others still known, got the policy asked again")
		}
	}
	hosttest.AddPod(t, x.nodes[0], "large", "16")
	if got := x.mustSchedule(good, nodes, 1); maps.Equal(got, want) || !maps.Equal(got, known()) {
		t.Errorf("want a changed node seen in isolation, got %v", got)
	}
	now = now.Add(isolationTime)
	if x.mustSchedule(good, nodes, 1); v.isolated.inst != nil {
		t.Error("want the second instance given back after the isolation")
	}
}

// A pod that waits may have a state so large that the next collection ends the instance, in anybody's
// cycle. That isn't the failure of others, and costs them their states once.
func TestIsolationOfLargeStates(t *testing.T) {
	x := newCluster(t, settings{nodes: 1, wasm: tolerantGuest, fields: "failurePolicy: Ignore"})
	v, victim, large := x.versions[0], hosttest.ClusterPod("a", "victim"), tolerantPod(40_000)
	for round, want := range []string{"pools-0: pre_bind: lost_state: the cycle state died with its instance", "", ""} {
		waiting, other := x.reserve(victim), x.reserve(large)
		v.own.cycles = gcEvery
		x.reserve(victim).End()
		s := waiting.Ask(0, abi.PreBind, func(t *Talk) (*fwk.Status, error) { return t.About(nil) })
		if ignored := waiting.leftOut(); s.Message() != want || len(ignored) > 0 {
			t.Errorf("round %d: want %q and the policy not ignored, got %q and %v", round, want, s.Message(), ignored)
		}
		waiting.End()
		other.End()
	}
	if want, got := "isolated namespaces: evil", v.tenants(); got != want {
		t.Errorf("want %q, got %q", want, got)
	}
}

// The pod of a large state may be small. Then nobody is to blame, and nobody may go on without the policy.
func TestCollectionWithoutCulprit(t *testing.T) {
	x := newCluster(t, settings{nodes: 1, wasm: tolerantGuest, fields: "failurePolicy: Ignore"})
	v, victim := x.versions[0], hosttest.ClusterPod("a", "victim")
	waiting := x.reserve(victim)
	t.Cleanup(x.reserve(tolerantPod(40_000)).End)
	clear(v.own.users.states) // as if it were small
	v.own.cycles = gcEvery
	x.reserve(victim).End()
	s := waiting.Ask(0, abi.PreBind, func(t *Talk) (*fwk.Status, error) { return t.About(nil) })
	if ignored := waiting.leftOut(); s.IsSuccess() || len(ignored) > 0 || v.tenants() != "" {
		t.Errorf("want the pod tried again and nobody isolated, got %v, ignored %v, and %q", s, ignored, v.tenants())
	}
	if failing, said := v.Remarks(false); !failing {
		t.Errorf("want the crash in the status, got %q", said)
	}
}

// The states of waiting pods may fill the memory, so that the pod of another namespace is the one without room.
func TestIsolationOfManyStates(t *testing.T) {
	x := newCluster(t, settings{nodes: 1, wasm: tolerantGuest, fields: "config: {clones: true}\nfailurePolicy: Ignore"})
	v, victim := x.versions[0], tolerantPod(4000)
	victim.Namespace = "victim"
	var waiting []*CycleState
	for v.own.inst.MemoryBytes() < 59<<20 {
		waiting = append(waiting, x.reserve(tolerantPod(40_000)))
	}
	for !v.own.inst.Dead() {
		state := framework.NewCycleState()
		_, s := x.plugin.PreFilter(t.Context(), state, victim, x.nodes)
		if ignored := LeftOutOf(state); len(ignored) > 0 || s.IsSuccess() == v.own.inst.Dead() {
			t.Fatalf("want the pod accepted or tried again, got %v, and ignored %v", s, ignored)
		}
		if s.IsSuccess() {
			x.plugin.Reserve(t.Context(), state, victim, x.nodes[0].Node().Name)
			waiting = append(waiting, StateOf(state))
		}
	}
	if want, got := "isolated namespaces: evil", v.tenants(); got != want {
		t.Errorf("want %q, got %q", want, got)
	}
	runtime.KeepAlive(waiting)
}

// A gc between the calls of a preemption works for the waiting pods of others, too.
func TestIsolationInTrial(t *testing.T) {
	for _, c := range []struct {
		tolerations int
		blamed      string
	}{{1, "evil"}, {20_000, "preemptor"}} {
		x := newCluster(t, settings{nodes: 1, wasm: tolerantGuest, fields: "failurePolicy: Ignore"})
		v, pod := x.versions[0], tolerantPod(c.tolerations)
		pod.Namespace = "preemptor"
		cs := x.reserve(pod)
		t.Cleanup(x.reserve(tolerantPod(40_000)).End)
		s := cs.Ask(0, abi.Filter, func(t *Talk) (*fwk.Status, error) { return nil, t.inst.GC() })
		if got := v.tenants(); got != "isolated namespaces: "+c.blamed || s.IsSuccess() != (c.blamed == pod.Namespace) {
			t.Errorf("want %s isolated, and the policy ignored only for that namespace, got %q and %v", c.blamed, got, s)
		}
	}
}

// The states of a pod group live till its end, also if no later point needs them.
func TestIsolationOfGroupStates(t *testing.T) {
	x := newCluster(t, settings{nodes: 1, wasm: tolerantGuest, memo: 8})
	v, group := x.versions[0], framework.NewCycleState()
	v.Points[abi.PreBind] = false
	x.reserve(hosttest.ClusterPod("a", "victim")).End()
	inst := v.own.inst
	for _, name := range []types.UID{"a", "b"} {
		state, pod := groupState(group), tolerantPod(40_000)
		pod.UID, v.own.cycles = name, gcEvery
		x.plugin.PreFilter(t.Context(), state, pod, x.nodes)
		x.plugin.Reserve(t.Context(), state, pod, x.nodes[0].Node().Name)
		t.Cleanup(StateOf(state).End)
	}
	if want, got := "isolated namespaces: evil", v.tenants(); got != want || v.own.inst == inst {
		t.Errorf("want a new instance and %q, got a new one %t and %q", want, v.own.inst != inst, got)
	}
}

// reserve plays a cycle that stays open, as that of a pod that waits.
func (x *cluster) reserve(pod *v1.Pod) *CycleState {
	x.tb.Helper()
	state := framework.NewCycleState()
	if _, s := x.plugin.PreFilter(x.tb.Context(), state, pod, x.nodes); !s.IsSuccess() {
		x.tb.Fatal(s)
	}
	if s := x.plugin.Reserve(x.tb.Context(), state, pod, x.nodes[0].Node().Name); !s.IsSuccess() {
		x.tb.Fatal(s)
	}
	StateOf(state).PassPermit()
	return StateOf(state)
}

var tolerantGuest = sync.OnceValues(func() (*guestModule, error) { return loadGuest("tolerant", "", engine.NewWazero()) })

func tolerantPod(tolerations int) *v1.Pod {
	pod := hosttest.ClusterPod("a", "large")
	pod.Namespace, pod.Spec.Tolerations = "evil", slices.Repeat([]v1.Toleration{{Operator: v1.TolerationOpExists}}, tolerations)
	return pod
}

// A few ordinary pods that wait aren't why a collection fails, and large ones aren't why another pod runs out of fuel.
func TestStatesNotToBlame(t *testing.T) {
	x := newCluster(t, settings{nodes: 1, wasm: tolerantGuest, fields: "config: {clones: true}"})
	v := x.versions[0]
	waiting := []*CycleState{x.reserve(hosttest.ClusterPod("a", "a")), x.reserve(tolerantPod(10))}
	if v.own.blameStates(HeavyText, "") {
		t.Errorf("want nobody blamed for ordinary pods, got %q", v.tenants())
	}
	for v.own.inst.MemoryBytes() < 50<<20 {
		waiting = append(waiting, x.reserve(tolerantPod(40_000)))
	}
	_ = v.own.inst.Call(&guest.Call{Point: abi.Bind}, new(guest.Result)) // it has none, and dies
	if v.own.blameFiller(&guest.Fault{Cause: guest.Fuel}, "victim") || !v.own.blameFiller(&guest.Fault{Cause: guest.Memory}, "victim") {
		t.Error("want the states blamed for a lack of memory only")
	}
	runtime.KeepAlive(waiting)
}
