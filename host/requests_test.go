// SPDX-License-Identifier: Apache-2.0

package host

import (
	"net/http/httptest"
	"testing"

	"github.com/berth-scheduler/berth/host/run"
)

func TestRequestLanes(t *testing.T) {
	l := newStreet(t, "aaab")
	l.pods[2].Spec.NodeName = "n"
	q := requests{cycles: l.way.cycles, pods: l.handle.Factory.Core().V1().Pods().Lister()}
	shares := func(path string) bool {
		return q.lane(httptest.NewRequest("", path, nil)) == q.lane(httptest.NewRequest("", "/api/v1/namespaces/a/pods/p0/status", nil))
	}
	for path, want := range map[string]bool{
		"/api/v1/namespaces/a/pods/p1/status":        true,
		"/api/v1/namespaces/a/pods/deleted/status":   true,
		"/api/v1/namespaces/a/pods/p1/binding":       false,
		"/api/v1/namespaces/a/pods/p2/status":        false,
		"/api/v1/namespaces/b/pods/p3/status":        false,
		"/apis/g/v/namespaces/a/podgroups/p0/status": false,
		"/api/v1/nodes": false,
	} {
		if got := shares(path); got != want {
			t.Errorf("%s: want it behind the status of a waiting pod %t, got %t", path, want, got)
		}
	}
	if got := q.lane(httptest.NewRequest("", "/api/v1/namespaces/a/pods/p1/binding", nil)); got != "a/pods/binding" {
		t.Errorf("want the lane in which the evictor waits for a binding, got %q", got)
	}
	if q.cycles.Swap(run.NewActiveSet(2, nil)); !shares("/api/v1/nodes") {
		t.Error("want one lane without policies")
	}
}
