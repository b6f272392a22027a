// SPDX-License-Identifier: Apache-2.0

package evictor

import (
	"testing"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
)

// remaining is how many victims the preemptor waits for, if the snapshot has this one.
func (s *stage) remaining(p *Preemption, victim *v1.Pod) int {
	return s.evictor.Remaining(p.Pods[0], func(string, types.UID) *v1.Pod { return victim })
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
