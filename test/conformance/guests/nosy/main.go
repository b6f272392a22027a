// SPDX-License-Identifier: Apache-2.0

// Command nosy is a guest for tests: it keeps a state, and reads each placed pod whole. A refused read is no harm to it.
package main

import "github.com/berth-scheduler/berth/guest-sdk/berth"

func main() {}

func init() {
	berth.Register(&berth.Policy{Name: "nosy", Version: "1", Reads: []berth.Section{berth.NodePods}}, &nosy{})
}

type nosy struct{ at string }

// Config implements berth.ConfigPlugin.
func (p *nosy) Config() berth.Properties {
	return berth.Properties{berth.Property("at", &p.at, berth.String()).Doc("the extension point that reads")}
}

type state struct{}

// Clone implements berth.State.
func (s *state) Clone() berth.State { return new(*s) }

// PreFilterBegin implements berth.PreFilterNodesPlugin.
func (*nosy) PreFilterBegin(c *berth.Cycle, _ berth.Pod) *berth.Status {
	c.SetState(&state{})
	return nil
}

// PreFilterNode implements berth.PreFilterNodesPlugin.
func (p *nosy) PreFilterNode(c *berth.Cycle, _ berth.Pod, node berth.Node) *berth.Status {
	return p.read("pre_filter", c, node)
}

// PreFilterEnd implements berth.PreFilterNodesPlugin.
func (*nosy) PreFilterEnd(*berth.Cycle, berth.Pod) *berth.Status { return nil }

// Filter implements berth.FilterPlugin.
func (p *nosy) Filter(c *berth.Cycle, _ berth.Pod, node berth.Node) *berth.Status {
	return p.read("filter", c, node)
}

func (p *nosy) read(at string, c *berth.Cycle, node berth.Node) *berth.Status {
	for other := range node.Pods().All() {
		if at == p.at {
			c.PodOn(node.Name(), other.UID())
		}
	}
	return nil
}
