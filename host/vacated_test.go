// SPDX-License-Identifier: Apache-2.0

package host

import (
	"strings"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/klog/v2"
	"k8s.io/kubernetes/pkg/scheduler/framework"
)

// A backlog that no policy matches is ahead of another namespace's pod. It gives way only if a policy may be why it is tried again.
func TestVacatedRoom(t *testing.T) {
	const backlog = 500
	for name, c := range map[string]struct {
		unmatched, deleted, bound bool   // the pod that leaves a node
		nominated                 *int32 // its priority, if it only had a nomination
		since                     time.Duration
		fresh, behind             bool
	}{
		"a policy's pod loses its node": {behind: true},
		"another pod loses its node":    {unmatched: true},
		"the pod is deleted":            {deleted: true},
		"the pod is bound elsewhere":    {bound: true},
		"a nomination ends":             {nominated: new(int32(0)), behind: true},
		"that of a lower priority":      {nominated: new(int32(-1))},
		"long ago":                      {since: vacatedFor},
		"first attempts":                {fresh: true},
	} {
		inBubble(t, name, func(t *testing.T) {
			l := newStreet(t, strings.Repeat("u", backlog)+"b")
			for i := 0; i < backlog && !c.fresh; i++ {
				l.pods[i].Status.Conditions = []v1.PodCondition{{Type: v1.PodScheduled}}
			}
			leaves := l.pods[backlog].DeepCopy()
			if c.unmatched {
				leaves = l.pods[0].DeepCopy()
			}
			if leaves.Spec.NodeName = "n"; c.deleted {
				leaves.UID = "deleted"
			}
			if c.nominated != nil {
				leaves.Spec.NodeName, leaves.Spec.Priority = "", c.nominated
			}
			if c.bound {
				l.must(l.store.Update(leaves))
			}
			l.MoveAllToActiveOrBackoffQueue(klog.Background(), framework.EventAssignedPodDelete, leaves, nil, nil)
			time.Sleep(c.since)
			before := 0
			for p := l.next(); p.Pod.Namespace == "u"; p = l.next() {
				p.UnschedulablePlugins = sets.New("NodeResourcesFit")
				l.must(l.AddUnschedulablePodIfNotPresent(klog.Background(), p, l.SchedulingCycle()))
				time.Sleep(ordinaryAttempt)
				before++
			}
			if before < backlog != c.behind {
				t.Errorf("want the other namespace early %t, got it after %d pods", c.behind, before)
			}
			if events := strings.Join(l.handle.Events(), "\n"); strings.Contains(events, "Policies involved: p") != c.behind {
				t.Errorf("want events that name the policy %t, got %q", c.behind, events)
			}
		})
	}
}
