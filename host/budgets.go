// SPDX-License-Identifier: Apache-2.0

package host

import (
	"iter"

	v1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	"k8s.io/apimachinery/pkg/labels"
	policylisters "k8s.io/client-go/listers/policy/v1"
	corehelpers "k8s.io/component-helpers/scheduling/corev1"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/framework/preemption"
	schedutil "k8s.io/kubernetes/pkg/scheduler/util"

	"github.com/berth-scheduler/berth/host/evictor"
)

// lowerPods are those that a lone pod may evict from a node.
func lowerPods(pod *v1.Pod, victims []*preemption.DomainVictim) iter.Seq[*v1.Pod] {
	return func(yield func(*v1.Pod) bool) {
		for _, v := range victims {
			for _, member := range v.Pods() {
				if v.Priority() < corehelpers.PodPriority(pod) && !yield(member.GetPod()) {
					return
				}
			}
		}
	}
}

// groupBudgets gives the budgets of evictor.Quick to the search of a pod group, which lists the budgets before it takes any pod off its node.
type groupBudgets struct {
	policylisters.PodDisruptionBudgetLister
	search *searchHandle
}

func (l groupBudgets) List(selector labels.Selector) ([]*policyv1.PodDisruptionBudget, error) {
	budgets, err := l.PodDisruptionBudgetLister.List(selector)
	if err != nil || l.search.snapshot == nil {
		return budgets, err
	}
	nodes, err := l.search.snapshot.NodeInfos().List()
	priority := priorityOf(l.search.group)
	return new(evictor.Quick).Budgets(budgets, func(yield func(*v1.Pod) bool) {
		for _, ni := range nodes {
			for _, info := range ni.GetPods() {
				pod := info.GetPod() // a member has the priority of its group
				if (pod.Spec.SchedulingGroup != nil || corehelpers.PodPriority(pod) < priority) && !yield(pod) {
					return
				}
			}
		}
	}), err
}

func priorityOf(group fwk.PodGroupInfo) int32 {
	if composite := group.GetCompositePodGroup(); composite != nil {
		return schedutil.CompositePodGroupPriority(composite)
	}
	return schedutil.PodGroupPriority(group.GetPodGroup())
}
