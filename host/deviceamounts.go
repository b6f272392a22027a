// SPDX-License-Identifier: Apache-2.0

package host

import (
	"fmt"
	"iter"

	v1 "k8s.io/api/core/v1"
	resourceapi "k8s.io/api/resource/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/util"

	"github.com/berth-scheduler/berth/host/unprintable"
)

// maxDeviceRequests is how many requests, alternatives, capacities and pieces of selectors the unallocated claims of one pod may have together.
// Before the plugin looks at its timeout, it lists the devices for each.
const (
	maxDeviceRequests = 512
	selectorPiece     = 64 // bytes
)

// checkUnallocated fails for more, and for a claim that requests a huge capacity. It takes hours to compare
// 1e999999999 with another quantity, and no timeout interrupts that. It also fails for a claim that is listed twice: the
// plugin would choose two sets of devices and reserve only the first. PreBind then fails, or writes devices that others have.
func checkUnallocated(claims []*resourceapi.ResourceClaim) error {
	n, listed := 0, map[string]int{}
	for _, claim := range claims {
		listed[claim.Name]++
	}
	for _, claim := range claims {
		if claim.Status.Allocation != nil {
			continue
		}
		if times := listed[claim.Name]; times > 1 {
			return fmt.Errorf("claim %s: want it listed once in spec.resourceClaims, got it %d times; let the containers share one entry", claim.Name, times)
		}
		if n += max(countRequests(claim), 1); n > maxDeviceRequests {
			return fmt.Errorf("unallocated claims: want at most %d requests, alternatives, capacities and %d-byte pieces of selectors, got at least %d; simplify the claims", maxDeviceRequests, selectorPiece, n)
		}
		if unprintable.In(claim.Spec.Devices.Requests) {
			return wildClaim(claim.Name)
		}
	}
	return nil
}

// maxExtendedRequests bounds the requests of a pod's containers that DeviceClasses serve. For each node, the plugin
// pairs those of init containers with all others. The claim that it makes can have only half as many.
const maxExtendedRequests = 2 * resourceapi.DeviceRequestsMaxSize

// needsDevices says whether a DeviceClass serves a request.
func needsDevices(name v1.ResourceName, amount resource.Quantity, dra fwk.SharedDRAManager) bool {
	return !amount.IsZero() && util.IsDRAExtendedResourceName(name) && dra.DeviceClassResolver().GetDeviceClass(name) != nil
}

func checkExtended(pod *v1.Pod, dra fwk.SharedDRAManager) error {
	n := 0
	for _, list := range [2][]v1.Container{pod.Spec.InitContainers, pod.Spec.Containers} {
		for i := range list {
			for name, amount := range list[i].Resources.Requests {
				if needsDevices(name, amount, dra) {
					n++
				}
			}
		}
	}
	if n > maxExtendedRequests {
		return fmt.Errorf("extended resources of DeviceClasses: want at most %d requests in all containers, got %d; use fewer containers", maxExtendedRequests, n)
	}
	return nil
}

// requestsOf yields each request of a claim, or its alternatives.
func requestsOf(claim *resourceapi.ResourceClaim) iter.Seq[resourceapi.DeviceSubRequest] {
	return func(yield func(resourceapi.DeviceSubRequest) bool) {
		for _, r := range claim.Spec.Devices.Requests {
			if e := r.Exactly; e != nil && !yield(resourceapi.DeviceSubRequest{DeviceClassName: e.DeviceClassName, Selectors: e.Selectors, Capacity: e.Capacity}) {
				return
			}
			for _, alternative := range r.FirstAvailable {
				if !yield(alternative) {
					return
				}
			}
		}
	}
}

func countRequests(claim *resourceapi.ResourceClaim) (n int) {
	for r := range requestsOf(claim) {
		for _, s := range r.Selectors {
			if s.CEL != nil {
				n += (len(s.CEL.Expression) + selectorPiece - 1) / selectorPiece
			}
		}
		if n++; r.Capacity != nil {
			n += len(r.Capacity.Requests)
		}
	}
	return n
}
