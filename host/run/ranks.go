// SPDX-License-Identifier: Apache-2.0

package run

import (
	"errors"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/util/sets"
	fwk "k8s.io/kube-scheduler/framework"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/guest"
)

// rank is what a policy said about a placement. Without have it has no say about
// any placement of the group.
type rank struct {
	raw    int64
	have   bool
	unseen bool // the view of one of its nodes misleads
}

// RankPlacement asks the policies that implement score_placement, and keeps what they say.
func (cs *CycleState) RankPlacement(handle fwk.Handle, placement *fwk.PodGroupAssignments) *fwk.Status {
	ranks := make([]rank, len(cs.Policies))
	for i := range cs.Policies {
		var status *fwk.Status
		if ranks[i], status = cs.rank(i, handle, placement); status != nil {
			return status
		}
	}
	cs.mu.Lock()
	defer cs.mu.Unlock()
	if cs.ranks == nil {
		cs.ranks = map[*fwk.Placement][]rank{}
	}
	cs.ranks[placement.Placement] = ranks
	return nil
}

// rank asks one policy about a placement: what goes where, then the nodes of that.
func (cs *CycleState) rank(i int, handle fwk.Handle, placement *fwk.PodGroupAssignments) (r rank, _ *fwk.Status) {
	status := cs.Ask(i, abi.ScorePlacement, func(t *Talk) (*fwk.Status, error) {
		if t.turn.ranked > timeFor(len(placement.ProposedAssignments)) { // its own, so that the best of the sets that were tried is found
			return nil, guest.Unfit(errors.New(slowGroup))
		}
		defer func(begun time.Time) { t.turn.ranked += time.Since(begun) }(time.Now())
		nodes, err := nodesOf(handle, placement)
		if err != nil {
			return nil, err
		}
		arg, err := cs.GroupArg(map[string]any{"placement": placement.Name, "assignments": len(placement.ProposedAssignments)})
		if err != nil {
			return nil, err
		}
		t.proposed = placement.ProposedAssignments
		state := *t.state // what the guest sets from here on is this placement's
		t.state = &state
		unseen := false
		took := func(part []fwk.NodeInfo) error {
			unseen = unseen || slices.ContainsFunc(part, t.misled)
			return nil
		}
		if err := t.InPhases(nodes, arg, took); err != nil || t.Result.Code != abi.Success {
			return t.Judge(), err
		}
		score, _ := t.Result.Reply.Get("score")
		r = rank{score.Int(), true, unseen}
		return nil, nil
	})
	return r, status
}

// misled is what show has said of a node of the snapshot.
func (t *Talk) misled(ni fwk.NodeInfo) bool {
	slot, _ := t.scene.World.Index.SlotOf(ni)
	return t.Cp.avoids.on(t.point, ni) || t.shown.misleads(slot)
}

// nodesOf are the nodes that pods would get, each once.
func nodesOf(handle fwk.Handle, placement *fwk.PodGroupAssignments) ([]fwk.NodeInfo, error) {
	var nodes []fwk.NodeInfo
	seen := sets.New[string]()
	for _, a := range placement.ProposedAssignments {
		name := a.GetNodeName()
		if seen.Has(name) {
			continue
		}
		seen.Insert(name)
		ni, err := handle.SnapshotSharedLister().NodeInfos().Get(name)
		if err != nil {
			return nil, err
		}
		nodes = append(nodes, ni)
	}
	return nodes, nil
}

// MixPlacements is mix for the placements of a pod group. It is nil if no policy has a say.
func MixPlacements(state fwk.PodGroupCycleState, by Scale, scores []fwk.PlacementScore) *Mixed {
	d, err := state.Read(StateKey)
	if err != nil {
		return nil
	}
	cs, ok := d.(*CycleState)
	if !ok {
		return nil
	}
	mix := func() *Mixed { return cs.mixPlacements(by, scores) }
	if by.Remainder == 0 {
		return mix()
	}
	return cs.placementMix.of(len(scores), func(i int) *fwk.Placement { return scores[i].Placement }, mix)
}

func (cs *CycleState) mixPlacements(by Scale, scores []fwk.PlacementScore) *Mixed {
	sum := make([]int64, len(scores))
	raw := make([]int64, len(scores))
	var weights int64
	for i, cp := range cs.Policies {
		if !cp.Points[abi.ScorePlacement] {
			continue
		}
		weights += cp.Policy.Weight
		if !cs.gather(i, scores, raw) {
			continue
		}
		ok, s := cs.normalizePlacements(i, scores, raw)
		if s != nil {
			return &Mixed{Status: s}
		}
		if ok {
			asGiven.add(sum, raw, cp.Policy.Weight)
		}
	}
	return by.mixed(sum, weights, nil)
}

// gather collects one policy's raw scores. It is false if the policy has no say.
func (cs *CycleState) gather(i int, scores []fwk.PlacementScore, raw []int64) bool {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	for j := range scores {
		ranks := cs.ranks[scores[j].Placement]
		if i >= len(ranks) || !ranks[i].have {
			return false
		}
		raw[j] = ranks[i].raw
	}
	return true
}

// unseenPlacements are the places of those with a node that misleads.
func (cs *CycleState) unseenPlacements(i int, scores []fwk.PlacementScore) (unseen []int) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	for j := range scores {
		if cs.ranks[scores[j].Placement][i].unseen {
			unseen = append(unseen, j)
		}
	}
	return unseen
}

// normalizePlacements maps raw to 0..100 in place. A placement with a node that misleads gets the least,
// as such a node does at Score. If the policy fails, the status is what that means for the group.
func (cs *CycleState) normalizePlacements(i int, scores []fwk.PlacementScore, raw []int64) (ok bool, status *fwk.Status) {
	unseen, at := cs.unseenPlacements(i, scores), abi.ScorePlacement
	standIn(raw, unseen)
	if cs.Policies[i].Points[abi.NormalizePlacementScore] {
		at = abi.NormalizePlacementScore
		status = cs.Ask(i, at, func(t *Talk) (_ *fwk.Status, err error) {
			if ok, err = t.normalizePlacements(raw); err != nil {
				return nil, err
			}
			return t.Judge(), nil
		})
		if !ok {
			return false, status
		}
	}
	for j := range raw {
		if err := guest.ScoreInRange(raw[j]); err != nil {
			f := cs.Part(i).Blame(at, guest.Wrong("placement %q: %w", scores[j].Placement.Name, err))
			return false, cs.Policies[i].OnFault(abi.NormalizePlacementScore, f)
		}
	}
	for _, j := range unseen {
		raw[j] = abi.MinScore
	}
	return true, nil
}

// normalizePlacements has the policy do it. It may answer with an error instead.
func (t *Talk) normalizePlacements(raw []int64) (ok bool, _ error) {
	list := make([]any, len(raw))
	for j := range raw {
		list[j] = raw[j]
	}
	arg, err := t.scene.GroupArg(map[string]any{"scores": list})
	if err != nil {
		return false, err
	}
	if err := t.call(&guest.Call{Arg: arg}); err != nil || t.Result.Code != abi.Success {
		return false, err
	}
	got, _ := t.Result.Reply.Get("scores")
	if got.Len() != len(raw) {
		return false, guest.Wrong("scores: want %d, got %d", len(raw), got.Len())
	}
	for j := range raw {
		raw[j] = got.At(j).Int()
	}
	return true, nil
}
