// SPDX-License-Identifier: Apache-2.0

package hold

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/kubernetes/pkg/scheduler/framework"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/hosttest"
	"github.com/berth-scheduler/berth/host/run"
	"github.com/berth-scheduler/berth/host/run/runtest"
	"github.com/berth-scheduler/berth/host/world"
)

// host is what a scheduler has for its holds.
type host struct {
	world    world.World
	cycles   run.Cycles
	holds    Holds
	handle   hosttest.Handle
	leading  bool
	rejected map[types.UID][]*run.Entry
	states   []*run.CycleState // kept from being cleaned up
}

func (h *host) Leads() bool { return h.leading }

func (h *host) Rejected(pod *v1.Pod, e *run.Entry) {
	h.rejected[pod.UID] = append(h.rejected[pod.UID], e)
}

// Close is how a scheduler ends.
func (h *host) Close() {
	h.world.Closed.Store(true)
	h.holds.Close()
	h.cycles.End()
	h.world.Closing.Wait()
}

// testHost has a clock that stands still.
func testHost(entries ...*run.Entry) *host {
	h := &host{rejected: map[types.UID][]*run.Entry{}}
	h.world.Open(nil)
	h.world.Clock, h.world.Handle = func() time.Time { return hosttest.Now }, &h.handle
	h.cycles.Init(&h.world, func(*run.Cycle, *run.CyclePolicy) {}, h.holds.Drop)
	h.holds.Open("Berth", &h.world, &h.cycles, h)
	h.publish(entries...)
	return h
}

// permitted begins a cycle of a pod and makes policies hold it, as Permit does.
func permitted(h *host, pod *v1.Pod, during func(), timeouts map[string]time.Duration) (*Decision, bool) {
	cs := h.cycles.Begin(framework.NewCycleState(), "berth", pod, hosttest.Nodes("n0"))
	cs.Reserved.Store(true)
	h.states = append(h.states, cs)
	w := h.holds.Begin(cs.Cycle, &h.handle, "n0")
	if during != nil {
		during()
	}
	for _, cp := range cs.Policies {
		if d, ok := timeouts[cp.Name]; ok {
			h.holds.Add(w, cp.Entry, d, cp.Name+pod.Labels["hold"], cp.Name+": waits"+pod.Labels[cp.Name+"-says"])
		}
	}
	return h.holds.Wait(w)
}

func (h *host) allow(pod *v1.Pod, policy string) {
	h.holds.decide(pod.UID, nil, Decision{Allow: true, Policy: policy})
}

func (h *host) rejectFor(pod *v1.Pod, policy string) {
	h.holds.decide(pod.UID, nil, Decision{Policy: policy, Reason: policy + ": no"})
}

// Two policies hold a pod; the framework hears of it when both have let it go, or
// one has rejected it.
func TestHolds(t *testing.T) {
	for name, c := range map[string]struct {
		play func(h *host, pod *v1.Pod)
		want []string
		by   []string // who is noted as having rejected the pod
	}{
		"nobody decides":       {func(*host, *v1.Pod) {}, nil, nil},
		"one allows":           {func(h *host, p *v1.Pod) { h.allow(p, "a"); h.allow(p, "a") }, nil, nil},
		"a third has no say":   {func(h *host, p *v1.Pod) { h.allow(p, "c"); h.rejectFor(p, "c") }, nil, nil},
		"both allow":           {func(h *host, p *v1.Pod) { h.allow(p, "b"); h.allow(p, "a") }, []string{"allowed by Berth"}, nil},
		"one rejects":          {func(h *host, p *v1.Pod) { h.rejectFor(p, "a") }, []string{"rejected by Berth: a: no"}, []string{"a"}},
		"who allowed can't":    {func(h *host, p *v1.Pod) { h.allow(p, "a"); h.rejectFor(p, "a") }, nil, nil},
		"the other still can":  {func(h *host, p *v1.Pod) { h.allow(p, "a"); h.rejectFor(p, "b") }, []string{"rejected by Berth: b: no"}, []string{"b"}},
		"a rejection is final": {func(h *host, p *v1.Pod) { h.rejectFor(p, "a"); h.allow(p, "a"); h.allow(p, "b") }, []string{"rejected by Berth: a: no"}, []string{"a"}},
		"another pod":          {func(h *host, _ *v1.Pod) { h.rejectFor(hosttest.Pod("q"), "a") }, nil, nil},
		"the shorter time":     {func(*host, *v1.Pod) { time.Sleep(11 * time.Second) }, []string{"rejected by Berth: a: timed out after 10s waiting for approval"}, []string{"a"}},
		"the one that is left": {func(h *host, p *v1.Pod) { h.allow(p, "a"); time.Sleep(11 * time.Second) }, nil, nil},
		"its own time":         {func(h *host, p *v1.Pod) { h.allow(p, "a"); time.Sleep(time.Minute) }, []string{"rejected by Berth: b: timed out after 30s waiting for approval"}, []string{"b"}},
		"no time once allowed": {func(h *host, p *v1.Pod) { h.allow(p, "a"); h.allow(p, "b"); time.Sleep(time.Minute) }, []string{"allowed by Berth"}, nil},
		"nothing after the end": {func(h *host, p *v1.Pod) {
			h.holds.peek().pods[p.UID].cycle.End()
			h.rejectFor(p, "a")
			time.Sleep(time.Minute)
		}, nil, nil},
		"the scheduler's end":    {func(h *host, p *v1.Pod) { h.Close(); h.allow(p, "a"); h.allow(p, "b") }, []string{"rejected by Berth: the scheduler ends"}, nil},
		"both policies are gone": {func(h *host, _ *v1.Pod) { h.publish(); h.holds.Review("") }, []string{"allowed by Berth"}, nil},
		"one is gone": {func(h *host, _ *v1.Pod) {
			h.publish(h.cycles.Active.Load().Entries[1])
			h.holds.Review("")
		}, nil, nil},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				a, b := runtest.Version(t, "a", "", abi.Permit), runtest.Version(t, "b", "", abi.Permit)
				h := testHost(runtest.Entry(a), runtest.Entry(b))
				pod := hosttest.Pod("p")
				listed := h.handle.List(pod)
				if d, wait := permitted(h, pod, nil, map[string]time.Duration{"a": 10 * time.Second, "b": 30 * time.Second}); d != nil || !wait {
					t.Fatalf("want the pod to wait, got %v, %t", d, wait)
				}
				c.play(h, pod)
				synctest.Wait()
				if diff := cmp.Diff(c.want, listed.Heard()); diff != "" {
					t.Errorf("what the framework is told: -want +got\n%s", diff)
				}
				var by []string
				for _, e := range h.rejected[pod.UID] {
					by = append(by, e.Name)
				}
				if !slices.Equal(by, c.by) {
					t.Errorf("rejected by: want %v, got %v", c.by, by)
				}
				h.holds.Close()
			})
		})
	}
}

// publish makes entries the active set.
func (h *host) publish(entries ...*run.Entry) {
	h.cycles.Active.Store(run.NewActiveSet(1, entries))
}

// A decision that comes before the framework lists the pod is kept; one that
// comes while Permit runs, too.
func TestEarlyDecisions(t *testing.T) {
	hold := map[string]time.Duration{"a": time.Minute}
	setup := func(t *testing.T) (*host, *v1.Pod) {
		return testHost(runtest.Entry(runtest.Version(t, "a", "", abi.Permit))), hosttest.Pod("p")
	}
	t.Run("before it is listed", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			h, pod := setup(t)
			permitted(h, pod, nil, hold)
			h.allow(pod, "a")
			time.Sleep(time.Second)
			if n := h.holds.Count("a", "a"); n != 0 {
				t.Errorf("want no pod left waiting, got %d", n)
			}
			listed := h.handle.List(pod)
			time.Sleep(2 * lastRetry)
			if !slices.Equal(listed.Heard(), []string{"allowed by Berth"}) {
				t.Errorf("want it allowed once it is listed, got %v", listed.Heard())
			}
		})
	})
	t.Run("never listed", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			h, pod := setup(t)
			permitted(h, pod, nil, hold)
			h.allow(pod, "a")
			h.holds.peek().pods[pod.UID].cycle.End()
			listed := h.handle.List(pod) // of another attempt
			time.Sleep(time.Minute)
			if len(listed.Heard()) != 0 {
				t.Errorf("want the decision forgotten, got %v", listed.Heard())
			}
		})
	})
	t.Run("allowed in Permit", func(t *testing.T) {
		h, pod := setup(t)
		if d, wait := permitted(h, pod, func() { h.allow(pod, "a") }, hold); d != nil || wait {
			t.Errorf("want no wait, got %v, %t", d, wait)
		}
		if left := h.holds.peek(); len(left.pods)+len(left.in) != 0 {
			t.Error("want nothing kept")
		}
	})
	t.Run("rejected in Permit", func(t *testing.T) {
		h, pod := setup(t)
		if d, _ := permitted(h, pod, func() { h.rejectFor(pod, "a") }, hold); d == nil || d.Reason != "a: no" {
			t.Errorf("want the rejection, got %v", d)
		}
		if d, wait := permitted(h, pod, func() { h.rejectFor(pod, "a") }, nil); d != nil || wait {
			t.Errorf("want a policy that doesn't hold the pod without a say, got %v, %t", d, wait)
		}
	})
	t.Run("deleted in Permit", func(t *testing.T) {
		h, pod := setup(t)
		if d, wait := permitted(h, pod, func() { h.publish(); h.holds.Review("") }, hold); d != nil || wait {
			t.Errorf("want no wait, got %v, %t", d, wait)
		}
	})
}

// What becomes of a hold when its policy changes.
func TestReview(t *testing.T) {
	sick := func(t *testing.T, fields string) *run.Entry {
		v := runtest.Version(t, "a", fields, abi.Permit)
		for range run.QuarantineAfter {
			v.Health.FaultAt(run.InCycles, hosttest.Now)
		}
		return runtest.Entry(v)
	}
	sickFor := func(namespace string) *run.Entry {
		v := runtest.Version(t, "a", "", abi.Permit)
		v.Health.Restore(1, hosttest.Now.Add(time.Minute), namespace)
		return runtest.Entry(v)
	}
	suspended := runtest.Entry(runtest.Version(t, "a", "", abi.Permit))
	suspended.Suspend = true
	for name, c := range map[string]struct {
		next *run.Entry
		want []string
	}{
		"a new version":           {runtest.Entry(runtest.Version(t, "a", "", abi.Permit)), nil},
		"one without permit":      {runtest.Entry(runtest.Version(t, "a", "", abi.Filter)), []string{"allowed by Berth"}},
		"one for other pods":      {runtest.Entry(runtest.Version(t, "a", "match: {namespaces: [other]}", abi.Permit)), []string{"allowed by Berth"}},
		"turned off":              {suspended, []string{"allowed by Berth"}},
		"quarantined":             {sick(t, ""), []string{"rejected by Berth: a: quarantined after repeated faults"}},
		"quarantined, Ignore":     {sick(t, "failurePolicy: Ignore"), []string{"allowed by Berth"}},
		"quarantined for it":      {sickFor(hosttest.Pod("p").Namespace), []string{"rejected by Berth: a: quarantined after repeated faults with pods of this namespace"}},
		"quarantined for others":  {sickFor("other"), nil},
		"can't be loaded":         {&run.Entry{Name: "a", Fail: true, Reason: "no version can run: x"}, []string{"rejected by Berth: a: no version can run: x"}},
		"can't be loaded, Ignore": {&run.Entry{Name: "a"}, []string{"allowed by Berth"}},
		"gone":                    {runtest.Entry(runtest.Version(t, "b", "", abi.Permit)), []string{"allowed by Berth"}},
	} {
		t.Run(name, func(t *testing.T) {
			h := testHost(runtest.Entry(runtest.Version(t, "a", "", abi.Permit)))
			h.world.Clock = func() time.Time { return hosttest.Now }
			pod := hosttest.Pod("p")
			listed := h.handle.List(pod)
			permitted(h, pod, nil, map[string]time.Duration{"a": time.Minute})
			h.publish(c.next)
			h.holds.Review("")
			if diff := cmp.Diff(c.want, listed.Heard()); diff != "" {
				t.Errorf("-want +got\n%s", diff)
			}
			h.holds.Close()
		})
	}
}

// Tenants can cause a review of their namespace, so it looks at no other.
func TestReviewOfNamespace(t *testing.T) {
	h := testHost(runtest.Entry(runtest.Version(t, "a", "", abi.Permit)))
	defer h.Close()
	pod := hosttest.Pod("p")
	listed := h.handle.List(pod)
	permitted(h, pod, nil, map[string]time.Duration{"a": time.Minute})
	h.publish()
	for want, namespace := range []string{"other", pod.Namespace} {
		if h.holds.Review(namespace); len(listed.Heard()) != want {
			t.Errorf("namespace %s: want %d decisions, got %q", namespace, want, listed.Heard())
		}
	}
}

// A policy is deleted during an attempt, and another gets its name.
func TestHoldOfDeletedPolicy(t *testing.T) {
	old := runtest.Version(t, "a", "", abi.Permit)
	h := testHost(runtest.Entry(old))
	replace := func() {
		old.Orphan()
		h.publish(runtest.Entry(runtest.Version(t, "a", "", abi.Permit)))
	}
	if d, wait := permitted(h, hosttest.Pod("p"), replace, map[string]time.Duration{"a": time.Minute}); d != nil || wait {
		t.Errorf("want no wait, got %v, %t", d, wait)
	}
}

// A policy sees the pods that it holds under a name, and ends these holds at once.
func TestNamedHolds(t *testing.T) {
	h := testHost(runtest.Entry(runtest.Version(t, "a", "", abi.Permit)), runtest.Entry(runtest.Version(t, "b", "", abi.Permit)))
	now := hosttest.Now
	h.world.Clock = func() time.Time { now = now.Add(time.Second); return now }
	listed := map[string]*hosttest.Waiting{}
	hold := func(name, policy, as string, during func()) {
		pod := hosttest.Pod(name)
		pod.Labels = map[string]string{"hold": as}
		listed[name] = h.handle.List(pod)
		permitted(h, pod, during, map[string]time.Duration{policy: time.Minute})
	}
	want := func(as string, names ...string) {
		t.Helper()
		held := h.holds.List("a", "a"+as, world.MaxWaiting)
		var got []string
		for _, x := range held {
			got = append(got, x.Pod.Name)
			if x.Node != "n0" || x.Since.IsZero() {
				t.Errorf("want node and time, got %v", x)
			}
		}
		if n := h.holds.Count("a", "a"+as); !slices.Equal(got, names) || n != len(names) {
			t.Errorf("%q: want %v, got %v, counted %v", as, names, got, n)
		}
	}
	hold("z", "a", "x", nil)
	hold("m", "b", "x", nil)
	hold("k", "a", "x", nil)
	hold("l", "a", "", nil)
	want("x", "z", "k")
	want("", "l")
	if first := h.holds.List("a", "ax", 1); len(first) != 1 || first[0].Pod.Name != "z" {
		t.Errorf("want the pod that came first, got %v", first)
	}
	h.allow(listed["z"].Pod, "a")
	want("x", "k")
	h.holds.DecideAll("ax", Decision{Policy: "a", Reason: "a: no"})
	h.holds.DecideAll("ax", Decision{Policy: "a", Allow: true})
	want("x")
	want("", "l")
	hold("i", "a", "x", func() { h.holds.DecideAll("ax", Decision{Policy: "a", Allow: true}) }) // not held yet
	want("x", "i")
	h.holds.Close()
	if len(h.holds.peek().named) != 0 {
		t.Errorf("want no name kept, got %v", h.holds.peek().named)
	}
	got := map[string]string{}
	for name, w := range listed {
		got[name] = fmt.Sprint(w.Heard())
	}
	const ends = "[rejected by Berth: the scheduler ends]"
	if diff := cmp.Diff(map[string]string{"z": "[allowed by Berth]", "k": "[rejected by Berth: a: no rejected by Berth: a: no]", "m": ends, "l": ends, "i": ends}, got); diff != "" {
		t.Errorf("what the framework is told: -want +got\n%s", diff)
	}
}

// peek is the table while nobody changes it.
func (h *Holds) peek() table {
	defer h.table.Unlock()
	return *h.table.Lock()
}
