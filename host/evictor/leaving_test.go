// SPDX-License-Identifier: Apache-2.0

package evictor

import (
	"testing"
	"testing/synctest"
	"time"

	v1 "k8s.io/api/core/v1"
)

func TestLeaving(t *testing.T) {
	for name, test := range map[string]struct {
		begun       int
		ends        []int
		same, later bool // whether the chosen copy of the pod leaves, and a later one
	}{
		"under way":           {1, nil, true, true},
		"deleted":             {1, []int{evicted}, true, true},
		"dropped":             {1, []int{dropped}, false, false},
		"one of two dropped":  {2, []int{dropped}, true, true},
		"dropped, not before": {2, []int{evicted, dropped}, true, true},
		"called back":         {1, []int{cancelled}, true, false},
		"failed before":       {2, []int{failed}, false, false},
		"deleted at last":     {2, []int{failed, evicted}, true, true},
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
			x := all[v.Pod.UID]
			if same, later := x.Leaves(v.Pod), x.Leaves(v.Pod.DeepCopy()); same != test.same || later != test.later {
				t.Errorf("%s: want %t and %t, got %t and %t", name, test.same, test.later, same, later)
			}
			if others, _ := l.Of("another", v.Pod.Namespace, 1); len(others) > 0 {
				t.Errorf("%s: want none for another policy, got %v", name, others)
			}
			time.Sleep(watchLag)
			synctest.Wait()
			if want := min(test.begun-len(test.ends), 1); len(l.by) != want {
				t.Errorf("%s: want %d pods known in the end, got %v", name, want, l.by)
			}
		})
	}
}
