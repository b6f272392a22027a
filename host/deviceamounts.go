// SPDX-License-Identifier: Apache-2.0

package host

import (
	"fmt"
	"reflect"
	"regexp"

	"github.com/google/cel-go/cel"
	"github.com/google/cel-go/common/types"
	"github.com/google/cel-go/common/types/ref"
	resourceapi "k8s.io/api/resource/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/util/version"
	apiservercel "k8s.io/apiserver/pkg/cel"
	"k8s.io/apiserver/pkg/cel/environment"
	fwk "k8s.io/kube-scheduler/framework"

	"github.com/berth-scheduler/berth/host/run"
	"github.com/berth-scheduler/berth/host/unprintable"
)

// It takes hours to compare 1e999999999 with another quantity, and no timeout interrupts that. A claim can have one
// as a requested capacity, or compute it in a selector. For other slow selectors see RATIONALE.md.

// maxDeviceRequests is how many requests, alternatives, capacities and pieces of selectors the unallocated claims of one pod may have together.
// A claim counts each time that the pod names it. Before the plugin looks at its timeout, it lists the devices for each.
const (
	maxDeviceRequests = 512
	selectorPiece     = 64 // bytes
)

// checkUnallocated fails for more, and for a claim that requests a huge capacity.
func checkUnallocated(claims []*resourceapi.ResourceClaim) error {
	n := 0
	for _, claim := range claims {
		if claim.Status.Allocation != nil {
			continue
		}
		if n += countRequests(claim); n > maxDeviceRequests {
			return fmt.Errorf("unallocated claims: want at most %d requests, alternatives, capacities and %d-byte pieces of selectors, got at least %d; simplify the claims", maxDeviceRequests, selectorPiece, n)
		}
		if unprintable.In(claim.Spec.Devices.Requests) {
			return wildClaim(claim.Name)
		}
	}
	return nil
}

func countRequests(claim *resourceapi.ResourceClaim) (n int) {
	add := func(c *resourceapi.CapacityRequirements, selectors []resourceapi.DeviceSelector) {
		for _, s := range selectors {
			if s.CEL != nil {
				n += (len(s.CEL.Expression) + selectorPiece - 1) / selectorPiece
			}
		}
		if n++; c != nil {
			n += len(c.Requests)
		}
	}
	for _, r := range claim.Spec.Devices.Requests {
		if r.Exactly != nil {
			add(r.Exactly.Capacity, r.Exactly.Selectors)
		}
		for _, alternative := range r.FirstAvailable {
			add(alternative.Capacity, alternative.Selectors)
		}
	}
	return n
}

// maxQuantityText is for a quantity in a selector.
const maxQuantityText = 64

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
