// SPDX-License-Identifier: Apache-2.0

package evictor

import (
	"iter"
	"slices"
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
			same = []*policyv1.PodDisruptionBudget{{Namespace: namespace, Spec: policyv1.PodDisruptionBudgetSpec{Selector: anyPod}}}
		}
		quick = append(quick, same...)
	}
	return quick
}

// ofNamespace leaves budgets as they are if that is quick. Else it drops those that the pods can't break, and replaces
// the others by names if they are long or parsed for each node. It is false beyond a limit.
func (q *Quick) ofNamespace(budgets []*policyv1.PodDisruptionBudget, pods []*v1.Pod) (quick []*policyv1.PodDisruptionBudget, ok bool) {
	entries := 0
	for _, b := range budgets {
		if isLong(b.Spec.Selector) {
			if entries += max(view.SelectorEntries(b.Spec.Selector, MaxLongEntries), shortEntries); entries > MaxLongEntries {
				return nil, false
			}
		}
	}
	if entries == 0 && len(budgets)*len(pods) <= fewChecks && !slices.ContainsFunc(pods, q.returns) {
		return budgets, true
	}
	takes := make([]int32, len(budgets))
	for _, pod := range pods {
		covered := q.coverage(budgets, pod)
		for i := range budgets {
			if covered(i) {
				takes[i]++
			}
		}
	}
	for i, b := range budgets {
		switch {
		case takes[i] <= b.Status.DisruptionsAllowed:
		case !q.PerNode && !isLong(b.Spec.Selector): // each would need the names of all pods in the cluster
			quick = append(quick, b)
		case q.PerNode && len(quick) == max(MaxNodeChecks/len(pods), fewBudgets):
			return nil, false
		default:
			quick = append(quick, byNames(b, pods, func(pod *v1.Pod) bool { return q.coverage(budgets, pod)(i) }))
		}
	}
	return quick, true
}

// returns says whether a pod may be a victim again, on another node.
func (q *Quick) returns(pod *v1.Pod) bool { return q.PerNode && pod.Spec.SchedulingGroup != nil }

// coverage says which budgets of its namespace a pod's eviction takes from, by their index. [measured] To find that
// out for each node of a gang took 13 seconds with one long budget.
func (q *Quick) coverage(budgets []*policyv1.PodDisruptionBudget, pod *v1.Pod) func(int) bool {
	covered := func(i int) bool {
		return view.SelectorEntries(budgets[i].Spec.Selector, 0) > 0 && covers(budgets[i], pod)
	}
	if !q.returns(pod) {
		return covered
	}
	known, ok := q.members.Load(pod)
	if !ok {
		all := make([]bool, len(budgets))
		for i := range all {
			all[i] = covered(i)
		}
		known, _ = q.members.LoadOrStore(pod, func(i int) bool { return all[i] })
	}
	return known.(func(int) bool)
}

// byNames selects all pods. It lists those that the budget doesn't cover as disrupted, and such pods take nothing from it.
func byNames(b *policyv1.PodDisruptionBudget, pods []*v1.Pod, covered func(*v1.Pod) bool) *policyv1.PodDisruptionBudget {
	named := *b
	named.Spec.Selector, named.Status.DisruptedPods = anyPod, map[string]metav1.Time{}
	for _, pod := range pods {
		if !covered(pod) {
			named.Status.DisruptedPods[pod.Name] = metav1.Time{}
		}
	}
	return &named
}

func isLong(s *metav1.LabelSelector) bool {
	return view.SelectorEntries(s, shortEntries) > shortEntries || s.Size() > shortBytes
}
