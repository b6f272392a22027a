// SPDX-License-Identifier: Apache-2.0

package view

import (
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"math"
	"reflect"
	"slices"
	"strings"
	"unicode/utf8"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	utiljson "k8s.io/apimachinery/pkg/util/json"
	"sigs.k8s.io/structured-merge-diff/v6/value"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/fuel"
	"github.com/berth-scheduler/berth/host/intern"
)

// Keep is the keys of maps that are written, with what is written below them. An
// empty one is everything. In a list it holds for each element.
type Keep map[string]Keep

// Object is an object to write. The kind is that of a typed object, which doesn't
// hold it itself when it comes from an informer.
type Object struct {
	Value            runtime.Object
	Keep             Keep
	APIVersion, Kind string
}

// Writer writes value records of Kubernetes objects and of trees: with the field
// names of the JSON form, and quantities as abi.Quantity where the Go type has one.
// metadata.managedFields is left out.
//
// It pays as it goes and stops where the record becomes too large or the purse is
// empty: whoever made the object may have made it as large as the API server
// takes, and the time that it costs must be bounded by who asks for it. [measured:
// a twelfth of the time of runtime.DefaultUnstructuredConverter and
// abi.EncodeValue for a pod of 2 KB]
//
// The zero value is ready. It is for one goroutine.
type Writer struct {
	w     abi.ValueWriter
	most  int
	purse *fuel.Purse
	of    Object // whose kind is written

	fields  []field // of the structs around, those that are written
	entries []entry // of the maps around
}

// entry is one of a map; text is its value in a map of strings, and in a tree the
// key as it was.
type entry struct {
	key, text string
	value     reflect.Value
}

// place says what a value is of its object.
type place int

const (
	inner place = iota
	root
	metadata
)

// below is the place of a key's value.
func (p place) below(key string) place {
	if p == root && key == "metadata" {
		return metadata
	}
	return inner
}

// Write returns the record of an Object, a *List, a runtime.Object or a tree as
// abi.EncodeValue takes it, in which there may be Objects; it is good until the
// next call. The error is an abi.ValueError for what can't be a record of at most
// so many bytes, or costs more than the purse has.
func (w *Writer) Write(v any, most int, purse *fuel.Purse) ([]byte, error) {
	w.w.Reset()
	w.most, w.purse = min(most, abi.MaxValueBytes), purse
	defer w.tidy()
	var err error
	if l, ok := v.(*List); ok {
		err = w.objects(l)
	} else {
		err = w.any(abi.ValueRoot, v, nil, inner, 0)
	}
	if err != nil {
		return nil, err
	}
	record := w.w.Bytes()
	return record, w.room(0)
}

// tidy lets go of the object that was written, all of it or not.
func (w *Writer) tidy() {
	clear(w.fields)
	clear(w.entries)
	w.fields, w.entries, w.of = w.fields[:0], w.entries[:0], Object{}
}

// Large says whether the last record was so large that what it took of memory
// shouldn't be kept for the next.
func (w *Writer) Large() bool { return w.w.Len() > 64<<10 || cap(w.entries) > 1<<10 }

// room says whether n more bytes fit.
func (w *Writer) room(n int) error {
	if w.w.Len()+n > w.most {
		return abi.ValueError(fmt.Sprintf("want at most %d bytes, got more", w.most))
	}
	return nil
}

func (w *Writer) pay(units int64) error {
	if !w.purse.Pay(units) {
		return abi.ValueError("want less than takes half of the call's fuel, got more")
	}
	return nil
}

// begin pays for a value that takes n bytes beside its cell.
func (w *Writer) begin(n, depth int) error {
	if depth > abi.MaxValueDepth {
		return abi.ValueError(fmt.Sprintf("want at most %d levels, got more", abi.MaxValueDepth))
	}
	if err := w.room(n); err != nil {
		return err
	}
	return w.pay(fuel.Value + int64(n)*fuel.Byte)
}

// entering pays for a map of n entries: to look at them, and to bring them into order.
func (w *Writer) entering(n, depth int) error {
	if err := w.begin(n*abi.EntrySize, depth); err != nil {
		return err
	}
	return w.pay(fuel.Struct + fuel.Entries(n))
}

func (w *Writer) text(at int, s string, depth int) error {
	if err := w.begin(len(s), depth); err != nil {
		return err
	}
	s, err := w.clean(s)
	if err == nil {
		w.w.String(at, s)
	}
	return err
}

// clean is intern.UTF8, paid for: to check a text that isn't ASCII takes many times as long as to
// copy it, and to repair it even longer.
func (w *Writer) clean(s string) (string, error) {
	if isASCII(s) {
		return s, nil
	}
	if err := w.pay(int64(len(s)) * fuel.Wide); err != nil {
		return "", err
	}
	if utf8.ValidString(s) {
		return s, nil
	}
	if err := w.pay(int64(len(s)) * fuel.Clean); err != nil {
		return "", err
	}
	return intern.UTF8(s), nil
}

// isASCII looks at eight bytes at once, as their price requires.
func isASCII(s string) bool {
	var all uint64
	for ; len(s) >= 8; s = s[8:] {
		all |= binary.LittleEndian.Uint64([]byte(s[:8]))
	}
	for i := range len(s) {
		all |= uint64(s[i])
	}
	return all&0x8080808080808080 == 0
}

// any writes what a tree is made of, and what is in interfaces.
func (w *Writer) any(at int, v any, keep Keep, where place, depth int) error {
	switch v := v.(type) {
	case string:
		return w.text(at, v, depth)
	case abi.Quantity:
		if err := w.begin(abi.BlockText+len(v.Text), depth); err != nil {
			return err
		}
		w.w.Quantity(at, v)
		return nil
	case map[string]any:
		first := len(w.entries)
		if len(keep) > 0 { // may be few of many
			if err := w.entering(len(keep), depth); err != nil {
				return err
			}
			for k := range keep {
				if _, ok := v[k]; ok {
					w.entries = append(w.entries, entry{key: k, text: k})
				}
			}
		} else {
			if err := w.entering(len(v), depth); err != nil {
				return err
			}
			for k := range v {
				w.entries = append(w.entries, entry{key: k, text: k})
			}
		}
		return w.sorted(at, first, keep, where, func(cell int, e entry, keep Keep) error {
			return w.any(cell, v[e.text], keep, where.below(e.key), depth+1)
		})
	case []any:
		if err := w.begin(len(v)*abi.CellSize, depth); err != nil {
			return err
		}
		first := w.w.List(at, len(v))
		for i := range v {
			if err := w.any(first+i*abi.CellSize, v[i], keep, inner, depth+1); err != nil {
				return err
			}
		}
		return nil
	case Object:
		w.of = v
		return w.any(at, v.Value, v.Keep, root, depth)
	case *unstructured.Unstructured:
		return w.any(at, v.Object, keep, root, depth)
	case runtime.Object:
		if x := reflect.ValueOf(v); x.Kind() != reflect.Pointer || !x.IsNil() {
			return w.value(at, x, nil, keep, root, depth)
		}
		return fmt.Errorf("value of a %T: want an object, got none", v)
	}
	x := reflect.ValueOf(v)
	if x.Kind() == reflect.Struct {
		return abi.ValueError(fmt.Sprintf("want a tree of JSON-like values, got a %T", v))
	}
	return w.value(at, x, nil, keep, where, depth)
}

// value writes what has a Go type. of is known for fields of structs and elements of lists.
func (w *Writer) value(at int, v reflect.Value, of *value.TypeReflectCacheEntry, keep Keep, where place, depth int) error {
	for v.Kind() == reflect.Pointer || v.Kind() == reflect.Interface {
		if v.IsNil() {
			return w.begin(0, depth)
		}
		if v.Kind() == reflect.Interface {
			return w.any(at, v.Interface(), keep, where, depth)
		}
		v, of = v.Elem(), nil
	}
	if !v.IsValid() {
		return w.begin(0, depth)
	}
	if v.Kind() == reflect.Struct {
		return w.structure(at, v, of, keep, where, depth)
	}
	if of == nil && v.Type().PkgPath() != "" { // only a named type has methods
		of = value.TypeReflectEntryOf(v.Type())
	}
	if of != nil && of.CanConvertToUnstructured() {
		return w.converted(at, v, of, keep, where, depth)
	}
	switch v.Kind() {
	case reflect.String:
		return w.text(at, v.String(), depth)
	case reflect.Map:
		return w.mapping(at, v, keep, where, depth)
	case reflect.Slice:
		return w.list(at, v, keep, depth)
	}
	if err := w.begin(0, depth); err != nil {
		return err
	}
	switch v.Kind() {
	case reflect.Bool:
		w.w.Bool(at, v.Bool())
	case reflect.Int, reflect.Int8, reflect.Int16, reflect.Int32, reflect.Int64:
		w.w.Int(at, v.Int())
	case reflect.Uint, reflect.Uint8, reflect.Uint16, reflect.Uint32, reflect.Uint64:
		if v.Uint() > math.MaxInt64 {
			return abi.ValueError(fmt.Sprintf("want a whole number in the range of int64, got %d", v.Uint()))
		}
		w.w.Int(at, int64(v.Uint()))
	case reflect.Float32, reflect.Float64:
		if f := v.Float(); math.IsNaN(f) || math.IsInf(f, 0) {
			return abi.ValueError("want a finite number, got NaN or infinity")
		}
		w.w.Float(at, v.Float())
	default:
		return abi.ValueError(fmt.Sprintf("want a tree of JSON-like values, got a %s", v.Type()))
	}
	return nil
}

// rawOf is the text that a value with a JSON form of its own holds, if any.
func rawOf(v reflect.Value) []byte {
	if v.Kind() != reflect.Struct || v.NumField() == 0 || v.Field(0).Type() != reflect.TypeFor[[]byte]() {
		return nil
	}
	return v.Field(0).Bytes()
}

// payForText pays for the bytes that are parsed for a struct with a JSON form of its own.
func (w *Writer) payForText(v reflect.Value) error {
	raw := rawOf(v)
	if len(raw) > 0 && raw[0] >= utf8.RuneSelf { // no JSON begins so, and each CBOR object does
		return w.pay(int64(len(raw)) * fuel.CBOR)
	}
	if err := w.pay(int64(len(raw)) * fuel.Raw); err != nil {
		return err
	}
	return w.pay(fuel.Exponents(raw))
}

// converted writes what has a JSON form of its own: times, for example.
func (w *Writer) converted(at int, v reflect.Value, of *value.TypeReflectCacheEntry, keep Keep, where place, depth int) error {
	if err := w.pay(fuel.Convert); err != nil {
		return err
	}
	var x any
	var err error
	if raw := bytes.TrimLeft(rawOf(v), " \t\r\n"); len(raw) > 0 && (raw[0] == '{' || raw[0] == '[') {
		err = utiljson.Unmarshal(raw, &x) // [measured] encoding/json, which ToUnstructured uses, takes 2.5 times as long for small values
	} else {
		x, err = of.ToUnstructured(v)
	}
	if err != nil {
		return abi.ValueError(fmt.Sprintf("want JSON in a %s, got: %v", v.Type(), err))
	}
	return w.any(at, x, keep, where, depth)
}

func (w *Writer) list(at int, v reflect.Value, keep Keep, depth int) error {
	if v.IsNil() {
		return w.begin(0, depth)
	}
	n := v.Len()
	if v.Type().Elem().Kind() == reflect.Uint8 {
		if err := w.begin(base64.StdEncoding.EncodedLen(n), depth); err != nil {
			return err
		}
		if err := w.pay(int64(n) * fuel.Binary); err != nil {
			return err
		}
		w.w.String(at, base64.StdEncoding.EncodeToString(v.Bytes()))
		return nil
	}
	if err := w.begin(n*abi.CellSize, depth); err != nil {
		return err
	}
	first, of := w.w.List(at, n), value.TypeReflectEntryOf(v.Type().Elem())
	for i := range n {
		if err := w.value(first+i*abi.CellSize, v.Index(i), of, keep, inner, depth+1); err != nil {
			return err
		}
	}
	return nil
}

func (w *Writer) mapping(at int, v reflect.Value, keep Keep, where place, depth int) error {
	if v.IsNil() {
		return w.begin(0, depth)
	}
	if v.Type().Key().Kind() != reflect.String {
		return abi.ValueError(fmt.Sprintf("want a map with strings as keys, got a %s", v.Type()))
	}
	if err := w.entering(v.Len(), depth); err != nil {
		return err
	}
	first := len(w.entries)
	if m, ok := v.Interface().(map[string]string); ok { // labels and annotations: the most that there is
		for k, text := range m {
			w.entries = append(w.entries, entry{key: k, text: text})
		}
		return w.sorted(at, first, keep, where, func(cell int, e entry, _ Keep) error { return w.text(cell, e.text, depth+1) })
	}
	if err := w.pay(int64(v.Len()) * fuel.Copy); err != nil {
		return err
	}
	for k, x := range v.Seq2() {
		w.entries = append(w.entries, entry{key: k.String(), value: x})
	}
	return w.sorted(at, first, keep, where, func(cell int, e entry, keep Keep) error {
		return w.value(cell, e.value, nil, keep, inner, depth+1)
	})
}

// sorted writes the entries from first on as a map, in the order of their keys,
// and their values by each. Of keys that are the same as UTF-8 one is written.
func (w *Writer) sorted(at, first int, keep Keep, where place, each func(cell int, e entry, keep Keep) error) error {
	list := w.entries[first:]
	total := 0
	for i := range list {
		e := &list[i]
		total += len(e.key)
		err := w.pay(int64(len(e.key)) * fuel.Byte)
		if err == nil {
			e.key, err = w.clean(e.key)
		}
		if err != nil {
			return err
		}
	}
	if len(keep) > 0 || where == metadata {
		list = slices.DeleteFunc(list, func(e entry) bool {
			_, kept := keep[e.key]
			return len(keep) > 0 && !kept || where == metadata && e.key == "managedFields"
		})
	} else if err := w.room(total); err != nil {
		return err // before they are sorted
	}
	slices.SortFunc(list, func(a, b entry) int { return strings.Compare(a.key, b.key) })
	list = slices.CompactFunc(list, func(a, b entry) bool { return a.key == b.key })
	last := first + len(list)
	to := w.w.Map(at, len(list))
	for i := first; i < last; i++ {
		e := w.entries[i] // a copy: the stack may move
		if err := w.room(len(e.key)); err != nil {
			return err
		}
		if err := each(w.w.Key(to+(i-first)*abi.EntrySize, e.key), e, keep[e.key]); err != nil {
			return err
		}
	}
	clear(w.entries[first:])
	w.entries = w.entries[:first]
	return nil
}
