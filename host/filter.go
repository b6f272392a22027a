// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"

	v1 "k8s.io/api/core/v1"
	fwk "k8s.io/kube-scheduler/framework"
)

// Filter answers for one node. The first policy that rejects it wins. The
// framework asks node by node, from up to 16 goroutines; the first question
// about a node evaluates a chunk of others too, so most are look-ups,
// which take no lock and, where the node is accepted, allocate nothing.
func (b *Berth) Filter(_ context.Context, state fwk.CycleState, _ *v1.Pod, ni fwk.NodeInfo) *fwk.Status {
	if cs := b.host.cycles.StateOf(state); cs != nil {
		return cs.Filter(ni)
	}
	return nil
}
