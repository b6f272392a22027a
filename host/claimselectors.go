// SPDX-License-Identifier: Apache-2.0

package host

import (
	"reflect"

	resourceapi "k8s.io/api/resource/v1"
	dracel "k8s.io/dynamic-resource-allocation/cel"
	fwk "k8s.io/kube-scheduler/framework"
	pluginnames "k8s.io/kubernetes/pkg/scheduler/framework/plugins/names"
	"k8s.io/utils/lru"

	"github.com/berth-scheduler/berth/host/deviceselector"
)

// claimSelectors has the device selectors of claims run in another process. Administrators write those of
// DeviceClasses, so these stay in the scheduler. TestCorrections fails if the private fields are renamed.
type claimSelectors struct {
	*deviceselector.Runner
	features dracel.Features
	compiled *dracel.Cache // the plugin's
	classes  fwk.DeviceClassLister
}

func selectorsOf(plugin fwk.Plugin, classes fwk.DeviceClassLister) claimSelectors {
	compiled := valueOf[*dracel.Cache](fieldOf(reflect.ValueOf(plugin), "celCache"))
	features := valueOf[dracel.Features](fieldOf(reflect.ValueOf(compiled), "compiler", "features"))
	return claimSelectors{deviceselector.NewRunner(features), features, compiled, classes}
}

// setApart follows PreFilter. It gives the pod's allocator a cache that already has each selector, and forgets none.
func (s *claimSelectors) setApart(state fwk.CycleState, namespace string, claims []*resourceapi.ResourceClaim) {
	ofClaims, ofClasses := s.named(claims)
	if len(ofClaims) == 0 {
		return
	}
	own, search := dracel.NewCache(0, s.features), s.Search(namespace)
	entries := valueOf[*lru.Cache](fieldOf(reflect.ValueOf(own), "cache"))
	add := func(selectors []resourceapi.DeviceSelector, compile func(string) dracel.CompilationResult) {
		for _, selector := range selectors {
			if selector.CEL != nil {
				entries.Add("selector:"+selector.CEL.Expression, new(compile(selector.CEL.Expression)))
			}
		}
	}
	add(ofClaims, search.Compile)
	add(ofClasses, s.compiled.GetOrCompile)
	allocator := privateField(state, pluginnames.DynamicResources, "allocator")
	fieldOf(allocator.Elem(), "celCache").Set(reflect.ValueOf(own))
}

// named are the selectors of the unallocated claims, and of their classes.
func (s *claimSelectors) named(claims []*resourceapi.ResourceClaim) (ofClaims, ofClasses []resourceapi.DeviceSelector) {
	classes := map[string]bool{}
	for _, claim := range claims {
		if claim.Status.Allocation != nil {
			continue
		}
		for r := range requestsOf(claim) {
			ofClaims, classes[r.DeviceClassName] = append(ofClaims, r.Selectors...), true
		}
	}
	for name := range classes {
		if class, err := s.classes.Get(name); err == nil { // else the allocator reports it
			ofClasses = append(ofClasses, class.Spec.Selectors...)
		}
	}
	return ofClaims, ofClasses
}
