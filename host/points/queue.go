// SPDX-License-Identifier: Apache-2.0

package points

import "github.com/berth-scheduler/berth/abi"

// queue holds the points that the scheduling queue calls, before any attempt.
func queue() []Info {
	return []Info{
		{
			Point: abi.PreEnqueue, Instance: Queue, Family: "queue", EnabledAt: "preEnqueue",
			Use:      "keep a pod out of the queue until its tenant has a quota",
			Called:   "each time a pod is about to enter the queue",
			Parallel: queueCalls,
			Codes: []Code{
				{abi.Success, "The pod enters the queue."},
				{abi.UnschedulableAndUnresolvable, "The pod stays outside the queue. The policy is called again when an event may help."},
				{abi.Error, asFailure},
			},
			Default: Default{abi.Success, "The pod enters the queue."},
			Fail:    stayOut,
			Ignore:  "The pod enters the queue.",
		},
		{
			Point: abi.QueueingHint, Method: "EventsToRegister (QueueingHintFn)", Instance: Queue, Family: "queue",
			Use:      "try a rejected pod again only if a change can help it",
			Called:   "after an event that the policy asked for, or a change of data that it reads, for each pod that the policy rejected",
			Parallel: "one call at a time, a moment after the event",
			Codes: []Code{
				{abi.Success, "The pod is tried again."},
				{abi.Skip, "The pod isn't tried again for this policy."},
				{abi.Error, "The pod is tried again."},
			},
			Default: Default{abi.Unset, "The pod is tried again."},
			Fail:    "The pod is tried again.",
			Ignore:  "The pod is tried again.",
		},
		{
			Point: abi.QueueKey, Plugin: queueSort, Method: "PreEnqueue", Instance: Queue, Family: "queue",
			Use:      "let the team with the smallest share go first",
			Called:   "each time a pod is about to enter the queue, for the policy with the lowest order only",
			Parallel: queueCalls,
			Codes: []Code{
				{abi.Success, "Pods with a lower key are scheduled first. Equal keys are ordered by priority and age."},
				{abi.Error, asFailure},
			},
			Default: Default{abi.Success, "The key is 0."},
			Fail:    stayOut,
			Ignore:  "The key is 0.",
		},
	}
}
