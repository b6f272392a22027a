// SPDX-License-Identifier: Apache-2.0

package main

import (
	"strconv"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/berth-scheduler/berth/guest-sdk/berth"
	"github.com/berth-scheduler/berth/guest-sdk/berthtest"
)

// running is a pod of an app that takes some cores.
func running(app, name string, cores int64) *berthtest.PodBuilder {
	return berthtest.Pod("default", name).Label("app", app).Priority(1).Request("cpu", cores*1000)
}

// node is a node that its pods fill.
func node(name string, cores int64, pods ...*berthtest.PodBuilder) *berthtest.NodeBuilder {
	return berthtest.Node(name).Allocatable("cpu", cores*1000).Pod(pods...)
}

// budget is a disruption budget that selects an app.
type budget struct {
	app       string
	allowed   int
	disrupted []string // pods whose eviction is counted already
}

func (b budget) object() map[string]any {
	disrupted := map[string]any{}
	for _, name := range b.disrupted {
		disrupted[name] = "2026-01-02T03:04:05Z"
	}
	selector := map[string]any{}
	if b.app != "" {
		selector["matchLabels"] = map[string]any{"app": b.app}
	}
	return map[string]any{
		"metadata": map[string]any{"namespace": "default"},
		"spec":     map[string]any{"selector": selector},
		"status":   map[string]any{"disruptionsAllowed": b.allowed, "disruptedPods": disrupted},
	}
}

// preempt runs the policy for a pod that needs some cores.
func preempt(t *testing.T, cores int64, budgets map[string]budget, nodes ...*berthtest.NodeBuilder) berthtest.PostFilterResult {
	t.Helper()
	h := berthtest.New(t, &policy, &strictBudgets{}, nil)
	h.SetObject(berth.BudgetResource.Name, "elsewhere", "empty", map[string]any{
		"metadata": map[string]any{"namespace": "elsewhere"}, "spec": map[string]any{"selector": map[string]any{}},
	})
	for name, b := range budgets {
		h.SetObject(berth.BudgetResource.Name, "default", name, b.object())
	}
	h.SetNodes(nodes...)
	pod := berthtest.Pod("default", "pending").Priority(100).Request("cpu", cores*1000)
	c := h.Cycle(pod)
	defer c.End()
	return c.PostFilter(berthtest.Fits(pod), nodes...)
}

// evicts is the answer with these victims on a node.
func evicts(node string, names ...string) berthtest.PostFilterResult {
	r := berthtest.PostFilterResult{Node: node, Final: true}
	for _, name := range names {
		r.Victims = append(r.Victims, "uid-default-"+name)
	}
	return r
}

func nobody(s *berth.Status) berthtest.PostFilterResult {
	return berthtest.PostFilterResult{Code: berthtest.UnschedulableAndUnresolvable, Reason: s.Reason()}
}

func TestVictims(t *testing.T) {
	db := func(name string) *berthtest.PodBuilder { return running("db", name, 1) }
	web := func(name string) *berthtest.PodBuilder { return running("web", name, 1) }
	for name, c := range map[string]struct {
		cores   int64
		budgets map[string]budget
		nodes   []*berthtest.NodeBuilder
		want    berthtest.PostFilterResult
	}{
		"no budget":                         {1, nil, []*berthtest.NodeBuilder{node("a", 1, db("d"))}, evicts("a", "d")},
		"nothing allowed":                   {1, map[string]budget{"b": {app: "db"}}, []*berthtest.NodeBuilder{node("a", 1, db("d"))}, nobody(protected)},
		"one allowed":                       {1, map[string]budget{"b": {app: "db", allowed: 1}}, []*berthtest.NodeBuilder{node("a", 1, db("d"))}, evicts("a", "d")},
		"one allowed, two needed":           {2, map[string]budget{"b": {app: "db", allowed: 1}}, []*berthtest.NodeBuilder{node("a", 2, db("d1"), db("d2"))}, nobody(protected)},
		"the unprotected neighbour":         {1, map[string]budget{"b": {app: "db"}}, []*berthtest.NodeBuilder{node("a", 2, db("d"), web("w").Priority(50))}, evicts("a", "w")},
		"the unprotected node":              {1, map[string]budget{"b": {app: "db"}}, []*berthtest.NodeBuilder{node("a", 1, db("d")), node("b", 1, web("w").Priority(50))}, evicts("b", "w")},
		"both budgets must allow it":        {1, map[string]budget{"a": {app: "db", allowed: 1}, "b": {app: "db"}}, []*berthtest.NodeBuilder{node("a", 1, db("d"))}, nobody(protected)},
		"a budget for all pods":             {1, map[string]budget{"b": {}}, []*berthtest.NodeBuilder{node("a", 1, db("d"))}, nobody(protected)},
		"counted already":                   {1, map[string]budget{"b": {app: "db", disrupted: []string{"d"}}}, []*berthtest.NodeBuilder{node("a", 1, db("d"))}, evicts("a", "d")},
		"a large pod instead of two":        {2, map[string]budget{"b": {app: "db", allowed: 1}}, []*berthtest.NodeBuilder{node("a", 4, running("db", "large", 2), db("d1").Priority(2), db("d2").Priority(3))}, evicts("a", "large")},
		"more important pods are no help":   {1, nil, []*berthtest.NodeBuilder{node("a", 1, db("d").Priority(100))}, nobody(noVictims)},
		"where the victims matter least":    {1, nil, []*berthtest.NodeBuilder{node("a", 1, db("d").Priority(9)), node("b", 1, web("w"))}, evicts("b", "w")},
		"the allowance of one, on any node": {1, map[string]budget{"b": {app: "db", allowed: 1}}, []*berthtest.NodeBuilder{node("a", 2, db("d1"), db("d2"))}, evicts("a", "d1")},
	} {
		t.Run(name, func(t *testing.T) {
			if diff := cmp.Diff(c.want, preempt(t, c.cores, c.budgets, c.nodes...)); diff != "" {
				t.Errorf("want (-), got (+):\n%s", diff)
			}
		})
	}
}

// While the budgets aren't known, nobody is evicted.
func TestNotReady(t *testing.T) {
	h := berthtest.New(t, &policy, &strictBudgets{}, nil)
	h.SetNotReady(berth.BudgetResource.Name, true)
	pod := berthtest.Pod("default", "pending").Priority(100).Request("cpu", 1000)
	c := h.Cycle(pod)
	defer c.End()
	if got := c.PostFilter(berthtest.Fits(pod), node("a", 1, running("db", "d", 1))); got.Code != berthtest.Error || len(got.Victims) > 0 {
		t.Errorf("want an error and no victims, got %+v", got)
	}
}

// The scheduler refuses a victim with too many budgets. Choosing it would keep the pod from getting any node.
func TestDecoyWithManyBudgets(t *testing.T) {
	nodes := []*berthtest.NodeBuilder{node("a", 1, running("decoy", "decoy", 1).Priority(0)), node("b", 1, running("job", "job", 1))}
	for count, want := range map[int]berthtest.PostFilterResult{16: evicts("a", "decoy"), 17: evicts("b", "job")} {
		budgets := map[string]budget{}
		for i := range count {
			budgets[strconv.Itoa(i)] = budget{app: "decoy", allowed: 1}
		}
		if diff := cmp.Diff(want, preempt(t, 1, budgets, nodes...)); diff != "" {
			t.Errorf("%d budgets: -want +got\n%s", count, diff)
		}
	}
}
