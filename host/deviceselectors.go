// SPDX-License-Identifier: Apache-2.0

package host

import (
	"fmt"
	"reflect"
	"regexp"
	"slices"

	"github.com/google/cel-go/cel"
	"github.com/google/cel-go/common/types"
	"github.com/google/cel-go/common/types/ref"
	"github.com/google/cel-go/common/types/traits"
	"github.com/google/cel-go/interpreter"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/util/version"
	apiservercel "k8s.io/apiserver/pkg/cel"
	"k8s.io/apiserver/pkg/cel/environment"
	fwk "k8s.io/kube-scheduler/framework"

	"github.com/berth-scheduler/berth/host/run"
)

// CEL's cost limit counts neither the digits of a quantity nor the inner parts of a list. A selector of 400 bytes can
// compare two values for a day, and no timeout interrupts one comparison. So the values that it makes are bounded.
const (
	maxQuantityText  = 64
	maxSelectorValue = 16 << 10 // bytes of text, and partBytes for each value inside
	partBytes        = 16
)

var longExponent = regexp.MustCompile(`[eE][-+]?\d{3}`)

type selectorGuard struct{ cycles *run.Cycles }

// guardSelectors gives DynamicResources a compiler of its own. The whole process shares the one that it has.
func guardSelectors(plugin fwk.Plugin, cycles *run.Cycles) {
	compiler, g := fieldOf(reflect.ValueOf(plugin), "celCache", "compiler"), selectorGuard{cycles}
	plain := valueOf[*environment.EnvSet](fieldOf(compiler, "envset"))
	if plain == nil {
		return
	}
	text := []*cel.Type{cel.StringType}
	guarded, err := plain.Extend(environment.VersionedOptions{
		IntroducedVersion: version.MajorMinor(1, 0),
		EnvOptions: []cel.EnvOption{
			cel.Function("quantity", cel.Overload("string_to_quantity", text, apiservercel.QuantityType, cel.UnaryBinding(g.quantity))),
			cel.Function("isQuantity", cel.Overload("is_quantity_string", text, cel.BoolType, cel.UnaryBinding(g.isQuantity))),
		},
		ProgramOptions: []cel.ProgramOption{cel.CustomDecoratorV2(g.decorate)},
	})
	if err != nil { // no input has a part in it
		panic(err)
	}
	own := reflect.New(compiler.Type().Elem())
	own.Elem().Set(compiler.Elem())
	fieldOf(own, "envset").Set(reflect.ValueOf(guarded))
	compiler.Set(own)
}

// quantity checks the text, because parsing alone can take hours.
func (g selectorGuard) quantity(arg ref.Val) ref.Val {
	text, _ := arg.Value().(string)
	if (len(text) > maxQuantityText || longExponent.MatchString(text)) && g.cycles.HasPolicies() {
		return types.NewErr("quantity: want at most %d characters and an exponent of at most two digits, got %.20q", maxQuantityText, text)
	}
	q, err := resource.ParseQuantity(text)
	if err != nil {
		return types.WrapErr(err)
	}
	return apiservercel.Quantity{Quantity: &q}
}

func (g selectorGuard) isQuantity(arg ref.Val) ref.Val {
	return types.Bool(!types.IsError(g.quantity(arg)))
}

// decorate has the steps checked that make values. Each keeps its interface, by which CEL counts its cost.
func (g selectorGuard) decorate(step interpreter.InterpretableV2) (interpreter.InterpretableV2, error) {
	switch step := step.(type) {
	case interpreter.InterpretableCall:
		return &guardedCall{step, g}, nil
	case interpreter.InterpretableConstructor:
		if slices.ContainsFunc(step.InitVals(), computed) { // else CEL makes it a constant, no larger than its text
			return &guardedLiteral{step, g}, nil
		}
	}
	return step, nil
}

func computed(step interpreter.InterpretableV2) bool {
	_, constant := step.(interpreter.InterpretableConst)
	return !constant
}

type guardedCall struct {
	interpreter.InterpretableCall
	guard selectorGuard
}

func (c *guardedCall) Exec(f *interpreter.ExecutionFrame) ref.Val {
	return c.guard.exec(c.InterpretableCall, f)
}

type guardedLiteral struct {
	interpreter.InterpretableConstructor
	guard selectorGuard
}

func (l *guardedLiteral) Exec(f *interpreter.ExecutionFrame) ref.Val {
	return l.guard.exec(l.InterpretableConstructor, f)
}

// exec ends the whole selector with a panic that CEL recovers, as for its cost limit. With ||, it would go on after an error.
func (g selectorGuard) exec(step interpreter.InterpretableV2, f *interpreter.ExecutionFrame) ref.Val {
	value := step.Exec(f)
	switch {
	case !g.cycles.HasPolicies():
	case f.CheckInterrupt():
		panic(interpreter.EvalCancelledError{Cause: interpreter.ContextCancelled, Message: interpreter.InterruptError{}.Error()})
	case roomAfter(value, maxSelectorValue) < 0:
		panic(interpreter.EvalCancelledError{Cause: interpreter.CostLimitExceeded, Message: fmt.Sprintf("want values of at most %d bytes, got a larger one; simplify the selector", maxSelectorValue)})
	}
	return value
}

// roomAfter takes a value's size from some room, until that is below 0.
func roomAfter(value ref.Val, room int) int {
	room -= partBytes
	switch v := value.(type) {
	case types.String:
		room -= len(v)
	case types.Bytes:
		room -= len(v)
	case *types.Optional:
		if v.HasValue() {
			room = roomAfter(v.GetValue(), room)
		}
	case traits.Iterable:
		entries, isMap := v.(traits.Mapper)
		for parts := v.Iterator(); room >= 0 && parts.HasNext() == types.True; {
			part := parts.Next()
			if room = roomAfter(part, room); isMap {
				room = roomAfter(entries.Get(part), room)
			}
		}
	}
	return room
}
