// SPDX-License-Identifier: Apache-2.0

package host

import (
	"sync/atomic"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/klog/v2"
	"k8s.io/kubernetes/pkg/scheduler/framework"
)

// takeover has the pods that a standby let into its queue. It makes no attempts, so they passed
// pre_enqueue at any time since its start, and maybe before the policy existed.
type takeover struct {
	due    atomic.Bool         // the next attempt is the first of a new leader
	queued sets.Set[types.UID] // only for the goroutine that makes attempts
}

// noteTakeover comes before each attempt.
func (w *way) noteTakeover() {
	if !w.takeover.due.Swap(false) {
		return
	}
	w.takeover.queued = sets.New[types.UID]()
	for _, pod := range w.queue.PodsInActiveQ() { // without attempts, none backs off
		w.takeover.queued.Insert(pod.UID)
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
func (w *way) enterAgain(logger klog.Logger, entity framework.QueuedEntityInfo, pods []*v1.Pod) {
	w.handBack(logger, entity, 0)
	if _, lone := entity.(*framework.QueuedPodInfo); lone {
		w.desk.Rejections.Clear(pods[0]) // or it would back off after a late answer
	}
	w.queue.Activate(logger, map[string]*v1.Pod{"": pods[0]})
}
