// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"

	v1 "k8s.io/api/core/v1"
	fwk "k8s.io/kube-scheduler/framework"
)

// PreScore takes the list of the nodes that passed and asks the policies that
// implement pre_score. It answers Skip when no policy scores the pod.
func (b *Berth) PreScore(_ context.Context, state fwk.CycleState, _ *v1.Pod, nodes []fwk.NodeInfo) *fwk.Status {
	return b.host.cycles.PreScore(state, snapshotNodes(b.handle, nodes))
}

// Score evaluates a node for every scoring policy and returns a token for the
// raw scores; NormalizeScore mixes them.
func (b *Berth) Score(_ context.Context, state fwk.CycleState, _ *v1.Pod, ni fwk.NodeInfo) (int64, *fwk.Status) {
	return b.host.cycles.Score(state, ni)
}

// RawScores are the scores of each policy as it gave them, by its name, for a
// node of which Score returned the token. It is for tests and for debugging: the
// framework gets to see the mix only. There is none once a later pod has been scored.
func (b *Berth) RawScores(token int64) map[string]int64 { return b.host.cycles.Scores.Raw(token) }
