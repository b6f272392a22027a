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

// withCensus has so many nodes, and a policy that lists these objects.
func withCensus(t *testing.T, e Engine, nodes int, config, fields string, objects ...runtime.Object) (_ *World, policy string) {
	declared := dynamicfake.NewSimpleDynamicClientWithCustomListKinds(runtime.NewScheme(), map[schema.GroupVersionResource]string{odds: "OddList"}, objects...)
	w := e.NewWorld(t, Setting{Options: host.Options{Dynamic: declared}})
	for i := range nodes {
		w.AddNodes(node(fmt.Sprint("n", i), "a", 8))
	}
	policy = w.Load(Policy{
		Name: "census", Module: goGuest(t, census), Config: config,
		Fields: "permissions: [{resource: example.com/v1/odds}]\n" + fields,
	})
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
	for at, lost := range map[string]int{"filter": 0, "state": 1} { // attempts
		t.Run("the policy's own work/"+at, func(t *testing.T) {
			w, name := withCensus(t, e, nodes, "{at: "+at+"}", "", odd("evil", "dear", strings.Repeat("x", 1000)))
			for i := range 3 {
				if _, feasible, err := w.Schedule(pod("p").Namespace("victim").Obj()); (err != nil) != (i < lost) || err == nil && feasible != nodes {
					t.Errorf("attempt %d: want all nodes after %d failures, got %d, %v", i, lost, feasible, err)
				}
			}
			if n := w.faults(name, "filter", "fuel"); n != 1 {
				t.Errorf("want one fault, got %v", n)
			}
		})
	}
	for _, failure := range []string{"Fail", "Ignore"} {
		t.Run("filter/"+failure, func(t *testing.T) {
			w, _ := withCensus(t, e, nodes, "{at: filter, careful: true}", "failurePolicy: "+failure, objects...)
			if _, feasible, err := w.Schedule(pod("p").Namespace("victim").Obj()); err != nil || feasible != nodes*9/10 {
				t.Errorf("want each tenth node rejected, got %d, %v", feasible, err)
			}
		})
		t.Run("pre_filter/"+failure, func(t *testing.T) {
			w, name := withCensus(t, e, nodes, "{at: pre_filter}", "failurePolicy: "+failure, large)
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

// testErrorsAreAnswers has a policy end a point that is about all nodes, as it does after a refused read. That is no fault.
func testErrorsAreAnswers(t *testing.T, e Engine) {
	for _, at := range []string{"pre_filter", "pre_score", "normalize_score"} {
		t.Run(at, func(t *testing.T) {
			w, _ := withCensus(t, e, 3, "{at: "+at+"}", "", odd("tenant", "n1", ""))
			for range 2 * quarantineAfter {
				if _, _, err := w.Schedule(pod("p").Namespace("victim").Obj()); err == nil || !strings.Contains(err.Error(), ": named") {
					t.Fatalf("want the policy's reason, got %v", err)
				}
			}
		})
	}
}

// testRejectedInChunk has a policy reject a pod before it has seen all nodes. Preemption mustn't go on with half of a state.
func testRejectedInChunk(t *testing.T, e Engine) {
	w, _ := withCensus(t, e, 1, "{at: pre_filter, careful: true}", "limits: {read: 8Ki}", odd("evil", "long", strings.Repeat("x", 10_000)))
	w.AddPods(pod("low").Node("n0").Priority(1).Obj())
	urgent := pod("p").Priority(10).Obj()
	w.Publish(urgent)
	a := w.Filter(urgent, 0)
	if _, s := a.Preempt(); !strings.HasSuffix(a.PreFilter, ": incomplete") || !strings.Contains(s.Message(), ": incomplete") {
		t.Errorf("want the pod rejected, also in preemption, got %q and %q", a.PreFilter, describe(s))
	}
}

// honestObjects have a text, one for each of many namespaces. One has the name of the node n9.
func honestObjects(text string) (objects []runtime.Object) {
	for i := range 20 {
		objects = append(objects, odd(fmt.Sprintf("%c-team", 'a'+i), fmt.Sprint("n", 9+i*100), text))
	}
	return objects
}

// dear is a text on which the policy census uses up its fuel.
var dear = strings.Repeat("x", 100_000)

// testDearObjects has an object that the host can show, but on which a policy fails. That costs other namespaces an
// attempt. Then the policy decides without it, and isn't ignored.
func testDearObjects(t *testing.T, e Engine) {
	const nodes = 10
	for _, c := range []struct {
		name, at, text, honest string
		feasible               int
	}{
		{"fuel", "filter", dear, "x", nodes - 1},
		{"crash", "filter", "crash", "x", nodes - 1},
		{"just enough", "filter", dear[:900], dear[:25], nodes - 1}, // it would work without several others, too
		{"in chunks", "pre_filter", "crash", "", 0},                 // the name of the last node rejects the pod
		{"without nodes", "begin", dear, "x", nodes},
		{"through the state", "state", dear, "x", nodes},
	} {
		t.Run(c.name, func(t *testing.T) {
			w, name := withCensus(t, e, nodes, "{at: "+c.at+"}", "failurePolicy: Ignore", append(honestObjects(c.honest), odd("z-evil", "dear", c.text))...)
			for i := range 2 * quarantineAfter {
				_, feasible, err := w.Schedule(pod("p").Namespace("victim").Obj())
				failed := err != nil && !strings.Contains(err.Error(), ": named")
				if failed != (i == 0) || !failed && feasible != c.feasible {
					t.Fatalf("attempt %d: want %d nodes after one failure, got %d, %v", i, c.feasible, feasible, err)
				}
			}
			w.Eventually("the status names it", func() bool { return strings.Contains(w.Status(name), "fails on objects of namespaces: z-evil") })
			if _, feasible, err := w.Schedule(pod("p").Namespace("z-evil").Obj()); err != nil || feasible != nodes {
				t.Errorf("want the policy ignored for the namespace's own pods, got %d nodes, %v", feasible, err)
			}
		})
	}
	t.Run("and a pod", func(t *testing.T) { // neither search alone would find a play that works
		w, _ := withCensus(t, e, 1, "{at: filter}", "failurePolicy: Ignore", odd("honest", "n0", ""), odd("evil", "dear", "crash"))
		w.AddNodes(node("used", "a", 8))
		w.AddPods(pod("crash").Namespace("evil").Node("used").Obj())
		var got string
		for range 2 * quarantineAfter {
			got = w.Filter(pod("p").Namespace("victim").Obj(), 1).Nodes["n0"]
		}
		if !strings.Contains(got, "named") {
			t.Errorf("want the policy's answer, got %q", got)
		}
	})
}

// testExcessesInSearch has a policy crash while the pending pod and a placed one have too much of something.
// The search for the cause takes both apart, and the scheduler must survive that.
func testExcessesInSearch(t *testing.T, e Engine) {
	for _, excess := range excesses {
		t.Run(excess.name, func(t *testing.T) {
			w, name := withCensus(t, e, 1, "{at: filter}", "failurePolicy: Ignore")
			placed, pending := pod("crash").Namespace("evil").Node("n0").Obj(), pod("p").Namespace("victim").Obj()
			excess.of(placed)
			excess.of(pending)
			w.AddPods(placed)
			w.Filter(pending, 0) // which may be too large for the policy
			if w.Filter(pod("plain").Namespace("third").Obj(), 0); w.faults(name, "filter", "trap") == 0 {
				t.Error("want a crash of the policy, got none")
			}
		})
	}
}

// testNothingWithheld has a policy fail on objects where failurePolicy must decide.
func testNothingWithheld(t *testing.T, e Engine) {
	const ignore = "failurePolicy: Ignore"
	for name, c := range map[string]struct {
		fields  string
		objects []runtime.Object
	}{
		"Fail":              {"", append(honestObjects("x"), odd("evil", "dear", dear))},
		"Fail at one point": {ignore + "\nfailurePolicies: {score: Fail}", append(honestObjects("x"), odd("evil", "dear", dear))},
		"its own":           {ignore, append(honestObjects("x"), odd("victim", "own", "crash"))},
		"nobody's":          {ignore, append(honestObjects("x"), odd("", "global", "crash"))},
		"any":               {ignore, honestObjects("crash")},
	} {
		t.Run(name, func(t *testing.T) {
			w, name := withCensus(t, e, 1, "{at: filter}", c.fields, c.objects...)
			for i := range quarantineAfter {
				_, _, err := w.Schedule(pod("p").Namespace("victim").Obj())
				if (err != nil) != (c.fields == "") || err != nil && !strings.Contains(err.Error(), "fuel") {
					t.Fatalf("attempt %d: want failurePolicy to decide, got %v", i, err)
				}
			}
			w.Eventually("it is quarantined", func() bool { return w.state(name, "Quarantined") })
		})
	}
	t.Run("a lower limit helps", func(t *testing.T) {
		w, _ := withCensus(t, e, 1, "{at: filter}", "limits: {read: 8Ki}", odd("evil", "dear", dear), odd("honest", "n0", ""))
		if got := w.Evaluate(pod("p").Namespace("victim").Obj()).Nodes["n0"]; !strings.Contains(got, "named") {
			t.Errorf("want the policy's answer, got %q", got)
		}
	})
}

// testEndlessInChunks has a policy loop at each node of pre_filter. No attempt is repeated for that.
func testEndlessInChunks(t *testing.T, e Engine) {
	w, _ := withCensus(t, e, 3, "{at: pre_filter}", "failurePolicy: Ignore", odd("victim", "dear", dear))
	if _, _, err := w.Schedule(pod("p").Namespace("victim").Obj()); err != nil {
		t.Errorf("want the policy ignored, got %v", err)
	}
}
