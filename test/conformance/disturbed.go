// SPDX-License-Identifier: Apache-2.0

package conformance

import (
	"bytes"
	"testing"

	clienttesting "k8s.io/client-go/testing"
)

// testDisturbedPreemptor has the pod of another namespace crash a policy for a nominated pod. That
// costs it one attempt: it keeps its nomination, and is tried again without any event.
func testDisturbedPreemptor(t *testing.T, e Engine) {
	for _, c := range []struct {
		name, point string
		cpus        int // of the node: with 2, the pod needs no victim
		strict      bool
	}{{"an attempt", "filter", 2, false}, {"kube-scheduler's search", "add_pod", 1, false}, {"a policy's search", "remove_pod", 1, true}} {
		t.Run(c.name, func(t *testing.T) {
			evil := pod("evil").Namespace("evil").Label("poison", c.point).Label("how", "panic").Node("n1").Priority(20).Obj()
			s := Setting{Run: true, Fit: true, Objects: append(objects(node("n1", "a", c.cpus)), evil, pod("low").Node("n1").Req(cpus(1)).Obj())}
			high := pod("high").Priority(10).Req(cpus(1)).NominatedNodeName("n1").Obj()
			w := e.NewWorld(t, s)
			w.Load(Policy{Name: "z", Module: goGuest(t, brittle), Fields: "failurePolicy: Ignore\npermissions: [{action: bind}]"})
			if c.strict {
				w.Load(strictPolicy(t))
			}
			w.Create(high)
			w.Pending(high, "told to panic")
			w.Bound(high)
			for _, action := range w.Client.Actions() {
				if p, ok := action.(clienttesting.PatchAction); ok && bytes.Contains(p.GetPatch(), []byte(`"nominatedNodeName":null`)) {
					t.Errorf("want the nomination kept, got %s", p.GetPatch())
				}
			}
		})
	}
}
