// SPDX-License-Identifier: Apache-2.0

package main

import (
	"testing"
	"time"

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

// A claim lasts as long as its nomination.
func TestClaimEnds(t *testing.T) {
	owner := pod("red", "owner")
	for name, test := range map[string]struct {
		node      string
		nominated []*berthtest.PodBuilder
		after     time.Duration
		want      berthtest.Code
	}{
		"pod deleted":      {"n", nil, 0, berthtest.Success},
		"node deleted":     {"m", []*berthtest.PodBuilder{owner}, 0, berthtest.Success},
		"slow victims":     {"n", []*berthtest.PodBuilder{owner}, time.Hour, berthtest.Unschedulable},
		"hidden by others": {"n", pods("red", 100), time.Hour, berthtest.Unschedulable},
	} {
		h := newHost(t, map[string]map[string]any{"red": spec("4", ""), "blue": spec("0", "")})
		h.SetNow(time.Unix(1, 0))
		preempt(h, owner, node("n", pods("blue", 4)))
		h.SetNominated("n", test.nominated...)
		h.SetNow(time.Unix(1, 0).Add(test.after))
		if got := h.Cycle(pod("blue", "new")).PreFilter(node(test.node, pods("blue", 3))).Code; got != test.want {
			t.Errorf("%s: want %v for a borrower, got %v", name, test.want, got)
		}
	}
}

// After a restart, a nominated pod has its claim again when it is tried.
func TestClaimAfterRestart(t *testing.T) {
	h := newHost(t, map[string]map[string]any{"red": spec("4", ""), "blue": spec("0", "")})
	owner, n := pod("red", "owner").NominatedNode("n"), node("n", pods("blue", 3))
	h.SetNominated("n", owner)
	h.Cycle(owner).PreFilter(n)
	if got := h.Cycle(pod("blue", "new")).PreFilter(n).Code; got != berthtest.Unschedulable {
		t.Errorf("want nothing to borrow, got %v", got)
	}
}
