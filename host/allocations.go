// SPDX-License-Identifier: Apache-2.0

package host

import (
	"fmt"

	v1 "k8s.io/api/core/v1"
	resourceapi "k8s.io/api/resource/v1"
	"k8s.io/apimachinery/pkg/types"
	fwk "k8s.io/kube-scheduler/framework"
)

// Until PreBind, the devices of a claim are taken only in the scheduler's memory. In Kubernetes 1.37, the Unreserve of any
// pod with this claim frees them, also of one that found the claim allocated long ago. The pod that took them isn't told, and
// would be bound with devices that others have got meanwhile. A wait in Permit gives a tenant the time to arrange that.

// allocations are those that a pod has yet to write.
type allocations []allocation

type allocation struct {
	name   string // of the claim
	uid    types.UID
	result *resourceapi.AllocationResult // nil if it is lost already
}

const allocationsKey fwk.StateKey = "berth-allocations"

func (a allocations) Clone() fwk.StateData { return a }

// noteAllocations is called after Reserve.
func (c claimPlugins) noteAllocations(state fwk.CycleState, pod *v1.Pod) {
	if c.tracker == nil || len(pod.Spec.ResourceClaims) == 0 {
		return
	}
	var all allocations
	for _, name := range resourceClaimsOf(pod) {
		claim, err := c.tracker.Get(pod.Namespace, name)
		if err != nil {
			all = append(all, allocation{name: name})
		}
		if err != nil || claim.Status.Allocation != nil {
			continue
		}
		// Claims without devices are left out: a pod can have thousands, and each request checks all.
		if result := c.tracker.GetPendingAllocation(claim.UID); result == nil || len(result.Devices.Results) > 0 {
			all = append(all, allocation{name, claim.UID, result})
		}
	}
	state.Write(allocationsKey, all)
}

// checkAllocations fails if one is lost. A claim that is allocated by now is safe, because PreBind doesn't overwrite that.
func (c claimPlugins) checkAllocations(state fwk.CycleState, pod *v1.Pod) error {
	noted, _ := state.Read(allocationsKey)
	all, _ := noted.(allocations)
	for _, a := range all {
		if a.result != nil && a.result == c.tracker.GetPendingAllocation(a.uid) {
			continue
		}
		if claim, err := c.tracker.Get(pod.Namespace, a.name); err != nil || claim.Status.Allocation == nil {
			return fmt.Errorf("the devices of claim %s are no longer reserved, so the pod is tried again", a.name)
		}
	}
	return nil
}
