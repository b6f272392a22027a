// SPDX-License-Identifier: Apache-2.0

package view

import (
	"reflect"
	"sync"
	"unsafe"

	"sigs.k8s.io/structured-merge-diff/v6/value"
)

// Most fields of a Kubernetes object are unset. A look at their bytes finds that out faster than reflection.
// [measured] It saves a quarter of the time for a pod, and fuel.Field relies on it: see fuel_worst_ratio.

// span is where a field lies in its struct. It is empty unless the field is left out while all its bytes are 0.
type span struct{ from, to uintptr }

var layouts sync.Map // []span, by *value.TypeReflectCacheEntry

// layoutOf has a span for each of a struct's ordered fields.
func layoutOf(t reflect.Type, of *value.TypeReflectCacheEntry) []span {
	if known, ok := layouts.Load(of); ok {
		return known.([]span)
	}
	zero := reflect.New(t).Elem()
	spans := make([]span, len(of.OrderedFields()))
	for i, f := range of.OrderedFields() {
		if x := f.GetFrom(zero); x.CanAddr() && f.CanOmit(x) { // a field behind an embedded pointer has no address here
			from := x.UnsafeAddr() - zero.UnsafeAddr()
			spans[i] = span{from, from + x.Type().Size()}
		}
	}
	layouts.Store(of, spans)
	return spans
}

// memoryOf is the bytes of a struct, nil if it has no address.
func memoryOf(v reflect.Value) []byte {
	if !v.CanAddr() {
		return nil
	}
	return unsafe.Slice((*byte)(unsafe.Pointer(v.UnsafeAddr())), v.Type().Size())
}

// unset says whether the field is known to be left out.
func (s span) unset(memory []byte) bool {
	if s.from == s.to || memory == nil {
		return false
	}
	b := memory[s.from:s.to]
	for ; len(b) >= 8; b = b[8:] {
		if [8]byte(b) != [8]byte{} {
			return false
		}
	}
	for _, c := range b {
		if c != 0 {
			return false
		}
	}
	return true
}
