// SPDX-License-Identifier: Apache-2.0

package berth

import "github.com/berth-scheduler/berth/abi"

// ScorePlugin ranks the nodes that a pod may run on.
type ScorePlugin interface {
	// Score answers for one node: any number if the scores are normalised, else
	// 0 to 100. Cycle state may only be read.
	Score(c *Cycle, pod Pod, node Node) (int64, *Status)
}

// NormalizeScorePlugin maps raw scores to 0..100 in its own way.
type NormalizeScorePlugin interface {
	// NormalizeScore changes the scores in place; there is one for each node
	// that passed the filters. It must not keep the slice, and must depend on
	// the scores alone: the scheduler normalises scores again that it kept from
	// another cycle.
	NormalizeScore(c *Cycle, pod Pod, scores []int64) *Status
}

func (g *guest) score(f frame) bool {
	f.items(abi.ScoreSize)
	pod := f.pod()
	for i := range f.nodes() {
		score, s := g.plugin.score.Score(&g.cycle, pod, f.node(i))
		f.score(i, score, s)
	}
	f.done(nil)
	return true
}

func (g *guest) normalizeScore(f frame) bool {
	f.done(g.plugin.normalize.NormalizeScore(&g.cycle, f.pod(), f.scores()))
	return true
}
