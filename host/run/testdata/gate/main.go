// SPDX-License-Identifier: Apache-2.0

// Command gate is a policy of the queue that reads images. Its hint interns an annotation of the
// event's object, to compare it with a label of the pod.
package main

import "github.com/berth-scheduler/berth/guest-sdk/berth"

func main() {}

func init() {
	berth.Register(&berth.Policy{Name: "gate", Version: "1", Reads: []berth.Section{berth.PodLabels, berth.PodImages}}, gate{})
}

type gate struct{}

var after, fails = berth.NewSymbol("after"), berth.NewSymbol("fails")

func (gate) PreEnqueue(_ *berth.Cycle, pod berth.Pod) *berth.Status {
	if pod.HasLabel(fails) {
		panic("told to fail")
	}
	if pod.HasLabel(after) {
		return berth.UnschedulableAndUnresolvable("waits for another job")
	}
	return nil
}

func (gate) QueueingHint(_ *berth.Cycle, pod berth.Pod, event berth.ClusterEvent) bool {
	job, _ := pod.Label(after)
	return job == berth.Intern(event.Old().Get("metadata", "annotations", "job").Text())
}
