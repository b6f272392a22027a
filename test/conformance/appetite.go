// SPDX-License-Identifier: Apache-2.0

package conformance

import (
	"fmt"
	"testing"

	"github.com/berth-scheduler/berth/host"
	bm "github.com/berth-scheduler/berth/host/metrics"
)

// testAppetite has policies leak, each far below its own limit. Together they stay within the
// scheduler's limit, and a modest policy keeps what it remembers.
func testAppetite(t *testing.T, e Engine) {
	const limit, leaking = 64 << 20, 3
	w := e.NewWorld(t, Setting{Options: host.Options{PolicyBytes: limit}})
	w.AddNodes(node("n1", "a", 4))
	policies := []Policy{{Name: "modest", Module: goGuest(t, chameleon), Config: "{filter: first}"}}
	for i := range leaking {
		policies = append(policies, Policy{Name: fmt.Sprint("leak-", i), Module: goGuest(t, chameleon), Config: "{filter: leak}", Fields: "limits: {memory: 512Mi}"})
	}
	w.Load(policies...)
	w.Evaluate(pod("first").Obj()) // which a new instance of the modest policy rejects
	for i := range 2 * limit >> 20 {
		if got := w.Evaluate(pod("p").Obj()).Nodes["n1"]; got != "" {
			t.Fatalf("cycle %d: want the node accepted, got %q", i, got)
		}
		w.Eventually("the policies are within the limit", func() bool {
			var sum float64
			for _, p := range policies {
				sum += guestMemory(w, w.Named(p.Name))
			}
			return sum <= limit
		})
	}
	for _, p := range policies[1:] {
		name := w.Named(p.Name)
		if counter(w, bm.Limits.WithLabelValues(name, bm.LimitMemory)) == 0 {
			t.Errorf("%s: want it restarted, got no count in the metric", name)
		}
		w.Eventually("the status names the limit", func() bool {
			return holds(w.Status(name), `"Active"`, "want at most 64 MiB for all policies") == nil
		})
	}
}

// testKeptStacks has policies with little memory recurse. Their call stacks count for the limits of all policies.
func testKeptStacks(t *testing.T, e Engine) {
	if e.Name != "wazero" {
		t.Skip("only wazero keeps call stacks for each instance")
	}
	deep := handmadeGuest(t, "deep")
	t.Run("restart", func(t *testing.T) {
		w := e.NewWorld(t, Setting{Options: host.Options{PolicyBytes: 16 << 20}})
		w.Load(Policy{Name: "smaller", Module: goGuest(t, chameleon)})
		w.Load(Policy{Name: "deep", Module: deep})
		restarts := func(name string) float64 { return counter(w, bm.Limits.WithLabelValues(w.Named(name), bm.LimitMemory)) }
		w.Eventually("the policy with the stacks restarts", func() bool { return restarts("deep") > 0 })
		if n := restarts("smaller"); n > 0 {
			t.Errorf("want the smaller policy left alone, got %v restarts", n)
		}
	})
	t.Run("idle", func(t *testing.T) {
		const idle = 64 << 20
		w := e.NewWorld(t, Setting{})
		var names []string
		for i := range 6 {
			w.Load(Policy{Name: fmt.Sprint("deep-", i), Module: deep})
			names = append(names, w.Named(fmt.Sprint("deep-", i)))
		}
		w.Eventually("some idle policies are unloaded", func() bool {
			var sum float64
			for _, name := range names {
				sum += guestMemory(w, name)
			}
			return sum > idle/2 && sum <= idle
		})
	})
}
