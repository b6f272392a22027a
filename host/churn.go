// SPDX-License-Identifier: Apache-2.0

package host

import (
	"time"

	v1 "k8s.io/api/core/v1"
	schedulingv1beta1 "k8s.io/api/scheduling/v1beta1"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/klog/v2"
	fwk "k8s.io/kube-scheduler/framework"

	"github.com/berth-scheduler/berth/host/pace"
	"github.com/berth-scheduler/berth/host/queue"
)

// For each member that comes, changes or goes, the queue checks the whole PodGroup under its lock. If the PodGroup
// is created last, the queue does this for one member after the other without a break. [measured: queue_group_vs_native]
//
// So a large group is gated while it enters, and checked once afterwards. The changes of a namespace's groups have the same share
// of the time as its events. Beyond it a group that changes is set aside: the queue is told that the PodGroup is gone, and then only lists its pods.

// largeGroup is the number of pods above which a group is large: here, and in statuswrites.go.
const largeGroup = 32

const (
	ordinaryChange = 200 * time.Microsecond // doesn't count: a lone pod may take as long
	mostPerCheck   = 500 * time.Microsecond // counts. More is a wait for the lock, which somebody else has caused.
)

// churn is the groups that change. It is locked before the queue.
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
	key, begun := groupKey(group), time.Now()
	switch limited, pods := q.limitedGroup(key); {
	case c.aside.Has(key):
	case limited == nil:
		q.SchedulingQueue.AddPodGroup(logger, group)
	case c.shares.Spent(key.Namespace):
		q.setAside(c, group)
	case pods <= largeGroup:
		q.SchedulingQueue.AddPodGroup(logger, group)
		c.charge(key.Namespace, pods*(pods+1)/2, begun, time.Since(begun))
	default:
		q.way.places.entering.Store(&key)
		q.SchedulingQueue.AddPodGroup(logger, group)
		q.way.places.entering.Store(nil)
		q.desk.ActivateEach([]*v1.Pod{{ // the queue finds a group through any member
			Namespace: key.Namespace,
			Spec:      v1.PodSpec{SchedulingGroup: &v1.PodSchedulingGroup{PodGroupName: &key.Name}},
		}})
		c.charge(key.Namespace, pods*(pods+1)/2, begun, time.Since(begun)) // as many, if its profile doesn't have our gate
	}
}

// charge is for a call that checks members at most so many times.
func (c *churn) charge(namespace string, checks int, begun time.Time, took time.Duration) {
	if took = min(took-ordinaryChange, time.Duration(checks)*mostPerCheck); took > 0 {
		c.shares.Took(namespace, begun, took)
	}
}

// memberChanged follows each call of the queue about a pod.
func (q *boundedQueue) memberChanged(pod *v1.Pod, begun time.Time) {
	took := time.Since(begun)
	if took <= ordinaryChange || !queue.InGroup(pod) {
		return
	}
	group, pods := q.limitedGroup(fwk.PodGroupKey(pod.Namespace, *pod.Spec.SchedulingGroup.PodGroupName))
	if group == nil {
		return
	}
	c := q.churn.Lock()
	defer q.churn.Unlock()
	if _, queued := q.GetPodGroup(group.Name, group.Namespace, fwk.PodGroupKeyType); !queued { // as during its attempt
		return
	}
	if c.charge(pod.Namespace, pods, begun, took); c.shares.Spent(pod.Namespace) {
		q.setAside(c, group)
		q.way.tell([]*v1.Pod{pod}, "pod groups of this namespace change very often")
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

// limitedGroup is nil without policies. It also is in a group of groups, whose other parts would be tried without this one.
func (q *boundedQueue) limitedGroup(key fwk.EntityKey) (_ *schedulingv1beta1.PodGroup, pods int) {
	if q.groups == nil || !q.way.cycles.HasPolicies() {
		return nil, 0
	}
	group, err := q.groups.PodGroups().Get(key.Namespace, key.Name)
	if err != nil || group.Spec.ParentCompositePodGroupName != nil {
		return nil, 0
	}
	state, err := q.groups.PodGroupStates().Get(key.Namespace, key.Name)
	if err != nil {
		return nil, 0
	}
	return group, state.AllPodsCount()
}

func groupKey(group *schedulingv1beta1.PodGroup) fwk.EntityKey {
	return fwk.PodGroupKey(group.Namespace, group.Name)
}
