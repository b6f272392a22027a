// SPDX-License-Identifier: Apache-2.0

// Command asker is a policy with a large state that asks for thousands of dry runs.
package main

import "github.com/berth-scheduler/berth/guest-sdk/berth"

func main() {}

func init() { berth.Register(&berth.Policy{Name: "asker", Version: "1"}, asker{}) }

type asker struct{}

type state struct{ bytes [32 << 10]byte }

// Clone implements berth.State.
func (s *state) Clone() berth.State { return new(*s) }

// PreFilter implements berth.PreFilterPlugin.
func (asker) PreFilter(c *berth.Cycle, _ berth.Pod) (*berth.NodeSet, *berth.Status) {
	c.SetState(&state{})
	return nil, nil
}

// AddPod implements berth.PreFilterExtensions.
func (asker) AddPod(*berth.Cycle, berth.Pod, berth.Pod, berth.Node) *berth.Status { return nil }

// RemovePod implements berth.PreFilterExtensions.
func (asker) RemovePod(*berth.Cycle, berth.Pod, berth.Pod, berth.Node) *berth.Status { return nil }

// PostFilter implements berth.PostFilterPlugin.
func (asker) PostFilter(c *berth.PostFilterCycle, _ berth.Pod) (*berth.Nomination, *berth.Status) {
	trials := make([]berth.Trial, 128)
	for i := range trials {
		trials[i] = berth.Trial{Node: "n", Victims: []berth.Victim{{Node: "n", UID: "there"}}}
	}
	for range 24 {
		for _, s := range c.DryRun(trials) {
			if s != nil {
				return nil, s
			}
		}
	}
	return nil, berth.UnschedulableAndUnresolvable("all trials fit")
}
