// SPDX-License-Identifier: Apache-2.0

package queue

import (
	v1 "k8s.io/api/core/v1"
	utilfeature "k8s.io/apiserver/pkg/util/feature"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/features"
)

// inGroup says whether the queue holds a pod together with the others of its group.
func inGroup(pod *v1.Pod) bool {
	g := pod.Spec.SchedulingGroup
	return g != nil && g.PodGroupName != nil && utilfeature.DefaultFeatureGate.Enabled(features.GenericWorkload)
}

// entity names what the queue moves as one: the pod, or the outermost group that it is in. Each
// time, the queue has all of its pods pass PreEnqueue.
func (d *Desk) entity(pod *v1.Pod) fwk.EntityKey {
	if !inGroup(pod) {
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

// onePerGroup leaves one of the pods of each group that were turned down. Others may have come
// during the group's attempt, and then don't stand for it.
func (d *Desk) onePerGroup(pods []*v1.Pod) (list []*v1.Pod) {
	seen := map[fwk.EntityKey]bool{}
	for _, p := range pods {
		if inGroup(p) && d.Rejections.waiting(p.UID) != nil {
			group := d.entity(p)
			if seen[group] {
				continue
			}
			seen[group] = true
		}
		list = append(list, p)
	}
	return list
}

func splitGrouped(pods []*v1.Pod) (single, grouped []*v1.Pod) {
	for _, p := range pods {
		if inGroup(p) {
			grouped = append(grouped, p)
		} else {
			single = append(single, p)
		}
	}
	return single, grouped
}

// activateGroups takes the queue's lock for one group at a time. A group that stays gated isn't
// activated again for its other pods.
func (d *Desk) activateGroups(pods []*v1.Pod) {
	seen := map[fwk.EntityKey]bool{}
	for _, p := range pods {
		if group := d.entity(p); !seen[group] || !d.Rejections.GatesGroupOf(p) {
			seen[group] = true
			d.letIn(p)
		}
	}
}
