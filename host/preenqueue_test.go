// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"testing"
	"time"

	fwk "k8s.io/kube-scheduler/framework"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/hosttest"
	"github.com/berth-scheduler/berth/host/queue"
	"github.com/berth-scheduler/berth/host/run"
	"github.com/berth-scheduler/berth/host/run/runtest"
)

// A policy in quarantine gates pods or is ignored, and whoever ends it, or swaps
// the policy, before the pod is recorded loses no pod.
func TestGateOfQuarantine(t *testing.T) {
	for name, c := range map[string]struct {
		fields string
		point  abi.Point
		during func(h *Host, v *run.Version)
		gated  bool
		woken  bool
	}{
		"Fail":              {"failurePolicy: Fail", abi.PreEnqueue, nil, true, false},
		"Ignore":            {"failurePolicy: Ignore", abi.PreEnqueue, nil, false, false},
		"another point":     {"failurePolicy: Fail", abi.Filter, nil, false, false},
		"not matched":       {"match: {namespaces: [elsewhere]}", abi.PreEnqueue, nil, false, false},
		"its end meanwhile": {"failurePolicy: Fail", abi.PreEnqueue, func(h *Host, _ *run.Version) { h.world.Clock = func() time.Time { return hosttest.Now.Add(time.Hour) } }, true, true},
		"a swap meanwhile":  {"failurePolicy: Fail", abi.PreEnqueue, func(h *Host, _ *run.Version) { h.cycles.Active.Store(run.NewActiveSet(2, nil)) }, true, true},
		"another's swap": {"failurePolicy: Fail", abi.PreEnqueue, func(h *Host, v *run.Version) {
			h.cycles.Active.Store(run.NewActiveSet(2, []*run.Entry{{Name: "new"}, runtest.Entry(v)}))
		}, true, false},
	} {
		t.Run(name, func(t *testing.T) {
			v := runtest.Version(t, "p", c.fields, c.point)
			h, b, _ := testHost(runtest.Entry(v))
			h.openGate("test")
			for range run.QuarantineAfter {
				v.Health.FaultAt(abi.PreEnqueue, hosttest.Now)
			}
			pod := hosttest.Pod("p")
			g, ok := b.gateOf(h.cycles.Active.Load(), pod)
			if !ok || (g.by != nil) != c.gated {
				t.Fatalf("want gated %t, got %v", c.gated, g)
			}
			if !c.gated {
				return
			}
			if g.status.Code() != fwk.Unschedulable || g.status.Message() != "p: quarantined after repeated faults" {
				t.Errorf("want the reason, got %v", g.status)
			}
			set := h.cycles.Active.Load()
			if c.during != nil {
				c.during(h, v)
			}
			h.noteGate(set, g, pod)
			if _, woken := h.desk.Waker.Agenda.Pods[pod.UID]; woken != c.woken {
				t.Errorf("want woken %t, got %t", c.woken, woken)
			}
			if by := h.desk.Rejections.By(pod.UID); len(by) != 1 || by[0].Version != v {
				t.Errorf("want it recorded, got %v", by)
			}
		})
	}
}

// A pod that passes is forgotten, and what would have woken it.
func TestGatePassed(t *testing.T) {
	v := runtest.Version(t, "p", "failurePolicy: Fail", abi.PreEnqueue)
	h, b, _ := testHost(runtest.Entry(v))
	h.openGate("test")
	pod, other := hosttest.Pod("p"), hosttest.Pod("q")
	h.desk.Rejections.Add(other, h.cycles.Active.Load().Entries[0])
	h.desk.Rejections.Gate(pod, h.cycles.Active.Load().Entries[0])
	h.desk.WakeAfter(h.desk.Retries.Next(pod.UID), pod)
	h.cycles.Active.Store(run.NewActiveSet(2, nil))
	for _, p := range []string{"p", "q"} {
		if s := b.PreEnqueue(context.Background(), hosttest.Pod(p)); s != nil {
			t.Errorf("want the pod to pass, got %v", s)
		}
	}
	if len(h.desk.Rejections.By(pod.UID)) != 0 || len(h.desk.Waker.Agenda.Pods) != 0 || len(h.desk.Retries.Rows) != 0 {
		t.Error("want the pod that passes forgotten")
	}
	if len(h.desk.Rejections.By(other.UID)) != 1 {
		t.Error("want the pod that was rejected in a cycle still recorded")
	}
}

func TestRetries(t *testing.T) {
	var r queue.Retries
	for _, want := range []time.Duration{1, 2, 4, 8, 16, 32, 60, 60} {
		if got := r.Next("p"); got != want*time.Second {
			t.Errorf("want %ds, got %s", want, got)
		}
	}
	if !r.Forget("p") || r.Forget("p") || r.Next("p") != time.Second {
		t.Error("want it to begin anew")
	}
}
