// SPDX-License-Identifier: Apache-2.0

package run

import (
	"testing"

	v1 "k8s.io/api/core/v1"
	corelisters "k8s.io/client-go/listers/core/v1"
	"k8s.io/client-go/tools/cache"

	"github.com/berth-scheduler/berth/host/hosttest"
)

// The pod's namespace was of the tier "old" when the attempt began. No active policy selects namespaces any more.
func TestExcludes(t *testing.T) {
	selects := func(tier string) string { return "match: {namespaceSelector: {matchLabels: {tier: " + tier + "}}}" }
	for name, c := range map[string]struct {
		tier, rules string
		want        bool
	}{
		"a new match": {"old", selects("new"), true},
		"new labels":  {"new", selects("old") + "\nweight: 2", false},
		"new labels and another part of the match": {"new", "match: {namespaces: [ns], namespaceSelector: {matchLabels: {tier: old}}}", false},
		"both, which fit":                          {"new", selects("new"), false},
		"both, which don't fit":                    {"new", selects("other"), true},
	} {
		namespaces := cache.NewIndexer(cache.MetaNamespaceKeyFunc, nil)
		if err := namespaces.Add(&v1.Namespace{Name: "ns", Labels: map[string]string{"tier": c.tier}}); err != nil {
			t.Fatal(err)
		}
		cycle := &Cycle{Cycles: &Cycles{}}
		cycle.Pod = &v1.Pod{Namespace: "ns"}
		cycle.Cycles.Active.Store(&ActiveSet{Namespaces: corelisters.NewNamespaceLister(namespaces)})
		cp := &CyclePolicy{Version: &Version{}}
		cp.Policy = hosttest.Policy(t, "p", selects("old"))
		cp.Rules.Store(hosttest.Policy(t, "p", c.rules))
		if got := cycle.Excludes(cp); got != c.want {
			t.Errorf("%s: want %t, got %t", name, c.want, got)
		}
	}
}
