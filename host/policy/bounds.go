// SPDX-License-Identifier: Apache-2.0

package policy

import (
	"maps"
	"reflect"

	"k8s.io/apimachinery/pkg/labels"
)

// Gives reports whether a data set of another policy.yaml is one of this one's, too:
// of the same name, from the same place, with the same credentials. What is asked
// for there, and how often, is no matter of rights.
func (p *Policy) Gives(d DataSet) bool {
	for i := range p.DataSets {
		if got := &p.DataSets[i]; got.Name == d.Name {
			return got.place() == d.place()
		}
	}
	return false
}

// place is where a data set comes from; the zero value is metrics.k8s.io.
func (d *DataSet) place() (p Prometheus) {
	if d.Prometheus != nil {
		p.URL, p.BearerTokenFile, p.CAFile = d.Prometheus.URL, d.Prometheus.BearerTokenFile, d.Prometheus.CAFile
	}
	return p
}

// Within is p for those of its pods that newer matches, too. In all else, its hash
// included, it stays p; where nothing is narrower it is p itself.
func (p *Policy) Within(newer *Policy) *Policy {
	if newer == nil || reflect.DeepEqual(p.Match, newer.Match) {
		return p
	}
	narrow := *p
	narrow.profiles, narrow.namespaces = both(p.profiles, newer.profiles), both(p.namespaces, newer.namespaces)
	narrow.selector = bothSelectors(p.selector, newer.selector)
	narrow.namespaceSelector = bothSelectors(p.namespaceSelector, newer.namespaceSelector)
	return &narrow
}

// bothSelectors matches what each of two selectors does, of which nil matches all.
func bothSelectors(a, b labels.Selector) labels.Selector {
	switch {
	case a == nil:
		return b
	case b == nil:
		return a
	}
	more, _ := b.Requirements()
	return a.DeepCopySelector().Add(more...)
}

// both are the names that are in each of two sets, of which nil has all.
func both(a, b map[string]struct{}) map[string]struct{} {
	if a == nil {
		return b
	}
	a = maps.Clone(a)
	maps.DeleteFunc(a, func(name string, _ struct{}) bool {
		_, ok := b[name]
		return b != nil && !ok
	})
	return a
}
