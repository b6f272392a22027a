// SPDX-License-Identifier: Apache-2.0

// Command waits is a policy that gates every pod, in the words of the scheduler for a late answer.
package main

import "github.com/berth-scheduler/berth/guest-sdk/berth"

type waits struct{}

func init() { berth.Register(&berth.Policy{Name: "waits", Version: "v1.0.0"}, waits{}) }

func main() {}

// PreEnqueue implements berth.PreEnqueuePlugin.
func (waits) PreEnqueue(*berth.Cycle, berth.Pod) *berth.Status {
	return berth.UnschedulableAndUnresolvable("waiting for the policy's answer")
}
