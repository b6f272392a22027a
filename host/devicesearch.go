// SPDX-License-Identifier: Apache-2.0

package host

import (
	"fmt"
	"iter"
	"reflect"
	"regexp"
	"time"

	"github.com/google/cel-go/cel"
	"github.com/google/cel-go/common/types"
	"github.com/google/cel-go/common/types/ref"
	resourceapi "k8s.io/api/resource/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/util/version"
	apiservercel "k8s.io/apiserver/pkg/cel"
	"k8s.io/apiserver/pkg/cel/environment"
	fwk "k8s.io/kube-scheduler/framework"

	"github.com/berth-scheduler/berth/host/locked"
	"github.com/berth-scheduler/berth/host/run"
	"github.com/berth-scheduler/berth/host/view"
)

// The filterTimeout of DynamicResources is meant to bound the search for a pod's devices. But it begins anew for each
// node, and interrupts neither arithmetic nor the selectors of a request for all devices. One claim could stop all scheduling for hours.

// deviceSearch is the time in which any node was searched for a pod's devices, also in its preemption.
type deviceSearch struct {
	time locked.Value[deviceTime]
}

type deviceTime struct {
	nodes int           // that are being searched
	took  time.Duration // until since
	since time.Time
}

const deviceSearchKey fwk.StateKey = "berth-device-search"

func (s *deviceSearch) Clone() fwk.StateData { return s }

// add notes that more or fewer nodes are searched, and returns the time so far.
func (s *deviceSearch) add(nodes int) time.Duration {
	t, now := s.time.Lock(), time.Now()
	defer s.time.Unlock()
	if t.nodes > 0 {
		t.took += now.Sub(t.since)
	}
	t.nodes, t.since = t.nodes+nodes, now
	return t.took
}

const (
	// maxSelectorBytes is for the selectors and the names of capacities in all unallocated claims of a pod.
	maxSelectorBytes = 64 << 10
	// maxSelectorsForAll is for one request with allocationMode All. The plugin keeps ten selectors compiled, with
	// those of the class. It would compile more again for each device.
	maxSelectorsForAll = 5
)

// checkUnallocated fails for claims whose search can't be interrupted in time.
func checkUnallocated(claims []*resourceapi.ResourceClaim) error {
	bytes := 0
	for claim, r := range unallocatedRequests(claims) {
		if r.AllocationMode == resourceapi.DeviceAllocationModeAll && len(r.Selectors) > maxSelectorsForAll {
			return fmt.Errorf("claim %s: want at most %d selectors with allocationMode All, got %d; join them with &&", claim, maxSelectorsForAll, len(r.Selectors))
		}
		for _, s := range r.Selectors {
			if s.CEL != nil {
				bytes += len(s.CEL.Expression)
			}
		}
		if r.Capacity != nil {
			for name, q := range r.Capacity.Requests {
				if bytes += len(name); view.Wild(&q) {
					return wildClaim(claim)
				}
			}
		}
		if bytes > maxSelectorBytes {
			return fmt.Errorf("unallocated claims: want at most %d bytes of selectors and capacity names, got at least %d; use shorter selectors", maxSelectorBytes, bytes)
		}
	}
	return nil
}

// unallocatedRequests are requests and their alternatives, with the names of their claims.
func unallocatedRequests(claims []*resourceapi.ResourceClaim) iter.Seq2[string, resourceapi.DeviceSubRequest] {
	return func(yield func(string, resourceapi.DeviceSubRequest) bool) {
		for _, claim := range claims {
			if claim.Status.Allocation != nil {
				continue
			}
			for _, r := range claim.Spec.Devices.Requests {
				if e := r.Exactly; e != nil {
					r.FirstAvailable = []resourceapi.DeviceSubRequest{{AllocationMode: e.AllocationMode, Selectors: e.Selectors, Capacity: e.Capacity}}
				}
				for _, alternative := range r.FirstAvailable {
					if !yield(claim.Name, alternative) {
						return
					}
				}
			}
		}
	}
}

// maxQuantityText is for a quantity in a selector. Parsing alone can take hours, so its text is checked.
const maxQuantityText = 64

var longExponent = regexp.MustCompile(`[eE][-+]?\d{3}`)

// guardQuantities replaces the two functions with which selectors parse quantities. A selector can compute their arguments.
func guardQuantities(plugin fwk.Plugin, cycles *run.Cycles) {
	parsing := func(name, overload string, result *cel.Type, value func(resource.Quantity, error) ref.Val) cel.EnvOption {
		return cel.Function(name, cel.Overload(overload, []*cel.Type{cel.StringType}, result, cel.UnaryBinding(func(arg ref.Val) ref.Val {
			text, _ := arg.Value().(string)
			if (len(text) > maxQuantityText || longExponent.MatchString(text)) && cycles.HasPolicies() {
				return value(resource.Quantity{}, fmt.Errorf("quantity: want at most %d characters and an exponent of at most two digits, got %.20q", maxQuantityText, text))
			}
			return value(resource.ParseQuantity(text))
		})))
	}
	compiler := fieldOf(reflect.ValueOf(plugin), "celCache", "compiler")
	plain := valueOf[*environment.EnvSet](fieldOf(compiler, "envset"))
	if plain == nil {
		return
	}
	guarded, err := plain.Extend(environment.VersionedOptions{IntroducedVersion: version.MajorMinor(1, 0), EnvOptions: []cel.EnvOption{
		parsing("isQuantity", "is_quantity_string", cel.BoolType, func(_ resource.Quantity, err error) ref.Val { return types.Bool(err == nil) }),
		parsing("quantity", "string_to_quantity", apiservercel.QuantityType, func(q resource.Quantity, err error) ref.Val {
			if err != nil {
				return types.WrapErr(err)
			}
			return apiservercel.Quantity{Quantity: &q}
		}),
	}})
	if err != nil { // no input has a part in it
		panic(err)
	}
	own := reflect.New(compiler.Type().Elem()) // the whole process shares the plugin's
	own.Elem().Set(compiler.Elem())
	fieldOf(own, "envset").Set(reflect.ValueOf(guarded))
	compiler.Set(own)
}
