// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"sync"
	"time"

	v1 "k8s.io/api/core/v1"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler"
	"k8s.io/kubernetes/pkg/scheduler/framework"

	"github.com/berth-scheduler/berth/host/pace"
	"github.com/berth-scheduler/berth/host/run"
)

// statusWrites are those for pods that have failed after Permit. Such a pod is back in the queue before its status is
// written. If it were tried meanwhile, a policy could pile up requests without end, and a newer one could overtake this one.
type statusWrites struct {
	pods sync.Map // by UID
}

// expect is called before the scheduler's handler is.
func (s *statusWrites) expect(pod *v1.Pod) { s.pods.Store(pod.UID, nil) }

func (s *statusWrites) has(pod *v1.Pod) bool {
	_, ok := s.pods.Load(pod.UID)
	return ok
}

// around notes when the scheduler's handler has written a status.
func (s *statusWrites) around(handle scheduler.FailureHandlerFn) scheduler.FailureHandlerFn {
	return func(ctx context.Context, f framework.Framework, p *framework.QueuedPodInfo, status *fwk.Status, nominating *fwk.NominatingInfo, start time.Time) {
		if s.has(p.Pod) {
			defer s.pods.Delete(p.Pod.UID)
		} else {
			ctx = pace.InLane(ctx, cycleLane)
		}
		handle(context.WithValue(ctx, failedPod{}, p.Pod.UID), f, p, status, nominating, start)
	}
}

// cycleLane is for the requests of the scheduling cycle. All pods wait for them, so they don't line up behind those of a namespace.
const cycleLane = "scheduling cycle"

// RunPostFilterPlugins may free a pod's claims.
func (f *wrapped) RunPostFilterPlugins(ctx context.Context, state fwk.CycleState, pod *v1.Pod, nodes fwk.NodeToStatusReader) (*fwk.PostFilterResult, *fwk.Status) {
	ctx = pace.InLane(ctx, cycleLane)
	result, status := f.Framework.RunPostFilterPlugins(ctx, state, pod, nodes)
	if cs := run.StateOf(state); cs != nil {
		cs.Statuses = nil // each idle policy keeps its last cycle
		f.queue.desk.Doubt(pod, !status.IsSuccess() && cs.Unsettled())
	}
	status = f.claims.freeDevices(ctx, state, pod, nodes, status)
	if status.Code() == fwk.Error {
		f.way.times.Lock().erred = true
		f.way.times.Unlock()
	}
	return result, status
}

// RunPodGroupPostFilterPlugins may free a group's claims.
func (f *wrapped) RunPodGroupPostFilterPlugins(ctx context.Context, state *framework.CycleState, group fwk.PodGroupInfo, schedule fwk.PodGroupSchedulingFunc) (*fwk.PodGroupPostFilterResult, *fwk.Status) {
	ctx = pace.InLane(ctx, cycleLane)
	result, status := f.Framework.RunPodGroupPostFilterPlugins(ctx, state, group, f.reprieving(schedule))
	if cs := run.StateOf(state); cs != nil && status.IsError() {
		status = cs.Traced(status)
	}
	return result, f.claims.freeGroupDevices(ctx, state, group, status)
}
