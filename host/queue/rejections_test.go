// SPDX-License-Identifier: Apache-2.0

package queue

import (
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	v1 "k8s.io/api/core/v1"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/framework"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/hosttest"
	"github.com/berth-scheduler/berth/host/run"
	"github.com/berth-scheduler/berth/host/run/runtest"
)

// A new version may turn pods down before those of the old one are tried again.
func TestOutdated(t *testing.T) {
	var r rejections
	old, now := runtest.Entry(runtest.Version(t, "a", "", abi.Filter)), runtest.Entry(runtest.Version(t, "a", "", abi.Filter))
	early := hosttest.Pod("early")
	r.Add(early, old)
	r.Add(hosttest.Pod("late"), now)
	r.Add(hosttest.Pod("of another policy"), &run.Entry{Name: "b"})
	if got := r.Outdated("a", run.NewActiveSet(2, []*run.Entry{now})); !slices.Equal(got, []*v1.Pod{early}) {
		t.Errorf("want only the old version's pod, got %d pods", len(got))
	}
	if got := r.Outdated("a", run.NewActiveSet(3, nil)); len(got) != 2 {
		t.Errorf("want both pods of a removed policy, got %d", len(got))
	}
}

func TestRejections(t *testing.T) {
	var r rejections
	a, b, pod := &run.Entry{Name: "a"}, &run.Entry{Name: "b"}, hosttest.Pod("p")
	if !r.Add(pod, a) || r.Add(pod, a) || !r.Add(pod, b) {
		t.Error("want each policy new once")
	}
	if got := r.By(pod.UID); !slices.Equal(got, []*run.Entry{a, b}) {
		t.Errorf("want both policies, got %v", got)
	}
	r.Add(hosttest.Pod("q"), b)
	if n := len(r.OfPolicy("a", "")) + len(r.OfPolicy("b", ""))*10; n != 21 {
		t.Errorf("want one pod of a and two of b, got %d", n)
	}
	if own, other := r.OfPolicy("a", pod.Namespace), r.OfPolicy("a", "other"); len(own) != 1 || len(other) != 0 {
		t.Errorf("want one pod in its namespace and none in another, got %d and %d", len(own), len(other))
	}
	r.Clear(pod)
	r.Clear(hosttest.Pod("never seen"))
	if len(r.By(pod.UID)) != 0 || len(r.OfPolicy("b", "")) != 1 {
		t.Error("want a new attempt to begin with nothing")
	}
	if !r.Add(pod, a) {
		t.Error("want the policy new in the new attempt")
	}
	r.Forget(pod.UID)
	if r.By(pod.UID) != nil || !r.Add(pod, a) {
		t.Error("want a bound pod forgotten, though not for good")
	}
	r.Drop(pod.UID)
	if r.Add(pod, a) || r.By(pod.UID) != nil {
		t.Error("want a deleted pod not recorded by the attempt that it was in")
	}
	for i := range 3 * maxGone {
		r.Drop(hosttest.Pod(fmt.Sprint("gone-", i)).UID)
	}
	defer r.records.RUnlock()
	if x := r.records.RLock(); len(x.pods) != 1 || len(x.in[pod.Namespace]) != 1 {
		t.Errorf("want q's record alone, got %d, and %d in the index", len(x.pods), len(x.in[pod.Namespace]))
	}
}

// Whoever swaps a policy activates the pods that it turned down, before or after
// this one is recorded: then the rejection itself activates it.
func TestNoWakeUpIsLost(t *testing.T) {
	for name, c := range map[string]struct {
		during func(h *host, v *run.Version) // between the cycle's start and the rejection
		want   []string
	}{
		"nothing": {func(*host, *run.Version) {}, nil},
		"another policy": {func(h *host, v *run.Version) {
			h.cycles.Active.Store(run.NewActiveSet(2, []*run.Entry{runtest.Entry(v), {Name: "new"}}))
		}, nil},
		"a swap":           {func(h *host, _ *run.Version) { h.cycles.Active.Store(run.NewActiveSet(2, []*run.Entry{{Name: "p"}})) }, []string{"default/p"}},
		"the policy's end": {func(h *host, _ *run.Version) { h.cycles.Active.Store(run.NewActiveSet(2, nil)) }, []string{"default/p"}},
	} {
		t.Run(name, func(t *testing.T) {
			v := runtest.Version(t, "p", "", abi.Filter)
			h, handle := testHost(runtest.Entry(v))
			state := framework.NewCycleState()
			cs := h.cycles.Begin(state, "berth", hosttest.Pod("p"), hosttest.Nodes("n0"))
			c.during(h, v)
			for range 3 { // once is enough
				cs.Refuse(cs.Policies[0], fwk.NewStatus(fwk.Unschedulable))
			}
			if diff := cmp.Diff(c.want, handle.Activated()); diff != "" {
				t.Errorf("activated: -want +got\n%s", diff)
			}
		})
	}
	t.Run("a quarantine's end", func(t *testing.T) {
		v := runtest.Version(t, "p", "", abi.Filter)
		h, handle := testHost(runtest.Entry(v))
		for range run.QuarantineAfter {
			v.Health.FaultAt(run.InCycles, hosttest.Now)
		}
		reject := func() {
			state := framework.NewCycleState()
			h.desk.BeginAttempt(hosttest.Pod("p"))
			if _, s := h.cycles.PreFilter(state, "berth", hosttest.Pod("p"), hosttest.Nodes("n0")); s.Message() != "p: quarantined after repeated faults" {
				t.Fatalf("want the pod rejected, got %v", s)
			}
		}
		if reject(); len(handle.Activated()) > 0 {
			t.Error("want the pod to wait")
		}
		asked := 0
		h.world.Clock = func() time.Time { // it is over while PreFilter runs
			if asked++; asked > 2 {
				return hosttest.Now.Add(time.Hour)
			}
			return hosttest.Now
		}
		if reject(); len(handle.Activated()) != 1 {
			t.Errorf("want the pod activated, got %v", handle.Activated())
		}
	})
}

// Many goroutines record, ask and forget.
func TestRejectionsConcurrently(t *testing.T) {
	var r rejections
	entries := []*run.Entry{{Name: "a"}, {Name: "b"}, {Name: "c"}}
	var wg sync.WaitGroup
	for w := range 8 {
		wg.Go(func() {
			for i := range 300 {
				pod := hosttest.Pod(fmt.Sprint("p", i%10))
				r.Add(pod, entries[(i+w)%3])
				r.By(pod.UID)
				r.OfPolicy("b", "")
				if i%50 == 0 {
					r.Clear(pod)
					r.Forget(pod.UID)
					r.Drop(hosttest.Pod(fmt.Sprint("gone", w, i)).UID)
				}
			}
		})
	}
	wg.Wait()
}
