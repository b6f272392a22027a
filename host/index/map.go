// SPDX-License-Identifier: Apache-2.0

// Package index finds what belongs to one namespace or object. Work that a tenant causes must not go through the objects of all,
// and maps must not keep the room for objects that are gone.
package index

import (
	"maps"
	"math/rand/v2"
)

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

// Shrunk is a map that has lost some entries, or now and then a copy: a map never gives back its room. On average,
// the copies cost as much as the lost entries, and nobody has to remember how large the map was.
func Shrunk[M ~map[K]V, K comparable, V any](m M, lost int) M {
	if lost == 0 || rand.IntN(len(m)+lost) >= lost {
		return m
	}
	return maps.Collect(maps.All(m))
}
