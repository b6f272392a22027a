// SPDX-License-Identifier: Apache-2.0

package run

import (
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	fwk "k8s.io/kube-scheduler/framework"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/answers"
	"github.com/berth-scheduler/berth/host/guest"
	"github.com/berth-scheduler/berth/host/world"
)

// scoreSetLife is how long raw scores are kept at most: the framework re-normalises
// those of a batch for up to 500 ms.
const scoreSetLife = 2 * time.Second

// tokenBits is how much of a token is a place in its set.
const tokenBits = 20

// scoreSet holds the raw scores of one PreScore, a vector a policy. The
// framework knows only a token a node, this set's id and the node's place.
type scoreSet struct {
	id       int64
	scene    *world.Scene
	store    *scoreStore
	nodes    []fwk.NodeInfo
	room     []uint32 // a word per node for slots, and for each policy
	slots    []uint32 // of nodes; noSlot for one that isn't the snapshot's
	lacks    []bool   // nodes for which a policy had no score in its memo
	lacking  []int    // their places, ascending
	joint    *joint
	made     time.Time
	policies []policyScores
	scored   answers.Tally // calls of Score
}

// noSlot stands for a node that isn't the snapshot's.
const noSlot = ^uint32(0)

// policyScores is one policy's vector. Any goroutine may use it.
type policyScores struct {
	cp     *CyclePolicy
	row    *row // of the cycle's pod, as PreFilter left it
	raw    answers.Scores
	failed atomic.Bool // with Ignore: the policy has no say about any node

	state uint32
	chunk chunkSize
}

// add has the set keep the scores of one more policy, with what it keeps for the cycle.
func (set *scoreSet) add(cp *CyclePolicy, state uint32) {
	set.policies = append(set.policies, policyScores{cp: cp, state: state})
}

// recall takes the scores that the memos have: those of the cycle's pod, if it is as
// PreFilter saw it. See locate for stale.
func (set *scoreSet) recall(known bool, stale []answers.Stale) {
	n := len(set.nodes)
	for k := range set.policies {
		ps := &set.policies[k]
		var table *answers.Table
		if known && ps.cp.recalls() {
			ps.row, table = ps.cp.known.row, &ps.cp.known.row.Table
			ps.chunk.begin(ps.cp, abi.Score)
		}
		ps.raw.Recall(set.room[(1+k)*n:(2+k)*n], table, set.slots, stale, set.lacks)
	}
	for _, node := range stale {
		if !set.lacks[node.Place] {
			set.join(node.Place)
		}
	}
	for i, lacks := range set.lacks {
		if lacks {
			set.lacking = append(set.lacking, i)
		}
	}
	for s := samplingOf(set.scene); s.bits < uint64(n); s.bits += s.mask + 1 {
		for k := range set.policies {
			if i, ps := int(s.bits), &set.policies[k]; ps.raw.Has(i) {
				ps.cp.sample(set.scene, set.slots[i], set.nodes[i])
			}
		}
	}
}

// recalls says whether the memo's scores count. A policy that has failed stays silent.
func (cp *CyclePolicy) recalls() bool { return cp.known.row != nil && cp.failed.Load() == nil }

// unseen notes that a node can't be shown: it gets the least, whatever the others have.
func (ps *policyScores) unseen(pos int, ni fwk.NodeInfo) {
	ps.cp.Version.hidden(nil, "node "+ni.Node().Name)
	ps.raw.PutUnseen(pos)
}

// score makes sure that the policy's raw score of a node is there.
func (ps *policyScores) score(set *scoreSet, pos int) *fwk.Status {
	known := func() bool { return ps.raw.Has(pos) || ps.failed.Load() }
	if known() || ps.unchanged(set, pos) {
		return nil
	}
	var said guest.Verdict
	x := Part{Cp: ps.cp, scene: set.scene, state: &ps.state}
	f := x.byNode(abi.Score, ps.row != nil && set.slots[pos] != noSlot && len(set.lacking) > MaxChunk, known, func(t *Talk) (err error) {
		said, err = ps.scoreChunk(t, set, pos)
		return err
	})
	switch {
	case f != nil:
		return ps.drop(ps.cp.OnFault(abi.Score, f))
	case ps.cp.ForgivesError(abi.Score, said):
		return ps.drop(nil)
	}
	return Status(said)
}

// unchanged takes the score of a node that has changed, but in nothing that the
// policy reads.
func (ps *policyScores) unchanged(set *scoreSet, pos int) bool {
	row, slot, ni := ps.row, set.slots[pos], set.nodes[pos]
	if row == nil || !ps.cp.refreshed(slot, ni) {
		return false
	}
	score, ok := row.Score(slot, ni.GetGeneration())
	if ok {
		ps.raw.Put(pos, score)
	}
	return ok
}

// drop takes the policy out of the mix unless its failure policy is Fail.
func (ps *policyScores) drop(s *fwk.Status) *fwk.Status {
	if s == nil {
		ps.failed.Store(true)
	}
	return s
}

// pick fills pending with a node and others that have no score yet. One that isn't the
// snapshot's is asked about alone.
func (ps *policyScores) pick(t *Talk, set *scoreSet, pos int) {
	t.pending = append(t.pending[:0], pendingNode{set.slots[pos], set.nodes[pos], pos})
	want := ps.chunk.of(ps.cp)
	at, _ := slices.BinarySearch(set.lacking, pos)
	for n := 1; n < len(set.lacking) && len(t.pending) < want && set.slots[pos] != noSlot; n++ {
		if i := set.lacking[(at+n)%len(set.lacking)]; set.slots[i] != noSlot && !ps.raw.Has(i) && !ps.unchanged(set, i) {
			t.pending = append(t.pending, pendingNode{set.slots[i], set.nodes[i], i})
		}
	}
}

// scoreChunk evaluates a node and those that go along. It returns the node's verdict.
func (ps *policyScores) scoreChunk(t *Talk, set *scoreSet, pos int) (said guest.Verdict, _ error) {
	ps.pick(t, set, pos)
	if err := t.askPending(func(n pendingNode) { ps.unseen(n.pos, n.node) }); err != nil {
		return said, err
	}
	for j, n := range t.pending {
		if t.Result.Verdicts[j].Code == abi.Success {
			ps.keep(set, n.pos, t.refBuf[j].Version(), &t.Result, j)
		} else if n.pos == pos {
			said = t.Result.Verdicts[j]
		}
	}
	ps.chunk.grow(len(t.pending), 4)
	return said, nil
}

// keep takes a score that the guest gave, and keeps it over cycles unless it will be a fault.
func (ps *policyScores) keep(set *scoreSet, pos int, view uint64, r *guest.Result, j int) {
	score := r.Scores[j]
	if row := ps.row; row != nil && len(r.Intents) == 0 && normalizable(ps.cp.Desc.Normalize, score) {
		row.PutScore(set.slots[pos], view, score)
	}
	ps.raw.Put(pos, score) // last: a goroutine that finds it goes on to join, which reads the row
}

// PreScore takes the nodes that passed, and asks the policies that implement pre_score. It is
// Skip when no policy scores the pod.
func (x *Cycles) PreScore(state fwk.CycleState, nodes []fwk.NodeInfo) *fwk.Status {
	cs := x.StateOf(state)
	if cs == nil || len(nodes) >= 1<<tokenBits {
		return fwk.NewStatus(fwk.Skip)
	}
	set, joined := &scoreSet{scene: &cs.Scene, nodes: nodes, made: x.world.Clock(), policies: make([]policyScores, 0, len(cs.Policies))}, !cs.changed
	for i, cp := range cs.Policies {
		if !cp.Asked(abi.Score) {
			continue
		}
		skip, status := cs.preScore(i, nodes)
		if status != nil {
			return status
		}
		if joined = joined && !skip && cp.recalls(); !skip {
			set.add(cp, cs.states[i])
		}
	}
	if len(set.policies) == 0 {
		return fwk.NewStatus(fwk.Skip)
	}
	if joined {
		set.joint = cs.joint
	}
	stale := x.Scores.add(set)
	set.recall(!cs.changed, stale)
	cs.mu.Lock()
	cs.scores = set
	cs.sets = append(cs.sets, set)
	cs.mu.Unlock()
	return nil
}

// preScore asks one policy: in one call, or about each node. skip means that it doesn't
// score this pod.
func (cs *CycleState) preScore(i int, nodes []fwk.NodeInfo) (skip bool, _ *fwk.Status) {
	if !cs.Policies[i].Points[abi.PreScore] {
		return false, nil
	}
	skip = true // also after what is ignored
	status := cs.Ask(i, abi.PreScore, func(t *Talk) (*fwk.Status, error) {
		var err error
		if t.chunked[abi.PreScore] {
			err = t.InPhases(nodes, nil, nil)
		} else {
			err = t.call(&guest.Call{})
		}
		if err != nil || t.Result.Code == abi.Skip {
			return nil, err
		}
		skip = t.Result.Code != abi.Success
		return t.Judge(), nil
	})
	return skip, status
}

// Score evaluates a node for every scoring policy and returns a token for the raw scores.
func (x *Cycles) Score(state fwk.CycleState, ni fwk.NodeInfo) (int64, *fwk.Status) {
	set, pos := x.placeOf(state, ni)
	if pos < 0 {
		return 0, notScored(set, ni)
	}
	set.scored.Add(uint32(pos))
	if set.lacks[pos] {
		for k := range set.policies {
			if s := set.policies[k].score(set, pos); s != nil {
				return 0, s
			}
		}
		set.join(pos)
	}
	return set.token(pos), nil
}

// Token is what the framework gets in place of a node's score.
func (x *Cycles) Token(state fwk.CycleState, ni fwk.NodeInfo) (int64, *fwk.Status) {
	set, pos := x.placeOf(state, ni)
	if pos < 0 {
		return 0, notScored(set, ni)
	}
	return set.token(pos), nil
}

func (set *scoreSet) token(pos int) int64 { return set.id<<tokenBits | int64(pos) }

// placeOf is the set of this cycle's scores, if there is one, and the node's place in it, or -1.
func (x *Cycles) placeOf(state fwk.CycleState, ni fwk.NodeInfo) (*scoreSet, int) {
	cs := x.StateOf(state)
	if cs == nil || cs.scores == nil {
		return nil, -1
	}
	if pos, ok := x.Scores.pos(cs.scores, ni); ok {
		return cs.scores, pos
	}
	return cs.scores, -1
}

func notScored(set *scoreSet, ni fwk.NodeInfo) *fwk.Status {
	if set == nil {
		return fwk.NewStatus(fwk.Error, "score without pre_score in this cycle")
	}
	return fwk.NewStatus(fwk.Error, fmt.Sprintf("node %q is not among the nodes of pre_score", ni.Node().Name))
}

// Raw are the scores of each policy as it gave them, by its name, for a token; nil once its set
// is dropped.
func (s *scoreStore) Raw(token int64) map[string]int64 {
	set, pos, ok := s.get(token)
	if !ok {
		return nil
	}
	scores := map[string]int64{}
	for k := range set.policies {
		if ps := &set.policies[k]; ps.said(pos) {
			scores[ps.cp.Name], _ = ps.raw.At(pos)
		}
	}
	return scores
}

// SetRaw has a policy of the cycle have given these raw scores after PreScore. It is for tests.
func (cs *CycleState) SetRaw(policy int, scores []int64) {
	for pos, score := range scores {
		cs.scores.policies[policy].raw.Put(pos, score)
	}
}
