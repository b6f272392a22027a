// SPDX-License-Identifier: Apache-2.0

// Command policy is the policy that contestants are compared by: teams have
// pools of nodes, spot nodes take who asks for them, and the cheapest node that
// the pod fills best is preferred. Package twin has the same in Go, compiled in
// and as an extender.
package main

import "slices"

import "github.com/berth-scheduler/berth/guest-sdk/berth"

func main() {}

func init() {
	berth.Register(&berth.Policy{
		Name: "pools", Version: "1.0.0", Pure: true,
		Reads: []berth.Section{
			berth.PodLabels, berth.PodResources,
			berth.NodeLabels, berth.NodeTaints, berth.NodeResources,
		},
	}, &pools{})
}

type pools struct {
	spotPercent int64
	owned       berth.Table[[]berth.ID] // pools by team
}

var (
	_ berth.FilterPlugin         = &pools{}
	_ berth.ScorePlugin          = &pools{}
	_ berth.NormalizeScorePlugin = &pools{}
)

var (
	team  = berth.NewSymbol("bench.example.com/team")
	pool  = berth.NewSymbol("bench.example.com/pool")
	price = berth.NewSymbol("bench.example.com/price")
	spot  = berth.NewSymbol("bench.example.com/spot")
	yes   = berth.NewSymbol("yes")

	otherPool = berth.UnschedulableAndUnresolvable("the node's pool isn't the team's")
	notSpot   = berth.UnschedulableAndUnresolvable("the pod doesn't want spot nodes")
)

// Config is the policy's config.
func (p *pools) Config() berth.Properties {
	return berth.Properties{
		berth.Property("spotPercent", &p.spotPercent, berth.IntBetween(1, 100)).Default(60).
			Doc("what a spot node counts of its price"),
	}
}

// Configured builds the table of pools.
func (p *pools) Configured() error {
	p.owned = berth.Table[[]berth.ID]{}
	for _, t := range []struct {
		name  string
		pools []string
	}{{"a", []string{"a", "b"}}, {"b", []string{"b", "c"}}, {"c", []string{"c", "d"}}, {"d", []string{"d", "a"}}} {
		var ids []berth.ID
		for _, name := range t.pools {
			ids = append(ids, berth.Intern(name))
		}
		p.owned.Set(berth.Intern(t.name), ids)
	}
	return nil
}

// Filter keeps pods in the pools of their team, and on spot nodes only those
// that say so.
func (p *pools) Filter(_ *berth.Cycle, pod berth.Pod, node berth.Node) *berth.Status {
	id, _ := pod.Label(team)
	of, _ := node.Label(pool)
	if !contains(p.owned.Get(id), of) {
		return otherPool
	}
	if isSpot(node) && !pod.LabelIs(spot, yes) {
		return notSpot
	}
	return nil
}

func contains(ids []berth.ID, id berth.ID) bool {
	return slices.Contains(ids, id)
}

func isSpot(node berth.Node) bool {
	for t := range node.Taints().All() {
		if t.Key() == spot.ID() {
			return true
		}
	}
	return false
}

// Score is the node's price in millionths, dearer by what the pod would leave
// free of it. A node without a price is worth nothing.
func (p *pools) Score(_ *berth.Cycle, pod berth.Pod, node berth.Node) (int64, *berth.Status) {
	text, _ := node.Label(price)
	cost, ok := parsePrice(text.String())
	if !ok {
		return 0, nil
	}
	if isSpot(node) {
		cost = cost * p.spotPercent / 100
	}
	free := (freePercent(pod, node, berth.CPU) + freePercent(pod, node, berth.Memory)) / 2
	return cost * (100 + free) / 100, nil
}

func freePercent(pod berth.Pod, node berth.Node, name berth.Symbol) int64 {
	r := node.Resource(name)
	all := r.Allocatable()
	if all <= 0 {
		return 0
	}
	return max(0, (all-r.Requested()-pod.Resource(name).Request())*100/all)
}

// NormalizeScore gives the best node 100, in steps of 10 as an extender's scores
// are.
func (p *pools) NormalizeScore(_ *berth.Cycle, _ berth.Pod, scores []int64) *berth.Status {
	best := int64(0)
	for _, s := range scores {
		if s > 0 && (best == 0 || s < best) {
			best = s
		}
	}
	for i, s := range scores {
		if s > 0 {
			scores[i] = best * 10 / s * 10
		}
	}
	return nil
}

// parsePrice reads "0.25" as 250000.
func parsePrice(text string) (millionths int64, ok bool) {
	decimals := -1
	for i := range len(text) {
		switch c := text[i]; {
		case c == '.' && decimals < 0:
			decimals = 0
		case c < '0' || c > '9' || millionths > 1e12:
			return 0, false
		case decimals < 6:
			millionths = millionths*10 + int64(c-'0')
			if decimals >= 0 {
				decimals++
			}
		}
	}
	for range 6 - max(decimals, 0) {
		millionths *= 10
	}
	return millionths, millionths > 0
}
