// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"

	v1 "k8s.io/api/core/v1"
	fwk "k8s.io/kube-scheduler/framework"
)

// ScoreExtensions is the plugin itself.
func (b *Berth) ScoreExtensions() fwk.ScoreExtensions { return b }

// NormalizeScore turns tokens into scores: each policy's raw scores are normalised over
// these nodes, then Σ weight·score of the policies is given to the framework, which adds
// it to what the other plugins' scores come to with their weights. It changes nothing but
// the list: in a batch the framework calls it again with scores of earlier cycles.
//
// At verbosity 10, at which the scheduler logs its plugins' scores, it logs what
// each policy's part in that is.
func (b *Berth) NormalizeScore(ctx context.Context, state fwk.CycleState, pod *v1.Pod, scores fwk.NodeScoreList) *fwk.Status {
	m := b.host.cycles.Mix(ctx, state, b.host.scalesOf(b.profile).Nodes, pod, scores)
	if m.Status != nil {
		return m.Status
	}
	for i := range scores {
		scores[i].Score = int64(m.Scores[i])
	}
	return nil
}
