// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"

	v1 "k8s.io/api/core/v1"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/framework/plugins/noderesources"

	"github.com/berth-scheduler/berth/host/run"
)

// validScore is the lowest score in place of one outside the range. One placed pod with a huge request makes the sum
// of its node negative, and the framework would fail each attempt that scores this node.
func validScore(score int64, cycles *run.Cycles) int64 {
	if (score < fwk.MinScore || score > fwk.MaxScore) && cycles.HasPolicies() {
		return fwk.MinScore
	}
	return score
}

type validFit struct {
	*noderesources.Fit
	cycles *run.Cycles
}

// maxFitReasons is in bytes. The plugin writes a reason for each resource that a node lacks, and the
// scheduler keeps these for all nodes and all pods of a group. [measured] 24 pods took 3 GiB on 1,000 nodes.
const maxFitReasons = 512

func (p *validFit) Filter(ctx context.Context, state fwk.CycleState, pod *v1.Pod, ni fwk.NodeInfo) *fwk.Status {
	status := p.Fit.Filter(ctx, state, pod, ni)
	if !status.IsRejected() || !p.cycles.HasPolicies() {
		return status
	}
	bytes := 0
	for _, reason := range status.Reasons() {
		if bytes += len(reason); bytes > maxFitReasons {
			return fwk.NewStatus(status.Code(), "Insufficient resources (too many to list)")
		}
	}
	return status
}

func (p *validFit) Score(ctx context.Context, state fwk.CycleState, pod *v1.Pod, ni fwk.NodeInfo) (int64, *fwk.Status) {
	score, status := p.Fit.Score(ctx, state, pod, ni)
	return validScore(score, p.cycles), status
}

func (p *validFit) ScorePlacement(ctx context.Context, state fwk.PlacementCycleState, group fwk.PodGroupInfo, placement *fwk.PodGroupAssignments) (int64, *fwk.Status) {
	score, status := p.Fit.ScorePlacement(ctx, state, group, placement)
	return validScore(score, p.cycles), status
}

type validBalance struct {
	*noderesources.BalancedAllocation
	cycles *run.Cycles
}

func (p *validBalance) Score(ctx context.Context, state fwk.CycleState, pod *v1.Pod, ni fwk.NodeInfo) (int64, *fwk.Status) {
	score, status := p.BalancedAllocation.Score(ctx, state, pod, ni)
	return validScore(score, p.cycles), status
}
