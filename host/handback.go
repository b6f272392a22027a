// SPDX-License-Identifier: Apache-2.0

package host

import (
	"slices"
	"sync/atomic"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/cache"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/klog/v2"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/framework"

	"github.com/berth-scheduler/berth/host/index"
	"github.com/berth-scheduler/berth/host/queue"
)

// places keeps the place in the queue, which is a timestamp, for what is handed back without an attempt. At the end of
// the queue it would follow the pods that have just used up the namespace's time, and give way in every round.
//
// The queue stamps a pod anew, so the old time is put back in PreEnqueue: there the queue is locked, the back-off is
// fixed and the pod is in no heap. A group keeps its time only without a back-off, so it is gated instead.
type places struct {
	returning atomic.Pointer[place]
	entering  atomic.Pointer[fwk.EntityKey] // a large group: see churn.go
	resting   *cache.Expiring               // UIDs of the pods of groups
	failures  *cache.Expiring               // by group: what its back-off grows with, which the queue resets then
}

type place struct {
	uid   types.UID
	pod   *framework.QueuedPodInfo
	since time.Time
}

const (
	groupRest    = time.Second // as the scheduler's default back-off
	failuresKept = 5 * time.Minute
)

// Of a namespace's pods in a row, the first keptPlaces keep their places. They are handed back again and again
// while others wait, so the back-off doubles after each samePace pods, up to a few times.
const (
	keptPlaces = 8192
	samePace   = 1024
	doublings  = 3
)

// preEnqueue comes first in each plugin's PreEnqueue, since the queue calls these in any order.
func (p *places) preEnqueue(pod *v1.Pod) *fwk.Status {
	if old := p.returning.Load(); old != nil && old.uid == pod.UID {
		old.pod.Timestamp = old.since
	}
	if p.rests(pod) {
		return fwk.NewStatus(fwk.UnschedulableAndUnresolvable, "other pods go first")
	}
	return nil
}

// rest gates the members for longer than d, so that there is no gap until endRest ends or renews the rest.
func (p *places) rest(members []*v1.Pod, d time.Duration) {
	for _, pod := range members {
		p.resting.Set(pod.UID, nil, d+groupRest)
	}
}

func (p *places) rests(pod *v1.Pod) bool {
	if !queue.InGroup(pod) {
		return false
	}
	if group := p.entering.Load(); group != nil && *group == fwk.PodGroupKey(pod.Namespace, *pod.Spec.SchedulingGroup.PodGroupName) {
		return true
	}
	_, rests := p.resting.Get(pod.UID)
	return rests
}

// returned gives a group that has rested its failures back.
func (p *places) returned(group *framework.QueuedPodGroupInfo) {
	key := group.GetKey()
	if n, known := p.failures.Get(key); known {
		group.UnschedulableCount = n.(int)
		p.failures.Delete(key)
	}
}

// handBack has a pod or a group return soon, without any event. It keeps its nomination and its status.
// ahead is how many pods of its namespace were handed back just before.
func (w *way) handBack(logger klog.Logger, entity framework.QueuedEntityInfo, ahead int) {
	keepPlace, slower := ahead < keptPlaces, min(ahead/samePace, doublings)
	var pending []*v1.Pod
	entity.ForEachPodInfo(func(p *framework.QueuedPodInfo) bool {
		if !w.refresh(p) {
			w.queue.Done(p.Pod.UID)
			return true
		}
		pending = append(pending, p.Pod)
		w.desk.Rejections.BacksOff(p.Pod)
		w.putBackUntried(logger, p, keepPlace, slower)
		return true
	})
	if group, ok := entity.(*framework.QueuedPodGroupInfo); ok {
		w.handBackGroup(logger, group, pending, keepPlace, slower)
	}
}

func (w *way) putBackUntried(logger klog.Logger, p *framework.QueuedPodInfo, keepPlace bool, earlierErrors int) {
	untried(&p.QueueingParams, earlierErrors)
	if keepPlace {
		w.keys.keep(p.Pod, true)
		w.places.returning.Store(&place{p.Pod.UID, p, p.Timestamp})
		defer w.places.returning.Store(nil)
	}
	if err := w.putBack(logger, p, w.queue.SchedulingCycle()); err != nil {
		utilruntime.HandleErrorWithLogger(logger, err, "Let other pods go first")
	}
}

// putBack returns a pod to the queue, unless it is gone or bound. Its callers have checked that, but then parsed the pod,
// for as long as its owner likes. The queue ignores a deletion meanwhile, and behind a gate the pod would stay for ever.
// So would a terminating member: an update may have added it already, and its end removes only one copy.
func (w *way) putBack(logger klog.Logger, pod *framework.QueuedPodInfo, cycle int64) error {
	w.putBacks.RLock()
	defer w.putBacks.RUnlock()
	if w.cycles.HasPolicies() {
		if now := w.stillQueued(pod.Pod); now == nil || deleted(now) && queue.InGroup(now) {
			w.queue.Done(pod.Pod.UID)
			return nil
		}
	}
	return w.queue.AddUnschedulablePodIfNotPresent(logger, pod, cycle)
}

func (w *way) handBackGroup(logger klog.Logger, group *framework.QueuedPodGroupInfo, pods []*v1.Pod, keepPlace bool, slower int) {
	outcome := fwk.Error
	ungated := slices.ContainsFunc(pods, w.places.rests) // its profile has none of our plugins in PreEnqueue
	if keepPlace && len(pods) > 0 && !ungated {
		outcome = fwk.Success
		w.places.rest(pods, groupRest<<slower)
		w.places.failures.Set(group.GetKey(), group.UnschedulableCount, failuresKept)
		defer w.endRest(pods, groupRest<<slower)
	}
	untried(&group.QueueingParams, slower)
	if err := w.queue.AddAttemptedPodGroupIfNeeded(logger, group, w.queue.SchedulingCycle(), fwk.NewStatus(outcome)); err != nil {
		utilruntime.HandleErrorWithLogger(logger, err, "Let other pods go first")
	}
}

// endRest ends the rest of a group, which goes on while statuses of its pods are to be written. It would only be handed
// back again, and all its pods be checked twice under the queue's lock.
func (w *way) endRest(pods []*v1.Pod, after time.Duration) {
	time.AfterFunc(after, func() {
		if slices.ContainsFunc(pods, w.writes.has) {
			pods = append(pods[:1], slices.DeleteFunc(pods[1:], func(pod *v1.Pod) bool { return w.current(pod) == nil })...) // for their memory
			w.places.rest(pods, groupRest)
			w.endRest(pods, groupRest)
			return
		}
		for _, pod := range pods {
			w.places.resting.Delete(pod.UID)
		}
		w.desk.LineUp(pods[0]) // which also finds the group if this pod is deleted
	})
}

// untried makes it look like an error, after which the queue waits for no event. Each earlier one doubles the back-off.
func untried(p *framework.QueueingParams, earlier int) {
	p.Attempts, p.ConsecutiveErrorsCount, p.UnschedulablePlugins, p.PendingPlugins = p.Attempts-1, earlier, sets.New[string](), sets.New[string]()
}

// refresh brings a pod up to date, and says whether it is still pending. The queue ignores what happens to a pod that it has handed out.
func (w *way) refresh(p *framework.QueuedPodInfo) bool {
	pod := w.stillQueued(p.Pod)
	if pod == nil {
		return false
	}
	if pod.ResourceVersion != p.Pod.ResourceVersion {
		p.PodInfo, _ = framework.NewPodInfo(pod) // the failure handler may still read the old one; its attempt reports what is wrong
		p.PodSignature = nil
	}
	return true
}

func (w *way) current(pod *v1.Pod) *v1.Pod {
	return index.Current(w.world.Handle.SharedInformerFactory().Core().V1().Pods().Lister(), pod)
}

// pending is a pod as it is now, nil if it is gone or bound.
func (w *way) pending(pod *v1.Pod) *v1.Pod {
	if now := w.current(pod); now != nil && now.Spec.NodeName == "" {
		return now
	}
	return nil
}

// stillQueued is like pending for a pod of the queue, which may also have a node and wait for a resize.
func (w *way) stillQueued(pod *v1.Pod) *v1.Pod {
	if now := w.current(pod); now != nil && now.Spec.NodeName == pod.Spec.NodeName {
		return now
	}
	return nil
}
