// SPDX-License-Identifier: Apache-2.0

// Command nosy is a guest for tests: it keeps a state, and reads each placed pod whole. A refused read is no harm to it.
package main

import "github.com/berth-scheduler/berth/guest-sdk/berth"

func main() {}

func init() {
	berth.Register(&berth.Policy{Name: "nosy", Version: "1", Reads: []berth.Section{berth.NodePods}}, nosy{})
}

type nosy struct{}

type state struct{}

// Clone implements berth.State.
func (s *state) Clone() berth.State { return new(*s) }

// PreFilter implements berth.PreFilterPlugin.
func (nosy) PreFilter(c *berth.Cycle, _ berth.Pod) (*berth.NodeSet, *berth.Status) {
	c.SetState(&state{})
	return nil, nil
}

// Filter implements berth.FilterPlugin.
func (nosy) Filter(c *berth.Cycle, _ berth.Pod, node berth.Node) *berth.Status {
	for p := range node.Pods().All() {
		c.PodOn(node.Name(), p.UID())
	}
	return nil
}
