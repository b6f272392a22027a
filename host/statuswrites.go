// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"slices"
	"sync"
	"time"

	v1 "k8s.io/api/core/v1"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler"
	"k8s.io/kubernetes/pkg/scheduler/framework"
)

// statusWrites are those that are under way for pods that have failed. A pod that fails after Permit is back in the
// queue before its status is written. If it were tried meanwhile, a policy could pile up requests without end.
type statusWrites struct {
	done sync.Map // a channel, by the pod's UID
}

// around notes the writes of the scheduler's handler.
func (s *statusWrites) around(handle scheduler.FailureHandlerFn) scheduler.FailureHandlerFn {
	return func(ctx context.Context, f framework.Framework, p *framework.QueuedPodInfo, status *fwk.Status, nominating *fwk.NominatingInfo, start time.Time) {
		done := make(chan struct{})
		s.done.Store(p.Pod.UID, done)
		defer close(done)
		defer s.done.CompareAndDelete(p.Pod.UID, done)
		handle(ctx, f, p, status, nominating, start)
	}
}

// await waits for those of some pods, as the scheduler does after any failure before Permit. It is false if there were none.
func (s *statusWrites) await(pods []*v1.Pod) (waited bool) {
	for _, pod := range pods {
		if done, ok := s.done.Load(pod.UID); ok {
			<-done.(chan struct{})
			waited = true
		}
	}
	return waited
}

// failedBefore says whether a pod has the status of an earlier attempt.
func failedBefore(pod *v1.Pod) bool {
	return slices.ContainsFunc(pod.Status.Conditions, func(c v1.PodCondition) bool {
		return c.Type == v1.PodScheduled && c.Reason != v1.PodReasonSchedulingGated
	})
}
