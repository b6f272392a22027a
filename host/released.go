// SPDX-License-Identifier: Apache-2.0

package host

import (
	"math"
	"sync/atomic"
	"time"

	v1 "k8s.io/api/core/v1"
	resourceapi "k8s.io/api/resource/v1"
	fwk "k8s.io/kube-scheduler/framework"

	"github.com/berth-scheduler/berth/host/view"
)

// Until PreBind, only the scheduler's memory says that a device or a volume is taken. If its pod loses the node, no object
// changes, and pods that lack the device wait for five minutes. That is rare in kube-scheduler, where no pod waits in Permit.

// releaseDelay gathers the pods of a gang into one event, for which the queue goes through all pods that wait.
const releaseDelay = 100 * time.Millisecond

// releases says whether such an event is on its way.
type releases struct{ devices, volumes atomic.Bool }

// released wakes the pods that may lack what a pod had. Their attempts count: see vacated.go.
func (q *boundedQueue) released(pod *v1.Pod, p premises) {
	wake := func(coming *atomic.Bool, resource fwk.EventResource, unchanged any) { // hints of other plugins need an object
		if q.way.vacate(q.way.matching(pod), math.MaxInt32); coming.Swap(true) {
			return
		}
		time.AfterFunc(releaseDelay, func() {
			coming.Store(false)
			q.MoveAllToActiveOrBackoffQueue(q.way.world.Logger, fwk.ClusterEvent{Resource: resource, ActionType: fwk.Update}, unchanged, unchanged, nil)
		})
	}
	if hasDevices(q.way.world.Handle, pod) {
		wake(&q.releases.devices, fwk.ResourceSlice, &resourceapi.ResourceSlice{})
	}
	if p.unbound {
		wake(&q.releases.volumes, fwk.PersistentVolume, &v1.PersistentVolume{})
	}
}

// wakeIfClaimGone is called after PreBind. A claim that was deleted meanwhile has kept its devices until now, so its event was too early.
func (f *wrapped) wakeIfClaimGone(state fwk.CycleState, pod *v1.Pod) {
	if f.claims.tracker == nil || !f.cycles.HasPolicies() {
		return
	}
	for _, claim := range claimsIn(state) {
		now, err := f.claims.tracker.Get(claim.Namespace, claim.Name)
		if created := claim.ResourceVersion != ""; created && (err != nil || now.UID != claim.UID) {
			f.queue.released(pod, premises{})
			return
		}
	}
}

func hasDevices(h fwk.Handle, pod *v1.Pod) bool {
	dra := h.SharedDRAManager()
	if len(pod.Spec.ResourceClaims) > 0 || dra == nil {
		return dra != nil
	}
	for name, amount := range view.PodRequests(pod) {
		if needsDevices(name, amount, dra) {
			return true
		}
	}
	return false
}
