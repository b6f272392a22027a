// SPDX-License-Identifier: Apache-2.0

// Command pools is the policy that the host's own tests and benchmarks run: a
// Filter over a label, taints and two resources, and a Score. Declared pure or not
// when it is linked, it can remember what it mustn't.
package main

import "github.com/berth-scheduler/berth/guest-sdk/berth"

var (
	pure    string // "yes" declares the policy pure
	tires   string // "yes" adds a PreFilter that crashes in its third call
	garbage []byte
)

func main() {}

func init() {
	var plugin any = &pools{}
	if tires == "yes" {
		plugin = &tiring{}
	}
	berth.Register(&berth.Policy{
		Name: "pools", Version: "1", Pure: pure == "yes", Normalize: berth.NormalizeMax,
		Reads: []berth.Section{
			berth.PodLabels, berth.PodTolerations, berth.PodResources, berth.PodVolumes,
			berth.NodeLabels, berth.NodeTaints, berth.NodeResources,
		},
	}, plugin)
}

type pools struct {
	remembers string
	overbooks bool
	filtered  int
	scored    int64
}

var (
	pool = berth.NewSymbol("example.com/pool")

	otherPool = berth.UnschedulableAndUnresolvable("the node is in another pool")
	tainted   = berth.UnschedulableAndUnresolvable("the pod doesn't tolerate a taint")
	noCPU     = berth.Unschedulable("too little CPU is free")
	noMemory  = berth.Unschedulable("too little memory is free")
	odd       = berth.Unschedulable("asked an odd number of times")
)

// Config implements berth.ConfigPlugin.
func (p *pools) Config() berth.Properties {
	return berth.Properties{
		berth.Property("remembers", &p.remembers, berth.Enum("nothing", "filter", "score", "trap", "crash", "garbage")).Default("nothing").
			Doc("where it goes by how often it was called"),
		berth.Property("overbooks", &p.overbooks, berth.Bool()).Doc("Filter reads no resources"),
	}
}

// Filter implements berth.FilterPlugin.
func (p *pools) Filter(_ *berth.Cycle, pod berth.Pod, node berth.Node) *berth.Status {
	p.filtered++
	switch {
	case p.remembers == "filter" && p.filtered%2 == 1:
		return odd
	case p.remembers == "trap" && p.filtered > 100:
		panic("asked too often")
	case p.remembers == "crash" && pod.Priority() < 0:
		panic("a pod that it can't take")
	case p.remembers == "garbage": // which the host has collected in time
		garbage = make([]byte, 3<<20)
	}
	want, _ := pod.Label(pool)
	if got, ok := node.Label(pool); !ok || got != want {
		return otherPool
	}
	if _, found := pod.UntoleratedTaint(node); found {
		return tainted
	}
	if p.overbooks {
		return nil
	}
	if pod.Resource(berth.CPU).Request() > node.Resource(berth.CPU).Free() {
		return noCPU
	}
	if pod.Resource(berth.Memory).Request() > node.Resource(berth.Memory).Free() {
		return noMemory
	}
	return nil
}

// Score implements berth.ScorePlugin.
func (p *pools) Score(_ *berth.Cycle, pod berth.Pod, node berth.Node) (int64, *berth.Status) {
	if p.remembers == "score" {
		p.scored++
		return p.scored, nil
	}
	cpu := node.Resource(berth.CPU)
	return (cpu.Free() - pod.Resource(berth.CPU).Request()) * 1000 / cpu.Allocatable(), nil
}

type tiring struct {
	pools
	calls int
}

// PreFilter implements berth.PreFilterPlugin.
func (p *tiring) PreFilter(*berth.Cycle, berth.Pod) (*berth.NodeSet, *berth.Status) {
	if p.calls++; p.calls == 3 {
		panic("asked too often")
	}
	return nil, nil
}
