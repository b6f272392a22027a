// SPDX-License-Identifier: Apache-2.0

package points

import "github.com/berth-scheduler/berth/abi"

// grouped holds the points of a pod group's cycle.
func grouped() []Info {
	return []Info{
		{
			Point: abi.PodGroupPostFilter, Family: "group_preemption", Gate: workload, EnabledAt: "podGroupPostFilter", State: Sets,
			Use:      "evict pods to make room for a group",
			Called:   "when the group as a whole finds no nodes. The module asks for simulations, as in post_filter",
			Parallel: oneGroup,
			Codes: []Code{
				{abi.Success, "The chosen pods are evicted, and the group's pods get the nodes."},
				{abi.Unschedulable, "The next policy is called, and then the scheduler's own preemption."},
				{abi.UnschedulableAndUnresolvable, "Nothing is evicted. The scheduler's own preemption isn't called."},
				{abi.Error, asFailure},
			},
			Default: Default{abi.Unschedulable, "The scheduler's own preemption is called."},
			Fail:    "Nothing is evicted. The group stays pending.",
			Ignore:  "The next policy is called, and then the scheduler's own preemption. If the search runs out of time, the attempt ends instead, unless simulating the group took most of it.",
		},
		{
			Point: abi.GeneratePlacements, Plugin: placement, Family: "placement", Gate: topology, EnabledAt: "placementGenerate", State: Sets,
			Use:      "keep a group within one rack",
			Called:   "at the start of an attempt for a group. The first policy that doesn't answer skip decides",
			Parallel: oneGroup,
			Codes: []Code{
				{abi.Success, "The answer lists sets of nodes. The scheduler tries to place the group on each of them."},
				{abi.Skip, "The next policy is called, and then the scheduler's own plugin."},
				{abi.Unschedulable, "The group stays pending."},
				{abi.Error, asFailure},
			},
			Default: Default{abi.Success, "The scheduler's own plugin TopologyPlacementGenerator lists the sets of nodes."},
			Fail:    groupRetried,
			Ignore:  "The next policy is called, and then the scheduler's own plugin.",
		},
		{
			Point: abi.ScorePlacement, Family: "placement", Gate: topology, EnabledAt: "placementScore",
			Use:      "prefer the rack with the most free room",
			Called:   "for each set of nodes that the group fits",
			Parallel: inParallel,
			Codes: []Code{
				{abi.Success, "The answer is the score of the set. It can be any number if it is normalized later, and 0 to 100 otherwise."},
				{abi.Error, asFailure},
			},
			Default: Default{abi.Success, "The score is 0."},
			Fail:    groupRetried,
			Ignore:  noSetScores,
		},
		{
			Point: abi.NormalizePlacementScore, Method: "PlacementScoreExtensions.NormalizePlacementScore",
			Family: "placement", Gate: topology, EnabledAt: "placementScore", State: Sets,
			Use:      "compare the free room of all racks",
			Called:   "when all sets of nodes have a score",
			Parallel: otherPlugins,
			Codes: []Code{
				{abi.Success, "The scores are now 0 to 100."},
				{abi.Error, asFailure},
			},
			Default: Default{abi.Success, "The scores stay as they are."},
			Fail:    groupRetried,
			Ignore:  noSetScores,
		},
	}
}
