// SPDX-License-Identifier: Apache-2.0

package run

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/hosttest"
)

// A policy whose instances take long to start can't hold up all pods by faulting again
// and again: no other is started until some time has passed. Only pods of the namespace
// whose pods make it fail have to wait for that.
func TestRestarts(t *testing.T) {
	x := newCluster(t, settings{nodes: 1, wasm: purePools, fit: true})
	s := &x.versions[0].own
	schedule := func(namespace string) string {
		pod := hosttest.ClusterPod("a", "a")
		pod.Namespace = namespace
		for _, said := range x.mustSchedule(pod, 1, 1) {
			return said
		}
		return ""
	}
	fail := func() { // as the pod did that was scheduled last
		_ = s.inst.Close()
		s.inst = nil
	}
	schedule("evil")
	fail()
	if said := schedule("victim"); said != "100" || s.restarts.Wait("evil", time.Now()) > 0 {
		t.Errorf("want another instance, got %q", said)
	}
	s.restarts.Took("evil", time.Now(), 2*RestartBurst)
	fail()
	if said, want := schedule("evil"), "Error: pools-0: filter: fuel: want instances in place of faulty ones started within 3s, got more"; said != want {
		t.Errorf("want %q, got %q", want, said)
	}
	if said := schedule("victim"); said != "100" {
		t.Errorf("want another instance for others, got %q", said)
	}
	if said := schedule("evil"); !strings.Contains(said, "in place of faulty ones") {
		t.Errorf("want the others' instance kept from it, got %q", said)
	}
	s.restarts = newRestarts()
	s.restarts.Took("evil", time.Now().Add(-time.Minute), RestartBurst)
	fail()
	if said := schedule("evil"); said != "100" {
		t.Errorf("want another instance after a minute, got %q", said)
	}
}

// useUp has so many thirds of the time used that all namespaces have.
func (r *restarts) useUp(thirds int) {
	r.Took("many", time.Now(), time.Duration(thirds)*r.Most)
}

// While nobody else uses a policy, namespaces that take turns could crash it until nobody gets an instance.
func TestLoneCrashes(t *testing.T) {
	for thirds, want := range map[int]string{1: "", 2: "isolated namespaces: evil"} {
		x, q := neighbourhood(t, "Ignore"), newCluster(t, settings{wasm: gateGuest}).versions[0]
		v := x.versions[0]
		_ = v.own.inst.Close() // another namespace has used it
		v.own.inst, q.Aside.session.Restarts.Most = nil, time.Hour
		v.own.restarts.useUp(thirds)
		q.Aside.session.Restarts.useUp(thirds)
		_, _ = x.schedule(hosttest.PodOn("", "evil", "p", map[string]string{"touchy": ""}), 20, 1)
		q.AskAside(abi.PreEnqueue, hosttest.PodOn("", "evil", "p", map[string]string{"fails": ""}), nil, ignoreResult)
		if v.tenants() != want || q.tenants() != want {
			t.Errorf("%d thirds used: want %q, got %q in a cycle and %q in the queue", thirds, want, v.tenants(), q.tenants())
		}
	}
}

// A restart that the queue is refused because of others leads to no quarantine and no isolation.
func TestRestartsOfOthersInQueue(t *testing.T) {
	v := newCluster(t, settings{wasm: gateGuest}).versions[0]
	pod := hosttest.PodOn("", "victim", "p", nil)
	v.AskAside(abi.PreEnqueue, hosttest.PodOn("", "evil", "p", map[string]string{"fails": ""}), nil, ignoreResult)
	v.Aside.session.Restarts.useUp(4)
	for range 2 * QuarantineAfter {
		if f := v.AskAside(abi.PreEnqueue, pod, nil, ignoreResult); f == nil || !errors.Is(f, errRestartsOfOthers) {
			t.Fatalf("want no restart, got %v", f)
		}
	}
	v.Aside.session.Restarts = newRestarts()
	if f := v.AskAside(abi.PreEnqueue, pod, nil, ignoreResult); f != nil || v.OutFor(pod, v.World.Clock()) || v.tenants() != "" {
		t.Errorf("want the policy's answer and nobody blamed, got %v and %q", f, v.tenants())
	}
}

// A namespace that lacks the time because of others gets the failure policy, and isn't blamed.
func TestRestartsOfOthers(t *testing.T) {
	for _, failure := range []string{"Fail", "Ignore"} {
		x, pod := neighbourhood(t, failure), hosttest.PodOn("", "victim", "p", nil)
		v := x.versions[0]
		x.place(0, "evil", "filter")
		x.fails("victim", nil)
		v.own.restarts.useUp(4)
		for i := range 2 * QuarantineAfter {
			got, err := x.schedule(pod, 20, 1)
			failed := strings.HasSuffix(fmt.Sprint(err), errRestartsOfOthers.Error())
			if failed != (failure == "Fail") || !failed && got["n1"] != "0" {
				t.Fatalf("%s, attempt %d: want the failure policy to decide, got %v, %v", failure, i, got, err)
			}
		}
		if v.trouble.works {
			t.Errorf("%s: want attempts without an answer not taken for successes", failure)
		}
		v.own.restarts = newRestarts()
		if got := x.mustSchedule(pod, 20, 1); got["n1"] != "50" || strings.Contains(v.tenants(), "isolated") {
			t.Errorf("%s: want the policy's answer and nobody isolated, got %v and %q", failure, got, v.tenants())
		}
	}
}
