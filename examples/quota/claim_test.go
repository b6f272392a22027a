// SPDX-License-Identifier: Apache-2.0

package main

import (
	"fmt"
	"math"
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

// staleClaims gives each namespace as many claims as it may have, each on a node of its own. Their pods are gone.
func staleClaims(h *berthtest.Host, namespaces ...string) {
	for _, gone := range []bool{false, true} {
		for _, namespace := range namespaces {
			for i := range maxClaims {
				name := fmt.Sprint(namespace, i)
				if p := pod(namespace, name).NominatedNode(name); gone {
					h.SetNominated(name)
				} else {
					h.SetNominated(name, p)
					h.Cycle(p).PreFilter()
				}
			}
		}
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
		"among others":        {append(pods("blue", berth.MaxNominated), owner), time.Hour, berthtest.Unschedulable},
		"only others":         {pods("blue", berth.MaxNominated), 0, berthtest.Success},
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

// The host can end a search at any question, and the earlier nomination then stays.
func TestClaimOutlastsSearch(t *testing.T) {
	p := newElastic()
	h := hostOf(t, p, map[string]map[string]any{"red": spec("1", "1"), "blue": spec("0", "")})
	owner, n := pod("red", "owner"), node("n", pods("blue", 4))
	preempt(h, owner, n)
	c := h.Cycle(owner)
	c.PreFilter(n)
	got := c.PostFilter(func(left *berthtest.NodeBuilder) berthtest.Verdict {
		if len(p.claims) != 1 {
			t.Errorf("want the claim kept during the search, got %v", p.claims)
		}
		return berthtest.Fits(owner)(left)
	}, n)
	if len(got.Victims) != 1 {
		t.Errorf("want the pod's own claim not counted against it, got %v and %v", got.Verdict, got.Victims)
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

// crowded has more stale claims than one attempt reviews, in namespaces that have a core for each.
func crowded(t *testing.T, p *elastic) *berthtest.Host {
	specs, namespaces := map[string]map[string]any{"evil": spec("1", "")}, []string{"red"}
	for i := range 3 * maxReviewed / 2 / maxClaims {
		namespaces = append(namespaces, fmt.Sprint("ns-", i, "-"))
	}
	for _, namespace := range namespaces {
		specs[namespace] = spec(fmt.Sprint(maxClaims), fmt.Sprint(maxClaims))
	}
	h := hostOf(t, p, specs)
	staleClaims(h, namespaces...)
	return h
}

// One attempt reviews only some claims of others, and later attempts the rest. Their stored copies go, too.
func TestReviewBounded(t *testing.T) {
	p := newElastic()
	h := crowded(t, p)
	before := len(p.claims)
	if h.Cycle(pod("evil", "new")).PreFilter(); len(p.claims) != before-maxReviewed {
		t.Errorf("want %d of %d claims reviewed, got %d left", maxReviewed, before, len(p.claims))
	}
	for range len(p.stored) {
		h.Cycle(pod("evil", "new")).PreFilter()
	}
	if len(p.claims)+len(p.stored) > 0 || h.Stored("claims/red") != nil {
		t.Errorf("want nothing left, got %d claims, %d namespaces and %v", len(p.claims), len(p.stored), h.Stored("claims/red"))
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

// A tenant can restart the policy, or get a second copy of it. Only the stored values are left, and
// many short nominations must not push a claim out of them.
func TestClaimOfAnotherCopy(t *testing.T) {
	for namespace, want := range map[string]*berth.Status{"red": usedUp, "blue": isOwed} {
		p := newElastic()
		h := hostOf(t, p, map[string]map[string]any{"red": spec("2", "2"), "blue": spec("0", ""), "green": spec("99", "")})
		preempt(h, pod("red", "owner"), node("n", pods("blue", 4)))
		for i := range 2 * maxClaims {
			preempt(h, pod("red", fmt.Sprint("short-", i)), node("m", pods("blue", 4)))
		}
		*p = *newElastic()
		c, n := h.Cycle(pod(namespace, "higher").Priority(1)), node("n", pods("blue", 3))
		c.PreFilter(n)
		if got := c.Filter(n)[0].Reason; got != want.Reason() {
			t.Errorf("%s: want %q, got %q", namespace, want.Reason(), got)
		}
	}
}

// Two copies take turns. Each has the other's claims, and not those that the other has replaced.
func TestClaimsOfTwoCopies(t *testing.T) {
	p, other := newElastic(), newElastic()
	h := hostOf(t, p, map[string]map[string]any{"red": spec("9", ""), "blue": spec("0", "")})
	for i := range 4 {
		preempt(h, pod("red", fmt.Sprint(i)), node("n", pods("blue", 4)))
		*p, *other = *other, *p
		h.Cycle(pod("blue", "new")).PreFilter(node("n", nil))
		if len(p.claims) != 1 || p.claims[fmt.Sprint("uid-red-", i)] == nil {
			t.Errorf("want claim %d only, got %v", i, p.claims)
		}
	}
}

// A new copy reads many claims in several attempts. Those of the pod's own namespace count at once.
func TestManyStoredClaims(t *testing.T) {
	const namespaces = 2 * maxLoaded / maxClaims
	specs := map[string]map[string]any{}
	for i := range namespaces {
		specs[fmt.Sprint("ns-", i)] = spec(fmt.Sprint(maxClaims), fmt.Sprint(maxClaims))
	}
	p := newElastic()
	h := hostOf(t, p, specs)
	for namespace := range specs {
		nominated := pods(namespace, maxClaims)
		h.SetNominated(namespace, nominated...)
		for _, x := range nominated {
			h.Cycle(x.NominatedNode(namespace)).PreFilter()
		}
	}
	*p = *newElastic()
	for i, all := range []bool{false, true} {
		got := h.Cycle(pod(fmt.Sprint("ns-", namespaces-1), "new")).PreFilter().Reason
		if got != usedUp.Reason() || all != (len(p.claims) == namespaces*maxClaims) {
			t.Errorf("attempt %d: want the quota used up, and all claims read: %t; got %q and %d claims", i, all, got, len(p.claims))
		}
	}
}

// red is at its minimum, or a core below it. The claims of its deleted pods cost it nothing, however many others have.
func TestStaleClaimsEvictNobody(t *testing.T) {
	for _, newCopy := range []bool{false, true} {
		for namespace, placed := range map[string]int{"evil": maxClaims, "red": maxClaims - 1} {
			p := newElastic()
			h := crowded(t, p)
			if newCopy {
				*p = *newElastic()
			}
			c, n := h.Cycle(pod(namespace, "new").Priority(1)), node("n", pods("red", placed)).Allocatable("cpu", maxClaims*1000)
			if got := c.PreFilter(n); got.Code != berthtest.Success {
				t.Errorf("new copy %t: want %s within its quota, got %v", newCopy, namespace, got.Verdict)
			} else if namespace == "red" {
				continue
			}
			if got := c.PostFilter(berthtest.Fits(pod(namespace, "new")), n); len(got.Victims) > 0 {
				t.Errorf("new copy %t: want no victims, got %v", newCopy, got.Victims)
			}
		}
	}
}

// A pod whose victim doesn't end turns to another namespace. If there is none it waits on, and evicts nobody else.
func TestLateBorrower(t *testing.T) {
	now := time.Unix(1e6, 0)
	for name, c := range map[string]struct {
		deletion time.Duration
		slowOn   string // the pod is nominated to n
		other    string // has the node m
		want     string
	}{
		"long grace period": {time.Hour, "n", "blue", "m"},
		"overdue":           {-time.Hour, "n", "blue", "m"},
		"centuries":         {math.MaxInt64, "n", "blue", "m"},
		"nobody else":       {time.Hour, "n", "evil", "n"},
		"about to end":      {time.Second, "n", "blue", "n"},
		"its node is gone":  {time.Hour, "elsewhere", "evil", "m"},
	} {
		h := newHost(t, map[string]map[string]any{"red": spec("1", ""), "blue": spec("0", ""), "evil": spec("0", "")})
		h.SetNow(now)
		owner, slow := pod("red", "owner").NominatedNode("n"), pod("evil", "slow").Deleted(now.Add(c.deletion))
		nodes := []*berthtest.NodeBuilder{node("m", pods(c.other, 4)), node(c.slowOn, nil).Allocatable("cpu", 1000).Pod(slow)} // the first of equals is picked
		cycle := h.Cycle(owner)
		cycle.PreFilter(nodes...)
		if got := cycle.PostFilter(berthtest.Fits(owner), nodes...); got.Node != c.want || len(got.Victims) != 1 {
			t.Errorf("%s: want one victim on %s, got %v on %q", name, c.want, got.Victims, got.Node)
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
	for size, want := range map[string]int{"3": 1, "4": 0, "00000000000000000004": 0} {
		member := func(name string) *berthtest.PodBuilder {
			return pod("red", name).Label("example.com/gang", "g").Label("example.com/gang-size", size)
		}
		h := newHost(t, map[string]map[string]any{"red": spec("3", ""), "blue": spec("0", "")})
		if got := preempt(h, member("new"), node("n", pods("blue", 3)).Pod(member("placed"))); len(got.Victims) != want {
			t.Errorf("size %s: want %d victims, got %v", size, want, got.Victims)
		}
	}
}

// Two nominations of one priority block each other, so the second pod gets none if it waits for its own namespace.
func TestComesSecond(t *testing.T) {
	follower := func() *berthtest.PodBuilder { return pod("evil", "follower").Priority(1) }
	for name, c := range map[string]struct {
		follower      *berthtest.PodBuilder
		first, second string // the namespaces of the two pods' victims
		want          string
	}{
		"the same priority":        {follower(), "blue", "evil", ""},
		"a higher priority":        {follower().Priority(2), "blue", "evil", "n"},
		"it was there first":       {follower().NominatedNode("n"), "blue", "evil", "n"},
		"the first evicts its own": {follower(), "red", "evil", "n"},
		"both take loans back":     {follower(), "blue", "blue", "n"},
	} {
		p := newElastic()
		h := hostOf(t, p, map[string]map[string]any{"red": spec("9", ""), "blue": spec("0", ""), "evil": spec("9", "")})
		preempt(h, pod("red", "owner").Priority(1), node("n", pods(c.first, 4)))
		*p = *newElastic()
		if got := preempt(h, c.follower, node("n", pods(c.second, 4))); got.Node != c.want || len(got.Victims) == 0 {
			t.Errorf("%s: want victims and the node %q, got %v and %q", name, c.want, got.Victims, got.Node)
		}
	}
}
