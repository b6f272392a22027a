// SPDX-License-Identifier: Apache-2.0

package data

import (
	"fmt"
	"maps"
	"slices"
	"strings"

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
