// SPDX-License-Identifier: Apache-2.0

package evictor

import (
	"iter"
	"sync"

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

// Quick gives one search of kube-scheduler's own preemption budgets that protect the same possible victims, but are quick to parse.
// Preemption parses each selector for each victim, in the time of the preemptor. [measured] One long budget and 300 pods took 51 seconds.
//
// A namespace beyond MaxLongEntries or MaxNodeChecks gets one budget that protects all its pods. Its owner gains no more
// by this than by one budget that allows nothing.
type Quick struct {
	// PerNode is for a lone pod's search, in which a gang is a possible victim on each of its nodes. Many short
	// selectors are then also too slow. [measured] 50 budgets and a gang of 900 took 31 seconds.
	PerNode bool

	members sync.Map // what coverage has found for members of groups
}

// Budgets is safe for concurrent use. It must get the same budgets each time.
func (q *Quick) Budgets(budgets []*policyv1.PodDisruptionBudget, victims iter.Seq[*v1.Pod]) (quick []*policyv1.PodDisruptionBudget) {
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
		same, ok := q.ofNamespace(budgets, pods[namespace])
		if !ok {
			same = []*policyv1.PodDisruptionBudget{{ObjectMeta: metav1.ObjectMeta{Namespace: namespace}, Spec: policyv1.PodDisruptionBudgetSpec{Selector: anyPod}}}
		}
		quick = append(quick, same...)
	}
	return quick
}

// ofNamespace replaces the long budgets, and the short ones if they are many. It is false beyond a limit.
func (q *Quick) ofNamespace(budgets []*policyv1.PodDisruptionBudget, pods []*v1.Pod) (quick []*policyv1.PodDisruptionBudget, ok bool) {
	entries, many := 0, q.PerNode && len(budgets)*len(pods) > fewChecks
	for _, b := range budgets {
		if isLong(b.Spec.Selector) {
			if entries += max(view.SelectorEntries(b.Spec.Selector, MaxLongEntries), shortEntries); entries > MaxLongEntries {
				return nil, false
			}
		}
	}
	if entries == 0 && !many {
		return budgets, true
	}
	covered, takes := make([][]bool, len(pods)), make([]int32, len(budgets))
	for p, pod := range pods {
		covered[p] = q.coverage(budgets, pod)
		for i, is := range covered[p] {
			if is {
				takes[i]++
			}
		}
	}
	for i, b := range budgets {
		switch {
		case !many && !isLong(b.Spec.Selector):
			quick = append(quick, b)
		case takes[i] <= b.Status.DisruptionsAllowed:
		case many && len(quick) == max(MaxNodeChecks/len(pods), fewBudgets):
			return nil, false
		default:
			quick = append(quick, byNames(b, pods, func(p int) bool { return covered[p][i] }))
		}
	}
	return quick, true
}

// coverage says which budgets of its namespace a pod's eviction takes from. [measured] To find that out for each
// node of a gang took 13 seconds with one long budget.
func (q *Quick) coverage(budgets []*policyv1.PodDisruptionBudget, pod *v1.Pod) []bool {
	if known, ok := q.members.Load(pod); ok {
		return known.([]bool)
	}
	covered := make([]bool, len(budgets))
	for i, b := range budgets {
		s := b.Spec.Selector
		covered[i] = s != nil && len(s.MatchLabels)+len(s.MatchExpressions) > 0 && covers(b, pod)
	}
	if q.PerNode && pod.Spec.SchedulingGroup != nil {
		q.members.Store(pod, covered)
	}
	return covered
}

// byNames selects all pods. It lists those that the budget doesn't cover as disrupted, and such pods take nothing from it.
func byNames(b *policyv1.PodDisruptionBudget, pods []*v1.Pod, covered func(int) bool) *policyv1.PodDisruptionBudget {
	named := *b
	named.Spec.Selector, named.Status.DisruptedPods = anyPod, map[string]metav1.Time{}
	for p, pod := range pods {
		if !covered(p) {
			named.Status.DisruptedPods[pod.Name] = metav1.Time{}
		}
	}
	return &named
}

func isLong(s *metav1.LabelSelector) bool {
	return view.SelectorEntries(s, shortEntries) > shortEntries || s.Size() > shortBytes
}
