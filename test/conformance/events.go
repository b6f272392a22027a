// SPDX-License-Identifier: Apache-2.0

package conformance

import (
	"fmt"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// mostLabels is as many as fit a pod that the API server takes, of 1.5 MB.
const mostLabels = 118_000

// waitingFor makes a world in which so many pods of a team wait for a database, and a
// tenant has a running pod of his own with so many labels.
func (e Engine) waitingFor(t testing.TB, pending, labels int) (w *World, policy string, own *v1.Pod) {
	own = labelled("own", "tenant", labels)
	own.Spec.NodeName, own.ResourceVersion = "n1", "1"
	w = e.NewWorld(t, Setting{Run: true, Objects: append(objects(node("n1", "a", 64), node("n2", "b", 64)), own)})
	policy = w.Load(Policy{Name: "database", Module: goGuest(t, database), Fields: inNamespace("team")})
	pods := make([]*v1.Pod, pending)
	for i := range pods {
		pods[i] = pod(fmt.Sprint("p-", i)).Namespace("team").Obj()
	}
	w.Create(pods...)
	for _, p := range pods { // the queue also lists a pod as unschedulable that still waits at the gate
		w.Pending(p)
	}
	w.rejected(pending)
	return w, policy, own
}

// rejected waits until so many pods are turned down, and none is tried.
func (w *World) rejected(pods int) {
	w.Helper()
	q := w.Scheduler.SchedulingQueue
	w.Eventually("all pods are rejected", func() bool {
		return len(q.UnschedulablePods()) == pods && len(q.InFlightPods()) == 0
	})
}

// flap changes a label of a running pod, and waits until another tenant's pod, of
// which no policy knows, is bound.
func (w *World) flap(own *v1.Pod, times int) time.Duration {
	w.Helper()
	begun := time.Now()
	for i := range times {
		p := own.DeepCopy()
		p.Labels["flap"] = fmt.Sprint(i)
		p.ResourceVersion = fmt.Sprint(i + 2)
		if _, err := w.Client.CoreV1().Pods(p.Namespace).Update(w.ctx, p, metav1.UpdateOptions{}); err != nil {
			w.Fatal(err)
		}
	}
	other := pod("other").Namespace("other").Obj()
	w.Create(other)
	w.Bound(other)
	return time.Since(begun)
}

// testLargeEvents updates the largest pod that there can be, while many pods of others
// wait for events. Nobody else's scheduling waits, and nobody is tried in vain.
func testLargeEvents(t *testing.T, e Engine) {
	const pending = 500
	w, policy, own := e.waitingFor(t, pending, mostLabels)
	tried := w.calls(policy, "filter")
	if took := w.flap(own, 5); took > 30*time.Second { // it was minutes
		t.Errorf("want another pod bound at once, it took %s", took)
	}
	w.Eventually("the policy is asked about the events", func() bool { return w.calls(policy, "queueing_hint") >= pending })
	if n := w.calls(policy, "filter"); n != tried {
		t.Errorf("want no pod tried for events that don't help, got %v calls of filter after %v", n, tried)
	}
	db := pod("db").Namespace("tenant").Label("db", "").Node("n2").Obj()
	w.Create(db)
	for _, i := range []int{0, pending - 1} {
		w.Bound(pod(fmt.Sprint("p-", i)).Namespace("team").Obj())
	}
	if w.state(policy, "Quarantined") {
		t.Error("want the policy to go on")
	}
}

// testManyEvents updates a pod without end, while a policy gates new pods and has
// turned down many. The events take nothing from the gate, and are no fault.
func testManyEvents(t *testing.T, e Engine) {
	const pending, updates = 5000, 300
	w, policy, own := e.waitingFor(t, pending, 2000)
	tried := w.calls(policy, "filter")
	if took := w.flap(own, updates); took > 30*time.Second {
		t.Errorf("want another pod bound at once, it took %s", took)
	}
	late := pod("late").Namespace("team").Obj()
	w.Create(late)
	w.Pending(late, policy+": no database on the node")
	for _, point := range []string{"pre_enqueue", "queueing_hint"} {
		for _, cause := range []string{"trap", "fuel", "memory", "bad_result"} {
			if n := w.faults(policy, point, cause); n != 0 {
				t.Errorf("%s: want no fault %s, got %v", point, cause, n)
			}
		}
	}
	if n := w.calls(policy, "filter") - tried; n > 10 {
		t.Errorf("want one pod tried, got %v calls of filter", n)
	}
	w.Create(pod("db").Namespace("tenant").Label("db", "").Node("n1").Obj())
	w.Bound(late)
	for _, i := range []int{0, pending - 1} {
		w.Bound(pod(fmt.Sprint("p-", i)).Namespace("team").Obj())
	}
	if w.state(policy, "Quarantined") {
		t.Error("want the policy to go on")
	}
}
