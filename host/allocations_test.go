// SPDX-License-Identifier: Apache-2.0

package host

import (
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	resourceapi "k8s.io/api/resource/v1"
	"k8s.io/apimachinery/pkg/types"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/framework"
)

// changingClaim tracks one claim, whose allocation is pending until some time.
type changingClaim struct {
	fwk.ResourceClaimTracker
	at                     time.Time
	before, after, written *resourceapi.AllocationResult
}

func (c changingClaim) GetPendingAllocation(types.UID) *resourceapi.AllocationResult {
	if time.Now().Before(c.at) {
		return c.before
	}
	return c.after
}

func (c changingClaim) Get(string, string) (*resourceapi.ResourceClaim, error) {
	claim := &resourceapi.ResourceClaim{}
	if !time.Now().Before(c.at) {
		claim.Status.Allocation = c.written
	}
	return claim, nil
}

// The claim changes while the request that writes it waits for its turn.
func TestPreBindEndsWithAllocation(t *testing.T) {
	own := &resourceapi.AllocationResult{Devices: resourceapi.DeviceAllocationResult{Results: make([]resourceapi.DeviceRequestAllocationResult, 1)}}
	for name, c := range map[string]struct {
		claim changingClaim
		sent  bool
	}{
		"it stays":             {changingClaim{before: own, after: own}, true},
		"its group writes it":  {changingClaim{before: own, written: own}, true},
		"it is lost":           {changingClaim{before: own}, false},
		"another pod takes it": {changingClaim{before: own, after: own.DeepCopy()}, false},
		"it is lost in Permit": {changingClaim{}, false},
	} {
		inBubble(t, name, func(t *testing.T) {
			l := newStreet(t, "aa")
			j, pod, state := l.jam(), l.pods[1], framework.NewCycleState()
			pod.Spec.ResourceClaims = []v1.PodResourceClaim{{ResourceClaimName: new("c")}}
			c.claim.at = time.Now().Add(time.Millisecond)
			f := &wrapped{Framework: claiming{jammed: j}, requests: j.requests, claims: claimPlugins{tracker: c.claim}}
			f.claims.noteAllocations(state, pod)
			if status := f.RunPreBindPlugins(j.ctx, state, pod, "n"); status.IsSuccess() != c.sent {
				t.Errorf("want the request sent: %t, got %v", c.sent, status)
			}
		})
	}
}
