// SPDX-License-Identifier: Apache-2.0

package run

import (
	"strings"
	"testing"
	"time"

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
	s.restarts.Took("evil", 2*RestartBurst)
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
	s.restarts.Wait("", time.Now().Add(-time.Minute))
	s.restarts.Took("evil", RestartBurst)
	fail()
	if said := schedule("evil"); said != "100" {
		t.Errorf("want another instance after a minute, got %q", said)
	}
}
