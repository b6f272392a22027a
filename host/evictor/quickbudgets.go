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
)

// anyPod is quick to parse. kube-scheduler's preemption takes an empty selector for none.
var anyPod = &metav1.LabelSelector{MatchExpressions: []metav1.LabelSelectorRequirement{{Key: "no-pod-has-this-label", Operator: metav1.LabelSelectorOpDoesNotExist}}}

// Quick gives kube-scheduler's own preemption budgets that protect the same possible victims, but have no long selectors. That parses
// each selector for each of them, in the time of the preemptor. [measured] One budget and 300 pods took 51 seconds.
//
// The budgets of a namespace beyond MaxLongEntries protect all its pods. Their owner gains no more by this than
// by one budget that allows nothing.
func Quick(budgets []*policyv1.PodDisruptionBudget, victims iter.Seq[*v1.Pod]) (quick []*policyv1.PodDisruptionBudget) {
	if len(budgets) == 0 {
		return nil
	}
	pods := map[string][]*v1.Pod{}
	for pod := range victims {
		pods[pod.Namespace] = append(pods[pod.Namespace], pod)
	}
	if len(pods) == 0 {
		return nil
	}
	entries := map[string]int{}
	for _, b := range budgets {
		if pods[b.Namespace] == nil || entries[b.Namespace] > MaxLongEntries || !isLong(b.Spec.Selector) {
			continue
		}
		if entries[b.Namespace] += max(view.SelectorEntries(b.Spec.Selector, MaxLongEntries), shortEntries); entries[b.Namespace] > MaxLongEntries {
			quick = append(quick, &policyv1.PodDisruptionBudget{ObjectMeta: metav1.ObjectMeta{Namespace: b.Namespace}, Spec: policyv1.PodDisruptionBudgetSpec{Selector: anyPod}})
		}
	}
	if len(entries) == 0 { // kube-scheduler parses no selector of a namespace without victims
		return budgets
	}
	for _, b := range budgets {
		switch {
		case pods[b.Namespace] == nil || entries[b.Namespace] > MaxLongEntries:
		case isLong(b.Spec.Selector):
			quick = append(quick, byNames(b, pods[b.Namespace]))
		default:
			quick = append(quick, b)
		}
	}
	return quick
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
