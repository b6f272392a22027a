// SPDX-License-Identifier: Apache-2.0

// Command limit is a guest for tests that counts pods and reads the pod's labels.
package main

import "github.com/berth-scheduler/berth/guest-sdk/berth"

func main() {}

var (
	perNode = berth.CountPods("app", "kubernetes.io/hostname")
	full    = berth.Unschedulable("the node has three pods of the app")
)

func init() {
	berth.Register(&berth.Policy{
		Name: "limit", Version: "1", Reads: []berth.Section{berth.NodeLabels, berth.PodLabels}, DomainCounts: []*berth.DomainCount{perNode}, Pure: true,
	}, limit{})
}

type limit struct{}

// Filter implements berth.FilterPlugin.
func (limit) Filter(_ *berth.Cycle, pod berth.Pod, node berth.Node) *berth.Status {
	if perNode.At(pod, node) >= 3 {
		return full
	}
	return nil
}
