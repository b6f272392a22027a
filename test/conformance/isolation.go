// SPDX-License-Identifier: Apache-2.0

package conformance

import (
	"fmt"
	"testing"

	"github.com/berth-scheduler/berth/abi"
)

// testIsolation has a tenant crash a policy while the pod of another is on its way to a node. The
// first time that pod must be tried again. After that it keeps its state.
func testIsolation(t *testing.T, e Engine) {
	for _, failure := range []string{"Fail", "Ignore"} {
		t.Run(failure, func(t *testing.T) {
			w := e.NewWorld(t, Setting{})
			w.AddNodes(node("n1", "a", 4), node("n2", "b", 4))
			name := w.Load(Policy{
				Name: "shared", Module: goGuest(t, binder), Config: "{keeps: true, at: Unreserve}",
				Fields: "permissions: [{action: event}, {action: patch}, {action: bind}]\nfailurePolicy: " + failure,
			})
			w.Refresh()
			pods := 0
			reserved := func(namespace, label string) *pointRun {
				pods++
				run := w.newRun(namespace, fmt.Sprint("p", pods))
				run.pod.Labels, run.pod.Annotations = map[string]string{label: ""}, nil
				for _, p := range []abi.Point{abi.PreFilter, abi.Reserve} {
					if got := run.at(p); got != "" && got != "Skip: " {
						t.Fatalf("%s: want success, got %q", p, got)
					}
				}
				return run
			}
			first, parked, victim := reserved("evil", "bad"), reserved("evil", "bad"), reserved("victim", "good")
			first.at(abi.Unreserve)
			if got := victim.at(abi.PreBindPreFlight); holds(got, "Error", "lost_state") != nil {
				t.Errorf("want the attempt ended, not the policy ignored, got %q", got)
			}
			victim = reserved("victim", "good")
			parked.at(abi.Unreserve)
			reserved("evil", "bad").at(abi.Unreserve)
			if n := w.faults(name, "unreserve", "trap"); n != 3 {
				t.Errorf("want 3 crashes, got %v", n)
			}
			if got := victim.at(abi.PreBindPreFlight); got != "" && got != "Skip: " {
				t.Errorf("want the state kept over further crashes, got %q", got)
			}
		})
	}
}

// testCopies has kube-scheduler's own preemption copy a state for each node, and for each victim next to a nominated
// pod. Each of the two sets of copies is larger than the policy's memory.
func testCopies(t *testing.T, e Engine) {
	const many = 700
	w := e.NewWorld(t, Setting{})
	name := w.Load(Policy{Name: "hoarder", Module: goGuest(t, hoarder)})
	w.AddNodes(node("full", "a", 1))
	w.Nominate(pod("nominated").Priority(10).Obj(), "full")
	for i := range many {
		own := fmt.Sprint("n", i)
		w.AddNodes(node(own, "a", 1))
		w.AddPods(pod("on-"+own).Node(own).Obj(), pod(fmt.Sprint("victim-", i)).Node("full").Obj())
	}
	nominated, evicted, s := postFiltered(w, pod("p").Priority(10).Obj(), 3)
	if nominated != "full" || len(evicted) != 3 || w.instances(name) != 0 {
		t.Errorf("want 3 pods evicted from node full and no new instance, got %q, %v, %v instances: %v", nominated, evicted, w.instances(name), s)
	}
}
