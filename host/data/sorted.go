// SPDX-License-Identifier: Apache-2.0

package data

import (
	"slices"
	"sort"
	"strings"
)

// Sorted are objects by namespace, then name.
type Sorted []*Object

// from is the place of the first object that doesn't come before a name.
func (s Sorted) from(namespace, name string) int {
	return sort.Search(len(s), func(i int) bool { return s[i].compare(namespace, name) >= 0 })
}

func (s Sorted) placeOf(o *Object) int { return s.from(o.namespace, o.meta.GetName()) }

func (o *Object) compare(namespace, name string) int {
	if o.namespace != namespace {
		return strings.Compare(o.namespace, namespace)
	}
	return strings.Compare(o.meta.GetName(), name)
}

// Find is the object of a name, nil if there is none.
func (s Sorted) Find(namespace, name string) *Object {
	if i := s.from(namespace, name); i < len(s) && s[i].compare(namespace, name) == 0 {
		return s[i]
	}
	return nil
}

// In are the objects of a namespace, or with "" all.
func (s Sorted) In(namespace string) Sorted {
	if namespace == "" {
		return s
	}
	s = s[s.from(namespace, ""):]
	return s[:sort.Search(len(s), func(i int) bool { return s[i].namespace != namespace })]
}

// Changed is the list without some of its objects, and with others, which it sorts. s stays as it is.
func (s Sorted) Changed(gone, added []*Object) Sorted {
	if len(gone)+len(added) == 0 {
		return s
	}
	list := append(make(Sorted, 0, len(s)+len(added)), s...)
	for _, o := range gone {
		at := s.placeOf(o)
		list[at+slices.Index(s[at:], o)] = nil // a pod may have the name of one that is ending
	}
	list = slices.DeleteFunc(list, func(o *Object) bool { return o == nil })
	slices.SortFunc(added, func(a, b *Object) int { return a.compare(b.namespace, b.meta.GetName()) })
	end := len(list)
	list = list[:end+len(added)]
	for i, o := range slices.Backward(added) {
		at := list[:end].placeOf(o)
		copy(list[at+i+1:], list[at:end])
		list[at+i], end = o, at
	}
	return list
}
