// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"

	v1 "k8s.io/api/core/v1"
	fwk "k8s.io/kube-scheduler/framework"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/run"
)

// PreFilter starts a cycle: it fixes which policies match and on which version
// they run, asks those that implement pre_filter, and intersects their sets of
// nodes. It answers Skip when no policy has anything to filter.
func (b *Berth) PreFilter(_ context.Context, state fwk.CycleState, pod *v1.Pod, nodes []fwk.NodeInfo) (*fwk.PreFilterResult, *fwk.Status) {
	b.host.commit.end() // the snapshot is new
	return b.host.cycles.PreFilter(state, b.profile, pod, nodes)
}

// PreFilterExtensions is the plugin itself.
func (b *Berth) PreFilterExtensions() fwk.PreFilterExtensions { return b }

// AddPod tells the policies that a pod is taken to be on a node. Without
// add_pod a policy's verdicts for this state are asked anew.
func (b *Berth) AddPod(_ context.Context, state fwk.CycleState, _ *v1.Pod, pod fwk.PodInfo, ni fwk.NodeInfo) *fwk.Status {
	return run.StateOf(state).Change(abi.AddPod, pod, ni, 1)
}

// RemovePod tells the policies that a pod is taken to have left a node.
func (b *Berth) RemovePod(_ context.Context, state fwk.CycleState, _ *v1.Pod, pod fwk.PodInfo, ni fwk.NodeInfo) *fwk.Status {
	return run.StateOf(state).Change(abi.RemovePod, pod, ni, -1)
}
