// SPDX-License-Identifier: Apache-2.0

package view

import (
	"math"
	"reflect"
	"sync"
	"unsafe"

	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/util/intstr"
	"sigs.k8s.io/structured-merge-diff/v6/value"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/fuel"
)

// field is a field of a struct that isn't left out.
type field struct {
	*value.FieldCacheEntry
	value reflect.Value
}

var quantityType = reflect.TypeFor[resource.Quantity]()

// structure writes a struct as a map of its fields, which the cache has in order.
func (w *Writer) structure(at int, v reflect.Value, of *value.TypeReflectCacheEntry, keep Keep, where place, depth int) error {
	if v.Type() == quantityType {
		return w.quantity(at, v.Interface().(resource.Quantity), depth)
	}
	if x, ok := reflect.TypeAssert[intstr.IntOrString](v); ok && x.Type == intstr.String {
		return w.text(at, x.StrVal, depth)
	} else if ok {
		return w.any(at, int64(x.IntVal), nil, inner, depth)
	}
	if of == nil {
		of = value.TypeReflectEntryOf(v.Type())
	}
	if of.CanConvertToUnstructured() {
		if err := w.payForText(v); err != nil {
			return err
		}
		return w.converted(at, v, of, keep, where, depth)
	}
	all := of.OrderedFields()
	if err := w.pay(fuel.Struct + int64(len(all))*fuel.Field); err != nil {
		return err
	}
	first, spans, memory := len(w.fields), layoutOf(v.Type(), of), memoryOf(v)
	for i, f := range all {
		if where != root && spans[i].unset(memory) { // the root gets its kind below
			continue
		}
		if _, kept := keep[f.JsonName]; !kept && len(keep) > 0 {
			continue
		}
		x := f.GetFrom(v)
		if where == root && x.Kind() == reflect.String && x.Len() == 0 {
			switch f.JsonName {
			case "apiVersion":
				x = reflect.ValueOf(&w.of.APIVersion).Elem()
			case "kind":
				x = reflect.ValueOf(&w.of.Kind).Elem()
			}
		}
		if f.CanOmit(x) || where == metadata && f.JsonName == "managedFields" {
			continue
		}
		w.fields = append(w.fields, field{f, x})
	}
	last := len(w.fields)
	if err := w.begin((last-first)*abi.EntrySize, depth); err != nil {
		return err
	}
	if err := w.pay(int64(last-first) * fuel.Set); err != nil {
		return err
	}
	to := w.w.Map(at, last-first)
	for i := first; i < last; i++ {
		f := w.fields[i] // a copy: the stack may move
		if err := w.room(len(f.JsonName)); err != nil {
			return err
		}
		cell := w.w.Key(to+(i-first)*abi.EntrySize, f.JsonName)
		if err := w.value(cell, f.value, f.TypeEntry, keep[f.JsonName], where.below(f.JsonName), depth+1); err != nil {
			return err
		}
	}
	clear(w.fields[first:])
	w.fields = w.fields[:first]
	return nil
}

func (w *Writer) quantity(at int, q resource.Quantity, depth int) error {
	price := int64(fuel.Convert)
	if hasDigits(&q) || math.Abs(approximate(&q))*1000 > nearEnd {
		price = fuel.Digits
	}
	if err := w.pay(price); err != nil {
		return err
	}
	if Wild(&q) { // it may take seconds to print
		q = *resource.NewQuantity(whole(&q), resource.DecimalSI)
	}
	return w.any(at, abi.Quantity{Text: q.String(), Value: whole(&q), Milli: milli(&q)}, nil, inner, depth)
}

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
