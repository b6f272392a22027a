// SPDX-License-Identifier: Apache-2.0

// Command touchy is a policy that gates pods with the label bad, and panics at nodes that have such a pod.
package main

import "github.com/berth-scheduler/berth/guest-sdk/berth"

type touchy struct{}

var bad = berth.NewSymbol("bad")

func init() {
	berth.Register(&berth.Policy{Name: "touchy", Version: "v1.0.0", Reads: []berth.Section{berth.NodePods, berth.PodLabels}}, touchy{})
}

func main() {}

// PreEnqueue implements berth.PreEnqueuePlugin.
func (touchy) PreEnqueue(_ *berth.Cycle, pod berth.Pod) *berth.Status {
	if pod.HasLabel(bad) {
		return berth.UnschedulableAndUnresolvable("the pod is bad")
	}
	return nil
}

// Filter implements berth.FilterPlugin.
func (touchy) Filter(_ *berth.Cycle, _ berth.Pod, node berth.Node) *berth.Status {
	for other := range node.Pods().All() {
		if other.HasLabel(bad) {
			panic("a bad pod")
		}
	}
	return nil
}
