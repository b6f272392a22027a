// SPDX-License-Identifier: Apache-2.0

package host

import (
	"cmp"
	"slices"

	v1 "k8s.io/api/core/v1"
	schedulingv1alpha3 "k8s.io/api/scheduling/v1alpha3"
	schedulingv1beta1 "k8s.io/api/scheduling/v1beta1"
	"k8s.io/apimachinery/pkg/types"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/framework/plugins/helper"
	"k8s.io/kubernetes/pkg/scheduler/framework/preemption"

	"github.com/berth-scheduler/berth/host/evictor"
)

// withGroups adds the pods that must go with victims, as DefaultPreemption does. They are added
// to asked, with what was asked about the victims of their group.
func withGroups(handle fwk.Handle, list []evictor.Victim, asked map[types.UID]leave) []evictor.Victim {
	groups, named := map[fwk.EntityKey]leave{}, len(list)
	for _, v := range list {
		if key, ok := wholeGroup(handle, v.Pod); ok {
			g, l := groups[key], asked[v.Pod.UID]
			groups[key] = leave{g.violate || l.violate, g.reclaim || l.reclaim}
		}
	}
	for key, l := range groups {
		for state, err := range helper.GetPodGroupStates(handle.SnapshotSharedLister(), key) {
			if err != nil {
				continue // a gap in the hierarchy, which protects nobody
			}
			for _, pod := range state.ScheduledPods() {
				if _, known := asked[pod.UID]; !known {
					asked[pod.UID] = l
					list = append(list, evictor.Victim{Pod: pod, Node: pod.Spec.NodeName})
				}
			}
		}
	}
	// A refusal names the same pod each time.
	slices.SortFunc(list[named:], func(a, b evictor.Victim) int { return cmp.Compare(a.Pod.UID, b.Pod.UID) })
	return list
}

// wholeGroup is the highest group above a pod that has disruptionMode All. The snapshot has no
// groups of a kind whose feature gate is off.
func wholeGroup(handle fwk.Handle, pod *v1.Pod) (highest fwk.EntityKey, found bool) {
	in := pod.Spec.SchedulingGroup
	if in == nil || in.PodGroupName == nil {
		return highest, false
	}
	s := handle.SnapshotSharedLister()
	preemption.TraverseHierarchyUp(pod.Namespace, fwk.PodGroupKey(pod.Namespace, *in.PodGroupName), s.PodGroups(), s.CompositePodGroups(),
		func(key fwk.EntityKey, g *schedulingv1beta1.PodGroup, c *schedulingv1alpha3.CompositePodGroup) (stop bool) {
			if g != nil && g.Spec.DisruptionMode != nil && g.Spec.DisruptionMode.All != nil ||
				c != nil && c.Spec.DisruptionMode != nil && c.Spec.DisruptionMode.All != nil {
				highest, found = key, true
			}
			return false
		})
	return highest, found
}
