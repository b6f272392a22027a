// SPDX-License-Identifier: Apache-2.0

package evictor

import (
	"fmt"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/berth-scheduler/berth/host/hosttest"
)

func gangOn(node string, size int, deleted *metav1.Time) (victims []Victim) {
	for i := range size {
		pod := testPod(fmt.Sprint(node, "-", i), node, 1)
		pod.DeletionTimestamp = deleted
		victims = append(victims, Victim{Pod: pod, Node: node})
	}
	return victims
}

// A pod waits for all that it evicts, but only for some that are terminating anyway.
func TestFewEnding(t *testing.T) {
	s, now := newStage(t), metav1.Now()
	p := s.preempt("near", slices.Concat(gangOn("far", 1000, &now), gangOn("near", 10, &now), gangOn("running", 500, nil))...)
	on := map[string]int{}
	s.evictor.Remaining(p.Pods, func(node string, _ types.UID) *v1.Pod { on[node]++; return nil })
	if on["running"] != 500 || on["near"] != 10 || on["far"] != MaxEnding-10 {
		t.Errorf("want all running and near victims, and %d far ones, got %v", MaxEnding-10, on)
	}
}

// A full line takes no further large preemption, nor a part of one. Victims that needn't stand in it go on.
func TestFullLine(t *testing.T) {
	a, b, now := testPod("a", "n1", 1), testPod("b", "n1", 1), metav1.Now()
	a.Namespace, b.Namespace = "other", "other"
	s := newStage(t, a, b)
	s.evictor.lasts = time.Hour
	start := func(name string, victims ...Victim) bool {
		pod := testPod(name, "", 10)
		return s.evictor.Start(&Preemption{Handle: s, UID: pod.UID, Pods: []*v1.Pod{pod}, Victims: victims})
	}
	crew, leave := s.evictor.enter("default")
	defer leave()
	for range calls {
		crew.line("default") <- struct{}{}
	}
	gang := gangOn("n2", MaxUnderWay, nil)
	got := []bool{
		start("first", gang...),
		start("late", append([]Victim{{Pod: a, Node: "n1"}}, gang[:FewVictims+1]...)...),
		start("small", gang[:FewVictims]...),
		start("elsewhere", append(gangOn("n3", MaxEnding, &now), Victim{Pod: b, Node: "n1"})...),
	}
	if want := []bool{true, false, true, true}; !slices.Equal(got, want) {
		t.Fatalf("want admitted: %v, got %v", want, got)
	}
	s.until("the other line", func() bool { return slices.Equal(s.activated, []string{"elsewhere"}) })
	s.evictor.Gone("first")
	s.evictor.Gone("small")
	s.evictor.wg.Wait()
	if why, _ := s.evictor.Gates("late"); !strings.Contains(why, Postponed) || !slices.Equal(s.deleted(), []string{"b"}) {
		t.Errorf("want the late pod held, and only b deleted; got %q and %v", why, s.deleted())
	}
	if leaving, _ := s.evictor.leaving.Of("", "other", 2); len(leaving) != 1 || len(s.evictor.underWay) > 0 {
		t.Errorf("want only b leaving and no line left, got %v and %v", leaving, s.evictor.underWay)
	}
}

// A postponed pod reads why, and may choose the same victims again.
func TestPostponedReturns(t *testing.T) {
	s, gang := newStage(t), gangOn("n1", FewVictims+1, nil)
	s.evictor.lasts, s.evictor.underWay[lineName{"default", "default"}] = time.Millisecond, MaxUnderWay
	for i := range 3 {
		p := s.preempt("n1", gang...)
		s.until("the pod and its event", func() bool { return len(s.activated) > i && len(s.recorder.Events) > 0 })
		if said := <-s.recorder.Events; !strings.Contains(said, Postponed) || s.remaining(p, gang[0].Pod) > 0 || s.evictor.Refusing(p.Pods) != nil {
			t.Errorf("want the reason, and no victim awaited or spared; got %q and %v", said, s.evictor.Refusing(p.Pods))
		}
	}
}

// A pod whose gang of victims was dropped keeps little of it in memory.
func TestDroppedGangForgotten(t *testing.T) {
	const pods, most = 20, 64 << 10
	s, gang := newStage(t), gangOn("n1", MaxUnderWay, nil)
	s.evictor.lasts, s.evictor.Assumed = 0, func(*v1.Pod) bool { return true } // so none gets its turn
	for i := range pods {
		pod := testPod(fmt.Sprint(i), "", 10)
		s.evictor.Start(&Preemption{Handle: s, UID: pod.UID, Pods: []*v1.Pod{pod}, Victims: gang})
		s.evictor.wg.Wait()
	}
	with := hosttest.LiveHeap()
	for i := range pods {
		s.evictor.Forget(types.UID(fmt.Sprint(i)))
	}
	if each := (with - hosttest.LiveHeap()) / pods; each > most {
		t.Errorf("want at most %d bytes per pod, got %d", most, each)
	}
	runtime.KeepAlive(gang)
}
