// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"fmt"

	v1 "k8s.io/api/core/v1"
	fwk "k8s.io/kube-scheduler/framework"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/run"
)

// Reserve tells the policies in order that the pod was given a node, until one
// doesn't agree. From now on the cycle goes on beside the next one. A pod-group
// simulation reserves and reverts.
func (b *Berth) Reserve(_ context.Context, state fwk.CycleState, pod *v1.Pod, node string) *fwk.Status {
	b.host.world.Aggregates.Assume(pod, node, state.IsPodGroupSchedulingCycle())
	find := func() (fwk.NodeInfo, error) { return b.nodeOf(abi.Reserve, state, pod, node) }
	status := run.StateOf(state).Reserve(pod, find)
	b.host.commit.add(state, pod, node)
	if status.IsSuccess() {
		b.host.shadow.Reserved(state, b.profile, pod, find)
	}
	return status
}

// Unreserve tells the policies, the last first, that the pod loses its node:
// each that was asked to reserve, once. It ends the cycle; in a simulation it
// only takes Reserve back.
func (b *Berth) Unreserve(_ context.Context, state fwk.CycleState, pod *v1.Pod, node string) {
	b.host.commit.remove(state, pod, node)
	b.host.world.Aggregates.Unassume(pod.UID)
	if cs := run.StateOf(state); !cs.PastPermit() { // else see wrapped.RunReservePluginsUnreserve
		cs.Unreserve(pod, state.IsPodGroupSchedulingCycle())
	}
}

// nodeOf finds the node that a pod was given, as it was until then.
func (b *Berth) nodeOf(p abi.Point, state fwk.CycleState, pod *v1.Pod, name string) (fwk.NodeInfo, error) {
	ni, err := b.handle.SnapshotSharedLister().NodeInfos().Get(name)
	if err != nil {
		return nil, fmt.Errorf("%s: node %q: %w", p, name, err)
	}
	return b.host.commit.before(state, pod, ni), nil
}
