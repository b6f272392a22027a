// SPDX-License-Identifier: Apache-2.0

package host

import (
	"sync/atomic"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/klog/v2"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/framework"
)

// takeover has the pods that a standby let into its queue. It makes no attempts, so they passed
// pre_enqueue at any time since its start, and maybe before the policy existed.
//
// With BerthQueueSort, pods wait outside instead, because a key can't change in the queue and would be outdated by then.
type takeover struct {
	standby atomic.Bool
	due     atomic.Bool         // the next attempt is the first of a new leader
	queued  sets.Set[types.UID] // only for the goroutine that makes attempts
}

var standbyWaits = fwk.NewStatus(fwk.UnschedulableAndUnresolvable, "this scheduler is a standby, and orders pods when it becomes the leader")

// StandBy tells the host that it waits for an election. That ends with the first attempt after CatchUp.
func (h *Host) StandBy() { h.takeover.standby.Store(true) }

// noteTakeover comes before each attempt.
func (w *way) noteTakeover() {
	if !w.takeover.due.Swap(false) {
		return
	}
	w.takeover.queued = sets.New[types.UID]()
	for _, pod := range w.queue.PodsInActiveQ() { // without attempts, none backs off
		w.takeover.queued.Insert(pod.UID)
	}
	if !w.takeover.standby.Swap(false) || !w.keys.enabled.Load() {
		return
	}
	if pods := w.queue.UnschedulablePods(); w.keys.giver(w.cycles.Active.Load()) != nil {
		w.desk.ActivateInOrder(pods) // no attempt begins meanwhile
	} else {
		w.desk.Activate(pods)
	}
}

// mustEnterAgain says, once for each pod, whether a policy must be asked again before the first attempt.
func (w *way) mustEnterAgain(pods []*v1.Pod) (again bool) {
	for _, pod := range pods {
		if w.takeover.queued.Has(pod.UID) {
			w.takeover.queued.Delete(pod.UID)
			again = again || len(w.cycles.Active.Load().Gates(nil, pod.Spec.SchedulerName, pod)) > 0
		}
	}
	return again
}

// enterAgain skips the back-off, during which pods of a lower priority would take the room. A group rests all the same.
// A lone pod keeps the length of its next back-off, or a tenant's pods could shorten that for each other.
func (w *way) enterAgain(logger klog.Logger, entity framework.QueuedEntityInfo, pods []*v1.Pod) {
	switch p, lone := entity.(*framework.QueuedPodInfo); {
	case !lone:
		w.handBack(logger, entity, 0)
	case w.refresh(p):
		w.desk.Rejections.Updated(p.Pod)
		w.putBackUntried(logger, p, true, p.ConsecutiveErrorsCount-1) // the queue counts one more
	default:
		w.queue.Done(p.Pod.UID)
	}
	w.queue.Activate(logger, map[string]*v1.Pod{"": pods[0]})
}
