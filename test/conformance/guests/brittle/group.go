// SPDX-License-Identifier: Apache-2.0

package main

import (
	"strings"

	"github.com/berth-scheduler/berth/guest-sdk/berth"
)

func (b *brittle) atGroup(point string, g berth.Group) *berth.Status {
	if g.Label("fail") == point {
		return b.breaks(g.Label("how"))
	}
	return nil
}

func (b *brittle) PodGroupPostFilter(_ *berth.PodGroupCycle, g berth.Group) (map[string]string, *berth.Status) {
	if s := b.atGroup("pod_group_post_filter", g); s != nil {
		return nil, s
	}
	return nil, noVictims
}

// placements are those of one node each.
type placements struct{ list []berth.Placement }

func (p *placements) Clone() berth.State { return p }

func (b *brittle) GeneratePlacementsBegin(c *berth.Cycle, _ berth.Group) *berth.Status {
	c.SetState(&placements{})
	return nil
}

func (b *brittle) GeneratePlacementsNode(c *berth.Cycle, g berth.Group, n berth.Node) *berth.Status {
	p, _ := c.State[*placements]()
	name := strings.Clone(n.Name())
	p.list = append(p.list, berth.Placement{Name: name, Nodes: []string{name}})
	return b.atGroup("generate_placements", g)
}

func (b *brittle) GeneratePlacementsEnd(c *berth.Cycle, _ berth.Group) ([]berth.Placement, *berth.Status) {
	p, _ := c.State[*placements]()
	return p.list, nil
}

func (b *brittle) ScorePlacementBegin(*berth.Cycle, berth.Group, berth.PlacementTrial) *berth.Status {
	return nil
}

func (b *brittle) ScorePlacementNode(_ *berth.Cycle, g berth.Group, _ berth.PlacementTrial, _ berth.Node) *berth.Status {
	return b.atGroup("score_placement", g)
}

func (b *brittle) ScorePlacementEnd(*berth.Cycle, berth.Group, berth.PlacementTrial) (int64, *berth.Status) {
	return 1, nil
}

func (b *brittle) NormalizePlacementScore(_ *berth.Cycle, g berth.Group, _ []int64) *berth.Status {
	return b.atGroup("normalize_placement_score", g)
}
