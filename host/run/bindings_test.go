// SPDX-License-Identifier: Apache-2.0

package run

import (
	"runtime"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
	"weak"

	"k8s.io/apimachinery/pkg/types"
	"k8s.io/klog/v2"
	fwk "k8s.io/kube-scheduler/framework"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/hosttest"
	"github.com/berth-scheduler/berth/host/world"
)

func bindingOf(v *Version) *CyclePolicy {
	cp := &CyclePolicy{Version: v}
	cp.binding.Store(hosttest.Pod("p"))
	return cp
}

// Each letter is a pod of that namespace. "A" is one of "a" that another namespace preempts while it is in line.
// Calls about the pods of "s" are slow.
func TestBindingsTakeTurns(t *testing.T) {
	for queued, want := range map[string]string{"aaaabb": "ababaa", "aaaaA": "aAaaa", "ssaaa": "saaas"} {
		v := testVersion(t, "p", "", abi.Unreserve)
		synctest.Test(t, func(t *testing.T) {
			var running runningCycles
			var wg sync.WaitGroup
			got := ""
			first := bindingOf(v).lock()
			for letter := range strings.SplitSeq(queued, "") {
				cp := &CyclePolicy{Version: v, place: place{party: strings.ToLower(letter)}}
				c := &Cycle{Pod: hosttest.Pod(letter), Policies: []*CyclePolicy{cp}}
				c.Pod.UID = types.UID(letter)
				c.Reserved.Store(true)
				c.PassPermit()
				running.add(c)
				wg.Go(func() {
					defer cp.lock().unlock()
					if got += letter; letter == "s" {
						time.Sleep(time.Second)
					}
				})
				synctest.Wait()
			}
			running.Hurry("A", "b")
			first.unlock()
			if wg.Wait(); got != want || v.bindings.turns.Lock().taken {
				t.Errorf("want the order %s and a free line, got %s", want, got)
			}
		})
	}
}

// A call takes three seconds, and an attempt waits for the last one.
func TestBindingsRest(t *testing.T) {
	for attempts, want := range map[int32]time.Duration{0: 0, 1: time.Second} {
		cp, pod := bindingOf(testVersion(t, "p", "", abi.Unreserve)), hosttest.Pod("p")
		synctest.Test(t, func(t *testing.T) {
			s := cp.lock()
			time.Sleep(2 * time.Second)
			cp.bindings.attempts.Store(attempts) // a wait for a mutex would stop the bubble's clock
			cp.bindings.wanted.Store(new(time.Now()))
			time.Sleep(time.Second)
			s.unlock()
			ended := time.Now()
			cp.lock().unlock()
			if rest, delay := time.Since(ended), cp.World.Delays.Take()[pod.Namespace].Took; rest != want || delay != want {
				t.Errorf("%d attempts wait: want a rest and a delay of %s, got %s and %s", attempts, want, rest, delay)
			}
		})
	}
}

// An attempt needs two policies for a thousand steps. One has a long line of slow calls, and the other one of quick calls.
func TestBindingsDoubleAtMost(t *testing.T) {
	const steps, step, slow = 1000, 10 * time.Millisecond, time.Second
	versions := map[*Version]time.Duration{testVersion(t, "slow", "", abi.Unreserve): slow, testVersion(t, "quick", "", abi.Unreserve): slow / 7}
	w := &world.World{}
	synctest.Test(t, func(t *testing.T) {
		var lines sync.WaitGroup
		for v, call := range versions {
			v.World = w
			for range time.Minute / call {
				lines.Go(func() {
					defer bindingOf(v).lock().unlock()
					time.Sleep(call)
				})
			}
		}
		begun := time.Now()
		for range steps {
			var waits sync.WaitGroup
			for v := range versions {
				waits.Go(func() { // a wait for a mutex would stop the bubble's clock
					v.bindings.wanted.Store(new(time.Now()))
					for v.bindings.attempts.Store(1); v.tryLock() == nil; {
						time.Sleep(time.Millisecond)
					}
					v.bindings.attempts.Store(0)
					v.mu.Unlock()
				})
			}
			waits.Wait()
			time.Sleep(step)
		}
		if took, most := time.Since(begun), 2*steps*step+2*slow; took > most {
			t.Errorf("want the attempt to take at most %s, got %s", most, took)
		}
		lines.Wait()
	})
}

func TestAttemptWaitsForBinding(t *testing.T) {
	v, pod := testVersion(t, "p", "", abi.Unreserve), hosttest.Pod("p")
	bound, attempt := &CyclePolicy{Version: v}, &CyclePolicy{Version: v}
	bound.binding.Store(pod)
	s := bound.lock()
	var wg sync.WaitGroup
	wg.Go(func() { attempt.lock().unlock() })
	for v.bindings.wanted.Load() == nil || time.Since(*v.bindings.wanted.Load()) < world.ShortestDelay+v.bindings.credit {
		runtime.Gosched()
	}
	s.unlock()
	if wg.Wait(); v.World.Delays.Take()[pod.Namespace].Pod != pod {
		t.Error("want the wait noted for the pod that is being bound, got nothing")
	}
}

// The line has waited three seconds for the instance, and each of its calls takes one.
func TestBindingsHandOn(t *testing.T) {
	v := testVersion(t, "p", "", abi.Unreserve)
	synctest.Test(t, func(t *testing.T) {
		first := bindingOf(v).lock()
		v.bindings.credit = 3 * time.Second // a wait for a mutex would stop the bubble's clock
		v.bindings.attempts.Store(1)
		v.bindings.wanted.Store(new(time.Now()))
		var wg sync.WaitGroup
		for range 5 {
			wg.Go(func() {
				defer bindingOf(v).lock().unlock()
				time.Sleep(time.Second)
			})
		}
		synctest.Wait()
		first.unlock()
		begun := time.Now()
		time.Sleep(50 * time.Millisecond) // or a try could fall between two calls
		for v.tryLock() == nil {
			time.Sleep(100 * time.Millisecond)
		}
		if free := time.Since(begun).Truncate(time.Second); free != 4*time.Second {
			t.Errorf("want a rest after the first call without credit, got one after %s", free)
		}
		v.mu.Unlock()
		wg.Wait()
	})
}

func TestOffTime(t *testing.T) {
	for name, c := range map[string]struct {
		suspended, closed bool
		calls             int
	}{"active": {calls: 5}, "suspended": {suspended: true, calls: 2}, "the scheduler ends": {closed: true, calls: 2}} {
		x := newCluster(t, settings{nodes: 1, wasm: purePools, fit: true})
		v, calls := x.versions[0], 0
		v.Points[abi.PreBind] = true
		cs := x.reserve(hosttest.ClusterPod("a", "p"))
		v.Suspended.Store(c.suspended)
		v.World.Closed.Store(c.closed)
		_, _ = v.World.State.Put(v.Name, "reserved", []byte("x"), 0, time.Now(), 100)
		var last *fwk.Status
		for range 5 {
			last = cs.Ask(0, abi.PreBind, func(*Talk) (*fwk.Status, error) {
				calls++
				v.bindings.since = v.bindings.since.Add(-OffTime * 2 / 3)
				return nil, nil
			})
		}
		if stored, _ := v.World.State.Put(v.Name, "reserved", nil, 0, time.Now(), 100); stored != (calls == 5) || stored == v.own.inst.Dead() {
			t.Errorf("%s: want values and instance gone if calls are left out, got a value: %t", name, stored)
		}
		if calls != c.calls || last.IsSuccess() == c.closed {
			t.Errorf("%s: want %d calls and a failure %t, got %d and %v", name, c.calls, c.closed, calls, last)
		}
	}
}

// The pod keeps its node while it waits for the end of its cycle.
func TestHurryAtTheEnd(t *testing.T) {
	x := newCluster(t, settings{nodes: 1, wasm: purePools, fit: true})
	cs := x.reserve(hosttest.ClusterPod("a", "victim"))
	first := bindingOf(x.versions[0]).lock()
	var wg sync.WaitGroup
	wg.Go(cs.End)
	awaitLine(cs.Policies[0])
	x.host.cycles.Running.Hurry(cs.Pod.UID, "b")
	first.unlock()
	if wg.Wait(); cs.Policies[0].place.party != "b preempts" {
		t.Errorf("want the turns of its preemptor, got those of %q", cs.Policies[0].place.party)
	}
}

func awaitLine(cp *CyclePolicy) {
	for inLine := false; !inLine; cp.bindings.turns.Unlock() {
		cp.bindings.turns.Lock()
		inLine = cp.place.last != nil
	}
}

// The match changes while the pod is in line.
func TestExcludedInLine(t *testing.T) {
	x := newCluster(t, settings{nodes: 1, wasm: purePools, fit: true})
	v, cs := x.versions[0], x.reserve(hosttest.ClusterPod("a", "p"))
	v.Points[abi.PreBind], v.Points[abi.PostBind] = true, true
	first, called := bindingOf(v).lock(), []abi.Point{}
	var wg sync.WaitGroup
	wg.Go(func() {
		for _, p := range []abi.Point{abi.PreBind, abi.PostBind} {
			cs.Ask(0, p, func(*Talk) (*fwk.Status, error) {
				called = append(called, p)
				return nil, nil
			})
		}
	})
	awaitLine(cs.Policies[0])
	v.Rules.Store(hosttest.Policy(t, v.Name, "match: {namespaces: [elsewhere]}"))
	first.unlock()
	if wg.Wait(); len(called) != 1 || called[0] != abi.PostBind {
		t.Errorf("want only post_bind called, got %v", called)
	}
}

// Thousands may be in line for minutes, while the pods of their nodes are updated.
func TestLineKeepsNoPods(t *testing.T) {
	x := newCluster(t, settings{nodes: 1, wasm: purePools, fit: true})
	v := x.versions[0]
	v.Points[abi.PostBind] = true
	hosttest.AddPod(t, x.nodes[0], "old", "1")
	placed := x.nodes[0].GetPods()
	old, cs := weak.Make(placed[len(placed)-1].GetPod()), x.reserve(hosttest.ClusterPod("a", "p"))
	first := bindingOf(v).lock()
	var wg sync.WaitGroup
	wg.Go(func() { cs.Ask(0, abi.PostBind, func(*Talk) (*fwk.Status, error) { return nil, nil }) })
	awaitLine(cs.Policies[0])
	if err := x.nodes[0].RemovePod(klog.Background(), old.Value()); err != nil {
		t.Fatal(err)
	}
	clear(placed)
	if runtime.GC(); old.Value() != nil {
		t.Error("want the node's former pod freed, got it kept")
	}
	first.unlock()
	wg.Wait()
}
