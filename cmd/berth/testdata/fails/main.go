// SPDX-License-Identifier: Apache-2.0

// Command fails is a policy that panics for every pod.
package main

import "github.com/berth-scheduler/berth/guest-sdk/berth"

type fails struct{}

func init() { berth.Register(&berth.Policy{Name: "tenant", Version: "v1.0.0"}, fails{}) }

func main() {}

// Filter implements berth.FilterPlugin.
func (fails) Filter(*berth.Cycle, berth.Pod, berth.Node) *berth.Status { panic("no tenant") }
