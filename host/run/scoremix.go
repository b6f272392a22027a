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
	for k, ps := range now.policies {
		weights += ps.cp.Policy.Weight
		use, unseen, err := now.gather(k, scores, whole, raw)
		if err != nil {
			return &Mixed{Status: fwk.AsStatus(err)}
		}
		if !use {
			continue
		}
		why.given(raw)
		if f := ps.normalize(now.scene, raw, scores); f != nil {
			if s := ps.cp.OnFault(abi.NormalizeScore, f); s != nil {
				return &Mixed{Status: s}
			}
			continue
		}
		for _, i := range unseen {
			raw[i] = abi.MinScore
		}
		addWeighted(sum, raw, ps.cp.Policy.Weight)
		why.normalized(ps.cp, raw)
	}
	return by.mixed(sum, weights, why)
}

func addWeighted(sum, scores []int64, weight int64) {
	sum = sum[:len(scores)]
	for i, score := range scores {
		sum[i] += weight * score
	}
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
		if tokens[i].Score != now.id<<tokenBits|int64(i) {
			return false
		}
	}
	return len(tokens) == len(now.nodes)
}

// gather collects one policy's raw scores. use is false if the policy dropped
// out for any of the nodes: then it has no say about the others either. Nodes that it
// couldn't be shown get a stand-in, and in the end the least.
func (now *scoreSet) gather(k int, scores fwk.NodeScoreList, whole bool, raw []int64) (use bool, unseen []int, _ error) {
	if now.policies[k].failed.Load() {
		return false, nil, nil
	}
	if whole && now.policies[k].raw.All(raw) {
		return true, nil, nil
	}
	set := now
	for i := range scores {
		pos, ok := placeIn(scores[i].Score), true
		if scores[i].Score>>tokenBits != set.id || pos >= len(set.nodes) {
			set, pos, ok = now.store.get(scores[i].Score)
		}
		if !ok {
			return false, nil, fmt.Errorf("node %q: the raw scores are too old", scores[i].Name)
		}
		if k >= len(set.policies) || len(set.policies) != len(now.policies) || set.policies[k].cp.Version != now.policies[k].cp.Version {
			return false, nil, fmt.Errorf("node %q: the raw scores are of other policies", scores[i].Name)
		}
		if !set.policies[k].said(pos) {
			return false, nil, nil
		}
		if raw[i], ok = set.policies[k].raw.At(pos); !ok {
			unseen = append(unseen, i)
		}
	}
	standIn(raw, unseen)
	return true, unseen, nil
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

// normalize maps raw to 0..100 in place.
func (ps *policyScores) normalize(c *world.Scene, raw []int64, scores fwk.NodeScoreList) *guest.Fault {
	x, how := Part{Cp: ps.cp, scene: c, state: &ps.state}, cmp.Or(ps.cp.Desc.Normalize, abi.NormalizeNone)
	switch how {
	case abi.NormalizeMax, abi.NormalizeReversed:
		if i := normalizeMax(raw, how == abi.NormalizeReversed); i >= 0 {
			return x.blameScore(scores[i].Name, fmt.Errorf("raw score: want at least 0 to scale by the highest, got %d", raw[i]))
		}
		return nil
	case abi.NormalizeCustom:
		if f := x.normalize(raw); f != nil {
			return f
		}
	}
	if highestOf(raw) <= abi.MaxScore {
		return nil
	}
	i := slices.IndexFunc(raw, func(s int64) bool { return guest.ScoreInRange(s) != nil })
	return x.blameScore(scores[i].Name, fmt.Errorf("%w (normalize: %s)", guest.ScoreInRange(raw[i]), how))
}

// normalizable says whether normalize takes a raw score.
func normalizable(how string, score int64) bool {
	return how == abi.NormalizeCustom || score >= 0 && (score <= abi.MaxScore || how == abi.NormalizeMax || how == abi.NormalizeReversed)
}

// blameScore is Blame for the score of a node.
func (x Part) blameScore(node string, err error) *guest.Fault {
	t, index := x.talk(abi.NormalizeScore), &x.scene.World.Index
	defer t.end()
	if slot, ok := index.Slot(node); ok {
		t.nodes = append(t.nodes, index.In(slot))
	}
	return t.fail(guest.Wrong("node %q: %w", node, err))
}

// normalize has the policy do it.
func (x Part) normalize(raw []int64) *guest.Fault {
	t := x.talk(abi.NormalizeScore)
	defer t.end()
	if f := t.enter(); f != nil {
		return f
	}
	if err := t.succeeds(&guest.Call{Scores: raw}); err != nil {
		return t.fail(err)
	}
	return nil
}

// normalizeMax scales so that the highest becomes 100, as the in-tree plugins
// do; reversed takes that from 100. All zero stays 0, reversed 100. With a negative score it
// does nothing and returns its place, else -1.
func normalizeMax(raw []int64, reversed bool) (negative int) {
	switch highest := highestOf(raw); {
	case highest > math.MaxInt64:
		return slices.IndexFunc(raw, func(s int64) bool { return s < 0 })
	case highest == abi.MaxScore || highest == 0:
	case highest < 1<<(fractionBits/2):
		factor := abi.MaxScore<<fractionBits/highest + 1
		for i, s := range raw {
			raw[i] = int64(uint64(s) * factor >> fractionBits)
		}
	default:
		for i, s := range raw {
			hi, lo := bits.Mul64(uint64(s), abi.MaxScore)
			q, _ := bits.Div64(hi, lo, highest)
			raw[i] = int64(q)
		}
	}
	if reversed {
		for i, s := range raw {
			raw[i] = abi.MaxScore - s
		}
	}
	return -1
}

// highestOf takes negative scores for the highest. Its four comparisons don't wait for each other.
func highestOf(raw []int64) uint64 {
	var a, b, c, d uint64
	for ; len(raw) >= 4; raw = raw[4:] {
		a, b, c, d = max(a, uint64(raw[0])), max(b, uint64(raw[1])), max(c, uint64(raw[2])), max(d, uint64(raw[3]))
	}
	for _, s := range raw {
		a = max(a, uint64(s))
	}
	return max(a, b, c, d)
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
