// SPDX-License-Identifier: Apache-2.0

package run

import (
	"cmp"
	"context"
	"encoding/binary"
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
	sum := make([]int64, len(scores))
	known, rest := now.joinedOf(scores)
	defer matrices.Put(known)
	var weights int64
	for k, ps := range now.policies {
		weights += ps.cp.Policy.Weight
		raw := (*known)[k*len(scores):][:len(scores)]
		use, unseen, err := now.gather(k, scores, rest, raw)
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
		weight := ps.cp.Policy.Weight
		for i, score := range raw {
			sum[i] += weight * score
		}
		why.normalized(ps.cp, raw)
	}
	return by.mixed(sum, weights, why)
}

// matrices have room for the raw scores of all policies.
var matrices = sync.Pool{New: func() any { return new([]int64) }}

// joinedOf has the raw scores that the joint had, policy after policy, and the places of the other nodes.
func (now *scoreSet) joinedOf(scores fwk.NodeScoreList) (matrix *[]int64, rest []int32) {
	matrix = matrices.Get().(*[]int64)
	n := len(scores) * len(now.policies)
	raw := slices.Grow((*matrix)[:0], n)[:n]
	rest = make([]int32, 0, max(len(scores)-len(now.known), 0))
	for i := range scores {
		pos := placeIn(scores[i].Score)
		if scores[i].Score>>tokenBits != now.id || pos >= len(now.known) || now.known[pos] == nil {
			rest = append(rest, int32(i))
			continue
		}
		for k, score := range now.known[pos].scores {
			raw[k*len(scores)+i] = score
		}
	}
	*matrix = raw
	return matrix, rest
}

// gather collects one policy's raw scores at some places. use is false if the policy dropped
// out for any of the nodes: then it has no say about the others either. Nodes that it
// couldn't be shown get the score of another, which changes no scale, and in the end the
// least.
func (now *scoreSet) gather(k int, scores fwk.NodeScoreList, places []int32, raw []int64) (use bool, unseen []int, _ error) {
	if now.policies[k].failed.Load() {
		return false, nil, nil
	}
	for _, i := range places {
		set, pos, ok := now, placeIn(scores[i].Score), true
		if scores[i].Score>>tokenBits != now.id || pos >= len(now.nodes) {
			set, pos, ok = now.store.get(scores[i].Score)
		}
		if !ok {
			return false, nil, fmt.Errorf("node %q: the raw scores are too old", scores[i].Name)
		}
		if k >= len(set.policies) || len(set.policies) != len(now.policies) || set.policies[k].cp.Version != now.policies[k].cp.Version {
			return false, nil, fmt.Errorf("node %q: the raw scores are of other policies", scores[i].Name)
		}
		value, have := set.policies[k].value(pos)
		switch have {
		case scoreLacks:
			return false, nil, nil
		case scoreUnseen:
			unseen = append(unseen, int(i))
		}
		raw[i] = value
	}
	seen := 0
	for seen < len(unseen) && unseen[seen] == seen {
		seen++
	}
	for _, i := range unseen {
		if raw[i] = 0; seen < len(raw) {
			raw[i] = raw[seen]
		}
	}
	return true, unseen, nil
}

// value is a node's raw score, and what there is of it, if the policy has a say.
func (ps *policyScores) value(pos int) (score int64, have uint32) {
	if ps.failed.Load() {
		return 0, scoreLacks
	}
	return ps.look(pos)
}

// normalize maps raw to 0..100 in place.
func (ps *policyScores) normalize(c *world.Scene, raw []int64, scores fwk.NodeScoreList) *guest.Fault {
	cp := ps.cp
	t := Part{Cp: cp, scene: c, state: &ps.state}.talk(abi.NormalizeScore)
	defer t.end()
	var err error
	switch how := cp.Desc.Normalize; how {
	case abi.NormalizeMax, abi.NormalizeReversed:
		err = normalizeMax(raw, scores, how == abi.NormalizeReversed)
	case abi.NormalizeCustom:
		if f := t.enter(); f != nil {
			return f
		}
		err = t.normalizeCustom(raw)
	}
	for i := 0; err == nil && i < len(raw); i++ {
		if raw[i] < abi.MinScore || raw[i] > abi.MaxScore {
			err = fmt.Errorf("node %q: %w (normalize: %s)", scores[i].Name, guest.ScoreInRange(raw[i]), cmp.Or(cp.Desc.Normalize, abi.NormalizeNone))
		}
	}
	if err == nil {
		return nil
	}
	if _, ok := guest.AsFault(err); !ok {
		err = guest.Wrong("%w", err)
	}
	return t.fail(err)
}

// normalizeMax scales so that the highest becomes 100, as the in-tree plugins
// do; reversed takes that from 100. All zero stays 0, reversed 100.
func normalizeMax(raw []int64, scores fwk.NodeScoreList, reversed bool) error {
	var highest int64
	for i, s := range raw {
		if s < 0 {
			return fmt.Errorf("node %q: raw score: want at least 0 to scale by the highest, got %d", scores[i].Name, s)
		}
		highest = max(highest, s)
	}
	for i, s := range raw {
		switch {
		case highest == abi.MaxScore || highest == 0:
		case highest <= math.MaxUint32/abi.MaxScore: // the division takes a third of the time
			s = int64(uint32(s) * abi.MaxScore / uint32(highest))
		default:
			hi, lo := bits.Mul64(uint64(s), abi.MaxScore)
			q, _ := bits.Div64(hi, lo, uint64(highest))
			s = int64(q)
		}
		if reversed {
			s = abi.MaxScore - s
		}
		raw[i] = s
	}
	return nil
}

// unnamed stands for nodes of which a call has only the number.
var unnamed [MaxChunk]guest.NodeRef

// normalizeCustom asks the guest: all raw scores in chunks, then the normalised
// ones in chunks.
func (t *Talk) normalizeCustom(raw []int64) error {
	ask := func(phase abi.Phase, part []int64) error {
		t.argBuf = t.argBuf[:0]
		for _, score := range part {
			t.argBuf = binary.LittleEndian.AppendUint64(t.argBuf, uint64(score))
		}
		if err := t.call(&guest.Call{Phase: phase, Arg: t.argBuf, Nodes: unnamed[:len(part)]}); err != nil {
			return err
		}
		if t.Result.Code != abi.Success {
			return guest.Wrong("%w", t.Cp.callRefused(t.Result.Verdict))
		}
		return nil
	}
	if err := ask(abi.Begin, nil); err != nil {
		return err
	}
	for part := range slices.Chunk(raw, MaxChunk) {
		if err := ask(abi.Chunk, part); err != nil {
			return err
		}
	}
	if err := ask(abi.End, nil); err != nil {
		return err
	}
	for part := range slices.Chunk(raw, MaxChunk) {
		if err := ask(abi.Apply, part); err != nil {
			return err
		}
		copy(part, t.Result.Scores)
	}
	return nil
}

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
