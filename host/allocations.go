// SPDX-License-Identifier: Apache-2.0

package host

import (
	"fmt"
	"slices"

	v1 "k8s.io/api/core/v1"
	resourceapi "k8s.io/api/resource/v1"
	fwk "k8s.io/kube-scheduler/framework"
)

// Until PreBind, the devices of a claim are taken only in the scheduler's memory. In Kubernetes 1.37, the Unreserve of any
// pod with this claim frees them, also of one that found the claim allocated long ago. The pod that took them isn't told, and
// would be bound with devices that others have got meanwhile. A wait in Permit gives a tenant the time to arrange that.

// allocations are those of a pod's claims after Reserve, by name. One that was lost already is nil.
type allocations map[string]*resourceapi.AllocationResult

const allocationsKey fwk.StateKey = "berth-allocations"

func (a allocations) Clone() fwk.StateData { return a }

// noteAllocations leaves out claims without devices: a pod can have thousands, and each of its requests checks all.
func (c claimPlugins) noteAllocations(state fwk.CycleState, pod *v1.Pod) {
	if c.tracker == nil || len(pod.Spec.ResourceClaims) == 0 {
		return
	}
	all := allocations{}
	for _, name := range resourceClaimsOf(pod) {
		if a := c.allocation(pod.Namespace, name); a == nil || len(a.Devices.Results) > 0 {
			all[name] = a
		}
	}
	state.Write(allocationsKey, all)
}

// checkAllocations fails if a claim doesn't have the same devices any more.
func (c claimPlugins) checkAllocations(state fwk.CycleState, pod *v1.Pod) error {
	noted, _ := state.Read(allocationsKey)
	all, _ := noted.(allocations)
	for name, then := range all {
		if now := c.allocation(pod.Namespace, name); then == nil || now == nil || !slices.EqualFunc(then.Devices.Results, now.Devices.Results, sameDevice) {
			return fmt.Errorf("the devices of claim %s are no longer reserved, so the pod is tried again", name)
		}
	}
	return nil
}

// allocation is a claim's, whether it is pending or written. It is nil if there is none.
func (c claimPlugins) allocation(namespace, name string) *resourceapi.AllocationResult {
	claim, err := c.tracker.Get(namespace, name)
	if err != nil {
		return nil
	}
	if pending := c.tracker.GetPendingAllocation(claim.UID); pending != nil {
		return pending
	}
	if claim, err = c.tracker.Get(namespace, name); err != nil { // it may have been written just now
		return nil
	}
	return claim.Status.Allocation
}

func sameDevice(a, b resourceapi.DeviceRequestAllocationResult) bool {
	return a.Driver == b.Driver && a.Pool == b.Pool && a.Device == b.Device
}
