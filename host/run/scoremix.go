// SPDX-License-Identifier: Apache-2.0

package run

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"math/bits"
	"slices"
	"sync"

	v1 "k8s.io/api/core/v1"
	fwk "k8s.io/kube-scheduler/framework"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/guest"
	"github.com/berth-scheduler/berth/host/world"
)

// mix asks the policies of a cycle. One that dropped out adds 0 for each node, and keeps its
// part of the weights.
func (now *scoreSet) mix(by Scale, scores fwk.NodeScoreList, why *scoreExplanation) *Mixed {
	room := vectorOf(2 * len(scores))
	defer vectors.Put(room)
	raw, sum, whole := (*room)[:len(scores)], (*room)[len(scores):], now.whole(scores)
	clear(sum)
	if whole {
		now.store.dropBefore(now)
	}
	var weights int64
	for k := range now.policies {
		ps := &now.policies[k]
		weights += ps.cp.Policy.Weight
		got, err := now.gather(k, scores, whole, raw)
		if err != nil {
			return &Mixed{Status: fwk.AsStatus(err)}
		}
		if !got.use {
			continue
		}
		why.given(raw)
		curve, ok, s := ps.normalize(now.scene, raw, got, scores)
		if s != nil {
			return &Mixed{Status: s}
		}
		if !ok {
			continue
		}
		curve.add(sum, raw, ps.cp.Policy.Weight)
		for _, i := range got.unseen {
			sum[i], raw[i] = sum[i]-ps.cp.Policy.Weight*raw[i], abi.MinScore
		}
		why.normalized(ps.cp, raw)
	}
	return by.mixed(sum, weights, why)
}

// vectors have room for a number per node.
var vectors = sync.Pool{New: func() any { return new([]int64) }}

func vectorOf(n int) *[]int64 {
	v := vectors.Get().(*[]int64)
	*v = slices.Grow((*v)[:0], n)[:n]
	return v
}

// whole says whether tokens are those of this set, in its order. In a batch most are of earlier sets.
func (now *scoreSet) whole(tokens fwk.NodeScoreList) bool {
	for i := range tokens {
		if tokens[i].Score != now.token(i) {
			return false
		}
	}
	return len(tokens) == len(now.nodes)
}

// gathered is what there is to say of one policy's raw scores.
type gathered struct {
	use     bool   // not if the policy dropped out for any of the nodes: then it has no say about the others either
	highest uint64 // see highestOf
	unseen  []int  // nodes that it couldn't be shown get a stand-in, and in the end the least
}

// find is the place of a bad score. A stand-in comes last: it is the copy of another node's.
func (g gathered) find(raw []int64, bad func(int64) bool) int {
	for i, s := range raw {
		if _, unseen := slices.BinarySearch(g.unseen, i); bad(s) && !unseen {
			return i
		}
	}
	return slices.IndexFunc(raw, bad)
}

// gather collects one policy's raw scores.
func (now *scoreSet) gather(k int, scores fwk.NodeScoreList, whole bool, raw []int64) (got gathered, _ error) {
	if now.policies[k].failed.Load() {
		return got, nil
	}
	if whole {
		if got.highest, got.use = now.policies[k].raw.All(raw); got.use {
			return got, nil
		}
	}
	set := now
	for i := range scores {
		pos, ok := placeIn(scores[i].Score), true
		if scores[i].Score>>tokenBits != set.id || pos >= len(set.nodes) {
			set, pos, ok = now.store.get(scores[i].Score)
		}
		if !ok {
			return got, fmt.Errorf("node %q: the raw scores are too old", scores[i].Name)
		}
		if k >= len(set.policies) || len(set.policies) != len(now.policies) || set.policies[k].cp.Version != now.policies[k].cp.Version {
			return got, fmt.Errorf("node %q: the raw scores are of other policies", scores[i].Name)
		}
		if !set.policies[k].said(pos) {
			return got, nil
		}
		if raw[i], ok = set.policies[k].raw.At(pos); !ok {
			got.unseen = append(got.unseen, i)
		}
	}
	standIn(raw, got.unseen)
	return gathered{true, highestOf(raw), got.unseen}, nil
}

// standIn gives the unseen places, which ascend, the first score that was seen. That changes no scale.
func standIn(raw []int64, unseen []int) {
	seen := 0
	for seen < len(unseen) && unseen[seen] == seen {
		seen++
	}
	for _, i := range unseen {
		if raw[i] = 0; seen < len(raw) {
			raw[i] = raw[seen]
		}
	}
}

// said says whether the policy has a say about a node.
func (ps *policyScores) said(pos int) bool { return !ps.failed.Load() && ps.raw.Has(pos) }

// normalize is the curve that maps raw to 0..100. A policy that does that itself changes raw. If the policy
// fails there is none, and the status is what that means for the pod.
func (ps *policyScores) normalize(c *world.Scene, raw []int64, got gathered, scores fwk.NodeScoreList) (_ curve, ok bool, _ *fwk.Status) {
	highest := got.highest
	x, how := Part{Cp: ps.cp, scene: c, state: &ps.state}, cmp.Or(ps.cp.Desc.Normalize, abi.NormalizeNone)
	switch how {
	case abi.NormalizeMax, abi.NormalizeReversed:
		if highest > math.MaxInt64 {
			i := got.find(raw, func(s int64) bool { return s < 0 })
			return curve{}, false, x.blameScore(scores[i].Name, fmt.Errorf("raw score: want at least 0 to scale by the highest, got %d", raw[i]))
		}
		if how == abi.NormalizeReversed {
			return byHighest(raw, highest).reversed(), true, nil
		}
		return byHighest(raw, highest), true, nil
	case abi.NormalizeCustom:
		if ok, s := x.normalize(raw); !ok {
			return curve{}, false, s
		}
		highest = highestOf(raw)
	}
	if highest <= abi.MaxScore {
		return asGiven, true, nil
	}
	i := got.find(raw, func(s int64) bool { return guest.ScoreInRange(s) != nil })
	return curve{}, false, x.blameScore(scores[i].Name, fmt.Errorf("%w (normalize: %s)", guest.ScoreInRange(raw[i]), how))
}

// normalizable says whether normalize takes a raw score.
func normalizable(how string, score int64) bool {
	return how == abi.NormalizeCustom || score >= 0 && (score <= abi.MaxScore || how == abi.NormalizeMax || how == abi.NormalizeReversed)
}

// blameScore is Blame for the score of a node, and what that means for the pod.
func (x Part) blameScore(node string, err error) *fwk.Status {
	t, index := x.talk(abi.NormalizeScore), &x.scene.World.Index
	defer t.end()
	if slot, ok := index.Slot(node); ok {
		t.nodes = append(t.nodes, index.In(slot))
	}
	return x.Cp.OnFault(abi.NormalizeScore, t.fail(guest.Wrong("node %q: %w", node, err)))
}

// normalize has the policy do it.
func (x Part) normalize(raw []int64) (ok bool, status *fwk.Status) {
	status = x.ask(abi.NormalizeScore, func(t *Talk) (*fwk.Status, error) {
		if err := t.call(&guest.Call{Scores: raw}); err != nil {
			return nil, err
		}
		ok = t.Result.Code == abi.Success
		return t.Judge(), nil
	})
	return ok, status
}

// curve maps raw scores to 0..100 by a straight line. Its numbers are fractions: see fractionBits.
type curve struct{ factor, offset uint64 }

var asGiven = curve{factor: 1 << fractionBits}

// byHighest scales so that the highest becomes 100, as the in-tree plugins do. All zero stays 0. Scores
// that are too large for a factor are divided in place.
func byHighest(raw []int64, highest uint64) curve {
	if highest < 1<<(fractionBits/2) {
		return curve{factor: abi.MaxScore<<fractionBits/max(highest, 1) + 1}
	}
	for i, s := range raw {
		hi, lo := bits.Mul64(uint64(s), abi.MaxScore)
		q, _ := bits.Div64(hi, lo, highest)
		raw[i] = int64(q)
	}
	return asGiven
}

// reversed takes what c gives, rounded down, from 100.
func (c curve) reversed() curve { return curve{-c.factor, (abi.MaxScore+1)<<fractionBits - 1} }

// add maps scores in place, and adds them to sum with a weight. Inlined, its loop runs out of registers.
//
//go:noinline
func (c curve) add(sum, scores []int64, weight int64) {
	sum = sum[:len(scores)]
	for i, s := range scores {
		s = int64((uint64(s)*c.factor + c.offset) >> fractionBits)
		scores[i] = s
		sum[i] += weight * s
	}
}

// highestOf takes negative scores for the highest.
func highestOf(raw []int64) (highest uint64) {
	for _, s := range raw {
		highest = max(highest, uint64(s))
	}
	return highest
}

// fractionBits is how exact a factor is that stands for a division, which is slower. Its
// error adds less than 1/highest to a quotient, so the whole part is the same.
const fractionBits = 56

// Mix is what the policies' scores of these nodes come to.
func (x *Cycles) Mix(ctx context.Context, state fwk.CycleState, by Scale, pod *v1.Pod, scores fwk.NodeScoreList) *Mixed {
	cs := x.StateOf(state)
	if cs == nil || cs.scores == nil {
		return &Mixed{Status: fwk.NewStatus(fwk.Error, "normalize_score without pre_score in this cycle")}
	}
	mix := func() *Mixed { return cs.scores.mix(by, scores, explainScores(ctx, pod, scores, cs.noted)) }
	if by.Remainder == 0 {
		return mix()
	}
	return cs.nodeMix.of(len(scores), func(i int) int64 { return scores[i].Score }, mix)
}
