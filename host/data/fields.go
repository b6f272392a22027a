// SPDX-License-Identifier: Apache-2.0

package data

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"sigs.k8s.io/structured-merge-diff/v6/value"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/view"
)

// The paths of one declared resource are bounded. Their keys are hashed for each map of each object.
const (
	maxFields = 64
	maxPath   = 512 // bytes
)

// kept are the keys of metadata that a trimmed object always has.
var kept = []string{"name", "namespace", "uid", "labels"}

// Fields are the parts of an object that are kept; nil keeps everything.
type Fields struct{ root view.Keep }

// ParseFields reads paths like "spec.min". None keeps everything.
func ParseFields(paths []string) (Fields, error) {
	if len(paths) == 0 {
		return Fields{}, nil
	}
	if len(paths) > maxFields {
		return Fields{}, fmt.Errorf("fields: want at most %d, got %d", maxFields, len(paths))
	}
	f := Fields{view.Keep{"apiVersion": {}, "kind": {}}}
	for _, k := range kept {
		f.add([]string{"metadata", k})
	}
	for _, p := range paths {
		keys := strings.Split(p, ".")
		if slices.Contains(keys, "") || len(keys) > abi.MaxValueDepth || len(p) > maxPath {
			return Fields{}, fmt.Errorf("fields: want paths like spec.min of at most %d bytes, got %.100q", maxPath, p)
		}
		f.add(keys)
	}
	return f, nil
}

// add keeps a path. What is kept whole already stays whole.
func (f Fields) add(keys []string) {
	at := f.root
	for i, k := range keys {
		next, known := at[k]
		switch {
		case i == len(keys)-1:
			at[k] = view.Keep{}
			return
		case !known:
			next = view.Keep{}
			at[k] = next
		case len(next) == 0:
			return
		}
		at = next
	}
}

// and is the fields with one more kept.
func (f Fields) and(path ...string) Fields {
	if f.root == nil {
		return f
	}
	out := Fields{clone(f.root)}
	out.add(path)
	return out
}

func clone(b view.Keep) view.Keep {
	out := maps.Clone(b)
	for k := range out {
		out[k] = clone(out[k])
	}
	return out
}

// trim is a copy of a tree with the kept parts only; parts of it are shared
// with the tree. In a list a path goes on in each map.
func (f Fields) trim(tree map[string]any) map[string]any {
	if f.root == nil {
		return tree
	}
	return trim(f.root, tree).(map[string]any)
}

func trim(b view.Keep, v any) any {
	if len(b) == 0 {
		return v
	}
	switch v := v.(type) {
	case map[string]any:
		out := map[string]any{} // room made in advance would stay, and Weigh can't see it
		for k, below := range b {
			if x, ok := v[k]; ok {
				out[k] = trim(below, x)
			}
		}
		return out
	case []any:
		out := make([]any, len(v))
		for i := range v {
			out[i] = trim(b, v[i])
		}
		return out
	}
	return v
}

// trimTyped is trim for a pointer to a Go type. It changes what that points to. What has
// a JSON form of its own, and the values of maps, stay whole: a view.Writer leaves the rest out.
func trimTyped(keep view.Keep, v reflect.Value) {
	if len(keep) == 0 {
		return
	}
	switch v.Kind() {
	case reflect.Pointer:
		trimTyped(keep, v.Elem())
	case reflect.Slice:
		for i := 0; i < v.Len() && v.Type().Elem().Kind() != reflect.Uint8; i++ {
			trimTyped(keep, v.Index(i))
		}
	case reflect.Struct:
		of := value.TypeReflectEntryOf(v.Type())
		if of.CanConvertToUnstructured() {
			return
		}
		for _, field := range of.OrderedFields() {
			if below, ok := keep[field.JsonName]; ok {
				trimTyped(below, field.GetFrom(v))
			} else {
				field.GetFrom(v).SetZero()
			}
		}
	case reflect.Map:
		if v.IsNil() {
			return
		}
		out := reflect.MakeMap(v.Type()) // the room of deleted entries would stay
		for name := range keep {
			key := reflect.ValueOf(name).Convert(v.Type().Key())
			out.SetMapIndex(key, v.MapIndex(key)) // sets nothing if there is none
		}
		v.Set(out)
	}
}
