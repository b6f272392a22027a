// SPDX-License-Identifier: Apache-2.0

package conformance

import (
	"fmt"
	"strings"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"

	bm "github.com/berth-scheduler/berth/host/metrics"
)

const spender = "spender"

func init() { builds[spender] = buildOnce(spender, "") }

// testFuel has a guest that makes the host work for as long as its fuel lasts: by reads
// of a pod that is too large for it, and by logs of what can't be printed. It ends as a
// loop does. A loop takes a few milliseconds; before such work was paid for by its size
// a call took minutes, so the bound is generous.
func testFuel(t *testing.T, e Engine) {
	w := e.NewWorld(t, Setting{})
	w.AddNodes(node("n1", "a", 4))
	var policies []Policy
	configs := map[string]string{
		"loop": "{how: loop}", "pod": "{how: read the pod}", "plain": "{how: log, text: abc}", "odd": `{how: log, text: "\u0085"}`,
	}
	for name, config := range configs {
		policies = append(policies, Policy{Name: name, Module: goGuest(t, spender), Config: config, Fields: inNamespace(name)})
	}
	w.Load(policies...)
	for name := range configs {
		t.Run(name, func(t *testing.T) {
			begun := time.Now()
			a := w.Evaluate(labelled("large", name, 40_000))
			if err := holds(a.Nodes["n1"], "Error: ", w.Named(name)+": filter: fuel: want at most"); err != nil {
				t.Errorf("%v in %q, %q", err, a.Nodes["n1"], a.PreFilter)
			}
			if took := time.Since(begun); took > 10*time.Second {
				t.Errorf("want it ended by its fuel, got %v", took)
			}
		})
	}
	t.Run("an answer", func(t *testing.T) {
		policy := func(fields string) Policy {
			return Policy{Name: "ask", Module: goGuest(t, spender), Config: "{how: ask}", Fields: inNamespace("ask") + "\n" + fields}
		}
		w.Load(policy(""))
		if a := w.Evaluate(pod("p").Namespace("ask").Obj()); a.PreFilter != "" {
			t.Errorf("want the answer paid for, got %q", a.PreFilter)
		}
		used := counter(t, bm.Fuel.WithLabelValues(w.Named("ask"), label("pre_filter")))
		w.Load(policy(fmt.Sprintf("limits: {fuel: {base: %d, perNode: 0}}", int(used)-1000)))
		a := w.Evaluate(pod("q").Namespace("ask").Obj())
		if err := holds(a.PreFilter, "Error: ", "pre_filter: fuel: want at most"); err != nil {
			t.Errorf("with 1,000 units less than it takes: %v, got %q", err, a.PreFilter)
		}
	})
}

// testReasonsOfOthers has one policy turn down many nodes, and another one that asks why: what
// works with short reasons works with as many and as long ones as there may be.
func testReasonsOfOthers(t *testing.T, e Engine) {
	const nodes = 200
	w := e.NewWorld(t, Setting{})
	for i := range nodes {
		w.AddNodes(node(fmt.Sprint("n", i), "a", 4))
	}
	for _, how := range []string{"say", "talk", "mutter"} {
		t.Run(how, func(t *testing.T) {
			fields := "\npermissions: [{action: evict}]\n" + inNamespace(how)
			name := w.Load(
				Policy{Name: "tries-" + how, Module: goGuest(t, spender), Config: "{how: try}", Fields: "order: 900" + fields},
				Policy{Name: how, Module: goGuest(t, spender), Config: "{text: short, how: " + how + "}", Fields: "order: 1" + fields})
			_, _, s := postFiltered(w, pod("p").Namespace(how).Priority(10).Obj(), 0)
			if !strings.Contains(s.Message(), fmt.Sprint(name, ": answers: ", 2*nodes)) {
				t.Errorf("want %d answers, got %.300s", 2*nodes, describe(s))
			}
			for _, cause := range []string{"fuel", "bad_result", "memory"} {
				if n := w.faults(name, "post_filter", cause); n != 0 {
					t.Errorf("want no faults because of what others said, got %v of %s", n, cause)
				}
			}
		})
	}
}

// testReasons has a running scheduler tell a pod why it isn't scheduled: as the policy
// said it, in the event and in the pod's condition, and so that it speaks for itself
// alone.
func testReasons(t *testing.T, e Engine) {
	w := e.NewWorld(t, Setting{Run: true, Objects: objects(node("n1", "a", 4), node("n2", "b", 4))})
	for i, c := range []struct{ says, want string }{
		{"the node is 95% full, want at most 90% of it", "the node is 95% full, want at most 90% of it"},
		{"100%", "100%"},
		{"%s %d %!", "%s %d %!"},
		{"no room, 2 quota: team payments has used up its budget", "no room; 2 quota - team payments has used up its budget"},
	} {
		ns := fmt.Sprint("says-", i)
		w.Load(Policy{Name: ns, Module: goGuest(t, spender), Config: fmt.Sprintf("{how: say, text: %q}", c.says), Fields: inNamespace(ns)})
		p := pod(ns).Namespace(ns).Obj()
		w.Create(p)
		want := "0/2 nodes are available: 2 " + w.Named(ns) + ": " + c.want + "."
		w.Pending(p, want)
		w.Eventually("the condition says the same", func() bool {
			for _, x := range w.live(p).Status.Conditions {
				if x.Type == v1.PodScheduled && strings.HasPrefix(x.Message, want) {
					return true
				}
			}
			return false
		})
	}
}
