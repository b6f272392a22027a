// SPDX-License-Identifier: Apache-2.0

// Command yields is a guest for tests: pods stay outside the queue while the namespace "other" has a placed pod.
package main

import "github.com/berth-scheduler/berth/guest-sdk/berth"

func main() {}

func init() {
	berth.Register(&berth.Policy{Name: "yields", Version: "1", Aggregates: []string{"namespace"}}, yields{})
}

type yields struct{}

var busy = berth.UnschedulableAndUnresolvable("the cluster is busy")

// PreEnqueue implements berth.PreEnqueuePlugin.
func (yields) PreEnqueue(c *berth.Cycle, _ berth.Pod) *berth.Status {
	sum, s := c.Aggregate("namespace", "other")
	if s == nil && sum.Get("pods").Int() > 0 {
		return busy
	}
	return s
}
