// SPDX-License-Identifier: Apache-2.0

package run

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"k8s.io/kubernetes/pkg/scheduler/framework"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/guest"
	"github.com/berth-scheduler/berth/host/hosttest"
)

// counted is how many faults and quarantines count.
func (h *Health) counted() (n int) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, s := range h.faults.spells {
		n += s.row + s.rounds
	}
	return n
}

// Faults in a row quarantine; each quarantine is longer than the one before it;
// one good cycle forgives all.
func TestHealth(t *testing.T) {
	var h Health
	now := hosttest.Now
	fault := func(want time.Duration) {
		t.Helper()
		got, _ := h.FaultAt(InCycles, now)
		if got != want {
			t.Fatalf("want a quarantine of %s, got %s", want, got)
		}
		if h.Quarantined(now) != (want > 0) || h.Quarantined(now.Add(want)) {
			t.Fatalf("want it out for %s", want)
		}
		now = now.Add(want)
	}
	for range 2 {
		for range QuarantineAfter - 1 {
			fault(0)
		}
		h.OkAt(InCycles) // a row is broken
	}
	for range QuarantineAfter - 1 {
		fault(0)
	}
	for _, want := range []time.Duration{10, 20, 40, 80, 160, 300, 300, 300} { // on probation one is enough
		fault(want * time.Second)
	}
	for range 100 {
		fault(QuarantineMax)
	}
	h.OkAt(InCycles)
	for range QuarantineAfter - 1 {
		fault(0)
	}
	fault(QuarantineBase)

	var restored Health
	restored.Restore(2, now.Add(time.Minute), "")
	if !restored.Quarantined(now) || restored.Quarantined(now.Add(time.Minute)) {
		t.Error("want the quarantine from before")
	}
	if d, times := restored.FaultAt(InCycles, now.Add(time.Minute)); d != 40*time.Second || times != 3 {
		t.Errorf("want the next one in the row, got %s, %d", d, times)
	}
	restored.Restore(-7, now, "")
	if d, times := restored.FaultAt(InCycles, now); d != 20*time.Second || times != 2 {
		t.Errorf("a number that can't be: want it taken for the first, got %s, %d", d, times)
	}
}

// A namespace that was the policy's only user leaves its probation to no other.
func TestProbationNotInherited(t *testing.T) {
	var h Health
	now := hosttest.Now
	var last time.Duration
	for range 3 * QuarantineAfter {
		h.okOf(abi.QueueKey, "evil", now)
		last = h.faultOf(InCycles, "evil", "", false, now).For
		now = now.Add(last)
	}
	if last != QuarantineMax {
		t.Errorf("want its own quarantine to grow to %s, got %s", QuarantineMax, last)
	}
	if d := h.faultOf(InCycles, "honest", "", false, now).For; d > 0 {
		t.Errorf("want no quarantine after one fault, got %s", d)
	}
	h.faultOf(InCycles, "evil", "", false, now)
	now = now.Add(worksFor)
	h.faultOf(InCycles, "joins", "", false, now)
	for after, want := range map[time.Duration]bool{0: true, QuarantineBase: false} {
		if out, _ := h.quarantinedFor("joins", now.Add(after)); out != want {
			t.Errorf("%s after a fault during that quarantine: want it out: %t", after, want)
		}
	}
}

// Namespaces that fail in turns don't start each other's quarantines anew, and attempts that were under way add none.
func TestQuarantinesInTurns(t *testing.T) {
	var h Health
	now, got := hosttest.Now, map[string][]time.Duration{}
	for range 3 {
		for _, namespace := range []string{"a", "b"} {
			for range 2 * QuarantineAfter {
				if d := h.faultOf(InCycles, namespace, "", false, now).For; d > 0 {
					got[namespace] = append(got[namespace], d/time.Second)
				}
			}
			now = now.Add(time.Minute)
		}
	}
	if diff := cmp.Diff(map[string][]time.Duration{"a": {10, 20, 40}, "b": {10, 20, 40}}, got); diff != "" {
		t.Errorf("seconds: -want +got\n%s", diff)
	}
}

// No number of namespaces has a policy quarantined for all.
func TestManySpells(t *testing.T) {
	var h Health
	for i := range 3 * manySpells * QuarantineAfter {
		h.faultOf(InCycles, fmt.Sprint(i/QuarantineAfter), "", false, hosttest.Now)
	}
	for namespace, want := range map[string]bool{"good": false, fmt.Sprint(3*manySpells - 1): true} {
		if out, _ := h.quarantinedFor(namespace, hosttest.Now); out != want {
			t.Errorf("%s: want it out: %t", namespace, want)
		}
	}
	if h.faultOf(InCycles, "late", "", false, hosttest.Now.Add(time.Hour)); len(h.faults.spells) != 1 {
		t.Errorf("want the others forgotten, got %d", len(h.faults.spells))
	}
}

// What began in this process goes by the monotonic clock, which never jumps: no time here
// may have lost it.
func TestHealthClock(t *testing.T) {
	var h Health
	now := time.Now()
	for range QuarantineAfter {
		h.FaultAt(InCycles, now)
	}
	if until := h.faults.state.until; until.String() == until.Round(0).String() {
		t.Error("want the end of a quarantine with the monotonic clock's reading")
	}
	h.Restore(3, now.Add(time.Hour), "")
	if until := h.faults.state.until; until.String() == until.Round(0).String() {
		t.Error("want the end of a restored quarantine with the monotonic clock's reading")
	}
}

// What works at one point doesn't make up for another.
func TestHealthByPoint(t *testing.T) {
	var h Health
	for i := range QuarantineAfter {
		h.OkAt(InCycles)
		h.OkAt(abi.QueueKey)
		d, _ := h.FaultAt(abi.PreEnqueue, hosttest.Now)
		if (d > 0) != (i == QuarantineAfter-1) {
			t.Errorf("fault %d: want quarantine after %d, got %s", i, QuarantineAfter, d)
		}
	}
	if h.OkAt(InCycles); h.faults.state.rounds != 1 {
		t.Error("want the probation to last until its cause works")
	}
	if h.OkAt(abi.PreEnqueue); h.faults.state.rounds != 0 {
		t.Error("want the probation over")
	}
	h.Restore(2, hosttest.Now, "")
	if h.OkAt(InCycles); h.faults.state.rounds != 0 {
		t.Error("want any success to end a probation from before a restart")
	}
}

// The queue asks before each attempt. Its answers don't make up for the faults of the attempts.
func TestSpellEndsAtItsPoint(t *testing.T) {
	for p, want := range map[abi.Point]bool{abi.PreEnqueue: true, InCycles: false} {
		var h Health
		h.okOf(InCycles, "good", hosttest.Now)
		for range QuarantineAfter {
			h.okOf(p, "bad", hosttest.Now)
			h.faultOf(InCycles, "bad", "", false, hosttest.Now)
		}
		if out, _ := h.quarantinedFor("bad", hosttest.Now); out != want {
			t.Errorf("successes at %s: want a quarantine: %t, got %t", p, want, out)
		}
	}
}

// A namespace whose pods a policy fails on has it quarantined for itself, as long as it
// works for others.
func TestHealthByNamespace(t *testing.T) {
	var h Health
	now := hosttest.Now
	out := func(namespace string) bool { out, _ := h.quarantinedFor(namespace, now); return out }
	h.okOf(InCycles, "good", now)
	for i := range 3 * QuarantineAfter {
		if h.faultOf(InCycles, "bad", "", false, now); h.Quarantined(now) {
			t.Fatalf("fault %d: want it a matter of the namespace", i)
		}
	}
	if !out("bad") || out("good") || out("new") || out("") {
		t.Error("want the policy out for one namespace")
	}
	now = now.Add(QuarantineMax)
	if out("bad") {
		t.Error("want it over in the end")
	}
	q := h.faultOf(InCycles, "bad", "", false, now) // nobody has had an answer for long

	for range QuarantineAfter - 1 { // attempts that were under way don't lengthen it
		h.faultOf(InCycles, "bad", "", false, now)
	}
	if !out("bad") || !h.Quarantined(now) || out("good") {
		t.Error("want a policy that may work for nobody in quarantine, and others' pods tried")
	}
	until := h.faults.state.until
	if h.faultOf(InCycles, "good", "", false, now); !out("good") || out("new") || h.faults.state.until != until {
		t.Error("want one fault enough for another namespace, and the quarantine no longer for it")
	}
	after := func(d time.Duration) string { return now.Add(d).UTC().Format(time.RFC3339) }
	scope, _ := h.Scope(now)
	if diff := cmp.Diff("quarantined for namespaces: bad until "+after(2*QuarantineBase)+", good until "+after(QuarantineBase), scope); diff != "" {
		t.Errorf("-want +got\n%s", diff)
	}
	var restored Health
	restored.Restore(q.Times, now.Add(q.For), q.Namespace)
	if out, _ := restored.quarantinedFor("bad", now); !out {
		t.Error("want it out after a restart")
	}
	if out, _ := restored.quarantinedFor("new", now); out {
		t.Error("want others' pods tried after a restart, too")
	}
}

// Others can make a search for victims too long. Pods that need none are still decided about.
func TestLongSearch(t *testing.T) {
	for _, long := range []bool{true, false} {
		v, pod := testVersion(t, "p", "", abi.PostFilter), hosttest.Pod("p")
		for range QuarantineAfter {
			v.FaultedAt(InCycles, &guest.Fault{Cause: guest.Fuel, Point: abi.PostFilter, Long: long, Err: errors.New("used up")}, pod)
		}
		if out := v.OutFor(pod, hosttest.Now); out == long {
			t.Errorf("all steps together: %t: want a quarantine: %t", long, !out)
		}
	}
}

// A policy that works for nobody is in the state Quarantined for about as long as it is out for somebody.
func TestLongerQuarantineIsState(t *testing.T) {
	var h Health
	now := hosttest.Now
	h.Restore(3, now, "long")
	for i := range QuarantineAfter - 1 { // each namespace may have just one pod
		h.faultOf(InCycles, fmt.Sprint(i), "", false, now)
	}
	for _, want := range []Quarantine{{"short", QuarantineBase, 1, false}, {"other", QuarantineBase, 1, true}, {"long", 8 * QuarantineBase, 4, false}, {"", QuarantineBase, 1, false}} {
		if now = now.Add(time.Second); h.faultOf(InCycles, want.Namespace, "", false, now) != want {
			t.Errorf("want %+v, got %+v", want, h.faults)
		}
	}
}

// Others decide how long the first count of pods takes. That neither quarantines a policy nor has it ignored.
func TestUncounted(t *testing.T) {
	counting := func() (*guestModule, error) {
		g, err := impurePools()
		if err != nil {
			return nil, err
		}
		desc := *g.desc
		desc.Reads = append(slices.Clone(desc.Reads), "pod.counts/"+abi.PodCount{Label: "app", By: "zone"}.String())
		return &guestModule{g.module, &desc}, nil
	}
	x := newCluster(t, settings{nodes: 1, wasm: counting, fields: "failurePolicy: Ignore"})
	for range 2 * QuarantineAfter {
		state, pod := framework.NewCycleState(), hosttest.ClusterPod("a", "a")
		x.plugin.PreFilter(t.Context(), state, pod, x.nodes)
		if s := x.plugin.Filter(t.Context(), state, pod, x.nodes[0]); !Foreign(s) || !strings.Contains(s.Message(), "the pods aren't counted yet") {
			t.Fatalf("want the pod tried again, got %v", s)
		}
	}
	if v := x.versions[0]; v.Health.counted() > 0 || v.trouble.said() != "" {
		t.Errorf("want no fault of the policy, got %q", v.trouble.said())
	}
}
