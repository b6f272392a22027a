// SPDX-License-Identifier: Apache-2.0

package conformance

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// setLabels changes a pod's labels on the API server.
func (w *World) setLabels(p *v1.Pod, labels map[string]string) {
	w.Helper()
	changed := w.live(p).DeepCopy()
	changed.Labels = labels
	changed.ResourceVersion = nextVersion()
	if _, err := w.Client.CoreV1().Pods(p.Namespace).Update(w.ctx, changed, metav1.UpdateOptions{}); err != nil {
		w.Fatal(err)
	}
}

// testQueueing gates pods, and tries them again when the policy says that an
// event helps.
func testQueueing(t *testing.T, e Engine) {
	w := e.NewWorld(t, Setting{Run: true, Objects: objects(node("n1", "a", 64), node("n2", "a", 64))})
	policy := func(name, config, failure string) Policy {
		return Policy{Name: name, Module: goGuest(t, queueing), Config: config, Fields: "failurePolicy: " + failure + "\n" + inNamespace(name)}
	}
	asked := func(name, point string) float64 { return w.calls(w.Named(name), point) }
	w.relabel("n2", "open", "yes")

	t.Run("a gate", func(t *testing.T) {
		w.Load(policy("gate", "{gate: true}", "Fail"))
		a := pod("gate-a").Namespace("gate").Label("gated", "").Obj()
		b := pod("gate-b").Namespace("gate").Label("gated", "").Obj()
		w.Create(a, b, pod("gate-free").Namespace("gate").Obj())
		w.Bound(pod("gate-free").Namespace("gate").Obj())
		w.Eventually("the pods are gated", func() bool { return asked("gate", "pre_enqueue") >= 3 })
		w.setLabels(a, nil)
		w.Bound(a)
		if w.boundTo("gate", "gate-b") != "" {
			t.Error("want the other pod to wait, it has a node")
		}
		w.Load(policy("gate", "{gate: false}", "Fail")) // a swap frees it
		w.Bound(b)
	})
	t.Run("faults at the gate", func(t *testing.T) {
		for _, how := range []string{"panic", "error"} {
			ignore, fail := "ignore-"+how, "fail-"+how
			w.Load(policy(ignore, "{how: gate "+how+"}", "Ignore"), policy(fail, "{how: gate "+how+"}", "Fail"))
			i, f := pod(ignore).Namespace(ignore).Obj(), pod(fail).Namespace(fail).Obj()
			w.Create(f, i)
			w.Bound(i)
			w.Ignored(i, w.Named(ignore)+" (", "told to ")
			w.Eventually("the gate is asked again", func() bool { return asked(fail, "pre_enqueue") >= 2 })
			if w.boundTo(fail, fail) != "" {
				t.Errorf("%s: want the pod gated, it has a node", how)
			}
			w.Load(policy(fail, "{}", "Fail"))
			w.Bound(f)
		}
	})
	t.Run("a hint", func(t *testing.T) {
		w.relabel("n2", "open", "no")
		w.Load(policy("hint", "{}", "Fail"))
		p := pod("hint").Namespace("hint").Obj()
		w.Create(p)
		w.Pending(p, w.Named("hint")+": the node isn't open")
		tried, colours := asked("hint", "filter"), []string{"red", "green", "blue", "white"}
		// The policy's activation may still have the pod tried again, with a call for each node. That
		// attempt sees for itself what happened before it, so no hint is asked.
		calls := func() float64 { return asked("hint", "queueing_hint") + asked("hint", "filter") }
		for _, colour := range colours {
			before := calls()
			w.relabel("n1", "colour", colour)
			w.Eventually("the policy is asked after the event "+colour, func() bool { return calls() > before })
		}
		if got := asked("hint", "filter"); got > tried+2 {
			t.Errorf("want no attempts for %d events that don't help, got %v calls after %v", len(colours), got, tried)
		}
		w.relabel("n1", "open", "yes")
		if got := w.Bound(p); got != "n1" {
			t.Errorf("want the pod on n1, got %s", got)
		}
	})
	t.Run("a fault of the hint", func(t *testing.T) {
		w.relabel("n1", "open", "no")
		w.Load(policy("trap", "{how: hint panic}", "Fail"))
		p := pod("trap").Namespace("trap").Obj()
		w.Create(p)
		w.Pending(p, w.Named("trap")+": the node isn't open")
		w.relabel("n1", "open", "yes")
		w.Bound(p) // a wake-up too many, rather than one too few
	})
}

// takeOver has a world that only watches begin to schedule, until the test ends.
func (w *World) takeOver() {
	w.Host.CatchUp(w.ctx)
	ctx, stop := context.WithCancel(w.ctx)
	var running sync.WaitGroup
	running.Go(func() { w.Scheduler.Run(ctx) })
	w.Cleanup(func() {
		stop()
		running.Wait()
	})
}

// testGateAfterTakeover has a standby queue pods before their policy exists. As the leader it asks that policy first.
func testGateAfterTakeover(t *testing.T, e Engine) {
	w := e.NewWorld(t, Setting{Watch: true, Objects: objects(node("n1", "a", 64))})
	w.relabel("n1", "open", "yes")
	gated, free := pod("gated").Label("gated", "").Obj(), pod("free").Obj()
	w.Create(gated, free)
	w.Eventually("the pods are queued", func() bool { return len(w.Scheduler.SchedulingQueue.PodsInActiveQ()) == 2 })
	place := func() (since time.Time) {
		w.Eventually("the pod is in the queue", func() bool {
			info, queued := w.Scheduler.SchedulingQueue.GetPod(gated.Name, gated.Namespace, nil)
			if queued {
				since = info.Timestamp
			}
			return queued
		})
		return since
	}
	before := place()
	gate := func(config string) Policy { return Policy{Name: "gate", Module: goGuest(t, queueing), Config: config} }
	w.Load(gate("{gate: true}"))
	w.takeOver()
	w.Bound(free)
	bound := func() bool { return w.boundTo(gated.Namespace, gated.Name) != "" }
	w.Eventually("the policy is asked about both pods", func() bool { return bound() || w.calls(w.Named("gate"), "pre_enqueue") >= 2 })
	if bound() {
		t.Fatal("want the pod gated, it has a node")
	}
	if after := place(); !after.Equal(before) {
		t.Errorf("want the pod to keep its place in the queue, got one %v later", after.Sub(before))
	}
	w.Load(gate("{gate: false}"))
	w.Bound(gated)
}

// testQueueFaults has policies fail in all ways where they hold up the queue: at the
// gate, when they are asked whether an event helps, and for the key that orders
// pods. Other pods go on, and so does theirs once the policy is repaired.
func testQueueFaults(t *testing.T, e Engine) {
	causes := map[string]string{"panic": "trap", "loop": "fuel", "memory": "fuel", "bad": "bad_result", "refuse": "memory"} // what it takes is paid for
	for at, point := range map[string]string{"gate": "pre_enqueue", "hint": "queueing_hint", "key": "queue_key"} {
		t.Run(point, func(t *testing.T) {
			w := e.NewWorld(t, Setting{Run: true, Sort: at == "key", Objects: objects(node("n1", "a", 64))})
			for how, cause := range causes {
				for _, failure := range []string{"Fail", "Ignore"} {
					name := how + "-" + strings.ToLower(failure)
					policy := func(config string) Policy {
						return Policy{Name: "queue", Module: goGuest(t, queueing), Config: config, Fields: "failurePolicy: " + failure + "\nmatch: {namespaces: [" + name + "]}"}
					}
					failing := policy("{how: " + at + " " + how + "}")
					says := "the node isn't open"
					byHand := how == "bad" || how == "refuse" // no Go guest does that
					if byHand {
						if at == "gate" {
							continue // testFailures has it
						}
						mode := map[string]int{"keybad": 0, "hintbad": 1, "keyrefuse": 2, "hintrefuse": 3}[at+how]
						failing.Module, failing.Config = handmadeGuest(t, "queue"), fmt.Sprintf("{mode: %d}", mode)
						says = "no reason given"
					}
					open := "yes"
					if at == "hint" {
						open = "no" // so that there is a pod for whose sake it is asked
					}
					w.relabel("n1", "open", open)
					before := w.faults(w.Named("queue"), point, cause)
					w.Load(failing)
					p, other := pod(name).Namespace(name).Annotation("long", strings.Repeat("x", 200<<10)).Obj(), pod("other-"+name).Namespace("other").Obj()
					w.Create(p, other)
					w.Bound(other)
					if at == "hint" {
						w.Pending(p, w.Named("queue")+": "+says)
						w.relabel("n1", "open", "yes")
					}
					w.Eventually("a fault at "+point+" by "+cause, func() bool { return w.faults(w.Named("queue"), point, cause) > before })
					if byHand && at == "hint" { // it rejects all that there is
						w.Load(policy("{}"))
					}
					if at == "hint" || failure == "Ignore" {
						w.Bound(p)
						continue
					}
					if on := w.boundTo(name, name); on != "" {
						t.Errorf("%s: want the pod to wait, it is on %s", name, on)
					}
					w.Load(policy("{}"))
					w.Bound(p)
				}
			}
		})
	}
}
