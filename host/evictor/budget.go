// SPDX-License-Identifier: Apache-2.0

package evictor

import (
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
type selecting map[string][]*selection

type selection struct {
	*policyv1.PodDisruptionBudget
	selector labels.Selector // once it is needed
}

func byNamespace(list []*policyv1.PodDisruptionBudget) selecting {
	all := selecting{}
	for _, b := range list {
		all[b.Namespace] = append(all[b.Namespace], &selection{PodDisruptionBudget: b})
	}
	return all
}

func (s *selection) selects(pod *v1.Pod) bool {
	if s.selector == nil {
		var err error
		if s.selector, err = metav1.LabelSelectorAsSelector(s.Spec.Selector); err != nil {
			s.selector = labels.Nothing()
		}
	}
	return s.selector.Matches(labels.Set(pod.Labels))
}

// covering lists the budgets that an eviction takes from. An empty selector selects all
// pods of the namespace, as the API has it; the scheduler's own preemption leaves such
// budgets out. A pod whose eviction the API server has counted already takes nothing.
func (all selecting) covering(pod *v1.Pod) (out []*selection) {
	if pod.DeletionTimestamp != nil {
		return nil
	}
	for _, b := range all[pod.Namespace] {
		if _, counted := b.Status.DisruptedPods[pod.Name]; !counted && b.selects(pod) {
			out = append(out, b)
		}
	}
	return out
}
