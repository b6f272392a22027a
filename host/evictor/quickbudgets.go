// SPDX-License-Identifier: Apache-2.0

package evictor

import (
	"iter"

	v1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/berth-scheduler/berth/host/view"
)

const (
	// MaxLongEntries is how many entries the long selectors of one namespace's budgets may have together.
	MaxLongEntries = 2048

	// A selector with more entries or bytes is long. It counts as at least shortEntries.
	shortEntries = 8
	shortBytes   = 256

	// MaxNodeChecks is a namespace's possible victims of one node times the budgets that they could break. It may always have fewBudgets.
	MaxNodeChecks = 8192
	fewBudgets    = 8
)

// anyPod is quick to parse. kube-scheduler's preemption takes an empty selector for none.
var anyPod = &metav1.LabelSelector{MatchExpressions: []metav1.LabelSelectorRequirement{{Key: "no-pod-has-this-label", Operator: metav1.LabelSelectorOpDoesNotExist}}}

// Quick gives kube-scheduler's own preemption budgets that protect the same possible victims, but are few and quick to parse. That parses
// each selector for each of them, in the time of the preemptor. [measured] One long budget and 300 pods took 51 seconds.
// 50 short ones took 31 seconds with a gang of 900, which is a possible victim on each of its nodes.
//
// A namespace gets one budget that protects all its pods if it is beyond MaxLongEntries, or needs more than mostChecks.
// Its owner gains no more by this than by one budget that allows nothing.
func Quick(budgets []*policyv1.PodDisruptionBudget, victims iter.Seq[*v1.Pod], mostChecks int) (quick []*policyv1.PodDisruptionBudget) {
	if len(budgets) == 0 {
		return nil
	}
	pods, own := map[string][]*v1.Pod{}, map[string][]*policyv1.PodDisruptionBudget{}
	for pod := range victims {
		pods[pod.Namespace] = append(pods[pod.Namespace], pod)
	}
	for _, b := range budgets {
		if pods[b.Namespace] != nil {
			own[b.Namespace] = append(own[b.Namespace], b)
		}
	}
	for namespace, budgets := range own {
		named, ok := breakable(budgets, pods[namespace], max(mostChecks/len(pods[namespace]), fewBudgets))
		if !ok {
			named = []*policyv1.PodDisruptionBudget{{ObjectMeta: metav1.ObjectMeta{Namespace: namespace}, Spec: policyv1.PodDisruptionBudgetSpec{Selector: anyPod}}}
		}
		quick = append(quick, named...)
	}
	return quick
}

// breakable are those of a namespace's budgets that don't allow to evict all the pods. It is false if they are too many or too long.
func breakable(budgets []*policyv1.PodDisruptionBudget, pods []*v1.Pod, most int) (named []*policyv1.PodDisruptionBudget, ok bool) {
	entries := 0
	for _, b := range budgets {
		if isLong(b.Spec.Selector) {
			if entries += max(view.SelectorEntries(b.Spec.Selector, MaxLongEntries), shortEntries); entries > MaxLongEntries {
				return nil, false
			}
		}
	}
	covered := make([]bool, len(pods))
	for _, b := range budgets {
		if b.Spec.Selector.Size() == 0 {
			continue
		}
		left := b.Status.DisruptionsAllowed
		for i, pod := range pods {
			if covered[i] = covers(b, pod); covered[i] {
				left--
			}
		}
		if left >= 0 {
			continue
		}
		if len(named) == most {
			return nil, false
		}
		named = append(named, byNames(b, pods, covered))
	}
	return named, true
}

// byNames selects all pods. It lists those that the budget doesn't cover as disrupted, and such pods take nothing from it.
func byNames(b *policyv1.PodDisruptionBudget, pods []*v1.Pod, covered []bool) *policyv1.PodDisruptionBudget {
	named := *b
	named.Spec.Selector, named.Status.DisruptedPods = anyPod, map[string]metav1.Time{}
	for i, pod := range pods {
		if !covered[i] {
			named.Status.DisruptedPods[pod.Name] = metav1.Time{}
		}
	}
	return &named
}

func isLong(s *metav1.LabelSelector) bool {
	return view.SelectorEntries(s, shortEntries) > shortEntries || s.Size() > shortBytes
}
