// SPDX-License-Identifier: Apache-2.0

package evictor

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	v1 "k8s.io/api/core/v1"
	"k8s.io/client-go/kubernetes"
)

// stalling is a handle with which no eviction ends before the test does.
type stalling struct {
	*stage
	begun atomic.Int32
}

func (s *stalling) ClientSet() kubernetes.Interface {
	s.begun.Add(1)
	<-s.Context().Done()
	return s.client
}

// Evictions for one namespace are bounded, and those for another don't wait behind them.
func TestEvictionsOfOthers(t *testing.T) {
	a := testPod("a", "n1", 1)
	s := newStage(t, a)
	slow := &stalling{stage: s}
	for i := range 2 * calls {
		pod := testPod(fmt.Sprint("p", i), "", 10)
		pod.Namespace = "tenant"
		s.evictor.Start(&Preemption{Handle: slow, Pods: []*v1.Pod{pod}, Victims: []Victim{{Pod: testPod("own", "n2", 1), Node: "n2"}}})
	}
	s.until("the tenant's evictions", func() bool { return slow.begun.Load() >= calls })
	s.preempt("n1", Victim{Pod: a, Node: "n1"})
	s.until("the other preemptor", func() bool { return slices.Contains(s.activated, "high") })
	if n := slow.begun.Load(); n != calls {
		t.Errorf("want %d evictions at once for the tenant, got %d", calls, n)
	}
}

// A tenant can't delay the eviction of another's pod by evicting its own.
func TestEvictionsInTwoLines(t *testing.T) {
	a, pod, own := testPod("a", "n1", 1), testPod("p", "", 10), testPod("own", "n2", 1)
	pod.Namespace, own.Namespace = "tenant", "tenant"
	s := newStage(t, a)
	slow := &stalling{stage: s}
	s.evictor.Start(&Preemption{Handle: slow, Pods: []*v1.Pod{pod}, Victims: slices.Repeat([]Victim{{Pod: own, Node: "n2"}}, 2*calls)})
	s.until("the tenant's evictions", func() bool { return slow.begun.Load() >= calls })
	s.evictor.Start(&Preemption{Handle: s, Pods: []*v1.Pod{pod}, Victims: []Victim{{Pod: a, Node: "n1"}}})
	s.until("the other's pod", func() bool { return len(s.deleted()) == 1 })
}

func TestEvictionsEndWithPermission(t *testing.T) {
	a, b, pod := testPod("a", "n1", 1), testPod("b", "n1", 1), testPod("p", "", 10)
	s := newStage(t, a, b)
	var asked atomic.Int32
	s.evictor.Start(&Preemption{Handle: s, Pods: []*v1.Pod{pod}, Victims: []Victim{{Pod: a, Node: "n1"}, {Pod: b, Node: "n1"}}, Permitted: func() error {
		if asked.Add(1) > 1 {
			return errors.New("taken back")
		}
		return nil
	}})
	s.until("the preemptor", func() bool { return len(s.activated) > 0 })
	if deleted, said := s.deleted(), <-s.recorder.Events+<-s.recorder.Events; len(deleted) != 1 || !strings.Contains(said, "taken back") {
		t.Errorf("want one victim deleted and an event about the other, got %v and %q", deleted, said)
	}
}
