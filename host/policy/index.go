// SPDX-License-Identifier: Apache-2.0

package policy

import (
	"slices"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/selection"
)

// Index finds the policies that may match a pod without asking each of them: of
// 200 policies for as many teams a pod is compared with one. It is never changed.
type Index struct {
	always []int          // policies that ask for nothing that could be looked up
	by     map[term][]int // the others, each under one condition of its match
	labels []string       // keys of pods' labels among the terms

	namespaceLabels []string // keys of namespaces' labels among the terms
	byNamespace     []int    // policies under one of these terms
}

// term is something that a pod has: a profile, a namespace or a label, also of its
// namespace.
type term struct {
	kind  termKind
	key   string // of a label
	value string
}

type termKind byte

const (
	ofProfile termKind = iota
	ofNamespace
	ofLabel
	ofNamespaceLabel
)

// NewIndex makes the index of a list of policies; one that is nil may match any pod.
// Of a policy's conditions it takes the one that the fewest policies share.
func NewIndex(policies []*Policy) *Index {
	conditions := make([][][]term, len(policies))
	shared := map[term]int{}
	for i, p := range policies {
		conditions[i] = p.conditions()
		for _, terms := range conditions[i] {
			for _, t := range terms {
				shared[t]++
			}
		}
	}
	x := &Index{by: map[term][]int{}}
	for i := range policies {
		var best []term
		least := 0
		for _, terms := range conditions[i] {
			sum := 0
			for _, t := range terms {
				sum += shared[t]
			}
			if best == nil || sum < least {
				best, least = terms, sum
			}
		}
		if best == nil {
			x.always = append(x.always, i)
		}
		for _, t := range best {
			x.by[t] = append(x.by[t], i)
			switch {
			case t.kind == ofLabel && !slices.Contains(x.labels, t.key):
				x.labels = append(x.labels, t.key)
			case t.kind == ofNamespaceLabel && !slices.Contains(x.namespaceLabels, t.key):
				x.namespaceLabels = append(x.namespaceLabels, t.key)
			}
		}
		if len(best) > 0 && best[0].kind == ofNamespaceLabel {
			x.byNamespace = append(x.byNamespace, i)
		}
	}
	return x
}

// conditions are what a pod must have to match: one term of each list.
func (p *Policy) conditions() (all [][]term) {
	if p == nil {
		return nil
	}
	add := func(kind termKind, key string, values []string) {
		terms := make([]term, 0, len(values))
		for _, v := range slices.Compact(slices.Sorted(slices.Values(values))) {
			terms = append(terms, term{kind, key, v})
		}
		if len(terms) > 0 {
			all = append(all, terms)
		}
	}
	add(ofProfile, "", p.Match.SchedulerNames)
	add(ofNamespace, "", p.Match.Namespaces)
	selected := func(kind termKind, selector labels.Selector) {
		if selector == nil {
			return
		}
		requirements, _ := selector.Requirements()
		for _, r := range requirements {
			switch r.Operator() {
			case selection.Equals, selection.DoubleEquals, selection.In:
				add(kind, r.Key(), r.ValuesUnsorted())
			}
		}
	}
	selected(ofLabel, p.selector)
	selected(ofNamespaceLabel, p.namespaceSelector)
	return all
}

// Candidates appends the policies that may match a pod to a list, in their order.
// Matches, which takes the same labels of the pod's namespace, tells whether they do.
func (x *Index) Candidates(list []int, profile string, pod *v1.Pod, namespace labels.Set) []int {
	list = append(list, x.always...)
	if len(x.by) == 0 {
		return list
	}
	list = append(list, x.by[term{kind: ofProfile, value: profile}]...)
	list = append(list, x.by[term{kind: ofNamespace, value: pod.Namespace}]...)
	for _, key := range x.labels {
		if value, ok := pod.Labels[key]; ok {
			list = append(list, x.by[term{ofLabel, key, value}]...)
		}
	}
	if namespace == nil {
		list = append(list, x.byNamespace...)
	}
	for _, key := range x.namespaceLabels {
		if value, ok := namespace[key]; ok {
			list = append(list, x.by[term{ofNamespaceLabel, key, value}]...)
		}
	}
	slices.Sort(list)
	return list
}
