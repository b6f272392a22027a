// SPDX-License-Identifier: Apache-2.0

package evictor

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"

	"github.com/berth-scheduler/berth/host/pace"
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

// Many victims in one namespace don't delay the eviction of another's pod.
func TestEvictionsInTwoLines(t *testing.T) {
	a, pod, own := testPod("a", "n1", 1), testPod("p", "", 10), testPod("own", "n2", 1)
	pod.Namespace, own.Namespace = "preemptor", "tenant"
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

// A victim that isn't bound yet needs no request, but the permission.
func TestRecallEndsWithPermission(t *testing.T) {
	for _, inPermit := range []bool{true, false} {
		s := newStage(t, testPod("a", "", 1))
		if s.prebind = map[types.UID]bool{"a": true}; inPermit {
			s.waiting, s.prebind = s.prebind, nil
		}
		s.evictor.Start(&Preemption{
			Handle: s, Pods: []*v1.Pod{testPod("p", "", 10)}, Victims: []Victim{{Pod: testPod("a", "n1", 1), Node: "n1"}},
			Permitted: func() error { return errors.New("taken back") },
		})
		if said := <-s.recorder.Events; !strings.Contains(said, "taken back") {
			t.Errorf("in Permit %t: want the victim left alone, got the event %q", inPermit, said)
		}
	}
}

// Evictions that haven't begun end with their preemptor, or after ChoiceLasts. It may then choose again.
func TestChoiceEnds(t *testing.T) {
	for name, lasts := range map[string]time.Duration{"too late": time.Millisecond, "deleted": time.Hour} {
		a := testPod("a", "n1", 1)
		s := newStage(t, a)
		s.evictor.lasts = lasts
		crew, leave := s.evictor.enter("default")
		for range calls {
			crew.line("default") <- struct{}{}
		}
		p := s.preempt("n1", Victim{Pod: a, Node: "n1"})
		if name == "deleted" {
			s.evictor.Gone(p.UID)
		}
		s.evictor.wg.Wait()
		leave()
		if why, held := s.evictor.Gates(p.UID); held || s.remaining(p, a) != 0 || len(s.deleted()) != 0 {
			t.Errorf("%s: want no victim deleted or waited for, got %v and %q", name, s.deleted(), why)
		}
		if told := len(s.recorder.Events) > 0 && strings.Contains(<-s.recorder.Events, "chooses again"); (told && len(s.activated) == 1) != (name == "too late") {
			t.Errorf("%s: want only a pod that exists told and tried again, got told %t and %v", name, told, s.activated)
		}
	}
}

func TestBatchGoesOn(t *testing.T) {
	crew, leave := newStage(t).evictor.enter("default")
	defer leave()
	choice, withdraw := context.WithCancel(t.Context())
	allowed := func(Victim) bool { return true }
	begun, waiting := crew.batch(choice, "a", allowed), crew.batch(choice, "b", allowed)
	remove := func(context.Context) outcome { return outcome{how: evicted} }
	begun.inTurn(Victim{}, remove)
	withdraw()
	if a, b := begun.inTurn(Victim{}, remove), waiting.inTurn(Victim{}, remove); a.how != evicted || b.how != dropped {
		t.Errorf("want only the batch that has begun evicted, got %s and %s", a, b)
	}
}

// A victim that was chosen before PreBind can wait there for minutes.
func TestVictimEntersPreBind(t *testing.T) {
	a := testPod("a", "n1", 1)
	s := newStage(t)
	s.evictor.Assumed = func(*v1.Pod) bool {
		s.prebind = map[types.UID]bool{a.UID: true}
		return true
	}
	s.preempt("n1", Victim{Pod: a, Node: "n1"})
	if s.evictor.wg.Wait(); len(s.recorder.Events) != 1 || !strings.Contains(<-s.recorder.Events, "about to be bound") {
		t.Error("want the victim called back")
	}
}

func TestLaneOfEachNamespace(t *testing.T) {
	e := newStage(t).evictor
	lane := func(namespace string) string {
		crew, leave := e.enter(namespace)
		defer leave()
		name, _ := pace.LaneOf(crew.ctx)
		return name
	}
	if lane("a") == lane("b") {
		t.Errorf("want a lane for each namespace, got %q twice", lane("a"))
	}
}
