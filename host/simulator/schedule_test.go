// SPDX-License-Identifier: Apache-2.0

package simulator

import (
	"errors"
	"fmt"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/berth-scheduler/berth/host/run"
)

// Placed pods of two other namespaces crash the policy. The scheduler would try again, and avoid their nodes.
func TestNeighboursRetried(t *testing.T) {
	s := of(t, withSpec(t, "./testdata/touchy", "", "spec: {failurePolicy: Fail}"),
		node("a", "4").Obj(), node("b", "4").Obj(), node("c", "4").Obj(),
		pod("x", "0").Namespace("x").Label("bad", "").Node("a").Obj(), pod("y", "0").Namespace("y").Label("bad", "").Node("b").Obj())
	if d, err := s.Decide(t.Context(), pod("p", "1").Obj()); err != nil || d.Node != "c" {
		t.Errorf("want node c, got %+v, %v", d, err)
	}
	if placed, err := s.Place(t.Context(), pod("q", "1").Namespace("other").Obj()); placed == nil || placed.Spec.NodeName != "c" {
		t.Errorf("want the pod placed on node c, got %v, %v", placed, err)
	}
}

// The answers about pods with so many labels come late, and the simulator's own queue has these pods, too.
func TestLateGates(t *testing.T) {
	var pods []runtime.Object
	for i := range 10 {
		p := pod(fmt.Sprint("p", i), "1").Label("bad", "")
		for k := range 4000 {
			p.Label(fmt.Sprint("k", k), "")
		}
		pods = append(pods, p.Obj())
	}
	s := of(t, withPolicy(t, "./testdata/touchy", ""), pods...)
	for _, p := range pods {
		if d, err := s.Decide(t.Context(), p.(*v1.Pod)); err != nil || len(d.Gates) != 1 || d.Gates[0].Reason != "the pod is bad" {
			t.Fatalf("want the policy's gate, got %+v, %v", d, err)
		}
	}
}

// Only the large pods of a namespace that has used its time are given up.
func TestPatience(t *testing.T) {
	s := of(t, stock, node("a", "4").Obj())
	s.patience.each, s.patience.extra = 0, time.Minute
	s.patience.used["tenant"] = time.Minute
	for _, c := range []struct {
		namespace   string
		tolerations int
		unfinished  bool
	}{{"tenant", run.HeavyEntries + 1, true}, {"tenant", 1, false}, {"other", run.HeavyEntries + 1, false}} {
		d, err := s.Decide(t.Context(), pod("p", "1").Namespace(c.namespace).Tolerations(make([]v1.Toleration, c.tolerations)).Obj())
		if err != nil || d.Unfinished != c.unfinished || (d.Node == "") != c.unfinished {
			t.Errorf("%+v: got %+v, %v", c, d, err)
		}
	}
	large := pod("p", "9").Namespace("tenant").Tolerations(make([]v1.Toleration, run.HeavyEntries+1)).Obj()
	if changes, err := s.Changes(t.Context(), large, &Decision{}); !errors.Is(err, ErrUnfinished) {
		t.Errorf("want the search for changes given up, got %v, %v", changes, err)
	}
	if s.patience.used["other"] == 0 {
		t.Error("want the time of a large pod counted, got none")
	}
}
