// SPDX-License-Identifier: Apache-2.0

package deviceselector

import (
	"context"
	"reflect"
	"strings"

	"github.com/google/cel-go/cel"
	"github.com/google/cel-go/common/types"
	"github.com/google/cel-go/common/types/ref"
	"github.com/google/cel-go/common/types/traits"
	"github.com/google/cel-go/interpreter"
)

// Devices of one model differ in values such as a UUID, and each would need a question of its own. So the first question
// masks the attributes and capacities that a selector doesn't name. If the selector reads one or fails, the second has the whole device.

func masks(expression, id string) bool { return !strings.Contains(expression, id) }

// watched is a program that notices when it reads a masked value.
type watched struct {
	cel.Program
	adapter    types.Adapter
	expression string
	read       bool
}

func (w *watched) ContextEval(ctx context.Context, variables any) (ref.Val, *cel.EvalDetails, error) {
	_, attributes, capacity := partsOf(variables)
	for _, domains := range []map[string]any{attributes, capacity} {
		for name, values := range domains {
			domains[name] = watchedDomain{Mapper: w.adapter.NativeToValue(values).(traits.Mapper), by: w}
		}
	}
	result, details, err := w.Program.ContextEval(ctx, variables)
	if _, ok := result.(types.Bool); !ok { // an error or another value can tell of a watchedDomain
		w.read, result = true, types.False
	}
	return result, details, err
}

// watchedDomain has each method of a map that depends on its values.
type watchedDomain struct {
	traits.Mapper
	by *watched
	_  [0]func() // fails as a key of a map, where CEL would compare addresses
}

// Find distrusts other keys than strings, because a map of capacities converts them.
func (d watchedDomain) Find(key ref.Val) (ref.Val, bool) {
	if id, ok := key.(types.String); !ok || masks(d.by.expression, string(id)) {
		d.stop()
	}
	return d.Mapper.Find(key)
}

func (d watchedDomain) Get(key ref.Val) ref.Val {
	d.Find(key)
	return d.Mapper.Get(key)
}

// stop ends the program in the way of CEL's cost limit. A masked value could lead it into a slow branch.
func (d watchedDomain) stop() ref.Val {
	d.by.read = true
	panic(interpreter.EvalCancelledError{Message: "masked value"})
}

func (d watchedDomain) Equal(ref.Val) ref.Val                     { return d.stop() }
func (d watchedDomain) Value() any                                { return d.stop() }
func (d watchedDomain) ConvertToType(ref.Type) ref.Val            { return d.stop() }
func (d watchedDomain) ConvertToNative(reflect.Type) (any, error) { return d.stop(), nil }
