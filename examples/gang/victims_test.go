// SPDX-License-Identifier: Apache-2.0

package main

import (
	"fmt"
	"testing"
	"time"

	"github.com/berth-scheduler/berth/guest-sdk/berthtest"
)

const (
	wantNoRoom   = "unschedulable: there is no room for the whole gang"
	wantNeverFit = "unschedulable_and_unresolvable: there is no room for the whole gang, even without pods of lower priority"
	wantTooSlow  = "unschedulable_and_unresolvable: the evicted pods don't end"
)

// running is a pod of a low priority that fills a node of one core.
func running(name string) *berthtest.PodBuilder {
	return berthtest.Pod("else", name).Request("cpu", 1000)
}

// member is a pod of a gang of two that has been pending for an hour.
func member(name string) *berthtest.PodBuilder {
	return worker("g", name, "2").Priority(10).Created(now.Add(-time.Hour))
}

// evict lets a pod make room on one of some nodes.
func evict(h *berthtest.Host, pod *berthtest.PodBuilder, nodes ...*berthtest.NodeBuilder) string {
	c := h.Cycle(pod)
	c.PreFilter(nodes...)
	got := c.PostFilter(berthtest.Fits(pod), nodes...)
	return fmt.Sprint(got.Node, " ", got.Victims)
}

// A gang keeps its nodes for a slow victim, but not without end.
func TestSlowVictim(t *testing.T) {
	tests := []struct {
		name            string
		grace, after    time.Duration
		evictor, onFree string // the verdicts for the pod that has evicted, and for the pod on a free node
	}{
		{"a little late", 30 * time.Second, 45 * time.Second, wantNoRoom, wantNoRoom},
		{"overdue", 30 * time.Second, time.Minute, wantTooSlow, "success"},
		{"may end early", time.Hour, 90 * time.Second, wantNoRoom, wantNoRoom},
		{"takes too long", time.Hour, 5 * time.Minute, wantTooSlow, "success"},
		{"takes its ten minutes", 10*time.Minute + 5*time.Second, 5 * time.Minute, wantNoRoom, wantNoRoom},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			h := newHost(t)
			evict(h, member("a"), node("full", 1, running("low")))
			h.SetNow(now.Add(10 * time.Second)) // a later eviction doesn't extend the wait
			evict(h, member("b"), node("other", 1, running("quick")))
			h.SetNow(now.Add(test.after))
			nodes := []*berthtest.NodeBuilder{node("full", 1, running("low").Deleted(now.Add(test.grace))), node("free", 1)}
			if got := h.Cycle(member("b").NominatedNode("free")).PreFilter(nodes...).Verdict.String(); got != test.onFree {
				t.Errorf("on the free node: want %q, got %q", test.onFree, got)
			}
			if got := h.Cycle(member("a").NominatedNode("full")).PreFilter(nodes...).Verdict.String(); got != test.evictor {
				t.Errorf("on the victim's node: want %q, got %q", test.evictor, got)
			}
			if got, want := h.Stored(rests+"default/g") != nil, test.evictor == wantTooSlow; got != want {
				t.Errorf("want a rest %t, got %t", want, got)
			}
		})
	}
}

// A pod loses its node only if it needs the room of a pod that lingers, and this policy can choose another victim.
func TestKeepsNomination(t *testing.T) {
	stuck := running("stuck").Deleted(now.Add(-time.Hour))
	tests := []struct {
		name          string
		loans, evicts bool
		node          *berthtest.NodeBuilder
		want          string
	}{
		{"needs the room", false, true, node("n1", 1, stuck), wantTooSlow},
		{"has its own victim", false, true, node("n1", 2, stuck, running("low").Deleted(now)), wantNoRoom},
		{"no terminating pod", false, true, node("n1", 1, running("low")), "success"},
		{"another plugin has evicted", false, false, node("n1", 1, stuck), "success"},
		{"loans", true, true, node("n1", 1, stuck), "success"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			h := berthtest.New(t, &policy, &gang{}, map[string]any{"loans": test.loans})
			if h.SetNow(now); test.evicts {
				evict(h, member("a"), node("n1", 1, running("low")))
			}
			h.SetNow(now.Add(3 * time.Second))
			if got := h.Cycle(member("a").NominatedNode("n1")).PreFilter(test.node, node("free", 1)).Verdict.String(); got != test.want {
				t.Errorf("want %q, got %q", test.want, got)
			}
		})
	}
}

// Each pod whose victim doesn't end gives its node back, also after the first pod has begun a rest.
func TestTwoSlowVictims(t *testing.T) {
	h := newHost(t)
	evict(h, member("a"), node("a", 1, running("low")))
	for i, name := range []string{"a", "b"} {
		h.SetNow(now.Add(time.Duration(1+10*i) * time.Minute))
		stuck := node(name, 1, running("low").Deleted(now))
		if got := h.Cycle(member(name).NominatedNode(name)).PreFilter(stuck).Verdict.String(); got != wantTooSlow {
			t.Errorf("%s: want %q, got %q", name, wantTooSlow, got)
		}
	}
}

// After a rest, a gang neither chooses a pod that ends late nor counts on its room.
func TestOtherVictims(t *testing.T) {
	for _, left := range []time.Duration{-time.Minute, time.Hour} {
		slow, other := node("slow", 1, running("slow").Deleted(now.Add(left))), node("other", 1, running("mid").Priority(5))
		for wary, want := range map[bool][2]string{false: {wantNoRoom, "slow [uid-else-slow]"}, true: {wantNeverFit, "other [uid-else-mid]"}} {
			h := newHost(t)
			if wary {
				h.SetStored(rested+"default/g", int64(time.Second))
			}
			if got := [2]string{h.Cycle(member("a")).PreFilter(slow, other).Verdict.String(), evict(h, member("a"), slow, other)}; got != want {
				t.Errorf("%v left, rested %t: want %q, got %q", left, wary, want, got)
			}
		}
	}
}

// A launcher that times out begins a rest. The workers still wait for victims with a long grace period.
func TestLauncherTimesOut(t *testing.T) {
	h, pod := newHost(t), member("a")
	evict(h, pod, node("full", 1, running("low")))
	h.SetNow(now.Add(time.Minute))
	for range 2 {
		h.Cycle(member("launcher")).Unreserve(node("small", 1))
	}
	if got := h.Stored(rested + "default/g"); got != int64(3*time.Second) {
		t.Errorf("want one rest of 3 s, got %v", got)
	}
	h.SetNominated("freed", pod.NominatedNode("freed"))
	full := node("full", 1, running("low").Deleted(now.Add(time.Hour)))
	if got := h.Cycle(pod).PreFilter(full, node("freed", 1)).Verdict.String(); got != wantNoRoom {
		t.Errorf("want %q, got %q", wantNoRoom, got)
	}
	h.SetNow(now.Add(2 * time.Minute))
	evict(h, member("b"), full, node("free", 1))
	if got := h.Cycle(member("a").NominatedNode("full")).PreFilter(full, node("free", 1)).Verdict.String(); got != wantNoRoom {
		t.Errorf("after another pod has taken a free node: want %q, got %q", wantNoRoom, got)
	}
}

// A failed try doesn't count for the next one. A gang that takes only free nodes then waits for no terminating pod.
func TestNextTry(t *testing.T) {
	h, full, free := newHost(t), node("full", 1, running("low").Deleted(now.Add(time.Minute))), node("free", 1)
	evict(h, member("a"), node("n1", 1, running("first")))
	h.Cycle(member("a")).Unreserve(free)
	h.SetNow(now.Add(10 * time.Second))
	evict(h, member("a"), full, free)
	h.SetNow(now.Add(20 * time.Second))
	if got := h.Cycle(member("a").NominatedNode("free")).PreFilter(full, free).Verdict; got.Code != berthtest.Success {
		t.Errorf("want the timeout to begin, got %v", got)
	}
}

// A gang that has evicted rests if its pods lose their nominations, although it never gives up.
func TestRestsWithoutGivingUp(t *testing.T) {
	for nominated, want := range map[string]bool{"": false, "n1": true} {
		h := newHost(t)
		evict(h, member("a"), node("n1", 1, running("low")))
		got := h.Cycle(member("a").NominatedNode(nominated)).PreFilter(node("n1", 1)).Verdict.String()
		if rest := h.Stored(rests+"default/g") != nil; got != wantNeverFit || rest != want {
			t.Errorf("nominated to %q: want %q and a rest %t, got %q and %t", nominated, wantNeverFit, want, got, rest)
		}
	}
}

// Pods that are terminating anyway don't make their gang a worse victim, and nobody waits for those on other nodes.
func TestTerminatingMembers(t *testing.T) {
	of := func(gang, name string) *berthtest.PodBuilder { return worker(gang, name, "2") }
	h, nodes := newHost(t), []*berthtest.NodeBuilder{
		node("x", 1, of("x", "x0")),
		node("y", 1, of("y", "y0")),
		node("rest", 0, of("x", "x1").Deleted(now), of("x", "x2").Deleted(now), of("y", "y1")),
	}
	if got, want := evict(h, member("a"), nodes...), "x [uid-default-x0]"; got != want {
		t.Errorf("want %q, got %q", want, got)
	}
}
