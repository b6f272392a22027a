// SPDX-License-Identifier: Apache-2.0

package host

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"k8s.io/kubernetes/pkg/scheduler/framework"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/guest"
	"github.com/berth-scheduler/berth/host/hosttest"
	"github.com/berth-scheduler/berth/host/run"
	"github.com/berth-scheduler/berth/host/run/runtest"
	"github.com/berth-scheduler/berth/host/world"
)

// ill is a policy in quarantine.
func ill(t *testing.T, name, fields string, points ...abi.Point) *run.Entry {
	v := runtest.Version(t, name, fields, points...)
	for range run.QuarantineAfter {
		v.Health.FaultAt(run.InCycles, hosttest.Now)
	}
	return runtest.Entry(v)
}

// A pod that is bound although policies were ignored says which, and why, in one
// Event; a policy that has its say, doesn't match or was turned off isn't named.
func TestLeftOut(t *testing.T) {
	trap := &guest.Fault{Cause: guest.Trap, Err: errors.New("unreachable"), Panic: "panic: no"}
	broken := &run.Entry{Name: "broken", Policy: runtest.Version(t, "broken", "failurePolicy: Ignore").Policy, Reason: "no version can run: module: truncated"}
	off := &run.Entry{Name: "off", Suspend: true, Reason: "no version can run: x"}
	for name, c := range map[string]struct {
		entries []*run.Entry
		play    func(h *Host, cs *run.CycleState)
		want    string // after "bound without "; "" is no Event
	}{
		"no policy":           {},
		"a good one":          {entries: []*run.Entry{runtest.Entry(runtest.Version(t, "good", ""))}},
		"can't be loaded":     {entries: []*run.Entry{broken}, want: "broken (no version can run: module: truncated)"},
		"can't be read":       {entries: []*run.Entry{{Name: "u", Reason: "no version can run: policy.yaml: x"}}, want: "u (no version can run: policy.yaml: x)"},
		"turned off":          {entries: []*run.Entry{off}},
		"quarantined":         {entries: []*run.Entry{ill(t, "ill", "failurePolicy: Ignore")}, want: "ill (quarantined after repeated faults)"},
		"for other pods":      {entries: []*run.Entry{ill(t, "ill", "failurePolicy: Ignore\nmatch: {namespaces: [other]}")}},
		"beside others":       {entries: []*run.Entry{broken, runtest.Entry(runtest.Version(t, "good", "")), ill(t, "ill", "failurePolicy: Ignore")}, want: "broken (no version can run: module: truncated), ill (quarantined after repeated faults)"},
		"a fault that counts": {entries: []*run.Entry{runtest.Entry(runtest.Version(t, "a", "failurePolicy: Fail"))}, play: func(_ *Host, cs *run.CycleState) { cs.Policies[0].OnFault(abi.Filter, trap) }},
		"a fault":             {entries: []*run.Entry{runtest.Entry(runtest.Version(t, "a", "failurePolicy: Ignore"))}, play: func(_ *Host, cs *run.CycleState) { cs.Policies[0].OnFault(abi.Filter, trap) }, want: "a (filter: trap: unreachable (panic: no))"},
		"the first of two": {entries: []*run.Entry{runtest.Entry(runtest.Version(t, "a", "failurePolicy: Ignore"))}, play: func(_ *Host, cs *run.CycleState) {
			cs.Policies[0].OnFault(abi.Filter, trap)
			cs.Policies[0].OnFault(abi.Score, trap)
		}, want: "a (filter: trap: unreachable (panic: no))"},
		"an error": {entries: []*run.Entry{runtest.Entry(runtest.Version(t, "a", "failurePolicy: Ignore"))}, play: func(_ *Host, cs *run.CycleState) {
			cs.Policies[0].ForgivesError(abi.PreBind, guest.Verdict{Code: abi.Error, Reasons: []string{"a: no luck"}})
		}, want: "a (no luck)"},
		"an error without words": {entries: []*run.Entry{runtest.Entry(runtest.Version(t, "a", "failurePolicy: Ignore"))}, play: func(_ *Host, cs *run.CycleState) {
			cs.Policies[0].ForgivesError(abi.PreBind, guest.Verdict{Code: abi.Error})
		}, want: "a (pre_bind: error)"},
		"a verdict": {entries: []*run.Entry{runtest.Entry(runtest.Version(t, "a", "failurePolicy: Ignore"))}, play: func(_ *Host, cs *run.CycleState) {
			cs.Policies[0].ForgivesError(abi.Filter, guest.Verdict{Code: abi.Unschedulable})
		}},
		"at the gate": {play: func(h *Host, _ *run.CycleState) {
			h.ungated.note("p", run.LeftOut{Policy: "gate", Why: "pre_enqueue: fuel: x"})
		}, want: "gate (pre_enqueue: fuel: x)"},
		"at the gate, too": {entries: []*run.Entry{broken}, play: func(h *Host, _ *run.CycleState) { h.ungated.note("p", run.LeftOut{Policy: "broken", Why: "other"}) }, want: "broken (no version can run: module: truncated)"},
		"while it waits": {entries: []*run.Entry{runtest.Entry(runtest.Version(t, "a", "failurePolicy: Ignore", abi.Permit))}, play: func(h *Host, cs *run.CycleState) {
			w := h.holds.Begin(cs.Cycle, h.world.Handle, "n0")
			h.holds.Add(w, cs.Policies[0].Entry, time.Minute, "", "")
			for range run.QuarantineAfter {
				cs.Policies[0].Health.FaultAt(run.InCycles, hosttest.Now)
			}
			if d, wait := h.holds.Wait(w); d != nil || wait {
				t.Errorf("want the pod released, got %v, %t", d, wait)
			}
		}, want: "a (quarantined after repeated faults)"},
		"a long reason": {entries: []*run.Entry{{Name: "u", Reason: strings.Repeat("x", 2*world.MaxNote)}}, want: "u (" + strings.Repeat("x", world.MaxNote-len("bound without u (...)")) + "...)"},
		"after a long reason": {
			entries: []*run.Entry{{Name: "u", Reason: strings.Repeat("x", world.MaxNote)}, {Name: "v", Reason: "y"}},
			want:    "u (" + strings.Repeat("x", world.MaxNote-len("bound without u (...), v (y)")) + "...), v (y)",
		},
	} {
		t.Run(name, func(t *testing.T) {
			h, b, _ := testHost(c.entries...)
			h.world.Clock = func() time.Time { return hosttest.Now }
			handle := &hosttest.Handle{}
			b.handle, h.world.Handle = handle, handle
			state, pod := framework.NewCycleState(), hosttest.Pod("p")
			cs := h.cycles.Begin(state, "berth", pod, hosttest.Nodes("n0"))
			if c.play != nil {
				c.play(h, cs)
			}
			b.PostBind(t.Context(), state, pod, "n0")
			var want []string
			if c.want != "" {
				want = []string{"p Warning PolicyIgnored Scheduling bound without " + c.want}
			}
			if diff := cmp.Diff(want, handle.Events()); diff != "" {
				t.Errorf("-want +got\n%s", diff)
			}
			if len(h.ungated.by) != 0 {
				t.Error("want nothing kept of a pod that is bound")
			}
		})
	}
}

// A thousand pods without a policy are a hundred Events or so.
func TestLeftOutStorm(t *testing.T) {
	h, b, _ := testHost(&run.Entry{Name: "storm", Reason: "no version can run: x"})
	handle := &hosttest.Handle{}
	b.handle, h.world.Handle = handle, handle
	for i := range 1000 {
		state, pod := framework.NewCycleState(), hosttest.Pod(fmt.Sprint("p", i))
		h.cycles.Begin(state, "berth", pod, hosttest.Nodes("n0"))
		b.PostBind(t.Context(), state, pod, "n0")
	}
	if n := len(handle.Events()); n < world.EventBurst || n > 2*world.EventBurst {
		t.Errorf("want about %d Events, got %d", world.EventBurst, n)
	}
}

// A pod that is deleted, or comes to the gate again, isn't remembered.
func TestUngatedForgotten(t *testing.T) {
	h, b, _ := testHost(ill(t, "ill", "failurePolicy: Ignore", abi.PreEnqueue))
	h.world.Clock = func() time.Time { return hosttest.Now }
	h.openGate("test")
	pod := hosttest.Pod("p")
	for range 3 {
		if s := b.PreEnqueue(t.Context(), pod); !s.IsSuccess() {
			t.Fatalf("want the pod queued, got %v", s)
		}
	}
	if diff := cmp.Diff([]run.LeftOut{{Policy: "ill", Why: run.QuarantineReason}}, h.ungated.by[pod.UID], cmp.AllowUnexported(run.LeftOut{})); diff != "" {
		t.Errorf("-want +got\n%s", diff)
	}
	h.podGone(pod)
	if len(h.ungated.by) != 0 {
		t.Errorf("want it forgotten, got %v", h.ungated.by)
	}
}
