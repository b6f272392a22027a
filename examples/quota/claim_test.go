// SPDX-License-Identifier: Apache-2.0

package main

import (
	"fmt"
	"testing"
	"time"

	"github.com/berth-scheduler/berth/guest-sdk/berth"
	"github.com/berth-scheduler/berth/guest-sdk/berthtest"
)

// preempt looks for victims on the first node, and nominates the pod as the scheduler would.
func preempt(h *berthtest.Host, p *berthtest.PodBuilder, nodes ...*berthtest.NodeBuilder) berthtest.PostFilterResult {
	c := h.Cycle(p)
	defer c.End()
	c.PreFilter(nodes...)
	got := c.PostFilter(berthtest.Fits(p), nodes[0])
	if got.Node != "" {
		h.SetNominated(got.Node, p)
	}
	return got
}

// staleClaims gives red a claim on each node. Then so many pods of evil are nominated there instead.
func staleClaims(h *berthtest.Host, nodes, others int) {
	for i := range nodes {
		name := fmt.Sprint("n", i)
		p := pod("red", name).NominatedNode(name)
		h.SetNominated(name, p)
		h.Cycle(p).PreFilter(node(name, nil))
	}
	for i := range nodes {
		h.SetNominated(fmt.Sprint("n", i), pods("evil", others)...)
	}
}

// A claim lasts as long as its nomination.
func TestClaimEnds(t *testing.T) {
	owner := pod("red", "owner")
	for name, test := range map[string]struct {
		nominated []*berthtest.PodBuilder
		after     time.Duration
		want      berthtest.Code
	}{
		"pod or node deleted": {nil, 0, berthtest.Success},
		"slow victims":        {[]*berthtest.PodBuilder{owner}, time.Hour, berthtest.Unschedulable},
		"hidden by its own":   {pods("red", berth.MaxNominated), time.Hour, berthtest.Unschedulable},
		"hidden by others":    {pods("blue", berth.MaxNominated), time.Minute, berthtest.Unschedulable},
		"hidden for long":     {pods("blue", berth.MaxNominated), time.Hour, berthtest.Success},
	} {
		h := newHost(t, map[string]map[string]any{"red": spec("4", ""), "blue": spec("0", "")})
		h.SetNow(time.Unix(1, 0))
		preempt(h, owner, node("n", pods("blue", 4)))
		h.SetNominated("n", test.nominated...)
		h.SetNow(time.Unix(1, 0).Add(test.after))
		if got := h.Cycle(pod("blue", "new")).PreFilter(node("n", pods("blue", 3))).Code; got != test.want {
			t.Errorf("%s: want %v for a borrower, got %v", name, test.want, got)
		}
	}
}

// After a restart, a nominated pod has its claim again when it is tried. That needs a minimum:
// kube-scheduler's own preemption nominates pods whatever their quota is.
func TestClaimAfterRestart(t *testing.T) {
	for namespace, want := range map[string]berthtest.Code{"red": berthtest.Unschedulable, "evil": berthtest.Success} {
		h := newHost(t, map[string]map[string]any{"red": spec("4", ""), "blue": spec("0", ""), "evil": spec("0", "0")})
		nominated, n := pod(namespace, "p").NominatedNode("n"), node("n", pods("blue", 3))
		h.SetNominated("n", nominated)
		h.Cycle(nominated).PreFilter(n)
		if got := h.Cycle(pod("blue", "new")).PreFilter(n).Code; got != want {
			t.Errorf("pod of %s: want %v for a borrower, got %v", namespace, want, got)
		}
	}
}

// One attempt reads only a few long lists of nominated pods, and later attempts read the others.
func TestReviewBounded(t *testing.T) {
	const nodes, long = 10, 99
	h := newHost(t, map[string]map[string]any{"red": spec("10", ""), "blue": spec("0", "")})
	staleClaims(h, nodes, long)
	for i, want := range []berthtest.Code{berthtest.Unschedulable, berthtest.Success} {
		if got := h.Cycle(pod("blue", "new")).PreFilter(node("n0", pods("blue", 9))).Code; got != want {
			t.Errorf("attempt %d: want %v for a borrower, got %v", i, want, got)
		}
	}
}

// A nominated pod counts towards the maximum, and makes further pods of its namespace borrowers.
func TestClaimIsUsage(t *testing.T) {
	h := newHost(t, map[string]map[string]any{"evil": spec("1", "2"), "red": spec("9", ""), "blue": spec("0", "")})
	n, m := node("n", pods("blue", 4)), node("m", pods("evil", 1)).Allocatable("cpu", 1000)
	preempt(h, pod("evil", "nominated"), n)
	if got := h.Cycle(pod("evil", "new")).PreFilter(n, m).Reason; got != usedUp.Reason() {
		t.Errorf("want the quota used up, got %q", got)
	}
	if got := preempt(h, pod("red", "owner"), m, n); len(got.Victims) != 1 {
		t.Errorf("want the placed pod evicted, got %v", got.Verdict)
	}
}

// A borrower that waits for its victims keeps room only from its own namespace, and not for ever.
func TestBorrowerIsNotNominated(t *testing.T) {
	h := newHost(t, map[string]map[string]any{"evil": spec("0", ""), "red": spec("9", "")})
	h.SetNow(time.Unix(1, 0))
	borrower, full := pod("evil", "borrower").Priority(1), node("n", pods("evil", 4))
	if got := preempt(h, borrower, full); got.Node != "" || len(got.Victims) != 1 {
		t.Errorf("want a victim and no node, got %v and %q", got.Victims, got.Node)
	}
	for i, test := range []struct {
		pod   *berthtest.PodBuilder
		after time.Duration
		want  berthtest.Code
	}{
		{borrower, 0, berthtest.Success},
		{pod("red", "owner"), 0, berthtest.Success},
		{pod("evil", "higher").Priority(2), 0, berthtest.Success},
		{pod("evil", "replacement"), 0, berthtest.Unschedulable},
		{pod("evil", "replacement"), time.Hour, berthtest.Success},
	} {
		h.SetNow(time.Unix(1, 0).Add(test.after))
		c, n := h.Cycle(test.pod), node("n", pods("evil", 3))
		c.PreFilter(n)
		if got := c.Filter(n)[0].Code; got != test.want {
			t.Errorf("pod %d: want %v, got %v", i, test.want, got)
		}
	}
	if got := preempt(h, borrower.NominatedNode("n"), full); got.Code != berthtest.UnschedulableAndUnresolvable {
		t.Errorf("want an earlier nomination ended, got %v", got.Verdict)
	}
}

// The scheduler keeps nominated room only from pods of the same or a lower priority.
func TestClaimOutranksBorrowers(t *testing.T) {
	for namespace, want := range map[string]berthtest.Code{"blue": berthtest.Unschedulable, "green": berthtest.Success} {
		h := newHost(t, map[string]map[string]any{"red": spec("9", ""), "blue": spec("0", ""), "green": spec("1", "")})
		preempt(h, pod("red", "owner"), node("n", pods("blue", 4)))
		c, n, other := h.Cycle(pod(namespace, "higher").Priority(1)), node("n", pods("blue", 3)), node("m", nil)
		c.PreFilter(n, other)
		if got := c.Filter(n, other); got[0].Code != want || got[1].Code != berthtest.Success {
			t.Errorf("pod of %s: want %v for the claimed node and the other one free, got %v", namespace, want, got)
		}
	}
}

// An isolated namespace has another copy of the policy, which shares only the stored values.
func TestClaimOfAnotherCopy(t *testing.T) {
	for _, earlier := range []int64{0, 10 * journalSize} {
		p := newElastic()
		h := hostOf(t, p, map[string]map[string]any{"red": spec("9", ""), "blue": spec("0", "")})
		h.SetStored(journalEnd, earlier)
		preempt(h, pod("red", "owner"), node("n", pods("blue", 4)))
		*p = *newElastic()
		c, n := h.Cycle(pod("blue", "higher").Priority(1)), node("n", pods("blue", 3))
		c.PreFilter(n)
		if got := c.Filter(n)[0].Reason; got != isOwed.Reason() {
			t.Errorf("after %d claims: want the room kept, got %q", earlier, got)
		}
	}
}

// The claims of red's deleted pods are beyond the review, which evil's nominations have used up. red is at its minimum.
func TestStaleClaimsEvictNobody(t *testing.T) {
	const nodes = 30
	for _, newCopy := range []bool{false, true} {
		p := newElastic()
		h := hostOf(t, p, map[string]map[string]any{"red": spec(fmt.Sprint(nodes), ""), "evil": spec("1", "")})
		staleClaims(h, nodes, berth.MaxNominated-1)
		if newCopy {
			*p = *newElastic()
		}
		if got := preempt(h, pod("evil", "owner"), node("full", pods("red", nodes)).Allocatable("cpu", nodes*1000)); len(got.Victims) > 0 {
			t.Errorf("new copy %t: want no victims, got %v", newCopy, got.Victims)
		}
	}
}

// The host would refuse the whole choice, each time.
func TestCriticalBorrowerStays(t *testing.T) {
	h := newHost(t, map[string]map[string]any{"red": spec("9", ""), "blue": spec("0", "")})
	critical := node("n", nil).Allocatable("cpu", 1000).Pod(pod("blue", "critical").Priority(2_000_000_000))
	if got := preempt(h, pod("red", "owner"), critical); len(got.Victims) != 0 {
		t.Errorf("want no victims, got %v", got.Victims)
	}
}

// A gang takes loans back only if all its pods fit the minimum.
func TestGangWithinMinimum(t *testing.T) {
	for size, want := range map[string]int{"3": 1, "4": 0} {
		member := func(name string) *berthtest.PodBuilder {
			return pod("red", name).Label("example.com/gang", "g").Label("example.com/gang-size", size)
		}
		h := newHost(t, map[string]map[string]any{"red": spec("3", ""), "blue": spec("0", "")})
		if got := preempt(h, member("new"), node("n", pods("blue", 3)).Pod(member("placed"))); len(got.Victims) != want {
			t.Errorf("size %s: want %d victims, got %v", size, want, got.Victims)
		}
	}
}

// The scheduler may have dropped the first eviction, so a victim counts as leaving from its last choice.
func TestVictimChosenAgain(t *testing.T) {
	h := newHost(t, map[string]map[string]any{"red": spec("9", ""), "blue": spec("1", "")})
	blue := pods("blue", 2)
	n, m := node("n", blue[:1]).Allocatable("cpu", 1000), node("m", blue[1:]).Allocatable("cpu", 1000)
	for i, step := range []struct {
		second  int64
		nodes   []*berthtest.NodeBuilder
		victims int
	}{{1, []*berthtest.NodeBuilder{n, m}, 1}, {29, []*berthtest.NodeBuilder{n, m}, 1}, {35, []*berthtest.NodeBuilder{m, n}, 0}} {
		h.SetNow(time.Unix(step.second, 0))
		h.SetNominated("n")
		if got := preempt(h, pod("red", fmt.Sprint("p", i)), step.nodes...); len(got.Victims) != step.victims {
			t.Errorf("at second %d: want %d victims, got %v", step.second, step.victims, got.Victims)
		}
	}
}

// Two pods choose a victim that can't be evicted. They must not hold each other to it.
func TestSharedVictimStays(t *testing.T) {
	h := newHost(t, map[string]map[string]any{"red": spec("9", ""), "blue": spec("2", "")})
	large := func(name string) *berthtest.NodeBuilder {
		return node(name, nil).Allocatable("cpu", 2000).Pod(berthtest.Pod("blue", name).Request("cpu", 2000))
	}
	a, b, n, m := pod("red", "a"), pod("red", "b"), large("n"), large("m")
	for i, step := range []struct {
		pod     *berthtest.PodBuilder
		nodes   []*berthtest.NodeBuilder
		victims int
	}{
		{a, []*berthtest.NodeBuilder{n, m}, 1},
		{b, []*berthtest.NodeBuilder{n, m}, 1},
		{a, []*berthtest.NodeBuilder{m, n}, 0}, // b's eviction may still go on
		{a, []*berthtest.NodeBuilder{n, m}, 0},
		{b, []*berthtest.NodeBuilder{m, n}, 1},
	} {
		h.SetNominated("n", a, b)
		if got := preempt(h, step.pod, step.nodes...); len(got.Victims) != step.victims {
			t.Errorf("step %d: want %d victims, got %v", i, step.victims, got.Victims)
		}
	}
}
