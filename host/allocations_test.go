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

// claimed names the device of a claim, if it has one.
type claimed struct{ pending, written string }

// changingClaim tracks one claim, which changes once.
type changingClaim struct {
	fwk.ResourceClaimTracker
	at            time.Time
	before, after claimed
}

func (c changingClaim) now() claimed {
	if time.Now().Before(c.at) {
		return c.before
	}
	return c.after
}

func allocated(device string) (a *resourceapi.AllocationResult) {
	if device != "" {
		a = &resourceapi.AllocationResult{}
		a.Devices.Results = []resourceapi.DeviceRequestAllocationResult{{Device: device}}
	}
	return a
}

func (c changingClaim) GetPendingAllocation(types.UID) *resourceapi.AllocationResult {
	return allocated(c.now().pending)
}

func (c changingClaim) Get(string, string) (*resourceapi.ResourceClaim, error) {
	return &resourceapi.ResourceClaim{Status: resourceapi.ResourceClaimStatus{Allocation: allocated(c.now().written)}}, nil
}

// The claim changes while a request of PreBind waits for its turn.
func TestPreBindEndsWithAllocation(t *testing.T) {
	for name, c := range map[string]struct {
		before, after claimed
		sent          bool
	}{
		"it stays":              {claimed{pending: "a"}, claimed{pending: "a"}, true},
		"it is written":         {claimed{pending: "a"}, claimed{written: "a"}, true},
		"it is lost":            {claimed{pending: "a"}, claimed{}, false},
		"another is pending":    {claimed{pending: "a"}, claimed{pending: "b"}, false},
		"another is written":    {claimed{pending: "a"}, claimed{written: "b"}, false},
		"it is deallocated":     {claimed{written: "a"}, claimed{}, false},
		"it is lost in Reserve": {claimed{}, claimed{pending: "a"}, false},
	} {
		inBubble(t, name, func(t *testing.T) {
			l := newStreet(t, "aa")
			j, pod, state := l.jam(), l.pods[1], framework.NewCycleState()
			pod.Spec.ResourceClaims = []v1.PodResourceClaim{{ResourceClaimName: new("c")}}
			claim := changingClaim{at: time.Now().Add(time.Millisecond), before: c.before, after: c.after}
			f := &wrapped{Framework: claiming{jammed: j}, cycles: l.way.cycles, requests: j.requests, claims: claimPlugins{tracker: claim}}
			f.claims.noteAllocations(state, pod)
			if status := f.RunPreBindPlugins(j.ctx, state, pod, "n"); status.IsSuccess() != c.sent {
				t.Errorf("want the request sent: %t, got %v", c.sent, status)
			}
		})
	}
}
