// SPDX-License-Identifier: Apache-2.0

package berth_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/berth-scheduler/berth/guest-sdk/berth"
	"github.com/berth-scheduler/berth/guest-sdk/berthtest"
)

// Pods are put back in turn, the most important first.
func TestVictimsAsInTurn(t *testing.T) {
	h, r := berthtest.New(t, &evictorPolicy, &evictor{}, nil), rand.New(rand.NewPCG(1, 2))
	for range 100 {
		var pods []*berthtest.PodBuilder
		var want []string
		room := r.Int64N(200)
		pod := berthtest.Pod("ns", "new").Priority(100).Request("cpu", 1000-room)
		for i := range 1 + r.Int32N(30) {
			name, cpu := strconv.Itoa(int(i)), 1+r.Int64N(30)
			pods = slices.Insert(pods, r.IntN(len(pods)+1), berthtest.Pod("ns", name).Priority(-i).Request("cpu", cpu))
			if cpu > room {
				want = append(want, "uid-ns-"+name)
			} else {
				room -= cpu
			}
		}
		c := h.Cycle(pod)
		got := c.PostFilter(berthtest.Fits(pod), berthtest.Node("a").Allocatable("cpu", 1000).Pod(pods...))
		c.End()
		if diff := cmp.Diff(want, got.Victims); diff != "" {
			t.Fatalf("want (-), got (+):\n%s", diff)
		}
	}
}

// The search ends before the steps do, and the next attempt looks elsewhere.
func TestManyCandidates(t *testing.T) {
	h := berthtest.New(t, &evictorPolicy, &evictor{}, nil)
	var nodes []*berthtest.NodeBuilder
	for i := range 2000 {
		nodes = append(nodes, full(strconv.Itoa(i), 1))
	}
	last := ""
	for second := range int64(2) {
		h.SetNow(time.Unix(1+second, 0))
		pod := berthtest.Pod("ns", "new").Priority(10).Request("cpu", 1000)
		c := h.Cycle(pod)
		got := c.PostFilter(berthtest.Fits(pod), nodes...)
		c.End()
		if len(got.Victims) != 1 || got.Node == last {
			t.Errorf("want one victim, not on node %q, got %v", last, got)
		}
		last = got.Node
	}
	pod := berthtest.Pod("ns", "huge").Priority(10).Request("cpu", 1<<30)
	c := h.Cycle(pod)
	defer c.End()
	if got := fmt.Sprintf("%+v", c.PostFilter(berthtest.Fits(pod), nodes...)); !strings.Contains(got, "work limit") {
		t.Errorf("want it said that not all nodes were tried, got %s", got)
	}
}

// withBudgets runs a policy that may read disruption budgets.
func withBudgets(t *testing.T, postFilter func(*berth.PostFilterCycle, berth.Pod) (*berth.Nomination, *berth.Status)) *berthtest.Host {
	t.Helper()
	policy := evictorPolicy
	policy.Resources = []berth.Resource{berth.BudgetResource}
	return berthtest.New(t, &policy, &evictor{postFilter}, nil)
}

// evictOnA nominates the node a, and evicts protected pods last.
func evictOnA(c *berth.PostFilterCycle, _ berth.Pod) (*berth.Nomination, *berth.Status) {
	budgets, _ := c.Budgets()
	node, _ := c.Node("a")
	victims, _, s := c.SelectVictimsWithin(budgets, node, nil)
	return &berth.Nomination{Node: "a", Victims: victims}, s
}

// Of many ordinary budgets, each protects its own pods only.
func TestManyBudgets(t *testing.T) {
	type m = map[string]any
	h := withBudgets(t, evictOnA)
	node := berthtest.Node("a").Allocatable("cpu", 250)
	for i := range 250 {
		name := strconv.Itoa(i)
		node.Pod(berthtest.Pod("ns", name).Label("app", "db").Label("instance", name).Request("cpu", 1))
		h.SetObject(berth.BudgetResource.Name, "ns", name, m{"metadata": m{"namespace": "ns"}, "spec": m{"selector": m{
			"matchLabels": m{"app": "db"},
			"matchExpressions": []any{
				m{"key": "instance", "operator": "In", "values": []any{"old-" + name, name, name}},
				m{"key": "app", "operator": "Exists"}, m{"key": "none", "operator": "DoesNotExist"},
				m{"key": "instance", "operator": "NotIn", "values": []any{"7", "70"}},
			},
		}}})
	}
	c := h.Cycle(berthtest.Pod("ns", "new").Priority(10).Request("cpu", 2))
	defer c.End()
	if diff := cmp.Diff([]string{"uid-ns-7", "uid-ns-70"}, c.PostFilter(nil, node).Victims); diff != "" {
		t.Errorf("want (-), got (+):\n%s", diff)
	}
}

// The SDK asks while it reads budgets. A node that has lost a pod meanwhile is no candidate, and leaves nothing behind for the next.
func TestNodeChangesWhileBudgetsAreRead(t *testing.T) {
	type m = map[string]any
	pod := func(name string) *berthtest.PodBuilder {
		return berthtest.Pod("ns", name).Label("app", name).Request("cpu", 1)
	}
	a, b := berthtest.Node("a").Allocatable("cpu", 2).Pod(pod("kept"), pod("free").Priority(1)), berthtest.Node("b").Pod(pod("x"), pod("y"), pod("z"))
	h := withBudgets(t, func(c *berth.PostFilterCycle, pod berth.Pod) (*berth.Nomination, *berth.Status) {
		budgets, _ := c.Budgets()
		node, _ := c.Node("b")
		*b = *berthtest.Node("b")
		if victims, _, s := c.SelectVictimsWithin(budgets, node, nil); s.Code() != berthtest.Unschedulable {
			t.Errorf("on b: want Unschedulable, got %v and the victims %v", s, victims)
		}
		node, _ = c.Node("a")
		victims, _, s := c.SelectVictimsWithin(budgets, node, nil)
		return &berth.Nomination{Node: "a", Victims: victims}, s
	})
	h.SetObject(berth.BudgetResource.Name, "ns", "kept", m{"metadata": m{"namespace": "ns"}, "spec": m{"selector": m{"matchLabels": m{"app": "kept"}}}})
	c := h.Cycle(pod("new").Priority(10))
	defer c.End()
	if got := c.PostFilter(nil, a, b).Victims; !slices.Equal(got, []string{"uid-ns-free"}) {
		t.Errorf("on a: want uid-ns-free evicted, got %v", got)
	}
}

// The long selectors of a namespace share one limit. Above it, they protect that namespace's pods, and no others.
func TestLongSelectorsTogether(t *testing.T) {
	type m = map[string]any
	for last, want := range map[int]string{48: "uid-long-p", 49: "uid-short-p"} {
		h := withBudgets(t, evictOnA)
		for namespace, sizes := range map[string][]int{"long": {256, 16, 256, last, 16}, "short": {256}} {
			for i, size := range sizes {
				terms := slices.Repeat([]any{m{"key": "kept", "operator": "Exists"}}, size)
				h.SetObject(berth.BudgetResource.Name, namespace, strconv.Itoa(i), m{"metadata": m{"namespace": namespace}, "spec": m{"selector": m{"matchExpressions": terms}}})
			}
		}
		node := berthtest.Node("a").Allocatable("cpu", 2).Pod(
			berthtest.Pod("long", "no-victim").Label("kept", "").Priority(100),
			berthtest.Pod("long", "p").Request("cpu", 1), berthtest.Pod("short", "p").Priority(1).Request("cpu", 1))
		c := h.Cycle(berthtest.Pod("ns", "new").Priority(10).Request("cpu", 1))
		if got := c.PostFilter(nil, node).Victims; !slices.Equal(got, []string{want}) {
			t.Errorf("with a selector of %d: want %s evicted, got %v", last, want, got)
		}
		c.End()
	}
}

// Budgets that are slow to match, with a pod on each node, don't end the search before the node that helps.
func TestSlowBudgets(t *testing.T) {
	type m = map[string]any
	seen := 0
	h := withBudgets(t, func(c *berth.PostFilterCycle, _ berth.Pod) (*berth.Nomination, *berth.Status) {
		budgets, _ := c.Budgets()
		for node := range c.Candidates() {
			c.SelectVictimsWithin(budgets, node, nil)
			seen++
		}
		return nil, berth.Unschedulable("no")
	})
	for i := range 1500 {
		h.SetObject(berth.BudgetResource.Name, "evil", strconv.Itoa(i), m{"metadata": m{"namespace": "evil"}, "spec": m{"selector": m{}}})
	}
	var nodes []*berthtest.NodeBuilder
	for i := range 300 {
		nodes = append(nodes, berthtest.Node(strconv.Itoa(i)).Pod(berthtest.Pod("evil", strconv.Itoa(i))))
	}
	pod := berthtest.Pod("ns", "new").Priority(10).Request("cpu", 1)
	c := h.Cycle(pod)
	defer c.End()
	if c.PostFilter(berthtest.Fits(pod), nodes...); seen != len(nodes) {
		t.Errorf("want all %d nodes tried, got %d", len(nodes), seen)
	}
}

// Many pods of one namespace don't take the fuel to match those of another, with or without budgets of their own.
// Nor do many namespaces with one pod each.
func TestBudgetShares(t *testing.T) {
	type m = map[string]any
	for name, c := range map[string]struct{ own, namespaces, pods, budgets int }{
		"no budgets":      {own: 1, namespaces: 1, pods: 280},
		"a budget":        {own: 1, namespaces: 1, pods: 280, budgets: 1},
		"slow budgets":    {own: 1, namespaces: 1, pods: 280, budgets: 100},
		"many namespaces": {own: 80, namespaces: 30, pods: 1, budgets: 1},
	} {
		t.Run(name, func(t *testing.T) {
			protected := -1
			h := withBudgets(t, func(c *berth.PostFilterCycle, _ berth.Pod) (_ *berth.Nomination, s *berth.Status) {
				budgets, _ := c.Budgets()
				node, _ := c.Node("a")
				if _, protected, s = c.SelectVictimsWithin(budgets, node, nil); s != nil {
					t.Errorf("want victims, got %s", s.Reason())
				}
				return nil, berth.Unschedulable("no")
			})
			budgets := func(namespace string, n int) {
				for i := range n {
					h.SetObject(berth.BudgetResource.Name, namespace, strconv.Itoa(i), m{"metadata": m{"namespace": namespace},
						"spec": m{"selector": m{}}, "status": m{"disruptionsAllowed": 1000}})
				}
			}
			node := berthtest.Node("a").Allocatable("cpu", int64(c.own))
			budgets("ns", 15)
			for i := range c.own {
				node.Pod(berthtest.Pod("ns", strconv.Itoa(i)).Request("cpu", 1))
			}
			for n := range c.namespaces {
				budgets(fmt.Sprint("other", n), c.budgets)
				for i := range c.pods {
					node.Pod(berthtest.Pod(fmt.Sprint("other", n), strconv.Itoa(i)))
				}
			}
			pod := berthtest.Pod("ns", "new").Priority(10).Request("cpu", int64(c.own))
			cycle := h.Cycle(pod)
			defer cycle.End()
			if cycle.PostFilter(berthtest.Fits(pod), node); protected != 0 {
				t.Errorf("want no protected victims, got %d", protected)
			}
		})
	}
}

// Nodes on which very many pods would have to go don't end the search. A budget may protect them all.
func TestManyVictims(t *testing.T) {
	seen := 0
	h := berthtest.New(t, &evictorPolicy, &evictor{func(c *berth.PostFilterCycle, _ berth.Pod) (*berth.Nomination, *berth.Status) {
		for node := range c.Candidates() {
			victims, _ := c.SelectVictims(node, nil)
			seen += len(victims)
		}
		return nil, berth.Unschedulable("no")
	}}, nil)
	nodes := make([]*berthtest.NodeBuilder, 100)
	for i := range nodes {
		nodes[i] = berthtest.Node(strconv.Itoa(i)).Allocatable("cpu", 100)
		for j := range 100 {
			nodes[i].Pod(berthtest.Pod("evil", fmt.Sprint(i, "-", j)).Request("cpu", 1))
		}
	}
	pod := berthtest.Pod("ns", "new").Priority(10).Request("cpu", 100)
	c := h.Cycle(pod)
	defer c.End()
	if c.PostFilter(berthtest.Fits(pod), nodes...); seen != 100*100 {
		t.Errorf("want the victims of 100 nodes, got %d", seen)
	}
}
