// SPDX-License-Identifier: Apache-2.0

// Command keeper is a guest for tests: it stores the name of the first pod, and rejects all later ones with it.
package main

import "github.com/berth-scheduler/berth/guest-sdk/berth"

func main() {}

func init() {
	berth.Register(&berth.Policy{Name: "keeper", Version: "1", Reads: []berth.Section{berth.PodIdentity}, Actions: []berth.Action{berth.ActionStore}}, keeper{})
}

type keeper struct{}

// Reserve implements berth.ReservePlugin.
func (keeper) Reserve(c *berth.Cycle, pod berth.Pod, _ berth.Node) *berth.Status {
	if first, _ := c.Stored("first"); first.Exists() {
		return berth.Unschedulable("the first was " + first.Text())
	}
	c.Store("first", pod.Name(), 0)
	return nil
}

// Unreserve implements berth.ReservePlugin.
func (keeper) Unreserve(*berth.Cycle, berth.Pod, berth.Node) {}
