// SPDX-License-Identifier: Apache-2.0

package evictor

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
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

// A full line takes no further preemption, nor a part of one. Victims that needn't stand in it go on.
func TestFullLine(t *testing.T) {
	a, b, now := testPod("a", "n1", 1), testPod("b", "n1", 1), metav1.Now()
	a.Namespace, b.Namespace = "other", "other"
	s := newStage(t, a, b)
	s.evictor.lasts = time.Hour
	start := func(name string, victims ...Victim) int {
		pod := testPod(name, "", 10)
		return len(s.evictor.Start(&Preemption{Handle: s, UID: pod.UID, Pods: []*v1.Pod{pod}, Victims: victims}))
	}
	crew, leave := s.evictor.enter("default")
	defer leave()
	for range calls {
		crew.line("default") <- struct{}{}
	}
	gang := gangOn("n2", MaxUnderWay, nil)
	got := []int{
		start("first", gang...),
		start("late", Victim{Pod: a, Node: "n1"}, gang[0]),
		start("elsewhere", Victim{Pod: b, Node: "n1"}, gangOn("n3", 1, &now)[0]),
	}
	if want := []int{MaxUnderWay, 0, 2}; !slices.Equal(got, want) {
		t.Fatalf("want %v victims taken, got %v", want, got)
	}
	s.until("the other line", func() bool { return slices.Equal(s.activated, []string{"elsewhere"}) })
	s.evictor.Gone("first")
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
	a := testPod("a", "n1", 1)
	s := newStage(t, a)
	s.evictor.lasts, s.evictor.underWay[lineName{"default", "default"}] = time.Millisecond, MaxUnderWay
	for i := range 3 {
		p := s.preempt("n1", Victim{Pod: a, Node: "n1"})
		s.until("the pod and its event", func() bool { return len(s.activated) > i && len(s.recorder.Events) > 0 })
		if said := <-s.recorder.Events; !strings.Contains(said, Postponed) || s.remaining(p, a) > 0 || s.evictor.Refusing(p.Pods) != nil {
			t.Errorf("want the reason, and no victim awaited or spared; got %q and %v", said, s.evictor.Refusing(p.Pods))
		}
	}
}
