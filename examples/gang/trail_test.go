// SPDX-License-Identifier: Apache-2.0

package main

import (
	"fmt"
	"testing"
	"time"

	"github.com/berth-scheduler/berth/guest-sdk/berthtest"
)

// large is a pod of a gang that follows a trail.
func large(name string) *berthtest.PodBuilder { return worker("g", name, "64").Priority(10) }

// The second pod of a large gang finds the nodes changed. The first has evicted the gang x from n1 and n2.
func TestTrail(t *testing.T) {
	x := func(name string) *berthtest.PodBuilder { return worker("x", name, "2") }
	y := node("y", 1, worker("y", "y0", "2").Started(now), worker("y", "y1", "2").Request("cpu", 0).Started(now))
	mid, single := node("mid", 1, running("mid").Priority(5)), node("single", 1, running("single"))
	type nodes = []*berthtest.NodeBuilder
	tests := []struct {
		name  string
		nodes nodes
		want  string
	}{
		{"a victim looks unchanged", nodes{y, node("n2", 1, x("x1"))}, "n2 [uid-default-x1]"},
		{"a victim is terminating", nodes{y, node("n2", 1, x("x1").Deleted(now))}, "n2 [uid-default-x1]"},
		{"a victim is gone", nodes{single, node("n2", 1)}, "n2 []"},
		{"another pod has taken the room", nodes{single, node("n2", 1, running("mid").Priority(5))}, "single [uid-else-single]"},
		{"a free node before worse victims", nodes{mid, node("free", 1)}, "free []"},
		{"worse victims at last", nodes{mid, node("high", 1, running("high").Priority(7))}, "mid [uid-else-mid]"},
		{"no victims", nodes{node("high", 1, running("high").Priority(20))}, " []"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			h := newHost(t)
			evict(h, large("a"), node("n1", 1, x("x0")), node("n2", 1, x("x1")))
			if got := evict(h, large("b"), test.nodes...); got != test.want {
				t.Errorf("want %q, got %q", test.want, got)
			}
		})
	}
}

// A large gang soon finds a node that has become free, and at once after it has given up.
func TestTrailFindsFreeNodes(t *testing.T) {
	for givesUp, want := range map[bool]int{false: 64/freeSearches - 1, true: 0} {
		h, free := newHost(t), node("free", 1)
		evict(h, large("a"), node("n1", 1, running("low")))
		if givesUp {
			h.Cycle(large("a")).Unreserve(free)
			h.SetNow(now.Add(10 * time.Second))
		}
		got := 0
		for got < 10 && evict(h, large("b"), node(fmt.Sprint("m", got), 1, running(fmt.Sprint("low", got))), free) != "free []" {
			got++
		}
		if got != want {
			t.Errorf("gives up %t: want %d more evictions, got %d", givesUp, want, got)
		}
	}
}

// The timeout of a large gang doesn't begin while its other pods back off.
func TestLargeGangGathers(t *testing.T) {
	for after, want := range map[time.Duration]string{15 * time.Second: wantNoRoom, time.Minute: "success"} {
		h, nodes := newHost(t), []*berthtest.NodeBuilder{node("freed", 1)}
		for i := range 64 {
			nodes = append(nodes, node(fmt.Sprint("n", i), 1, running(fmt.Sprint("low", i))))
		}
		evict(h, large("a"), node("freed", 1, running("low")))
		h.SetNow(now.Add(after))
		if got := h.Cycle(large("a").NominatedNode("freed")).PreFilter(nodes...).Verdict.String(); got != want {
			t.Errorf("after %v: want %q, got %q", after, want, got)
		}
	}
}

// A pod whose victim can't be evicted is nominated again and again. That neither extends the wait of the others nor shortens it.
func TestLargeGangStopsGathering(t *testing.T) {
	for _, test := range []struct {
		nominated    string
		again, after time.Duration
		want         string
	}{
		{"", 20 * time.Second, 35 * time.Second, wantNoRoom},
		{"n0", 20 * time.Second, 25 * time.Second, wantNoRoom},
		{"n0", 20 * time.Second, 35 * time.Second, "success"},
		{"another", 20 * time.Second, 35 * time.Second, "success"},
		{"n0", 40 * time.Second, 41 * time.Second, wantNoRoom},
		{"n0", 40 * time.Second, 45 * time.Second, "success"},
	} {
		h, nodes := newHost(t), []*berthtest.NodeBuilder{node("freed", 1)}
		for i := range 64 {
			nodes = append(nodes, node(fmt.Sprint("n", i), 1, running(fmt.Sprint("low", i))))
		}
		evict(h, large("a"), node("freed", 1, running("low")))
		h.SetNow(now.Add(test.again))
		evict(h, large("b").NominatedNode(test.nominated), nodes[1:]...)
		h.SetNow(now.Add(test.after))
		if got := h.Cycle(large("a").NominatedNode("freed")).PreFilter(nodes...).Verdict.String(); got != test.want {
			t.Errorf("from node %q at %v, after %v: want %q, got %q", test.nominated, test.again, test.after, test.want, got)
		}
	}
}
