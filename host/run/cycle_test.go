// SPDX-License-Identifier: Apache-2.0

package run

import (
	"context"
	"runtime"
	"sync"
	"testing"
	"weak"

	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/framework"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/hosttest"
)

// groupState is the state of a pod in the simulation of a pod group.
func groupState(group *framework.CycleState) fwk.CycleState {
	state := framework.NewCycleState()
	state.SetPodGroupSchedulingCycle(group)
	return state
}

// A version's references are those of the active set and of the cycles that
// haven't ended, whichever way they end.
func TestCycleReferences(t *testing.T) {
	ctx := context.Background()
	group, other := framework.NewCycleState(), framework.NewCycleState()
	list := hosttest.Nodes("n0", "n1")
	for name, c := range map[string]struct {
		play func(b *plugin)
		want int64 // at the end, the active set's included
	}{
		"one cycle": {func(b *plugin) {
			b.host.cycles.Begin(framework.NewCycleState(), "berth", hosttest.Pod("a"), list)
		}, 2},
		"the next ends it": {func(b *plugin) {
			b.host.cycles.Begin(framework.NewCycleState(), "berth", hosttest.Pod("a"), list)
			b.host.cycles.Begin(framework.NewCycleState(), "berth", hosttest.Pod("b"), list)
		}, 2},
		"one past Reserve goes on": {func(b *plugin) {
			state := framework.NewCycleState()
			b.host.cycles.Begin(state, "berth", hosttest.Pod("a"), list)
			b.Reserve(ctx, state, hosttest.Pod("a"), "n0")
			b.host.cycles.Begin(framework.NewCycleState(), "berth", hosttest.Pod("b"), list)
		}, 3},
		"until it is bound": {func(b *plugin) {
			state := framework.NewCycleState()
			b.host.cycles.Begin(state, "berth", hosttest.Pod("a"), list)
			b.Reserve(ctx, state, hosttest.Pod("a"), "n0")
			b.host.cycles.Begin(framework.NewCycleState(), "berth", hosttest.Pod("b"), list)
			b.PostBind(ctx, state, hosttest.Pod("a"), "n0")
			b.PostBind(ctx, state, hosttest.Pod("a"), "n0")
		}, 2},
		"or unreserved": {func(b *plugin) {
			state := framework.NewCycleState()
			b.host.cycles.Begin(state, "berth", hosttest.Pod("a"), list)
			b.Reserve(ctx, state, hosttest.Pod("a"), "n0")
			b.Unreserve(ctx, state, hosttest.Pod("a"), "n0")
			b.Unreserve(ctx, state, hosttest.Pod("a"), "n0")
		}, 1},
		"a pod that no policy matches": {func(b *plugin) {
			state := framework.NewCycleState()
			b.host.cycles.Begin(state, "berth", hosttest.Pod("a"), list)
			if b.host.cycles.Begin(state, "another", hosttest.Pod("b"), list) != nil || StateOf(state) != nil {
				t.Error("want no state")
			}
		}, 1},
		"a group's simulation": {func(b *plugin) {
			for _, pod := range []string{"a", "b", "c"} {
				state := groupState(group)
				b.host.cycles.Begin(state, "berth", hosttest.Pod(pod), list)
				b.Reserve(ctx, state, hosttest.Pod(pod), "n0")
				b.Unreserve(ctx, state, hosttest.Pod(pod), "n0")
			}
		}, 5},
		"a group's pods without a node": {func(b *plugin) {
			for _, pod := range []string{"a", "b", "c"} {
				b.host.cycles.Begin(groupState(group), "berth", hosttest.Pod(pod), list)
			}
		}, 3},
		"ended by another group": {func(b *plugin) {
			for _, pod := range []string{"a", "b", "c"} {
				state := groupState(group)
				b.host.cycles.Begin(state, "berth", hosttest.Pod(pod), list)
				b.Reserve(ctx, state, hosttest.Pod(pod), "n0")
				b.Unreserve(ctx, state, hosttest.Pod(pod), "n0")
			}
			b.host.cycles.Begin(groupState(other), "berth", hosttest.Pod("d"), list)
		}, 3},
		"a group's commit": {func(b *plugin) {
			states := map[string]*framework.CycleState{}
			for _, pod := range []string{"a", "b", "c"} {
				state := framework.NewCycleState()
				state.SetPodGroupSchedulingCycle(group)
				states[pod] = state
				b.host.cycles.Begin(state, "berth", hosttest.Pod(pod), list)
				b.Reserve(ctx, state, hosttest.Pod(pod), "n0")
			}
			for pod, state := range states {
				b.Unreserve(ctx, state, hosttest.Pod(pod), "n0")
			}
			for _, pod := range []string{"a", "b"} { // c isn't committed
				states[pod].SetPodGroupSchedulingCycle(nil)
				b.Reserve(ctx, states[pod], hosttest.Pod(pod), "n0")
			}
			b.host.cycles.Begin(framework.NewCycleState(), "another", hosttest.Pod("d"), list)
			b.PostBind(ctx, states["a"], hosttest.Pod("a"), "n0")
			if n := b.host.cycles.Active.Load().Entries[0].Version.Refs.Load(); n != 2 {
				t.Errorf("want b's cycle left, got %d references", n)
			}
			b.Unreserve(ctx, states["b"], hosttest.Pod("b"), "n0")
		}, 1},
		"the host's end": {func(b *plugin) {
			b.host.cycles.Begin(groupState(group), "berth", hosttest.Pod("a"), list)
			b.host.cycles.Begin(groupState(group), "berth", hosttest.Pod("b"), list)
			b.host.Close()
		}, 1},
		"the host's end while one binds": {func(b *plugin) {
			state := framework.NewCycleState()
			b.host.cycles.Begin(state, "berth", hosttest.Pod("a"), list)
			b.Reserve(ctx, state, hosttest.Pod("a"), "n0")
			b.host.cycles.Begin(framework.NewCycleState(), "berth", hosttest.Pod("b"), list)
			b.host.Close()
			b.host.cycles.Begin(framework.NewCycleState(), "berth", hosttest.Pod("c"), list)
		}, 1},
	} {
		t.Run(name, func(t *testing.T) {
			v := testVersion(t, "p", "match: {schedulerNames: [berth]}", abi.Filter)
			_, b, _ := testHost(entryOf(v))
			c.play(b)
			if n := v.Refs.Load(); n != c.want {
				t.Errorf("want %d references, got %d", c.want, n)
			}
		})
	}
}

// All pods of a group are decided by the set that its cycle began with.
func TestGroupKeepsItsSet(t *testing.T) {
	old, next := testVersion(t, "p", "", abi.Filter), testVersion(t, "p", "", abi.Filter)
	h, _, _ := testHost(entryOf(old))
	group := framework.NewCycleState()
	list := hosttest.Nodes("n0")
	h.cycles.Begin(groupState(group), "berth", hosttest.Pod("a"), list)
	h.cycles.Active.Store(NewActiveSet(2, []*Entry{entryOf(next)}))
	old.Release()
	if cs := h.cycles.Begin(groupState(group), "berth", hosttest.Pod("b"), list); cs.Policies[0].Version != old {
		t.Error("want the second pod on the first one's version")
	}
	if cs := h.cycles.Begin(framework.NewCycleState(), "berth", hosttest.Pod("c"), list); cs.Policies[0].Version != next || !old.own.closed {
		t.Error("want the next cycle on the new version, and the old one closed")
	}
}

// A pod that waits for one policy doesn't keep the replaced versions of others in memory.
func TestWaitingPodKeepsOwnVersions(t *testing.T) {
	for _, state := range []fwk.CycleState{framework.NewCycleState(), groupState(framework.NewCycleState())} {
		own, other := entryOf(testVersion(t, "own", "", abi.Filter)), &Entry{Name: "other", Suspend: true}
		replaced := weak.Make(other)
		h, _, _ := testHost(own)
		h.cycles.Swap(NewActiveSet(2, []*Entry{own, other}))
		cs := h.cycles.Begin(state, "berth", hosttest.Pod("waits"), hosttest.Nodes("n0"))
		cs.Reserved.Store(true)
		h.cycles.Swap(NewActiveSet(3, []*Entry{own}))
		h.cycles.Begin(framework.NewCycleState(), "berth", hosttest.Pod("next"), hosttest.Nodes("n0"))
		if runtime.GC(); cs.Done.Load() || replaced.Value() != nil {
			t.Errorf("in a group %t: want the pod to wait and the other policy freed, got ended %t, kept %t", cs.group != nil, cs.Done.Load(), replaced.Value() != nil)
		}
	}
}

// A version that was closed between a look at the active set and the hold on it
// is not used.
func TestPinClosedVersion(t *testing.T) {
	first, closed := testVersion(t, "a", "", abi.Filter), testVersion(t, "b", "", abi.Filter)
	set := NewActiveSet(1, []*Entry{entryOf(first), entryOf(closed)})
	closed.Release()
	if closed.Retain() {
		t.Fatal("want no hold on a closed version")
	}
	if _, _, ok := pin(set, "berth", hosttest.Pod("p"), hosttest.Now); ok || first.Refs.Load() != 1 {
		t.Errorf("want the set refused and nothing held, got %t, %d references", ok, first.Refs.Load())
	}
}

// Swaps and cycles side by side: no cycle gets a closed version, and each version
// is closed in the end.
func TestSwapRace(t *testing.T) {
	h, _, _ := testHost()
	var versions []*Version
	swap := func() {
		v := testVersion(t, "p", "", abi.Filter)
		versions = append(versions, v)
		old := h.cycles.Active.Swap(NewActiveSet(0, []*Entry{entryOf(v)}))
		for _, e := range old.Entries {
			e.Version.Release()
		}
	}
	swap()
	stop, list := make(chan struct{}), hosttest.Nodes("n0")
	var wg sync.WaitGroup
	wg.Go(func() {
		for {
			select {
			case <-stop:
				return
			default:
			}
			cs := h.cycles.Begin(framework.NewCycleState(), "berth", hosttest.Pod("p"), list)
			v := cs.Policies[0].Version
			v.mu.Lock()
			if v.own.closed {
				t.Error("want a live version")
			}
			v.mu.Unlock()
		}
	})
	for range 2000 {
		swap()
	}
	close(stop)
	wg.Wait()
	h.Close()
	for i, v := range versions[:len(versions)-1] {
		if !v.own.closed {
			t.Fatalf("want version %d closed", i)
		}
	}
}

// A cycle that nobody ends is ended when its state is garbage, but not before
// the last clone is.
func TestCycleCleanup(t *testing.T) {
	v := testVersion(t, "p", "", abi.Filter)
	ended := make(chan struct{})
	v.onClose = func() { close(ended) }
	h, _, _ := testHost(entryOf(v))
	clone := func() *CycleState {
		cs := h.cycles.Begin(framework.NewCycleState(), "berth", hosttest.Pod("p"), hosttest.Nodes("n0"))
		return cs.Clone().(*CycleState).Clone().(*CycleState)
	}()
	h.cycles.stage.open = nil // as for a cycle that was reserved and then lost
	h.cycles.last.forget()    // a swap does
	v.Release()
	for range 3 {
		runtime.GC()
	}
	if v.Refs.Load() != 1 {
		t.Error("want the version held while a clone lives")
	}
	runtime.KeepAlive(clone)
	clone = nil
	for waiting := true; waiting; {
		runtime.GC()
		select {
		case <-ended:
			waiting = false
		default:
		}
	}
}

func TestAvailable(t *testing.T) {
	healthy, sick, ignored := testVersion(t, "p", ""), testVersion(t, "p", ""), testVersion(t, "p", "failurePolicy: Ignore")
	filter := testVersion(t, "p", "failurePolicy: Ignore\nfailurePolicies: {filter: Fail}", abi.Filter, abi.QueueKey)
	key := testVersion(t, "p", "failurePolicy: Ignore\nfailurePolicies: {queueKey: Fail}", abi.Filter, abi.QueueKey)
	for _, v := range []*Version{sick, ignored, filter, key} {
		for range QuarantineAfter {
			v.Health.FaultAt(InCycles, hosttest.Now)
		}
	}
	for v, want := range map[*Version]bool{filter: false, key: true} {
		if _, s := entryOf(v).AvailableAt(abi.QueueKey, "", hosttest.Now); (s != nil) != want {
			t.Errorf("%v: got %v at queue_key", v.Policy.FailurePolicies, s)
		}
	}
	for name, c := range map[string]struct {
		entry *Entry
		want  *Version
		why   string
	}{
		"a version":              {entryOf(healthy), healthy, ""},
		"none, Fail":             {&Entry{Name: "p", Fail: true, Reason: "no version can run: x"}, nil, "p: no version can run: x"},
		"none, Ignore":           {&Entry{Name: "p"}, nil, ""},
		"quarantined":            {entryOf(sick), nil, "p: quarantined after repeated faults"},
		"quarantined and Ignore": {entryOf(ignored), nil, ""},
		"but Fail at filter":     {entryOf(filter), nil, "p: quarantined after repeated faults"},
		"but Fail in the queue":  {entryOf(key), nil, ""},
	} {
		v, s := c.entry.AvailableTo("", hosttest.Now)
		if v != c.want || s.Message() != c.why {
			t.Errorf("%s: got %v, %v", name, v, s)
		}
		if c.why != "" && s.Code() != fwk.Unschedulable {
			t.Errorf("%s: want a code that events can undo, got %s", name, s.Code())
		}
	}
}

// Garbage is still collected in time when memory has grown, which never shrinks.
func TestGarbage(t *testing.T) {
	x := newCluster(t, settings{nodes: 1, fit: true, wasm: impurePools, fields: "config: {remembers: garbage}"})
	inst := x.versions[0].own.inst
	for i := range 100 {
		if x.mustSchedule(hosttest.ClusterPod("a", "a"), 1, 1); inst.Dead() || inst.MemoryBytes() > 20<<20 {
			t.Fatalf("cycle %d: want the first instance, within 20 MiB, got %d bytes", i, inst.MemoryBytes())
		}
	}
}
