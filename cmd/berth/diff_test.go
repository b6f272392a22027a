// SPDX-License-Identifier: Apache-2.0

package main

import (
	"fmt"
	"testing"

	v1 "k8s.io/api/core/v1"

	"github.com/berth-scheduler/berth/host/simulator"
)

// A pod that may go to any of several nodes moves only if none of them stays the best.
func TestChange(t *testing.T) {
	best := func(nodes ...string) *simulator.Decision {
		d := &simulator.Decision{}
		for i, n := range nodes {
			d.Scores = append(d.Scores, simulator.Score{Node: n, Total: 7})
			if i == 0 {
				d.Node = n
			}
		}
		return d
	}
	for _, c := range []struct {
		now, then *simulator.Decision
		want      string
	}{
		{best("a"), best("a"), ""},
		{best("a", "b"), best("b", "c"), ""},
		{best("a", "b"), best("c"), becomesMoved},
		{best("a"), best(), becomesPending},
		{best(), best("a"), becomesFitting},
		{best(), best(), ""},
	} {
		if got := change(c.now, c.then); got != c.want {
			t.Errorf("%v, then %v: want %q, got %q", c.now.Best(), c.then.Best(), c.want, got)
		}
	}
}

// The pods that are decided on come from the whole cluster, pending ones first.
func TestSample(t *testing.T) {
	var pods []*v1.Pod
	for i := range 10 {
		p := &v1.Pod{Name: fmt.Sprint(i)}
		if i%5 != 0 {
			p.Spec.NodeName = "n"
		}
		pods = append(pods, p)
	}
	for n, want := range map[int]string{1: "0", 2: "05", 4: "0516", 20: "0512346789"} {
		got := ""
		for _, p := range sample(pods, n) {
			got += p.Name
		}
		if got != want {
			t.Errorf("%d: want %s, got %s", n, want, got)
		}
	}
}

// A namespace's backlog doesn't push the pods of others out of the sample.
func TestSampleShares(t *testing.T) {
	var pods []*v1.Pod
	for namespace, n := range map[string]int{"backlog": 500, "shop": 30, "small": 2} {
		for i := range n {
			pods = append(pods, &v1.Pod{Namespace: namespace, Name: fmt.Sprint(i)})
		}
	}
	for n, want := range map[int]string{42: "map[backlog:20 shop:20 small:2]", 531: "map[backlog:499 shop:30 small:2]", 600: "map[backlog:500 shop:30 small:2]"} {
		count := map[string]int{}
		for _, p := range sample(pods, n) {
			count[p.Namespace]++
		}
		if got := fmt.Sprint(count); got != want {
			t.Errorf("%d: want %s, got %s", n, want, got)
		}
	}
}

func TestFailIf(t *testing.T) {
	for _, c := range []struct {
		what, failIf string
		fails        bool
	}{
		{becomesPending, becomesPending, true},
		{becomesPending, becomesMoved, true},
		{becomesMoved, becomesPending, false},
		{becomesMoved, becomesMoved, true},
		{becomesFitting, becomesMoved, false},
		{becomesFitting, "any", true},
		{becomesPending, "", false},
	} {
		r := diffReport{Changes: []podDiff{{What: c.what}}}
		if err := r.fail(c.failIf); (err != nil) != c.fails {
			t.Errorf("%s, --fail-if %q: want an error: %t, got %v", c.what, c.failIf, c.fails, err)
		}
	}
}

// It is said which policy has a pod go elsewhere.
func TestBecause(t *testing.T) {
	score := func(node string, fit, cost int64) simulator.Score {
		return simulator.Score{Node: node, Total: fit + cost, Parts: []simulator.Part{{Plugin: "NodeResourcesFit", Score: fit}, {Plugin: "policy cost", Score: cost}}}
	}
	const reason = "the node is expensive"
	rejected := []simulator.Rejection{{Node: "a", Reasons: []simulator.Reason{{Plugin: "policy cost", Reason: reason}}}}
	onA := &simulator.Decision{Node: "a", Nodes: 2, Scores: []simulator.Score{score("a", 50, 40), score("b", 60, 10)}}
	onB := &simulator.Decision{Node: "b", Nodes: 2, Scores: []simulator.Score{score("b", 60, 30), score("a", 50, 20)}}
	onlyB := &simulator.Decision{Node: "b", Nodes: 2, Rejected: rejected}
	none := &simulator.Decision{Nodes: 1, Rejected: rejected}
	for _, c := range []struct {
		now, then *simulator.Decision
		want      string
	}{
		{onA, onB, "policy cost gives a 20 points and b 30 (before: 40 and 10)"},
		{onA, onlyB, "a is rejected: " + reason + " (policy cost)"},
		{onlyB, onA, "a was rejected: " + reason + " (policy cost)"},
		{onA, none, "the only node is rejected by policy cost (" + reason + ")"},
		{none, onA, "before: the only node is rejected by policy cost (" + reason + ")"},
		{onA, &simulator.Decision{Gates: []simulator.Reason{{Plugin: "policy cost", Reason: "no budget"}}}, "no budget (policy cost)"},
	} {
		if got := because(c.now, c.then); got != c.want {
			t.Errorf("want %q, got %q", c.want, got)
		}
	}
}
