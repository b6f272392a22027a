// SPDX-License-Identifier: Apache-2.0

// Package index finds what belongs to one namespace or object. Work that a tenant causes must not go through the objects of all.
package index

// Map has values by two keys, and no inner map that is empty. Its zero value is ready for use.
// Read it like any map. Delete is safe during a loop over it.
type Map[A, B comparable, V any] map[A]map[B]V

// Put sets a value.
func (m *Map[A, B, V]) Put(a A, b B, v V) {
	if *m == nil {
		*m = Map[A, B, V]{}
	}
	if (*m)[a] == nil {
		(*m)[a] = map[B]V{}
	}
	(*m)[a][b] = v
}

// Delete removes a value, if it is there.
func (m *Map[A, B, V]) Delete(a A, b B) {
	if delete((*m)[a], b); len((*m)[a]) == 0 {
		delete(*m, a)
	}
}
