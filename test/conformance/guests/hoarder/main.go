// SPDX-License-Identifier: Apache-2.0

// Command hoarder is a policy with a large state. It lets a pod have a node once two pods have left it.
package main

import "github.com/berth-scheduler/berth/guest-sdk/berth"

func main() {}

func init() { berth.Register(&berth.Policy{Name: "hoarder", Version: "1"}, hoarder{}) }

type hoarder struct{}

type state struct {
	left int
	_    [64 << 20 / 40]byte // docs/writing.md asks for room for 40 copies
}

// Clone implements berth.State.
func (s *state) Clone() berth.State { return new(*s) }

// PreFilter implements berth.PreFilterPlugin.
func (hoarder) PreFilter(c *berth.Cycle, _ berth.Pod) (*berth.NodeSet, *berth.Status) {
	c.SetState(&state{})
	return nil, nil
}

// AddPod implements berth.PreFilterExtensions.
func (hoarder) AddPod(c *berth.Cycle, _, _ berth.Pod, _ berth.Node) *berth.Status {
	of(c).left--
	return nil
}

// RemovePod implements berth.PreFilterExtensions.
func (hoarder) RemovePod(c *berth.Cycle, _, _ berth.Pod, _ berth.Node) *berth.Status {
	of(c).left++
	return nil
}

// Filter implements berth.FilterPlugin.
func (hoarder) Filter(c *berth.Cycle, _ berth.Pod, _ berth.Node) *berth.Status {
	if of(c).left < 2 {
		return berth.Unschedulable("two pods must leave")
	}
	return nil
}

func of(c *berth.Cycle) *state {
	s, _ := c.State[*state]()
	return s
}
