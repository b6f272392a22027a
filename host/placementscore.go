// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"

	fwk "k8s.io/kube-scheduler/framework"

	"github.com/berth-scheduler/berth/host/run"
)

// ScorePlacement asks the policies that implement score_placement. The framework
// gets 0: what they said is kept until NormalizePlacementScore.
func (b *Berth) ScorePlacement(_ context.Context, state fwk.PlacementCycleState, info fwk.PodGroupInfo, placement *fwk.PodGroupAssignments) (int64, *fwk.Status) {
	cs, err := b.host.cycles.BeginGroup(state.GetPodGroupSchedulingCycle(), b.profile, b.handle, info)
	if err != nil {
		return 0, fwk.AsStatus(err)
	}
	if cs == nil {
		return 0, nil
	}
	return 0, cs.RankPlacement(b.handle, placement)
}

// PlacementScoreExtensions is the plugin itself.
func (b *Berth) PlacementScoreExtensions() fwk.PlacementScoreExtensions { return b }

// NormalizePlacementScore mixes what the policies said as NormalizeScore does
// for nodes. A policy with normalize_placement_score maps its scores to 0..100;
// those of one without it must be in that range. One that failed for a placement
// (Ignore) has no say about the others.
func (b *Berth) NormalizePlacementScore(_ context.Context, state fwk.PodGroupCycleState, _ fwk.PodGroupInfo, scores []fwk.PlacementScore) *fwk.Status {
	m := run.MixPlacements(state, b.host.scalesOf(b.profile).Placements, scores)
	switch {
	case m == nil:
		return nil // ScorePlacement had nothing to say
	case m.Status != nil:
		return m.Status
	}
	for j := range scores {
		scores[j].Score = int64(m.Scores[j])
	}
	return nil
}
