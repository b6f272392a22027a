// SPDX-License-Identifier: Apache-2.0

package evictor

import (
	"slices"
	"sync"

	v1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
)

// budgets remembers what evictions have taken from disruption budgets since
// these were last seen to change: the controller that counts them lags behind.
type budgets struct {
	mu    sync.Mutex
	spent map[string]spent // by namespace/name
}

type spent struct {
	version string // resourceVersion of the budget
	pods    int32
}

// Budget finds the budgets that victims violate, in their order: each victim
// takes from every budget that selects it. One that is being deleted already
// takes nothing. Violates is set to the first budget without allowance, others
// are left as they are.
func (e *Evictor) Budget(list []*policyv1.PodDisruptionBudget, victims []Victim) {
	e.budgets.mu.Lock()
	defer e.budgets.mu.Unlock()
	allowed := map[string]int32{}
	for _, b := range list {
		key := b.Namespace + "/" + b.Name
		allowed[key] = b.Status.DisruptionsAllowed
		if s := e.budgets.spent[key]; s.version == b.ResourceVersion {
			allowed[key] -= s.pods
		}
	}
	all := byNamespace(list)
	for i := range victims {
		for _, b := range all.covering(victims[i].Pod) {
			key := b.Namespace + "/" + b.Name
			if allowed[key]--; allowed[key] < 0 && victims[i].Violates == "" {
				victims[i].Violates = b.Name
			}
		}
	}
}

// spend notes that the victims of a preemption go.
func (b *budgets) spend(p *Preemption) {
	f := p.Handle.SharedInformerFactory()
	if f == nil {
		return
	}
	list, err := f.Policy().V1().PodDisruptionBudgets().Lister().List(labels.Everything())
	if err != nil {
		return // an informer's lister has no errors
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	before := b.spent
	b.spent = map[string]spent{} // without the budgets that are gone
	for _, x := range list {
		key := x.Namespace + "/" + x.Name
		if s, ok := before[key]; ok {
			b.spent[key] = s
		}
	}
	all := byNamespace(list)
	for _, v := range p.Victims {
		for _, x := range all.covering(v.Pod) {
			key := x.Namespace + "/" + x.Name
			s := b.spent[key]
			if s.version != x.ResourceVersion {
				s = spent{version: x.ResourceVersion}
			}
			s.pods++
			b.spent[key] = s
		}
	}
}

// selecting are disruption budgets by namespace. A tenant may have thousands, with long selectors.
type selecting map[string][]*policyv1.PodDisruptionBudget

func byNamespace(list []*policyv1.PodDisruptionBudget) selecting {
	all := selecting{}
	for _, b := range list {
		all[b.Namespace] = append(all[b.Namespace], b)
	}
	return all
}

// selects reads a selector as it is written. Parsing would validate it again, which takes
// [measured] 90 ms for the longest that the API server accepts.
func selects(s *metav1.LabelSelector, pod *v1.Pod) bool {
	if s == nil {
		return false
	}
	for key, want := range s.MatchLabels {
		if got, ok := pod.Labels[key]; !ok || got != want {
			return false
		}
	}
	return !slices.ContainsFunc(s.MatchExpressions, func(r metav1.LabelSelectorRequirement) bool { return !meets(r, pod) })
}

func meets(r metav1.LabelSelectorRequirement, pod *v1.Pod) bool {
	value, has := pod.Labels[r.Key]
	switch r.Operator {
	case metav1.LabelSelectorOpIn:
		return has && slices.Contains(r.Values, value)
	case metav1.LabelSelectorOpNotIn:
		return !has || !slices.Contains(r.Values, value)
	case metav1.LabelSelectorOpExists:
		return has
	case metav1.LabelSelectorOpDoesNotExist:
		return !has
	}
	return false
}

// covering lists the budgets that an eviction takes from. An empty selector selects all
// pods of the namespace, as the API has it; the scheduler's own preemption leaves such
// budgets out. A pod whose eviction the API server has counted already takes nothing.
func (all selecting) covering(pod *v1.Pod) (out []*policyv1.PodDisruptionBudget) {
	if pod.DeletionTimestamp != nil {
		return nil
	}
	for _, b := range all[pod.Namespace] {
		if _, counted := b.Status.DisruptedPods[pod.Name]; !counted && selects(b.Spec.Selector, pod) {
			out = append(out, b)
		}
	}
	return out
}
