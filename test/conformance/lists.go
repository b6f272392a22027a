// SPDX-License-Identifier: Apache-2.0

package conformance

import (
	"fmt"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	dynamicfake "k8s.io/client-go/dynamic/fake"

	"github.com/berth-scheduler/berth/host"
)

// withCensus has so many nodes, and a policy that lists these objects at a point.
func withCensus(t *testing.T, e Engine, nodes int, at, failure string, objects ...runtime.Object) (_ *World, policy string) {
	declared := dynamicfake.NewSimpleDynamicClientWithCustomListKinds(runtime.NewScheme(), map[schema.GroupVersionResource]string{odds: "OddList"}, objects...)
	w := e.NewWorld(t, Setting{Options: host.Options{Dynamic: declared}})
	for i := range nodes {
		w.AddNodes(node(fmt.Sprint("n", i), "a", 8))
	}
	policy = w.Load(Policy{
		Name: "census", Module: goGuest(t, census), Config: "{at: " + at + "}",
		Fields: "permissions: [{resource: example.com/v1/odds}]\nfailurePolicy: " + failure,
	})
	w.Eventually("the start gate opens", w.gateOpen)
	return w, policy
}

// testListsInChunks has a list that a policy can read for one node, but not for each of many in one call.
func testListsInChunks(t *testing.T, e Engine) {
	const nodes = 100
	large := odd("evil", "large", "")
	large.SetLabels(numbered("l", 200)) // which cost the host much, and the policy nothing
	objects := []runtime.Object{large}
	for i := 0; i < nodes; i += 10 {
		objects = append(objects, odd("honest", fmt.Sprint("n", i), ""))
	}
	for _, failure := range []string{"Fail", "Ignore"} {
		t.Run("filter/"+failure, func(t *testing.T) {
			w, _ := withCensus(t, e, nodes, "filter", failure, objects...)
			if _, feasible, err := w.Schedule(pod("p").Namespace("victim").Obj()); err != nil || feasible != nodes*9/10 {
				t.Errorf("want each tenth node rejected, got %d, %v", feasible, err)
			}
		})
		t.Run("pre_filter/"+failure, func(t *testing.T) {
			w, name := withCensus(t, e, nodes, "pre_filter", failure, large)
			for i := range 3 {
				if _, _, err := w.Schedule(pod("p").Namespace("victim").Obj()); (err != nil) != (i == 0) {
					t.Errorf("attempt %d: want only the first to fail, got %v", i, err)
				}
			}
			if n := w.faults(name, "pre_filter", "fuel"); n != 0 {
				t.Errorf("want no fault, got %v", n)
			}
		})
	}
}

// testAnswerInChunk has a policy end a point with its answer about one node, as it does after a refused read. That is no fault.
func testAnswerInChunk(t *testing.T, e Engine) {
	for _, at := range []string{"pre_filter", "pre_score"} {
		t.Run(at, func(t *testing.T) {
			w, name := withCensus(t, e, 3, at, "Fail", odd("tenant", "n1", ""))
			for range 2 * quarantineAfter {
				if _, _, err := w.Schedule(pod("p").Namespace("victim").Obj()); err == nil || !strings.Contains(err.Error(), name+": named") {
					t.Fatalf("want the policy's reason, got %v", err)
				}
			}
		})
	}
}

// testDearObjects has objects that the host can show, but on which a policy uses up its fuel.
func testDearObjects(t *testing.T, e Engine) {
	dear := odd("evil", "dear", strings.Repeat("x", 100_000))
	objects := []runtime.Object{dear, odd("honest", "n1", ""), odd("honest", "named", "")}
	attempts := func(w *World, namespace string) (last *Attempt) {
		for range 2 * quarantineAfter {
			last = w.Evaluate(pod("p").Namespace(namespace).Obj())
		}
		return last
	}
	t.Run("Fail", func(t *testing.T) {
		w, _ := withCensus(t, e, 1, "filter", "Fail", objects...)
		if a := attempts(w, "victim"); a.PreFilter != "" || !strings.Contains(a.Nodes["n0"], "fuel") {
			t.Errorf("another namespace: want nothing hidden, and no quarantine, got %+v", a.Outcome())
		}
		if a := attempts(w, "evil"); !strings.Contains(a.PreFilter, "quarantined") {
			t.Errorf("their own namespace: want a quarantine, got %+v", a.Outcome())
		}
	})
	t.Run("Ignore", func(t *testing.T) {
		w, name := withCensus(t, e, 3, "filter", "Ignore", objects...)
		if _, _, err := w.Schedule(pod("p").Namespace("victim").Obj()); err == nil {
			t.Error("want the first attempt ended, not the policy ignored")
		}
		if a := attempts(w, "victim"); a.Nodes["n0"] != "" || !strings.HasSuffix(a.Nodes["n1"], "named") {
			t.Errorf("want the policy to decide by the other objects, got %+v", a.Outcome())
		}
		if n := w.faults(name, "filter", "fuel"); n != 1 {
			t.Errorf("want one fault, got %v", n)
		}
		w.Eventually("the status names the namespace", func() bool {
			return strings.Contains(w.Status(name), "runs out of fuel on objects of namespaces: evil")
		})
	})
	t.Run("pre_enqueue", func(t *testing.T) {
		w, _ := withCensus(t, e, 1, "pre_enqueue", "Ignore", objects...)
		w.queued(pod("first").Namespace("victim").Obj())
		if got := w.queued(pod("named").Namespace("victim").Obj()); !strings.HasSuffix(got, "named") {
			t.Errorf("want the policy to decide by the other objects, got %q", got)
		}
	})
}
