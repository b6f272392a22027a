// SPDX-License-Identifier: Apache-2.0

package record

import (
	"encoding/binary"

	fwk "k8s.io/kube-scheduler/framework"
)

// packedScores are those of an attempt's best nodes, as bytes in which the garbage collector has nothing to follow.
// [measured] After 10,000 attempts it goes through 59 MB of the scheduler's heap each time. With structs it was 112 MB,
// and the record had room for 27,000 attempts in place of 46,000 (BenchmarkMemory).
type packedScores []byte

// add appends what plugins and policies gave a node.
func (p packedScores) add(node *fwk.NodePluginScores, policies []fwk.PluginScore) packedScores {
	p = p.addOne(node.Name, node.TotalScore)
	for _, list := range [][]fwk.PluginScore{node.Scores, policies} {
		p = binary.AppendVarint(p, int64(len(list)))
		for _, s := range list {
			p = p.addOne(s.Name, s.Score)
		}
	}
	return p
}

func (p packedScores) addOne(name string, score int64) packedScores {
	return binary.AppendVarint(append(binary.AppendVarint(p, int64(len(name))), name...), score)
}

func (p packedScores) unpack() (scores []Score) {
	for len(p) > 0 {
		total := p.takeOne()
		node := fwk.NodePluginScores{Name: total.Name, TotalScore: total.Score, Scores: p.takeList()}
		scores = append(scores, ScoreOf(&node, p.takeList()))
	}
	return scores
}

func (p *packedScores) takeList() (list []fwk.PluginScore) {
	for range p.takeNumber() {
		list = append(list, p.takeOne())
	}
	return list
}

func (p *packedScores) takeOne() (s fwk.PluginScore) {
	size := p.takeNumber()
	s.Name, *p = string((*p)[:size]), (*p)[size:]
	s.Score = p.takeNumber()
	return s
}

func (p *packedScores) takeNumber() int64 {
	n, size := binary.Varint(*p)
	*p = (*p)[size:]
	return n
}
