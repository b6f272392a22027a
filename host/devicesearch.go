// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"errors"
	"fmt"
	"time"

	v1 "k8s.io/api/core/v1"
	fwk "k8s.io/kube-scheduler/framework"

	"github.com/berth-scheduler/berth/host/locked"
	"github.com/berth-scheduler/berth/host/run"
)

// The filterTimeout of DynamicResources is meant to bound the search for a pod's devices. But it begins anew for each
// node, so in a large cluster one claim could stop all scheduling for an hour.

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

// searchOf goes on with the search of a group's pod, which gets a new state for each set of nodes.
func searchOf(state fwk.CycleState, pod *v1.Pod) fwk.StateData {
	if !state.IsPodGroupSchedulingCycle() {
		return &deviceSearch{}
	}
	group, key := run.RootOf(state.GetPodGroupSchedulingCycle()), deviceSearchKey+fwk.StateKey(pod.UID)
	search, err := group.Read(key)
	if err != nil {
		search = &deviceSearch{}
		group.Write(key, search)
	}
	return search
}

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

// RemovePod ends a preemption when the time is used up. Preemption takes an error of Filter for a rejection,
// and would make victims of all remaining pods.
func (p *devices) RemovePod(_ context.Context, state fwk.CycleState, _ *v1.Pod, _ fwk.PodInfo, _ fwk.NodeInfo) *fwk.Status {
	return p.searching(state, 0)
}
