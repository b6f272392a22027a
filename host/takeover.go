// SPDX-License-Identifier: Apache-2.0

package host

import (
	"sync/atomic"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"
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
	for _, pod := range append(w.queue.PodsInActiveQ(), w.queue.PodsInBackoffQ()...) {
		w.takeover.queued.Insert(pod.UID)
	}
}

// enterAgain says, once for each pod, whether a policy must be asked again before the first attempt.
func (w *way) enterAgain(pods []*v1.Pod) (again bool) {
	for _, pod := range pods {
		if w.takeover.queued.Has(pod.UID) {
			w.takeover.queued.Delete(pod.UID)
			again = again || len(w.cycles.Active.Load().Gates(nil, pod.Spec.SchedulerName, pod)) > 0
		}
	}
	return again
}
