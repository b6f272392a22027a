// SPDX-License-Identifier: Apache-2.0

package evictor

import (
	"context"
	"errors"
	"fmt"
	goruntime "runtime"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
	"weak"

	"github.com/google/go-cmp/cmp"
	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	clienttesting "k8s.io/client-go/testing"
)

func held(s *stage) bool {
	_, held := s.evictor.Gates("high")
	return held
}

// Victims on several nodes are deleted with the condition set, and the
// preemptor is held until the last one is gone.
func TestHeldUntilGone(t *testing.T) {
	a, b := testPod("a", "n1", 1), testPod("b", "n2", 1)
	s := newStage(t, a, b)
	s.keep()
	s.preempt("n1", Victim{Pod: a, Node: "n1"}, Victim{Pod: b, Node: "n2"})
	s.until("two deletions", func() bool { return len(s.deleted()) == 2 })
	if diff := cmp.Diff([]string{"a", "b"}, s.deleted()); diff != "" {
		t.Error(diff)
	}
	for _, name := range []string{"a", "b"} {
		p, err := s.client.CoreV1().Pods("default").Get(context.Background(), name, metav1.GetOptions{})
		if err != nil {
			t.Fatal(err)
		}
		want := v1.PodCondition{Type: v1.DisruptionTarget, Status: v1.ConditionTrue, Reason: v1.PodReasonPreemptionByScheduler, Message: "berth: policy room preempts it to accommodate pod high"}
		if len(p.Status.Conditions) != 1 {
			t.Fatalf("want one condition, got %v", p.Status.Conditions)
		}
		got := p.Status.Conditions[0]
		got.LastTransitionTime = metav1.Time{}
		if got != want {
			t.Errorf("want %v, got %v", want, got)
		}
	}
	s.evictor.Gone("a")
	if why, held := s.evictor.Gates("high"); !held || why != "room: waiting for 1 evicted pods to end" {
		t.Errorf("want it held for b, got %t, %q", held, why)
	}
	if len(s.activated) > 0 {
		t.Errorf("want nobody activated, got %v", s.activated)
	}
	s.evictor.Gone("b")
	s.until("the preemptor", func() bool { return slices.Equal(s.activated, []string{"high"}) })
	if held(s) {
		t.Error("want it free")
	}
}

// Many pods can choose the same victims. Only the first needs requests, so nothing would limit the Events of the others.
func TestSharedVictimHasOneEvent(t *testing.T) {
	a, deleted := testPod("a", "n1", 1), testPod("a", "n1", 1)
	deleted.DeletionTimestamp = new(metav1.Now())
	for name, informed := range map[string]*v1.Pod{"informer is up to date": deleted, "informer is behind": a} {
		s := newStage(t, informed)
		s.client.PrependReactor("patch", "pods", func(clienttesting.Action) (bool, runtime.Object, error) { return true, deleted, nil })
		s.evictor.longest = time.Millisecond
		s.preempt("n1", Victim{Pod: a, Node: "n1"})
		if s.until("the preemptor", func() bool { return len(s.activated) == 1 }); len(s.recorder.Events) > 0 {
			t.Errorf("%s: want no event, got %q", name, <-s.recorder.Events)
		}
	}
}

// A victim may take years to end: its grace period is its owner's.
func TestHoldBounded(t *testing.T) {
	a := testPod("a", "n1", 1)
	years := int64(1) << 62
	a.Spec.TerminationGracePeriodSeconds = &years
	if g := grace(a); g != LongestWait {
		t.Errorf("want a grace period of %v at most looked at, got %v", LongestWait, g)
	}
	s := newStage(t, a)
	s.keep()
	s.evictor.longest = 50 * time.Millisecond
	s.preempt("n1", Victim{Pod: a, Node: "n1"})
	s.until("the preemptor", func() bool { return slices.Equal(s.activated, []string{"high"}) })
	if held(s) {
		t.Error("want it not held for longer")
	}
}

// Pods that are gone aren't kept while their grace period runs: a tenant could fill the memory with them.
func TestKeepsNoPods(t *testing.T) {
	s := newStage(t, testPod("a", "n1", 1))
	s.keep()
	a := testPod("a", "n1", 1)
	victim, preemptor := weak.Make(a), weak.Make(s.preempt("n1", Victim{Pod: a, Node: "n1"}).Pods[0])
	s.until("the victim to be let go", func() bool { goruntime.GC(); return victim.Value() == nil })
	s.evictor.Gone("high")
	begun := time.Now()
	if s.until("the preemptor to be let go", func() bool { goruntime.GC(); return preemptor.Value() == nil }); time.Since(begun) > margin {
		t.Error("want it let go before its wait is over")
	}
}

// The pods of a group look for a victim once, and one that stays keeps no others in memory.
func TestGroupSharesRecord(t *testing.T) {
	a := testPod("a", "n1", 1)
	s := newStage(t, a)
	s.keep()
	group := *s.preempt("n1", Victim{Pod: a, Node: "n1"})
	group.UID, group.Pods = "group", []*v1.Pod{testPod("stays", "", 10), testPod("goes", "", 10)}
	s.evictor.Start(&group)
	looks := 0
	if n := s.evictor.Remaining(group.Pods, func(string, types.UID) *v1.Pod { looks++; return a.DeepCopy() }); n != 1 || looks != 1 {
		t.Errorf("want one victim looked for once, got %d, %d times", n, looks)
	}
	goes := weak.Make(group.Pods[1])
	group.Pods = nil
	s.evictor.Gone("goes")
	s.until("the deleted pod to be let go", func() bool { goruntime.GC(); return goes.Value() == nil })
	if !s.evictor.Knows("stays") {
		t.Error("want the other pod still known")
	}
}

// As long as the snapshot holds a victim, the preemptor has no new choice.
func TestRemaining(t *testing.T) {
	a := testPod("a", "n1", 1)
	s := newStage(t, a)
	s.preempt("n1", Victim{Pod: a, Node: "n1"})
	s.until("the preemptor", func() bool { return len(s.activated) == 1 })
	there := map[string]*v1.Pod{"n1/a": a.DeepCopy()}
	holds := func(node string, uid types.UID) *v1.Pod { return there[node+"/"+string(uid)] }
	if n := s.evictor.Remaining([]*v1.Pod{testPod("high", "", 10)}, holds); n != 1 {
		t.Errorf("want the victim that the snapshot holds, got %d", n)
	}
	clear(there)
	if n := s.evictor.Remaining([]*v1.Pod{testPod("high", "", 10)}, holds); n != 0 {
		t.Errorf("want none, got %d", n)
	}
	if len(s.evictor.records) != 0 {
		t.Error("want nothing kept")
	}
}

// A pod that isn't on its node yet is called back, not deleted; one that can't
// be called back any more is deleted once it is bound.
func TestInMemory(t *testing.T) {
	for name, c := range map[string]struct {
		waiting, prebind map[types.UID]bool
		bound            bool
		deleted          int
		says             string
	}{
		"waits in Permit":         {map[types.UID]bool{"a": true}, nil, false, 0, "it was waiting to be bound"},
		"in PreBind":              {nil, map[types.UID]bool{"a": true}, false, 0, "it was about to be bound"},
		"past recall, then bound": {nil, map[types.UID]bool{"a": false}, true, 1, "Preempted by policy room for pod high on node n1"},
	} {
		t.Run(name, func(t *testing.T) {
			assumed := testPod("a", "n1", 1)
			s := newStage(t, testPod("a", "", 1))
			s.waiting, s.prebind = c.waiting, c.prebind
			if c.bound {
				gets := 0
				s.client.PrependReactor("get", "pods", func(clienttesting.Action) (bool, runtime.Object, error) {
					if gets++; gets < 3 {
						return false, nil, nil
					}
					return true, assumed, nil
				})
			}
			s.preempt("n1", Victim{Pod: assumed, Node: "n1"})
			s.until("the preemptor", func() bool { return len(s.activated) == 1 })
			if n := len(s.deleted()); n != c.deleted {
				t.Errorf("want %d deletions, got %d", c.deleted, n)
			}
			if got := <-s.recorder.Events; !strings.Contains(got, "Preempted") || !strings.Contains(got, c.says) {
				t.Errorf("want an event with %q, got %q", c.says, got)
			}
		})
	}
}

// A victim that is on its way out by itself is not deleted.
func TestForgottenVictim(t *testing.T) {
	assumed := testPod("a", "n1", 1)
	s := newStage(t, testPod("a", "", 1)) // neither waiting nor in PreBind nor bound
	s.preempt("n1", Victim{Pod: assumed, Node: "n1"})
	s.until("the preemptor", func() bool { return len(s.activated) == 1 })
	if got := s.deleted(); len(got) > 0 {
		t.Errorf("want nothing deleted, got %v", got)
	}
}

// A pod that took the victim's name is left alone, also if it comes between the
// look and the deletion.
func TestReplacedVictim(t *testing.T) {
	a, other := testPod("a", "n1", 1), testPod("a", "n1", 1)
	other.UID = "other"
	t.Run("before", func(t *testing.T) {
		s := newStage(t, other)
		s.preempt("n1", Victim{Pod: a, Node: "n1"})
		s.until("the preemptor", func() bool { return len(s.activated) == 1 })
		if got := s.deleted(); len(got) > 0 {
			t.Errorf("want nothing deleted, got %v", got)
		}
	})
	for _, verb := range []string{"patch", "delete"} {
		t.Run("before "+verb, func(t *testing.T) {
			s := newStage(t, a)
			s.client.PrependReactor(verb, "pods", func(clienttesting.Action) (bool, runtime.Object, error) {
				if err := s.client.Tracker().Update(v1.SchemeGroupVersion.WithResource("pods"), other, "default"); err != nil {
					t.Error(err)
				}
				return true, nil, apierrors.NewConflict(schema.GroupResource{Resource: "pods"}, "a", fmt.Errorf("the UID in the precondition is another"))
			})
			s.preempt("n1", Victim{Pod: a, Node: "n1"})
			s.until("the preemptor", func() bool { return len(s.activated) == 1 })
			p, err := s.client.CoreV1().Pods("default").Get(context.Background(), "a", metav1.GetOptions{})
			if err != nil || p.UID != "other" {
				t.Errorf("want the other pod left, got %v, %v", p, err)
			}
			for _, uid := range s.deleted() {
				if uid != "a" {
					t.Errorf("want no deletion but of a's UID, got %s", uid)
				}
			}
		})
	}
}

// A pod that only changed is evicted in its new version.
func TestConflict(t *testing.T) {
	a := testPod("a", "n1", 1)
	s := newStage(t, a)
	conflicts := 2
	s.client.PrependReactor("delete", "pods", func(clienttesting.Action) (bool, runtime.Object, error) {
		conflicts--
		return conflicts >= 0, nil, apierrors.NewConflict(schema.GroupResource{Resource: "pods"}, "a", fmt.Errorf("it changed"))
	})
	s.preempt("n1", Victim{Pod: a, Node: "n1"})
	s.until("the preemptor", func() bool { return len(s.activated) == 1 })
	if n := len(s.deleted()); n != 3 {
		t.Errorf("want three tries, got %d", n)
	}
	if _, err := s.client.CoreV1().Pods("default").Get(context.Background(), "a", metav1.GetOptions{}); !apierrors.IsNotFound(err) {
		t.Errorf("want it gone, got %v", err)
	}
}

// A pod that changes all the time is evicted, too.
func TestEndlessConflicts(t *testing.T) {
	a := testPod("a", "n1", 1)
	a.ResourceVersion = "1"
	s := newStage(t, a)
	s.client.PrependReactor("delete", "pods", func(x clienttesting.Action) (bool, runtime.Object, error) {
		changed := x.(clienttesting.DeleteAction).GetDeleteOptions().Preconditions.ResourceVersion != nil
		return changed, nil, apierrors.NewConflict(schema.GroupResource{Resource: "pods"}, "a", fmt.Errorf("it changed"))
	})
	s.preempt("n1", Victim{Pod: a, Node: "n1"})
	s.until("the preemptor", func() bool { return len(s.activated) == 1 })
	if _, err := s.client.CoreV1().Pods("default").Get(context.Background(), "a", metav1.GetOptions{}); !apierrors.IsNotFound(err) || len(s.deleted()) != conflicts+1 {
		t.Errorf("want it gone with the last try, got %v after %d", err, len(s.deleted()))
	}
}

// When an eviction fails the preemptor is tried again, and may choose anew at
// once if no other victim is ending.
func TestFailure(t *testing.T) {
	for _, verb := range []string{"patch", "delete"} {
		a := testPod("a", "n1", 1)
		s := newStage(t, a)
		s.fails(verb, 1)
		s.preempt("n1", Victim{Pod: a, Node: "n1"})
		s.until("the preemptor", func() bool { return len(s.activated) == 1 })
		if held(s) {
			t.Errorf("%s: want it free", verb)
		}
		if n := s.evictor.Remaining([]*v1.Pod{testPod("high", "", 10)}, func(string, types.UID) *v1.Pod { return a }); n != 0 {
			t.Errorf("%s: want the pod that stays no obstacle, got %d", verb, n)
		}
		if got := <-s.recorder.Events; !strings.Contains(got, "PreemptionFailed policy room: evict pod default/a: the API server is ill") {
			t.Errorf("%s: want an event, got %q", verb, got)
		}
		s.preempt("n1", Victim{Pod: a, Node: "n1"})
		s.until("the preemptor", func() bool { return len(s.activated) == 2 })
		if _, err := s.client.CoreV1().Pods("default").Get(context.Background(), "a", metav1.GetOptions{}); !apierrors.IsNotFound(err) {
			t.Errorf("%s: want it evicted at the second try, got %v", verb, err)
		}
		if len(s.evictor.failures) != 0 {
			t.Errorf("%s: want the failure forgotten", verb)
		}
	}
}

// Failures in a row wait longer each time.
func TestFailureBackoff(t *testing.T) {
	a := testPod("a", "n1", 1)
	s := newStage(t, a)
	s.evictor.retry = 50 * time.Millisecond
	s.fails("delete", 3)
	start := time.Now()
	for i := range 3 {
		s.preempt("n1", Victim{Pod: a, Node: "n1"})
		s.until("the preemptor", func() bool { return len(s.activated) == i+1 })
	}
	if d := time.Since(start); d < 350*time.Millisecond {
		t.Errorf("want 50, 100 and 200 ms waited, got %s", d)
	}
}

// One failure may be the API server's. After more, all victims are named, until an eviction works.
func TestRefusing(t *testing.T) {
	s := newStage(t)
	s.evictor.retry = time.Millisecond
	s.fails("delete", 3)
	for i, want := range []string{"[]", "[[0 1] [a0 a1]]", "[[0 1 2] [a0 a1 a2]]", "[]"} {
		a := testPod(fmt.Sprint("a", i), "n1", 1)
		a.Namespace = fmt.Sprint(i)
		if err := errors.Join(s.client.Tracker().Add(a), s.informers.Core().V1().Pods().Informer().GetStore().Add(a)); err != nil {
			t.Fatal(err)
		}
		p := s.preempt("n1", Victim{Pod: a, Node: "n1"})
		s.until("the preemptor", func() bool { return len(s.activated) == i+1 })
		lists := s.evictor.Refusing(p.Pods)
		for _, list := range lists {
			slices.Sort(list)
		}
		if got := fmt.Sprint(lists); got != want {
			t.Errorf("eviction %d: want %q, got %q", i, want, got)
		}
		if s.evictor.Forgive(p.Pods); s.evictor.Refusing(p.Pods) != nil {
			t.Errorf("eviction %d: want nothing named once it is forgiven", i)
		}
	}
}

// A tenant has a pod on each node that stays. The pods of others go in vain on one node only.
func TestRefusingFirst(t *testing.T) {
	t.Run("too large", func(t *testing.T) {
		s := newStage(t)
		s.client.PrependReactor("patch", "pods", func(a clienttesting.Action) (bool, runtime.Object, error) {
			return a.GetNamespace() == "evil", nil, errors.New("too large")
		})
		testRefusingFirst(t, s)
	})
	t.Run("protected after the choice", func(t *testing.T) {
		budget := testBudget("b", 0, nil)
		budget.Namespace = "evil"
		testRefusingFirst(t, newStage(t, budget))
	})
}

func testRefusingFirst(t *testing.T, s *stage) {
	for i := range 3 {
		node := fmt.Sprint("n", i)
		stays, other := testPod("stays-"+node, node, 1), testPod("other-"+node, node, 1)
		stays.Namespace = "evil"
		for _, p := range []*v1.Pod{stays, other} {
			if err := errors.Join(s.client.Tracker().Add(p), s.informers.Core().V1().Pods().Informer().GetStore().Add(p)); err != nil {
				t.Fatal(err)
			}
		}
		p := s.preempt(node, Victim{Pod: other, Node: node}, Victim{Pod: stays, Node: node})
		s.until("the preemptor", func() bool { return len(s.activated) == i+1 })
		if n := s.evictor.Remaining(p.Pods, func(string, types.UID) *v1.Pod { return other }); i > 0 && n != 0 {
			t.Errorf("want no wait for a victim that stays, got %d", n)
		}
		if lists := s.evictor.Refusing(p.Pods); i > 0 && (lists == nil || slices.Contains(lists[0], other.Namespace)) {
			t.Errorf("want only the tenant avoided, got %v", lists)
		}
	}
	if diff := cmp.Diff([]string{"other-n0"}, s.deleted()); diff != "" {
		t.Error(diff)
	}
}

// A namespace in which a victim has stayed once doesn't share the fate of one in which they keep staying.
// Its evictions needn't begin before those of the other have ended, however long they take.
func TestRefusingInOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		honest, evil := Victim{Pod: testPod("honest", "n1", 1), Node: "n1"}, Victim{Pod: testPod("evil", "n1", 1), Node: "n1"}
		evil.Pod.Namespace = "evil"
		s, stays := newStage(t, honest.Pod, evil.Pod), ""
		s.client.PrependReactor("patch", "pods", func(a clienttesting.Action) (bool, runtime.Object, error) {
			if stays == "" {
				time.Sleep(2 * ChoiceLasts)
			}
			return a.GetNamespace() == stays, nil, errors.New("refused")
		})
		for i, c := range []struct {
			victims []Victim
			stays   string
			deleted int
		}{{[]Victim{honest}, "default", 0}, {[]Victim{evil}, "evil", 0}, {[]Victim{honest, evil}, "evil", 0}, {[]Victim{honest, evil}, "", 2}} {
			stays = c.stays
			s.preempt("n1", c.victims...)
			if s.evictor.wg.Wait(); len(s.deleted()) != c.deleted {
				t.Fatalf("preemption %d: want %d pods deleted, got %v", i, c.deleted, s.deleted())
			}
		}
	})
}

// Nominations of lower priority to any node of the preemption are taken back,
// others stay.
func TestNominations(t *testing.T) {
	nominee := func(name, node string, priority int32) *v1.Pod {
		p := testPod(name, "", priority)
		p.Status.NominatedNodeName = node
		return p
	}
	target, second, elsewhere, higher := nominee("target", "n1", 5), nominee("second", "n2", 5), nominee("elsewhere", "n3", 5), nominee("higher", "n2", 10)
	a, b := testPod("a", "n1", 1), testPod("b", "n2", 1)
	moved := nominee("moved", "n3", 5)
	s := newStage(t, a, b, target, second, elsewhere, higher, moved)
	s.nominated = map[string][]*v1.Pod{"n1": {target, moved}, "n2": {second, higher}, "n3": {elsewhere}}
	s.evictor.Start(&Preemption{Handle: s, Pods: []*v1.Pod{testPod("unnominated", "", 10)}, Priority: 10, Victims: []Victim{{Pod: testPod("c", "n3", 1), Node: "n3"}}})
	s.preempt("n1", Victim{Pod: a, Node: "n1"}, Victim{Pod: b, Node: "n2"})
	s.evictor.wg.Wait()
	got := map[string]string{}
	for _, name := range []string{"target", "second", "elsewhere", "higher", "moved"} {
		p, err := s.client.CoreV1().Pods("default").Get(context.Background(), name, metav1.GetOptions{})
		if err != nil {
			t.Fatal(err)
		}
		got[name] = p.Status.NominatedNodeName
	}
	if diff := cmp.Diff(map[string]string{"target": "", "second": "", "elsewhere": "n3", "higher": "n2", "moved": "n3"}, got); diff != "" {
		t.Error(diff)
	}
}

// A pod that takes back a loan loses its nomination only to pods of its own namespace.
func TestNominationOfLoan(t *testing.T) {
	for _, c := range []struct {
		namespace string
		reclaims  bool
		want      string
	}{{"other", true, "n1"}, {"other", false, ""}, {"default", true, ""}} {
		owner, borrower, high := testPod("owner", "", 0), testPod("borrower", "n1", 0), testPod("high", "", 10)
		owner.Status.NominatedNodeName, high.Namespace = "n1", c.namespace
		s := newStage(t, owner, borrower)
		s.keep()
		s.nominated = map[string][]*v1.Pod{"n1": {owner}}
		s.evictor.Start(&Preemption{Handle: s, Pods: []*v1.Pod{owner}, Nodes: []string{"n1"}, Victims: []Victim{{Pod: borrower, Node: "n1"}}, Reclaims: c.reclaims})
		s.evictor.Start(&Preemption{Handle: s, Pods: []*v1.Pod{high}, Nodes: []string{"n1"}, Priority: 10, Reclaims: true})
		s.evictor.wg.Wait()
		got, err := s.client.CoreV1().Pods("default").Get(t.Context(), "owner", metav1.GetOptions{})
		if err != nil || got.Status.NominatedNodeName != c.want {
			t.Errorf("%+v: got the nomination %q, %v", c, got.Status.NominatedNodeName, err)
		}
	}
}

// The clearings of a namespace take turns, and no eviction waits for them.
func TestSlowClearing(t *testing.T) {
	a, nominee := testPod("a", "n1", 1), testPod("nominee", "", 5)
	s := newStage(t, a, nominee)
	s.nominated = map[string][]*v1.Pod{"n1": {nominee}}
	cleared := func() bool {
		return slices.ContainsFunc(s.client.Actions(), func(a clienttesting.Action) bool {
			patch, ok := a.(clienttesting.PatchAction)
			return ok && patch.GetName() == "nominee"
		})
	}
	crew, leave := s.evictor.enter("default")
	defer leave()
	crew.clearing <- struct{}{}
	s.evictor.lasts = time.Hour
	s.preempt("n1", Victim{Pod: a, Node: "n1"})
	if s.until("the eviction", func() bool { return len(s.activated) == 1 }); cleared() {
		t.Error("want no nomination cleared before its turn")
	}
	<-crew.clearing
	s.until("the clearing", cleared)
}

// Victims whose bindings wait hold up no other eviction, and aren't waited for once their preemptor is gone.
func TestUnboundVictims(t *testing.T) {
	a := testPod("a", "n1", 1)
	s := newStage(t, a)
	s.evictor.lasts = time.Hour
	var looked atomic.Int64
	s.evictor.Assumed = func(pod *v1.Pod) bool { looked.Add(1); return pod != a }
	p := *s.preempt("n1", slices.Repeat([]Victim{{Pod: testPod("unbound", "n1", 1), Node: "n1"}}, calls)...)
	s.until("the waits", func() bool { return looked.Load() >= calls })
	p.UID, p.Pods, p.Victims = "free", []*v1.Pod{testPod("free", "", 10)}, []Victim{{Pod: a, Node: "n1"}}
	s.evictor.Start(&p)
	s.until("only the other preemptor", func() bool { return slices.Equal(s.activated, []string{"free"}) })
	s.evictor.Gone("high")
	s.until("the waits to end", func() bool {
		s.evictor.mu.Lock()
		defer s.evictor.mu.Unlock()
		return len(s.evictor.crews) == 0
	})
}

// The end of the host ends evictions, and nobody is activated.
func TestClose(t *testing.T) {
	a := testPod("a", "n1", 1)
	s := newStage(t, a)
	s.keep()
	s.preempt("n1", Victim{Pod: a, Node: "n1"})
	s.evictor.Close()
	s.evictor.Gone("a")
	if len(s.activated) > 0 {
		t.Errorf("want nobody activated, got %v", s.activated)
	}
}

// A bound or deleted preemptor leaves nothing behind.
func TestForget(t *testing.T) {
	a := testPod("a", "n1", 1)
	s := newStage(t, a)
	s.fails("delete", 1)
	s.preempt("n1", Victim{Pod: a, Node: "n1"})
	s.until("the preemptor", func() bool { return len(s.activated) == 1 })
	s.evictor.Forget("high")
	if len(s.evictor.records)+len(s.evictor.failures) != 0 {
		t.Errorf("want nothing kept, got %v, %v", s.evictor.records, s.evictor.failures)
	}
}

// Nobody would forget the failure of a preemptor that was deleted while its victims were evicted.
func TestFailureOfDeletedPreemptor(t *testing.T) {
	a := testPod("a", "n1", 1)
	s := newStage(t, a)
	s.client.PrependReactor("*", "pods", func(clienttesting.Action) (bool, runtime.Object, error) {
		s.evictor.Gone("high")
		return true, nil, errors.New("refused")
	})
	s.preempt("n1", Victim{Pod: a, Node: "n1"})
	s.until("the failure", func() bool { return len(s.recorder.Events) > 0 })
	s.evictor.Close()
	if len(s.evictor.failures) != 0 {
		t.Errorf("want nothing kept, got %v", s.evictor.failures)
	}
}
