// SPDX-License-Identifier: Apache-2.0

package run

import (
	"context"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"testing"

	"github.com/google/go-cmp/cmp"
	"k8s.io/kubernetes/pkg/scheduler/framework"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/codecache"
	"github.com/berth-scheduler/berth/host/engine"
	"github.com/berth-scheduler/berth/host/guest"
	"github.com/berth-scheduler/berth/host/hosttest"
)

// restingPools is the policy of testdata/pools with code that can be given back.
func restingPools(t testing.TB, dir string) func() (*guestModule, error) {
	cache, err := codecache.Open(codecache.Options{Engine: engine.NewWazero(), Dir: dir, InProcess: true})
	if err != nil {
		t.Fatal(err)
	}
	return func() (*guestModule, error) { return loadGuest("pools", "-X main.pure=yes", cache) }
}

// awakeNow says whether a version holds anything that it could give back.
func awakeNow(v *Version) bool {
	return v.own.inst != nil || v.Aside.session.Inst != nil || v.memo.kept.rows != nil && len(v.memo.kept.rows) > 0 || len(v.views.records.nodes) > 0
}

// A version that rests holds nothing, and answers as before when it is asked again:
// after a rest alone, and after whatever else may have happened to it.
func TestRest(t *testing.T) {
	x := newCluster(t, settings{nodes: 40, wasm: restingPools(t, filepath.Join(t.TempDir(), "code")), memo: 8})
	v := x.versions[0]
	pod := hosttest.ClusterPod("a", "a")
	want := x.mustSchedule(pod, len(x.nodes), 1)
	for _, c := range []struct {
		name   string
		before func()
	}{
		{"rest", func() {}},
		{"once more", func() {}},
		{"after a fault", func() {
			_ = v.own.inst.Call(&guest.Call{Point: abi.PostBind}, &v.own.Result) // it has none, which kills it
		}},
		{"with nodes that are gone", func() {
			x.nodes = append(x.nodes[:0:0], x.nodes[1:]...)
			x.start = 0
			want = x.mustSchedule(pod, len(x.nodes), 1)
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			c.before()
			v.asked.Store(false)
			v.rest()
			if awakeNow(v) || v.Module.CodeBytes() != 0 {
				t.Errorf("want nothing held, got an instance: %t, code of %d bytes", v.own.inst != nil, v.Module.CodeBytes())
			}
			x.start = 0
			if diff := cmp.Diff(want, x.mustSchedule(pod, len(x.nodes), 1)); diff != "" {
				t.Errorf("-before +after\n%s", diff)
			}
			calls := v.own.inst.Calls()
			x.start = 0
			x.mustSchedule(pod, len(x.nodes), 1)
			if got := v.own.inst.Calls(); got != calls {
				t.Errorf("want the answers of the first cycle kept, got %d calls more", got-calls)
			}
		})
	}
}

// Of idle versions those rest that were asked longest ago, when they hold too much
// together. What is being asked, or holds something for a pod past Reserve, stays.
func TestRestIdle(t *testing.T) {
	const policies = 30
	x := newCluster(t, settings{nodes: 10, wasm: purePools, memo: 8, policies: policies})
	awake := func() (list []int) {
		for i, v := range x.versions {
			if awakeNow(v) {
				list = append(list, i)
			}
		}
		return list
	}
	first := awake()
	if len(first) == 0 || len(first) == policies || first[len(first)-1] != policies-1 {
		t.Fatalf("want the policies loaded last awake, got %v", first)
	}
	pod := hosttest.ClusterPod("a", "a")
	want := x.mustSchedule(pod, len(x.nodes), 1)
	x.host.awake.RestIdle(x.host.cycles.Running.Needed())
	if got := awake(); len(got) != policies {
		t.Fatalf("want all awake that were asked, got %v", got)
	}
	x.host.awake.Round()
	state := framework.NewCycleState()
	cs := x.host.cycles.Begin(state, "berth", pod, x.nodes)
	x.plugin.Reserve(context.Background(), state, pod, x.nodes[0].Node().Name)
	x.host.awake.Round()
	x.host.awake.Round()
	x.host.awake.RestIdle(x.host.cycles.Running.Needed())
	if got := awake(); len(got) != policies {
		t.Errorf("want all awake that decided about a pod past Reserve, got %v", got)
	}
	cs.End()
	x.host.awake.RestIdle(x.host.cycles.Running.Needed())
	if got := awake(); len(got) == 0 || len(got) > len(first) {
		t.Errorf("want some of them awake, got %v", got)
	}
	x.start = 0
	if diff := cmp.Diff(want, x.mustSchedule(pod, len(x.nodes), 1)); diff != "" {
		t.Errorf("-before +after\n%s", diff)
	}
}

// The scheduler's own records count for an idle policy, and go when it rests.
func TestRecordsRest(t *testing.T) {
	x := newCluster(t, settings{nodes: 1, wasm: purePools, memo: 8})
	v := x.versions[0]
	x.mustSchedule(hosttest.ClusterPod("a", "a"), 1, 1)
	v.views.records.pod = make([]byte, restBytes) // as after a large pod
	x.host.awake.Round()
	x.host.awake.Round()
	x.host.awake.RestIdle(nil)
	if awakeNow(v) || v.views.size() > 0 {
		t.Errorf("want it to rest without records, got awake %t and %d bytes", awakeNow(v), v.views.size())
	}
	x.mustSchedule(hosttest.ClusterPod("a", "a"), 1, 1)
}

// A small policy doesn't rest for a large one that was asked after it.
func TestLargeRestsFirst(t *testing.T) {
	x := newCluster(t, settings{nodes: 1, wasm: purePools, memo: 8, policies: 2})
	small, large := x.versions[0], x.versions[1]
	x.mustSchedule(hosttest.ClusterPod("a", "a"), 1, 1)
	large.memo.kept.bytes += restBytes
	x.host.awake.Round()
	x.host.awake.Round()
	x.host.awake.RestIdle(nil)
	if !awakeNow(small) || awakeNow(large) {
		t.Errorf("want only the small one awake, got %t and %t", awakeNow(small), awakeNow(large))
	}
}

func TestSharedCodeCountsOnce(t *testing.T) {
	x := newCluster(t, settings{nodes: 1, wasm: restingPools(t, filepath.Join(t.TempDir(), "code")), memo: 8, policies: 2})
	first, second := x.versions[0], x.versions[1]
	own, code := first.spare()
	other, _ := second.spare()
	for _, more := range []uint64{restBytes - own - other - code, 1} {
		second.memo.kept.bytes += int(more)
		if x.host.awake.RestIdle(nil); awakeNow(second) != (more > 1) {
			t.Errorf("with %d bytes more: want it awake only within the limit, got %t", more, awakeNow(second))
		}
	}
}

func TestUpdateOfBusyPolicy(t *testing.T) {
	for name, c := range map[string]struct {
		key    string
		rounds int // since the old version's last pod
		awake  bool
	}{
		"just asked":              {"old", 0, true},
		"asked in the last round": {"old", 1, true},
		"idle":                    {"old", 2, false},
		"another policy":          {"other", 0, false},
	} {
		x := newCluster(t, settings{nodes: 1, wasm: purePools, memo: 8, policies: 2})
		old, next, awake := x.versions[0], x.versions[1], &Awake{}
		old.Key, next.Key = "old", c.key
		awake.Add(old)
		old.asked.Store(true)
		for range c.rounds {
			awake.round()
		}
		next.memo.kept.bytes += restBytes
		awake.Add(next)
		if awake.RestIdle(nil); awakeNow(next) != c.awake {
			t.Errorf("%s: want the new version awake: %t, got %t", name, c.awake, !c.awake)
		}
	}
}

// A policy whose compiled code is gone from the disk is loaded anew. That is no fault
// of its own.
func TestCodeLost(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "code")
	x := newCluster(t, settings{nodes: 1, wasm: restingPools(t, dir)})
	v := x.versions[0]
	lost := make(chan struct{}, 1)
	v.lost = func() { lost <- struct{}{} }
	v.asked.Store(false)
	v.rest()
	if err := os.RemoveAll(dir); err != nil {
		t.Fatal(err)
	}
	for range 2 * QuarantineAfter {
		for node, said := range x.mustSchedule(hosttest.ClusterPod("a", "a"), 1, 1) {
			if !strings.HasPrefix(said, "Error: pools-0: filter: trap: instantiate") {
				t.Fatalf("want an error, got %s: %s", node, said)
			}
		}
		<-lost
	}
	if v.Health.Quarantined(x.host.world.Clock()) {
		t.Error("want no quarantine")
	}
}

// A replaced version keeps only the instance that has the states of waiting pods.
func TestShed(t *testing.T) {
	x := newCluster(t, settings{nodes: 3, wasm: purePools, memo: 8, most: 2})
	v := x.versions[0]
	v.pool.start(v)
	x.host.world.Closing.Wait()
	if err := v.Aside.Warm(); err != nil || v.pool.made != 1 || v.Aside.session.Inst == nil {
		t.Fatalf("want a worker and an instance for the queue, got %d workers and %v", v.pool.made, err)
	}
	if n := v.Shed(); n != 1 || v.own.inst == nil {
		t.Errorf("want its own instance kept, got %d", n)
	}
	if v.pool.made != 0 || v.Aside.session.Inst != nil {
		t.Errorf("want no others, got %d workers, and one for the queue %t", v.pool.made, v.Aside.session.Inst != nil)
	}
}

// A pod that finds the policy awake must not wait for its start.
func TestRestsUntilStarted(t *testing.T) {
	v := newCluster(t, settings{nodes: 1, wasm: purePools}).versions[0]
	v.rest()
	var rousing sync.WaitGroup
	defer rousing.Wait()
	if !v.Resting.Load() {
		t.Fatal("want it resting, got it awake")
	}
	for rousing.Go(v.Rouse); v.Resting.Load(); {
		runtime.Gosched()
	}
	if v.own.inst == nil {
		t.Error("want an instance, got none")
	}
}
