// SPDX-License-Identifier: Apache-2.0

package queue

import (
	v1 "k8s.io/api/core/v1"
	utilfeature "k8s.io/apiserver/pkg/util/feature"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/features"
)

// InGroup says whether the queue holds a pod together with the others of its group.
func InGroup(pod *v1.Pod) bool {
	g := pod.Spec.SchedulingGroup
	return g != nil && g.PodGroupName != nil && utilfeature.DefaultFeatureGate.Enabled(features.GenericWorkload)
}

// entity names what the queue moves as one: the pod, or the outermost group that it is in. Each
// time, the queue has all of its pods pass PreEnqueue.
func (d *Desk) entity(pod *v1.Pod) fwk.EntityKey {
	if !InGroup(pod) {
		return fwk.EntityKey{Name: string(pod.UID)}
	}
	group := fwk.PodGroupKey(pod.Namespace, *pod.Spec.SchedulingGroup.PodGroupName)
	if utilfeature.DefaultFeatureGate.Enabled(features.CompositePodGroup) {
		if root, ok, _ := d.world.Handle.PodGroupManager().GetRootKeyForGroup(group); ok { // else it isn't queued
			return root
		}
	}
	return group
}

// onePerGroup leaves one pod of each group: a group that stays gated would else pass PreEnqueue as
// often as it has pods.
func (d *Desk) onePerGroup(pods []*v1.Pod) (list []*v1.Pod) {
	places := map[fwk.EntityKey]int{}
	for _, p := range pods {
		if !InGroup(p) {
			list = append(list, p)
			continue
		}
		group := d.entity(p)
		if at, seen := places[group]; !seen {
			places[group], list = len(list), append(list, p)
		} else if d.standsFor(p, list[at]) {
			list[at] = p
		}
	}
	return list
}

// standsFor says whether a pod stands for its group better than another. The queue ignores one that came during
// the group's attempt. That is not true of a pod that was turned down, and least likely of the oldest.
func (d *Desk) standsFor(pod, other *v1.Pod) bool {
	return d.Rejections.waiting(other.UID) == nil &&
		(d.Rejections.waiting(pod.UID) != nil || pod.CreationTimestamp.Before(&other.CreationTimestamp))
}

func splitGrouped(pods []*v1.Pod) (single, grouped []*v1.Pod) {
	for _, p := range pods {
		if InGroup(p) {
			grouped = append(grouped, p)
		} else {
			single = append(single, p)
		}
	}
	return single, grouped
}

// ActivateEach activates pods, and takes the queue's lock for one pod or group at a time.
func (d *Desk) ActivateEach(pods []*v1.Pod) { d.activateEach(d.onePerGroup(pods)) }

// activateEach is ActivateEach for a list that has one pod of each group.
func (d *Desk) activateEach(pods []*v1.Pod) {
	for _, p := range pods {
		d.letIn(p)
	}
}
