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

	fewChecks = 512 // with short selectors, these take at most about 10 ms
)

// anyPod is quick to parse. kube-scheduler's preemption takes an empty selector for none.
var anyPod = &metav1.LabelSelector{MatchExpressions: []metav1.LabelSelectorRequirement{{Key: "no-pod-has-this-label", Operator: metav1.LabelSelectorOpDoesNotExist}}}

// Quick gives kube-scheduler's own preemption budgets that protect the same possible victims, but are quick to parse. Preemption
// parses each selector for each victim, in the time of the preemptor. [measured] One long budget and 300 pods took 51 seconds.
//
// A lone pod's search does so perNode, and a gang is a possible victim on each of its nodes. There, many short
// selectors are also too slow. [measured] 50 budgets and a gang of 900 took 31 seconds.
//
// A namespace beyond MaxLongEntries or MaxNodeChecks gets one budget that protects all its pods. Its owner gains no more
// by this than by one budget that allows nothing.
func Quick(budgets []*policyv1.PodDisruptionBudget, victims iter.Seq[*v1.Pod], perNode bool) (quick []*policyv1.PodDisruptionBudget) {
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
		same, ok := quickOfNamespace(budgets, pods[namespace], perNode && len(budgets)*len(pods[namespace]) > fewChecks)
		if !ok {
			same = []*policyv1.PodDisruptionBudget{{ObjectMeta: metav1.ObjectMeta{Namespace: namespace}, Spec: policyv1.PodDisruptionBudgetSpec{Selector: anyPod}}}
		}
		quick = append(quick, same...)
	}
	return quick
}

// quickOfNamespace replaces the long budgets, or with many all of them. It is false beyond a limit.
func quickOfNamespace(budgets []*policyv1.PodDisruptionBudget, pods []*v1.Pod, many bool) (quick []*policyv1.PodDisruptionBudget, ok bool) {
	entries := 0
	for _, b := range budgets {
		if isLong(b.Spec.Selector) {
			if entries += max(view.SelectorEntries(b.Spec.Selector, MaxLongEntries), shortEntries); entries > MaxLongEntries {
				return nil, false
			}
		}
	}
	for _, b := range budgets {
		switch {
		case !many && !isLong(b.Spec.Selector):
			quick = append(quick, b)
		case !breakable(b, pods):
		case many && len(quick) == max(MaxNodeChecks/len(pods), fewBudgets):
			return nil, false
		default:
			quick = append(quick, byNames(b, pods))
		}
	}
	return quick, true
}

// breakable says whether a budget covers more of the pods than it allows to be evicted.
func breakable(b *policyv1.PodDisruptionBudget, pods []*v1.Pod) bool {
	if b.Spec.Selector.Size() == 0 {
		return false
	}
	left := b.Status.DisruptionsAllowed
	for i := 0; i < len(pods) && left >= 0; i++ {
		if covers(b, pods[i]) {
			left--
		}
	}
	return left < 0
}

// byNames selects all pods. It lists those that the budget doesn't cover as disrupted, and such pods take nothing from it.
func byNames(b *policyv1.PodDisruptionBudget, pods []*v1.Pod) *policyv1.PodDisruptionBudget {
	named := *b
	named.Spec.Selector, named.Status.DisruptedPods = anyPod, map[string]metav1.Time{}
	for _, pod := range pods {
		if !covers(b, pod) {
			named.Status.DisruptedPods[pod.Name] = metav1.Time{}
		}
	}
	return &named
}

func isLong(s *metav1.LabelSelector) bool {
	return view.SelectorEntries(s, shortEntries) > shortEntries || s.Size() > shortBytes
}
