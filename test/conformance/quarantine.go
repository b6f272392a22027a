// SPDX-License-Identifier: Apache-2.0

package conformance

import (
	"fmt"
	"strings"
	"testing"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// testQuarantine has a policy that fails cycle after cycle: it is put aside and
// reported; meanwhile its failure policy rules; afterwards its pods are tried
// again by themselves.
func testQuarantine(t *testing.T, e Engine) {
	t.Parallel() // it takes as long as a quarantine
	w := e.NewWorld(t, Setting{Run: true, Objects: objects(node("n1", "a", 4))})
	for _, failure := range []string{"Fail", "Ignore"} {
		ns := map[string]string{"Fail": "q-fail", "Ignore": "q-ignore"}[failure]
		w.Load(Policy{
			Name: ns, Module: goGuest(t, chameleon), Config: "{filter: panic, when: bad}",
			Fields: "failurePolicy: Fail\nfailurePolicies: {filter: Fail}\n" + inNamespace(ns),
		})
		if failure == "Ignore" {
			w.Load(Policy{
				Name: ns, Module: goGuest(t, chameleon), Config: "{filter: panic, when: bad, value: 1}",
				Fields: "failurePolicy: Ignore\n" + inNamespace(ns),
			})
		}
		for i := range 5 {
			p := pod(fmt.Sprint(ns, "-bad-", i)).Namespace(ns).Label("bad", "").Obj()
			w.Create(p)
			if failure == "Fail" {
				w.Pending(p)
				// A pod that is tried again after its back-off may have the fault in a later pod's place.
				w.Eventually("an event for each fault", func() bool { return w.Events.count(ns+"-bad-", "FailedScheduling", "told to panic") > i })
			} else {
				w.Bound(p)
				w.Ignored(p, w.Named(ns)+" (filter: trap: unreachable (panic: told to panic))")
				if i == 0 {
					w.Eventually("the status has the first fault", func() bool {
						return holds(w.Status(w.Named(ns)), `"reason":"Failing"`, "last fault: filter: trap: unreachable (panic: told to panic)") == nil
					})
				}
			}
		}
		w.Eventually(ns+" is quarantined", func() bool { return w.state(w.Named(ns), "Quarantined") })
		w.Eventually("it is reported", func() bool {
			return holds(w.Status(w.Named(ns)), `"state":"Quarantined"`, "told to panic", "; tried again at 20") == nil
		})
	}
	ignored := pod("ignored").Namespace("q-ignore").Label("bad", "").Obj()
	w.Create(ignored)
	w.Bound(ignored)
	w.Ignored(ignored, w.Named("q-ignore")+" (quarantined after repeated faults)")
	good := pod("good").Namespace("q-fail").Obj()
	w.Create(good)
	w.Pending(good, w.Named("q-fail")+": quarantined")
	for i := range 5 {
		name := fmt.Sprint("q-fail-bad-", i)
		if err := w.Client.CoreV1().Pods("q-fail").Delete(w.ctx, name, metav1.DeleteOptions{}); err != nil {
			t.Fatal(err)
		}
	}
	w.Bound(good)
	if w.Events.has("good: PolicyIgnored") {
		t.Error("want no such event of a pod that had its policy's say")
	}
	w.Eventually("it is active again", func() bool { return w.state(w.Named("q-fail"), "Active") })
}

// testStorm has a policy that fails for each of many pods: in a quarantine and the
// attempts after it the API server hears of each pod once a round, and there are no
// more series for more pods.
func testStorm(t *testing.T, e Engine) {
	t.Parallel() // it takes as long as a quarantine
	const pods, rounds = 200, 2
	w := e.NewWorld(t, Setting{Run: true, Objects: objects(node("n1", "a", 4))})
	name := w.Load(Policy{Name: "storm", Module: goGuest(t, chameleon), Config: "{filter: panic}", Fields: inNamespace("storm")})
	w.Client.ClearActions()
	var all []*v1.Pod
	for i := range pods {
		all = append(all, pod(fmt.Sprintf("storm-%03d", i)).Namespace("storm").Obj())
	}
	w.Create(all...)
	events := func() int { return strings.Count(w.Events.all(), ": FailedScheduling: ") }
	w.Eventually("all pods are tried again after the quarantine", func() bool {
		return w.faults(name, "filter", "trap") > quarantineAfter && events() >= rounds*pods-quarantineAfter
	})
	if n := events(); n > (rounds+1)*pods {
		t.Errorf("want about %d events, got %d", rounds*pods, n)
	}
	writes := 0
	for _, a := range w.Client.Actions() {
		if v := a.GetVerb(); v == "patch" || v == "update" || v == "create" {
			writes++
		}
	}
	if writes -= pods; writes > (rounds+1)*pods { // those that created them
		t.Errorf("want the API server written to about once a pod and round, got %d times", writes)
	}
	if n := w.faults(name, "filter", "trap"); n > 2*quarantineAfter {
		t.Errorf("want a few faults before the quarantines, got %v", n)
	}
	t.Logf("%d pods, %v faults: %d events, %d writes", pods, w.faults(name, "filter", "trap"), events(), writes)
}

// quarantineAfter is after how many attempts with a fault in a row a policy is put
// aside.
const quarantineAfter = 5
