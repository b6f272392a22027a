// SPDX-License-Identifier: Apache-2.0

package evictor

import (
	"errors"
	"testing"
	"testing/synctest"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	clienttesting "k8s.io/client-go/testing"
)

func TestLeaving(t *testing.T) {
	for name, test := range map[string]struct {
		begun       int
		ends        []int
		same, later string // the chosen copy of the pod, and a later one
	}{
		"under way":           {1, nil, "leaves", "leaves"},
		"deleted":             {1, []int{evicted}, "leaves", "leaves"},
		"dropped":             {1, []int{dropped}, "stays", "stays"},
		"one of two dropped":  {2, []int{dropped}, "leaves", "leaves"},
		"dropped, not before": {2, []int{evicted, dropped}, "leaves", "leaves"},
		"called back":         {1, []int{cancelled}, "leaves", "stays"},
		"failed":              {1, []int{failed}, "stays", "stays"},
		"failed before":       {2, []int{failed}, "may leave", "may leave"},
		"deleted at last":     {2, []int{failed, evicted}, "leaves", "leaves"},
	} {
		synctest.Test(t, func(t *testing.T) {
			var l Leaving
			preemptor, v := testPod("high", "", 10), Victim{Pod: testPod("low", "n", 0), Node: "n"}
			preemptor.Namespace = "other"
			p := &Preemption{Policy: "room", Pods: []*v1.Pod{preemptor}, Victims: []Victim{v}}
			for range test.begun {
				l.Begin(p)
			}
			for _, how := range test.ends {
				l.end(p, v, how)
			}
			all, _ := l.Of("room", v.Pod.Namespace, 1)
			for pod, want := range map[*v1.Pod]string{v.Pod: test.same, v.Pod.DeepCopy(): test.later} {
				x := all[pod.UID]
				if leaves, sure := x.Leaves(pod); leaves != (want != "stays") || sure != (want == "leaves") {
					t.Errorf("%s: want that it %s, got leaves %t, sure %t", name, want, leaves, sure)
				}
			}
			if others, _ := l.Of("another", v.Pod.Namespace, 1); len(others) > 0 {
				t.Errorf("%s: want none for another policy, got %v", name, others)
			}
			synctest.Sleep(watchLag)
			if want := min(test.begun-len(test.ends), 1); len(l.by) != want {
				t.Errorf("%s: want %d pods known in the end, got %v", name, want, l.by)
			}
		})
	}
}

// The evictor tells how its evictions end.
func TestLeavingEnds(t *testing.T) {
	deleted, refused := testPod("deleted", "n", 0), testPod("refused", "n", 0)
	deleted.Namespace, refused.Namespace = "a", "b"
	s := newStage(t, deleted, refused)
	s.client.PrependReactor("delete", "pods", func(a clienttesting.Action) (bool, runtime.Object, error) {
		return a.GetNamespace() == refused.Namespace, nil, errors.New("refused")
	})
	s.preempt("n", Victim{Pod: deleted, Node: "n"}, Victim{Pod: refused, Node: "n"})
	s.until("the preemptor", func() bool { return len(s.activated) > 0 })
	for pod, want := range map[*v1.Pod]bool{deleted: true, refused: false} {
		all, _ := s.evictor.leaving.Of("room", pod.Namespace, 1)
		x := all[pod.UID]
		if leaves, _ := x.Leaves(pod); leaves != want {
			t.Errorf("%s: want it to leave %t, got %t", pod.Name, want, leaves)
		}
	}
}
