// SPDX-License-Identifier: Apache-2.0

package host

import (
	"math"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/component-helpers/scheduling/corev1"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/framework"
)

// When a pending pod loses its node or its nomination, the queue tries all pods again that lack room, whether policies match
// them or not. A policy can cause that without end: its pods wait in Permit and fail, or are nominated to ever other nodes.
// A backlog would then keep all lower priorities waiting. So its attempts count for giving way, in the name of these policies.

// vacatedFor is how long they do: longer than the scheduler's longest back-off, by default 10 seconds.
const vacatedFor = 15 * time.Second

// vacated is room that a pending pod has given up.
type vacated struct {
	policies []string // of that pod
	upTo     int32    // the highest priority that is woken
	at       time.Time
}

func (v *vacated) recent() bool { return v != nil && time.Since(v.at) < vacatedFor }

// noteVacated looks for such room in an event of the queue.
func (w *way) noteVacated(event fwk.ClusterEvent, before any) {
	pod, isPod := before.(*v1.Pod)
	if !isPod || event != framework.EventAssignedPodDelete {
		return
	}
	policies, upTo := w.matching(pod), int32(math.MaxInt32)
	if len(policies) == 0 {
		return
	}
	if w.pending(pod) == nil {
		return
	}
	if pod.Spec.NodeName == "" { // a nomination keeps no room from higher priorities
		upTo = corev1.PodPriority(pod)
	}
	w.vacate(policies, upTo)
}

func (w *way) vacate(policies []string, upTo int32) {
	if last := w.vacated.Load(); len(policies) > 0 && (!last.recent() || upTo >= last.upTo) {
		w.vacated.Store(&vacated{policies, upTo, time.Now()})
	}
}

// wokenBy names the policies for whose vacated room a pod may be tried again.
func (w *way) wokenBy(pod *v1.Pod) []string {
	if v := w.vacated.Load(); v.recent() && corev1.PodPriority(pod) <= v.upTo && hasFailed(pod) {
		return v.policies
	}
	return nil
}

// hasFailed says whether a pod's status shows an earlier attempt.
func hasFailed(pod *v1.Pod) bool {
	return slices.ContainsFunc(pod.Status.Conditions, func(c v1.PodCondition) bool {
		return c.Type == v1.PodScheduled && c.Reason != v1.PodReasonSchedulingGated
	})
}
