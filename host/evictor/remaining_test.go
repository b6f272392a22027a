// SPDX-License-Identifier: Apache-2.0

package evictor

import (
	"maps"
	"slices"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
)

// remaining is how many victims the preemptor waits for, if the snapshot has this one.
func (s *stage) remaining(p *Preemption, victim *v1.Pod) int {
	return s.evictor.Remaining(p.Pods[:1], func(string, types.UID) *v1.Pod { return victim })
}

// A victim that was called back may get the same node again. Then it never ends.
func TestVictimReturns(t *testing.T) {
	a := testPod("a", "n1", 1)
	s := newStage(t)
	s.waiting = map[types.UID]bool{"a": true}
	p := s.preempt("n1", Victim{Pod: a, Node: "n1"})
	s.until("the preemptor", func() bool { return len(s.activated) == 1 })
	if n := s.remaining(p, a); n != 1 {
		t.Errorf("want the victim that the snapshot still holds, got %d", n)
	}
	if n := s.remaining(p, a.DeepCopy()); n != 0 {
		t.Errorf("want no wait for a victim that was placed again, got %d", n)
	}
}

// A victim that doesn't end binds its preemptor only as long as that has its nomination, and only for a time if it borrows.
func TestNominationLost(t *testing.T) {
	a := testPod("a", "n1", 1)
	for _, c := range []struct {
		name, wanted, nominated string
		hold                    time.Duration
		reclaims                bool
		want                    int
	}{
		{"kept", "n1", "n1", 0, false, 1},
		{"lost", "n1", "", 0, false, 0},
		{"not written yet", "n1", "", LongestWait, false, 1},
		{"never had one", "", "", 0, false, 1},
		{"a loan", "n1", "n1", LongestWait, true, 1},
		{"an overdue loan", "n1", "n1", 0, true, 0},
	} {
		s := newStage(t, a)
		s.keep()
		s.evictor.longest = c.hold
		pod := testPod("high", "", 10)
		pod.Status.NominatedNodeName = c.nominated
		p := &Preemption{Handle: s, Pods: []*v1.Pod{pod}, Victims: []Victim{{Pod: a, Node: "n1"}}, Reclaims: c.reclaims}
		if c.wanted != "" {
			p.Nodes = []string{c.wanted}
		}
		s.evictor.Start(p)
		s.until("the preemptor", func() bool { return c.hold > 0 || len(s.activated) == 1 })
		if n := s.remaining(p, a); n != c.want {
			t.Errorf("%s: want %d victims to wait for, got %d", c.name, c.want, n)
		}
	}
}

// A pod that keeps waiting for a slow borrower isn't held again, and can turn to another after a further wait. It can do so only once.
func TestChoosesAgain(t *testing.T) {
	a, b, c := testPod("a", "n1", 1), testPod("b", "n2", 1), testPod("c", "n3", 1)
	s := newStage(t, a, b, c)
	s.keep()
	pod := testPod("high", "", 10)
	for i, step := range []struct {
		victim      *v1.Pod
		held, asked bool // at once, and after the wait
	}{{a, true, true}, {a, false, true}, {b, true, false}, {c, true, false}} {
		node := step.victim.Spec.NodeName
		pod.Status.NominatedNodeName = node
		p := &Preemption{Handle: s, UID: pod.UID, Pods: []*v1.Pod{pod}, Nodes: []string{node}, Victims: []Victim{{Pod: step.victim, Node: node}}, Reclaims: true}
		s.evictor.Start(p)
		if _, held := s.evictor.Gates(pod.UID); held != step.held || s.remaining(p, step.victim) != 1 {
			t.Errorf("choice %d: want a victim to wait for, and held: %t; got held: %t", i, step.held, held)
		}
		s.evictor.mu.Lock()
		r := s.evictor.records[pod.UID]
		r.open, r.begun = true, r.begun.Add(-LongestWait)
		s.evictor.mu.Unlock()
		if asked := s.remaining(p, step.victim) == 0; asked != step.asked {
			t.Errorf("choice %d: want the policy asked after the wait: %t, got %t", i, step.asked, asked)
		}
	}
}

// A victim's end concerns only the preemptions that some pod still has.
func TestAwaited(t *testing.T) {
	a, b := testPod("a", "n1", 1), testPod("b", "n1", 1)
	s := newStage(t, a, b)
	s.keep()
	first, second := testPod("first", "", 10), testPod("second", "", 10)
	start := func(victim *v1.Pod, pods ...*v1.Pod) {
		s.evictor.Start(&Preemption{Handle: s, Pods: pods, Victims: []Victim{{Pod: victim, Node: "n1"}}})
		s.evictor.wg.Wait()
	}
	for _, step := range []struct {
		name string
		do   func()
		want []types.UID
	}{
		{"a group preempts", func() { start(a, first, second) }, []types.UID{"a"}},
		{"one pod chooses again", func() { start(b, first) }, []types.UID{"a", "b"}},
		{"the other is deleted", func() { s.evictor.Gone(second.UID) }, []types.UID{"b"}},
		{"the last one chooses again", func() { start(a, first) }, []types.UID{"a"}},
		{"its victim ends", func() { s.evictor.Gone(a.UID) }, nil},
	} {
		step.do()
		if got := slices.Sorted(maps.Keys(s.evictor.awaited)); !slices.Equal(got, step.want) {
			t.Errorf("%s: want victims %q, got %q", step.name, step.want, got)
		}
	}
}
