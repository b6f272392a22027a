// SPDX-License-Identifier: Apache-2.0

package extender

import (
	"strings"

	"github.com/berth-scheduler/berth/guest-sdk/berth"
)

// Plugin is a plugin with the points of the verbs that an extender has. Config
// and Configured of the extender are the plugin's. It panics if there is no verb.
func Plugin(extender any) any {
	f, filters := extender.(Filterer)
	p, prioritizes := extender.(Prioritizer)
	v, preempts := extender.(Preempter)
	c := config{extender}
	switch {
	case filters && prioritizes && preempts:
		return &struct {
			config
			filter
			prioritize
			preempt
		}{c, filter{f}, prioritize{p}, preempt{v}}
	case filters && prioritizes:
		return &struct {
			config
			filter
			prioritize
		}{c, filter{f}, prioritize{p}}
	case filters && preempts:
		return &struct {
			config
			filter
			preempt
		}{c, filter{f}, preempt{v}}
	case prioritizes && preempts:
		return &struct {
			config
			prioritize
			preempt
		}{c, prioritize{p}, preempt{v}}
	case filters:
		return &struct {
			config
			filter
		}{c, filter{f}}
	case prioritizes:
		return &struct {
			config
			prioritize
		}{c, prioritize{p}}
	case preempts:
		return &struct {
			config
			preempt
		}{c, preempt{v}}
	}
	panic("extender: want Filter, Prioritize or ProcessPreemption, got none")
}

// config hands the operator's config to the extender.
type config struct{ extender any }

// Config is the extender's config, empty where it takes none.
func (c config) Config() berth.Properties {
	if p, ok := c.extender.(berth.ConfigPlugin); ok {
		return p.Config()
	}
	return nil
}

// Configured lets the extender prepare itself.
func (c config) Configured() error {
	if p, ok := c.extender.(berth.ConfiguredPlugin); ok {
		return p.Configured()
	}
	return nil
}

// How many bytes the nodes of one list may take. Users decide how large nodes are, and could otherwise fill the
// policy's memory. A cycle has both lists before any garbage is collected, and of the default 64 MiB only a quarter
// is sure to be free. Prioritize gets more, because it may compare nodes.
const (
	maxFiltered    = 4 << 20
	maxPrioritized = 8 << 20
)

// gathered is the list of nodes that a verb gets, filled chunk by chunk.
type gathered struct {
	args     Args
	size     int // of its nodes
	verdicts map[string]*berth.Status
	scores   map[string]int64
}

// Clone shares what is gathered: an extender isn't asked again while the
// scheduler tries what would be without a pod.
func (g *gathered) Clone() berth.State { return g }

// question asks a verb about nodes, and notes its answer.
type question func(*gathered, *Args) *berth.Status

// add takes a node. Views go with their call, so the node is copied. If the list has no
// room for it, the verb is asked about this node alone.
func add(c *berth.Cycle, pod berth.Pod, node berth.Node, most int, ask question) *berth.Status {
	g, _ := c.State[*gathered]()
	if g.size+node.Size() > most {
		return ask(g, &Args{Pod: pod, NodeNames: []string{node.Name()}, Nodes: []berth.Node{node}})
	}
	copied := node.Clone()
	g.size += node.Size()
	g.args.Nodes = append(g.args.Nodes, copied)
	g.args.NodeNames = append(g.args.NodeNames, copied.Name())
	return nil
}

// finish asks the verb about the list.
func finish(c *berth.Cycle, pod berth.Pod, ask question) *berth.Status {
	g, _ := c.State[*gathered]()
	args := g.args
	args.Pod, g.args, g.size = pod, Args{}, 0
	return ask(g, &args)
}

func newGathered() *gathered {
	return &gathered{verdicts: map[string]*berth.Status{}, scores: map[string]int64{}}
}

// filter is the verb at PreFilter and Filter.
type filter struct{ verb Filterer }

// unlisted is for a node that the answer doesn't mention.
var unlisted = berth.Unschedulable("the extender doesn't list the node")

// PreFilterBegin starts the list of nodes.
func (filter) PreFilterBegin(c *berth.Cycle, _ berth.Pod) *berth.Status {
	c.SetState(newGathered())
	return nil
}

// PreFilterNode adds a node to it.
func (f filter) PreFilterNode(c *berth.Cycle, pod berth.Pod, node berth.Node) *berth.Status {
	return add(c, pod, node, maxFiltered, f.ask)
}

// PreFilterEnd asks the extender about all of them.
func (f filter) PreFilterEnd(c *berth.Cycle, pod berth.Pod) *berth.Status {
	return finish(c, pod, f.ask)
}

func (f filter) ask(g *gathered, args *Args) *berth.Status {
	result := f.verb.Filter(args)
	if result.Error != "" {
		return berth.Error(result.Error)
	}
	for _, node := range result.NodeNames {
		g.verdicts[strings.Clone(node)] = nil
	}
	for node, reason := range result.FailedNodes {
		g.verdicts[strings.Clone(node)] = berth.Unschedulable(strings.Clone(reason))
	}
	for node, reason := range result.FailedAndUnresolvableNodes {
		g.verdicts[strings.Clone(node)] = berth.UnschedulableAndUnresolvable(strings.Clone(reason))
	}
	return nil
}

// Filter is the extender's answer for a node.
func (filter) Filter(c *berth.Cycle, _ berth.Pod, node berth.Node) *berth.Status {
	g, _ := c.State[*gathered]()
	verdict, listed := g.verdicts[node.Name()]
	if !listed {
		return unlisted
	}
	return verdict
}

// prioritize is the verb at PreScore and Score.
type prioritize struct{ verb Prioritizer }

// PreScoreBegin starts the list of nodes that passed the filters.
func (prioritize) PreScoreBegin(c *berth.Cycle, _ berth.Pod) *berth.Status {
	if _, ok := c.State[*gathered](); !ok {
		c.SetState(newGathered()) // filter began none
	}
	return nil
}

// PreScoreNode adds a node to it.
func (p prioritize) PreScoreNode(c *berth.Cycle, pod berth.Pod, node berth.Node) *berth.Status {
	return add(c, pod, node, maxPrioritized, p.ask)
}

// PreScoreEnd asks the extender about all of them.
func (p prioritize) PreScoreEnd(c *berth.Cycle, pod berth.Pod) *berth.Status {
	return finish(c, pod, p.ask)
}

func (p prioritize) ask(g *gathered, args *Args) *berth.Status {
	for _, host := range p.verb.Prioritize(args) {
		if host.Score < 0 || host.Score > MaxPriority {
			return berth.Error("the extender's score is not 0 to 10")
		}
		g.scores[strings.Clone(host.Host)] = host.Score
	}
	return nil
}

// Score is the extender's score of a node, of 100 where the extender's is of
// MaxPriority.
func (prioritize) Score(c *berth.Cycle, _ berth.Pod, node berth.Node) (int64, *berth.Status) {
	g, _ := c.State[*gathered]()
	return g.scores[node.Name()] * (100 / MaxPriority), nil
}
