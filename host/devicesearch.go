// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"time"

	v1 "k8s.io/api/core/v1"
	resourceapi "k8s.io/api/resource/v1"
	fwk "k8s.io/kube-scheduler/framework"

	"github.com/berth-scheduler/berth/host/locked"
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

var errSlowSearch = errors.New("the search for devices is too slow")

// searching is add for a pod's state. It fails when the time is used up.
func (p *devices) searching(state fwk.CycleState, nodes int) *fwk.Status {
	noted, _ := state.Read(deviceSearchKey)
	if search, ok := noted.(*deviceSearch); ok && p.timeout > 0 && search.add(nodes) > p.timeout {
		return fwk.AsStatus(fmt.Errorf("%w: want at most %s for all nodes, got more; simplify the claims, or raise filterTimeout", errSlowSearch, p.timeout))
	}
	return nil
}

func (p *devices) Filter(ctx context.Context, state fwk.CycleState, pod *v1.Pod, ni fwk.NodeInfo) *fwk.Status {
	defer p.searching(state, -1)
	if late := p.searching(state, 1); late != nil {
		return late
	}
	return p.DynamicResources.Filter(ctx, state, pod, ni)
}

func (p *devices) PreFilterExtensions() fwk.PreFilterExtensions { return p }

func (*devices) AddPod(context.Context, fwk.CycleState, *v1.Pod, fwk.PodInfo, fwk.NodeInfo) *fwk.Status {
	return nil
}

// RemovePod ends a preemption. That takes an error of Filter for a rejection, and would make victims of all remaining pods.
func (p *devices) RemovePod(_ context.Context, state fwk.CycleState, _ *v1.Pod, _ fwk.PodInfo, _ fwk.NodeInfo) *fwk.Status {
	return p.searching(state, 0)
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
