// SPDX-License-Identifier: Apache-2.0

package host

import (
	"time"

	v1 "k8s.io/api/core/v1"
	schedulingv1beta1 "k8s.io/api/scheduling/v1beta1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/klog/v2"
	fwk "k8s.io/kube-scheduler/framework"

	"github.com/berth-scheduler/berth/host/pace"
	"github.com/berth-scheduler/berth/host/queue"
)

// For each member that comes, changes or goes, the queue checks the whole PodGroup under its lock. If the PodGroup
// is created last, the queue does this for one member after the other without a break. [measured: queue_group_vs_native]
//
// So a large group is gated while it enters, and checked once afterwards. Its members' changes have the same share of the time
// as a namespace's events. Beyond it the group is set aside: the queue is told that the PodGroup is gone, and then only lists its pods.

// largeGroup is the number of pods above which this applies. Their statuses are also written beside the attempts: see statuswrites.go.
const largeGroup = 32

// churn is the large groups that change. It is locked before the queue.
type churn struct {
	shares pace.Shares
	aside  sets.Set[fwk.EntityKey]
}

// AddPodGroup follows the same call of the scheduler's cache, as the update and the deletion do.
func (q *boundedQueue) AddPodGroup(logger klog.Logger, group *schedulingv1beta1.PodGroup) {
	defer q.churn.Unlock()
	q.enter(q.churn.Lock(), logger, group)
}

func (q *boundedQueue) UpdatePodGroup(logger klog.Logger, group *schedulingv1beta1.PodGroup) {
	defer q.churn.Unlock()
	if !q.churn.Lock().aside.Has(groupKey(group)) { // the queue would know the group again, and never move its pods
		q.SchedulingQueue.UpdatePodGroup(logger, group)
	}
}

func (q *boundedQueue) DeletePodGroup(logger klog.Logger, group *schedulingv1beta1.PodGroup) {
	q.churn.Lock() // or a group that returns now would stay
	defer q.churn.Unlock()
	q.SchedulingQueue.DeletePodGroup(logger, group)
}

func (q *boundedQueue) enter(c *churn, logger klog.Logger, group *schedulingv1beta1.PodGroup) {
	switch key, begun := groupKey(group), time.Now(); {
	case c.aside.Has(key):
	case q.groupIfLarge(key) == nil:
		q.SchedulingQueue.AddPodGroup(logger, group)
	case c.shares.Spent(key.Namespace):
		q.setAside(c, group)
	default:
		q.way.places.entering.Store(&key)
		q.SchedulingQueue.AddPodGroup(logger, group)
		q.way.places.entering.Store(nil)
		q.desk.ActivateEach([]*v1.Pod{{ // the queue finds a group through any member
			ObjectMeta: metav1.ObjectMeta{Namespace: key.Namespace},
			Spec:       v1.PodSpec{SchedulingGroup: &v1.PodSchedulingGroup{PodGroupName: &key.Name}},
		}})
		c.shares.TookSince(key.Namespace, begun)
	}
}

// memberChanged follows each call of the queue about a pod.
func (q *boundedQueue) memberChanged(pod *v1.Pod, begun time.Time) {
	if !queue.InGroup(pod) {
		return
	}
	took := time.Since(begun)
	group := q.groupIfLarge(fwk.PodGroupKey(pod.Namespace, *pod.Spec.SchedulingGroup.PodGroupName))
	if group == nil {
		return
	}
	c := q.churn.Lock()
	defer q.churn.Unlock()
	if _, queued := q.GetPodGroup(group.Name, group.Namespace, fwk.PodGroupKeyType); !queued { // as during its attempt
		return
	}
	if c.shares.Took(pod.Namespace, begun, took); c.shares.Spent(pod.Namespace) {
		q.setAside(c, group)
		q.way.tell([]*v1.Pod{pod}, "large pod groups of this namespace change very often")
	}
}

// setAside has a group return without its place in the queue and its back-off.
func (q *boundedQueue) setAside(c *churn, group *schedulingv1beta1.PodGroup) {
	key, logger := groupKey(group), q.way.world.Logger
	q.SchedulingQueue.DeletePodGroup(logger, group)
	c.aside.Insert(key)
	q.desk.After(groupRest, func() {
		c := q.churn.Lock()
		defer q.churn.Unlock()
		c.aside.Delete(key)
		if now, err := q.groups.PodGroups().Get(key.Namespace, key.Name); err == nil {
			q.enter(c, logger, now)
		}
	})
}

// groupIfLarge is nil without policies. It also is in a group of groups, whose other parts would be tried without this one.
func (q *boundedQueue) groupIfLarge(key fwk.EntityKey) *schedulingv1beta1.PodGroup {
	if q.groups == nil || !q.way.cycles.HasPolicies() {
		return nil
	}
	if state, err := q.groups.PodGroupStates().Get(key.Namespace, key.Name); err != nil || state.AllPodsCount() <= largeGroup {
		return nil
	}
	if group, err := q.groups.PodGroups().Get(key.Namespace, key.Name); err == nil && group.Spec.ParentCompositePodGroupName == nil {
		return group
	}
	return nil
}

func groupKey(group *schedulingv1beta1.PodGroup) fwk.EntityKey {
	return fwk.PodGroupKey(group.Namespace, group.Name)
}
