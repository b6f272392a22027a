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

// Each letter is a pod of that namespace. "A" is one of "a" that another namespace preempts while it is in line.
// Calls about the pods of "s" are slow.
func TestBindingsTakeTurns(t *testing.T) {
	for queued, want := range map[string]string{"aaaabb": "ababaa", "aaaaA": "aAaaa", "ssaaa": "saaas"} {
		v := testVersion(t, "p", "", abi.Unreserve)
		synctest.Test(t, func(t *testing.T) {
			var running runningCycles
			var wg sync.WaitGroup
			got := ""
			v.bindings.take(&place{})
			for _, letter := range strings.Split(queued, "") {
				cp := &CyclePolicy{Version: v, place: place{party: strings.ToLower(letter)}}
				c := &Cycle{Scene: world.Scene{Pod: hosttest.Pod(letter)}, Policies: []*CyclePolicy{cp}}
				c.Pod.UID = types.UID(letter)
				c.Reserved.Store(true)
				c.PassPermit()
				running.add(c)
				wg.Go(func() {
					defer cp.lock(c.Pod).unlock()
					if got += letter; letter == "s" {
						time.Sleep(time.Second)
					}
				})
				synctest.Wait()
			}
			running.Hurry("A", "b")
			v.bindings.give(0, 0)
			if wg.Wait(); got != want || v.bindings.turns.Lock().taken {
				t.Errorf("want the order %s and a free line, got %s", want, got)
			}
		})
	}
}

// A call takes three seconds, and an attempt waits for the last one.
func TestBindingsRest(t *testing.T) {
	for attempts, want := range map[int32]time.Duration{0: 0, 1: time.Second} {
		cp, pod := &CyclePolicy{Version: testVersion(t, "p", "", abi.Unreserve)}, hosttest.Pod("p")
		cp.binding.Store(true)
		synctest.Test(t, func(t *testing.T) {
			s := cp.lock(pod)
			time.Sleep(2 * time.Second)
			cp.bindings.attempts.Store(attempts) // a wait for a mutex would stop the bubble's clock
			cp.bindings.wanted.Store(new(time.Now()))
			time.Sleep(time.Second)
			s.unlock()
			ended := time.Now()
			cp.lock(pod).unlock()
			if rest, delay := time.Since(ended), cp.World.Delays.Take()[pod.Namespace].Took; rest != want || delay != want {
				t.Errorf("%d attempts wait: want a rest and a delay of %s, got %s and %s", attempts, want, rest, delay)
			}
		})
	}
}

func TestAttemptWaitsForBinding(t *testing.T) {
	v, pod := testVersion(t, "p", "", abi.Unreserve), hosttest.Pod("p")
	binding, attempt := &CyclePolicy{Version: v}, &CyclePolicy{Version: v}
	binding.binding.Store(true)
	s := binding.lock(pod)
	var wg sync.WaitGroup
	wg.Go(func() { attempt.lock(nil).unlock() })
	for v.bindings.wanted.Load() == nil || time.Since(*v.bindings.wanted.Load()) < shortestRest {
		runtime.Gosched()
	}
	s.unlock()
	if wg.Wait(); v.World.Delays.Take()[pod.Namespace].Pod != pod {
		t.Error("want the wait noted for the pod that is being bound, got nothing")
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
	v.bindings.take(&place{})
	var wg sync.WaitGroup
	wg.Go(func() { cs.Ask(0, abi.PostBind, func(*Talk) (*fwk.Status, error) { return nil, nil }) })
	for inLine := false; !inLine; v.bindings.turns.Unlock() {
		v.bindings.turns.Lock()
		inLine = cs.Policies[0].place.last != nil
	}
	if err := x.nodes[0].RemovePod(klog.Background(), old.Value()); err != nil {
		t.Fatal(err)
	}
	clear(placed)
	if runtime.GC(); old.Value() != nil {
		t.Error("want the node's former pod freed, got it kept")
	}
	v.bindings.give(0, 0)
	wg.Wait()
}
