// SPDX-License-Identifier: Apache-2.0

package evictor

import (
	"maps"
	"math"
	"slices"
	"sync"
	"time"

	v1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/client-go/informers"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/view"
)

// MaxComparisons bounds one check, for which the scheduling cycle waits. A victim is compared with
// every budget, requirement and value in its namespace. One half is divided equally among the
// namespaces, so that many victims of one leave room for the others. The other half is divided among the
// victims, so that a large gang has room beside single pods of many namespaces.
const MaxComparisons = 1 << 20

// MaxTakes is how many of a victim's budgets are remembered until its eviction. A victim with more is Unchecked.
// Thousands of victims can wait in line, each with thousands of budgets. Kubernetes' own evictions allow only one.
const MaxTakes = abi.MaxBudgets

const (
	// uncountedTime is how long the budgets' controller gets to count evictions that weren't checked.
	uncountedTime = time.Minute
	// spentTime is how long a namespace without evictions is remembered: it may be gone.
	spentTime = time.Hour
)

// budgets remembers what evictions take from disruption budgets and these don't show yet: evictions
// wait in line, and the controller that counts them lags behind.
type budgets struct {
	mu    sync.Mutex
	spent map[string]spending // by namespace
}

// spending is what evictions take in one namespace.
type spending struct {
	promised  map[string]int32        // by budget: victims that aren't deleted yet
	unknown   int                     // such victims that take from unknown budgets
	pods      map[budgetVersion]int32 // deleted since the budget last changed
	census    *census
	last      time.Time // of any eviction
	unchecked time.Time // of the last one that took from unknown budgets
}

// left is how many more victims a budget allows, if some of the pods that it counts as healthy are missing.
func (s spending) left(b *policyv1.PodDisruptionBudget, missing int32) int32 {
	return b.Status.DisruptionsAllowed - s.promised[b.Name] - max(s.pods[versionOf(b)], missing)
}

type budgetVersion struct{ name, resourceVersion string }

func versionOf(b *policyv1.PodDisruptionBudget) budgetVersion {
	return budgetVersion{b.Name, b.ResourceVersion}
}

// ListBudgets lists the budgets in the namespaces of victims. Those of others cost nothing.
func ListBudgets(f informers.SharedInformerFactory, victims []Victim) (list []*policyv1.PodDisruptionBudget, _ error) {
	lister := f.Policy().V1().PodDisruptionBudgets().Lister()
	for namespace := range byNamespace(nil, victims) {
		own, err := lister.PodDisruptionBudgets(namespace).List(labels.Everything())
		if err != nil {
			return nil, err
		}
		list = append(list, own...)
	}
	return list, nil
}

// Budget finds the budgets that victims violate, in their order: each victim
// takes from every budget that selects it. One that is being deleted already
// takes nothing. Violates is set to the first budget without allowance, others
// are left as they are.
//
// The victims of a namespace that exceeds its part of MaxComparisons are Unchecked. Pods are deleted, so the
// API server wouldn't stop a violation: callers must take it for one. Their owner gains no more by
// this than by one budget that allows nothing.
func (e *Evictor) Budget(f informers.SharedInformerFactory, list []*policyv1.PodDisruptionBudget, victims []Victim) {
	e.budgets.mu.Lock()
	defer e.budgets.mu.Unlock()
	for namespace, n := range byNamespace(list, victims) {
		spent := e.budgets.spent[namespace]
		if fits := n.fits(); !fits || len(n.budgets) > 0 && (spent.unknown > 0 || time.Since(spent.unchecked) < uncountedTime) {
			for _, v := range n.victims {
				v.Unchecked, v.Uncounted = true, fits
			}
			continue
		}
		if spent.census == nil && f != nil && len(n.budgets) > 0 { // an earlier leader may have evicted pods
			spent.census = newCensus(f, namespace)
		}
		missing, takes := spent.census.counter(n.part*len(n.victims)), map[*Victim]int{}
		for _, b := range n.budgets {
			covered := n.covered(b)
			if len(covered) == 0 {
				continue
			}
			allowed := spent.left(b, missing(b))
			for _, v := range covered {
				if takes[v]++; takes[v] > MaxTakes {
					v.Unchecked = true
				}
				if allowed--; allowed < 0 && v.Violates == "" {
					v.Violates, v.Uncounted = b.Name, len(covered) <= int(b.Status.DisruptionsAllowed)
				}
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
	list, err := ListBudgets(f, p.Victims)
	if err != nil {
		return // an informer's lister has no errors
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.spent == nil {
		b.spent = map[string]spending{}
	}
	now := time.Now()
	maps.DeleteFunc(b.spent, func(_ string, s spending) bool { return now.Sub(s.last) > spentTime && len(s.promised)+s.unknown == 0 })
	for namespace, n := range byNamespace(list, p.Victims) {
		s := b.spent[namespace]
		if s.last = now; s.promised == nil {
			s.promised = map[string]int32{}
		}
		if s.census != nil {
			s.census.prune()
		} else if len(n.budgets) > 0 {
			s.census = newCensus(f, namespace)
		}
		n.promise(&s)
		b.spent[namespace] = s
	}
}

// guard says whether budgets still allow a victim to go when it is its turn. The victims are of one namespace,
// and may be a gang. So none goes unless all can, and after the first only a budget that allows nothing stops them.
func (b *budgets) guard(p *Preemption, victims []Victim) func(Victim) bool {
	respected, violations := sets.New[string](), map[string]int32{}
	for _, v := range victims {
		for _, name := range v.takes {
			if v.MayViolate() {
				violations[name]++
			} else {
				respected.Insert(name)
			}
		}
	}
	namespace := victims[0].Pod.Namespace
	allowAll := sync.OnceValue(func() bool {
		b.mu.Lock()
		defer b.mu.Unlock()
		for name := range respected {
			if budget, err := p.budget(namespace, name); err == nil && b.spent[namespace].left(budget, 0)+violations[name] < 0 {
				return false
			}
		}
		return true
	})
	usedUp := func(name string) bool {
		budget, err := p.budget(namespace, name)
		return err == nil && budget.Status.DisruptionsAllowed <= 0 && violations[name] == 0
	}
	return func(v Victim) bool { return allowAll() && !slices.ContainsFunc(v.takes, usedUp) }
}

func (p *Preemption) budget(namespace, name string) (*policyv1.PodDisruptionBudget, error) {
	return p.Handle.SharedInformerFactory().Policy().V1().PodDisruptionBudgets().Lister().PodDisruptionBudgets(namespace).Get(name)
}

// settle notes that the eviction of a victim has ended.
func (b *budgets) settle(p *Preemption, v Victim, deleted bool) {
	if len(v.takes) == 0 && !v.unknown {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	s := b.spent[v.Pod.Namespace]
	if s.last = time.Now(); v.unknown {
		s.unknown, s.unchecked = s.unknown-1, s.last
	}
	if deleted {
		s.census.deleted[v.Pod.Name] = v.Pod.UID
	}
	for _, name := range v.takes {
		if s.promised[name]--; s.promised[name] == 0 {
			delete(s.promised, name)
		}
		if !deleted {
			continue
		}
		if budget, err := p.budget(v.Pod.Namespace, name); err == nil {
			s.pods[versionOf(budget)]++
		}
	}
	b.spent[v.Pod.Namespace] = s
}

// tenant is the victims of one namespace and its budgets. There may be thousands, with long selectors.
type tenant struct {
	victims []*Victim
	budgets []*policyv1.PodDisruptionBudget
	part    int // of MaxComparisons, for each of its victims
}

// byNamespace leaves out the victims that are being deleted already.
func byNamespace(list []*policyv1.PodDisruptionBudget, victims []Victim) map[string]*tenant {
	all := map[string]*tenant{}
	for i, v := range victims {
		if !v.running() {
			continue
		}
		n := all[v.Pod.Namespace]
		if n == nil {
			n = &tenant{}
			all[v.Pod.Namespace] = n
		}
		n.victims = append(n.victims, &victims[i])
	}
	for _, n := range all {
		n.part = MaxComparisons/2/len(all)/len(n.victims) + MaxComparisons/2/len(victims)
	}
	for _, b := range list {
		if n := all[b.Namespace]; n != nil {
			n.budgets = append(n.budgets, b)
		}
	}
	return all
}

// fits says whether the budgets are within the namespace's part.
func (n *tenant) fits() bool {
	left := n.part
	for _, b := range n.budgets {
		if left -= comparisons(b); left < 0 {
			return false
		}
	}
	return true
}

// comparisons are those of a budget with one pod.
func comparisons(b *policyv1.PodDisruptionBudget) int {
	return 1 + view.SelectorEntries(b.Spec.Selector, math.MaxInt)
}

// promise adds the victims to a spending, and drops from it the budgets that have changed or are gone.
func (n *tenant) promise(s *spending) {
	if !n.fits() {
		for _, v := range n.victims {
			v.unknown = true
		}
		s.unknown += len(n.victims)
		return
	}
	before := s.pods
	s.pods = map[budgetVersion]int32{}
	for _, b := range n.budgets {
		if pods := before[versionOf(b)]; pods > 0 {
			s.pods[versionOf(b)] = pods
		}
		for _, v := range n.covered(b) {
			if len(v.takes) < MaxTakes {
				v.takes = append(v.takes, b.Name)
				s.promised[b.Name]++
			} else if !v.unknown {
				v.unknown = true
				s.unknown++
			}
		}
	}
}

// covered are the victims that take from a budget.
func (n *tenant) covered(b *policyv1.PodDisruptionBudget) (victims []*Victim) {
	for _, v := range n.victims {
		if covers(b, v.Pod) {
			victims = append(victims, v)
		}
	}
	return victims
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

// covers says whether an eviction takes from a budget of its namespace. An empty selector selects all
// pods of the namespace, as the API has it; the scheduler's own preemption leaves such
// budgets out. A pod whose eviction the API server has counted already takes nothing.
func covers(b *policyv1.PodDisruptionBudget, pod *v1.Pod) bool {
	_, counted := b.Status.DisruptedPods[pod.Name]
	return !counted && selects(b.Spec.Selector, pod)
}
