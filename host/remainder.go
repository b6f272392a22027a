// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	fwk "k8s.io/kube-scheduler/framework"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/run"
)

// RemainderName is the name by which a scheduler configuration enables the plugin that
// gives what the scores of the plugin Berth leave over.
const RemainderName = "BerthScoreRemainder"

// Remainder is that plugin in one profile. The framework takes whole numbers from 0 to
// 100 from a plugin and multiplies them by its weight. With the weights 100 and 1 two
// plugins give each whole number up to 10,000: as finely as if each policy were a plugin.
type Remainder struct {
	host    *Host
	profile string
}

var (
	_ fwk.PreScorePlugin           = &Remainder{}
	_ fwk.ScorePlugin              = &Remainder{}
	_ fwk.ScoreExtensions          = &Remainder{}
	_ fwk.SignPlugin               = &Remainder{}
	_ fwk.PlacementScorePlugin     = &Remainder{}
	_ fwk.PlacementScoreExtensions = &Remainder{}
)

// newRemainder makes the plugin of a profile. It takes no arguments.
func (h *Host) newRemainder(_ context.Context, _ runtime.Object, handle fwk.Handle) (fwk.Plugin, error) {
	return &Remainder{h, handle.ProfileName()}, nil
}

// Name is the plugin's name.
func (r *Remainder) Name() string { return RemainderName }

// SignPod adds nothing to what the plugin Berth says. (Without this method no pod of the
// profile would be batched.)
func (r *Remainder) SignPod(context.Context, *v1.Pod) ([]fwk.SignFragment, *fwk.Status) {
	return nil, nil
}

// PreScore answers Skip when no policy can score the pod. It may be called before that of
// the plugin Berth, and asks nobody.
func (r *Remainder) PreScore(_ context.Context, state fwk.CycleState, _ *v1.Pod, _ []fwk.NodeInfo) *fwk.Status {
	if cs := r.host.cycles.StateOf(state); cs == nil || !cs.Implements(abi.Score) {
		return fwk.NewStatus(fwk.Skip)
	}
	return nil
}

// Score returns the token that the plugin Berth returns for the node.
func (r *Remainder) Score(_ context.Context, state fwk.CycleState, _ *v1.Pod, ni fwk.NodeInfo) (int64, *fwk.Status) {
	if state.GetSkipScorePlugins().Has(Name) {
		return 0, nil
	}
	token, status := r.host.cycles.Token(state, ni)
	return token, status
}

// ScoreExtensions is the plugin itself.
func (r *Remainder) ScoreExtensions() fwk.ScoreExtensions { return r }

// NormalizeScore gives the remainders of the mix of which the plugin Berth gives the
// scores. What goes wrong is told by that one.
func (r *Remainder) NormalizeScore(ctx context.Context, state fwk.CycleState, pod *v1.Pod, scores fwk.NodeScoreList) *fwk.Status {
	remainders := make([]uint8, len(scores))
	if !state.GetSkipScorePlugins().Has(Name) {
		if m := r.host.cycles.Mix(ctx, state, r.host.scalesOf(r.profile).Nodes, pod, scores); m.Status == nil {
			remainders = m.Remainders
		}
	}
	for i := range scores {
		scores[i].Score = int64(remainders[i])
	}
	return nil
}

// ScorePlacement leaves it to the plugin Berth to ask the policies.
func (r *Remainder) ScorePlacement(context.Context, fwk.PlacementCycleState, fwk.PodGroupInfo, *fwk.PodGroupAssignments) (int64, *fwk.Status) {
	return 0, nil
}

// PlacementScoreExtensions is the plugin itself.
func (r *Remainder) PlacementScoreExtensions() fwk.PlacementScoreExtensions { return r }

// NormalizePlacementScore is NormalizeScore for placements.
func (r *Remainder) NormalizePlacementScore(_ context.Context, state fwk.PodGroupCycleState, _ fwk.PodGroupInfo, scores []fwk.PlacementScore) *fwk.Status {
	if m := run.MixPlacements(state, r.host.scalesOf(r.profile).Placements, scores); m != nil && m.Status == nil {
		for i := range scores {
			scores[i].Score = int64(m.Remainders[i])
		}
	}
	return nil
}
