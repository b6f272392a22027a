// SPDX-License-Identifier: Apache-2.0

package points

import "github.com/berth-scheduler/berth/abi"

// scheduled holds the points of a scheduling cycle up to the choice of a node.
func scheduled() []Info {
	return []Info{
		{
			Point: abi.PreFilter, EnabledAt: "preFilter", State: Sets, PerNode: true,
			Use:      "work out once what filter needs for each node",
			Called:   "once per attempt to schedule a pod. For a pod group, once for each pod and each set of nodes",
			Parallel: onePod,
			Codes: []Code{
				{abi.Success, "The attempt goes on. With a list of nodes, only these nodes are considered."},
				{abi.Skip, "The policy's filter, add_pod and remove_pod aren't called in this attempt."},
				{abi.Unschedulable, "No node fits, but evicting pods may help."},
				{abi.UnschedulableAndUnresolvable, "No node fits, and evicting pods can't help."},
				{abi.Error, asFailure},
			},
			Default: Default{abi.Skip, "Filter isn't called."},
			Fail:    retried,
			Ignore:  leftOut,
		},
		{
			Point: abi.AddPod, Method: "PreFilterExtensions.AddPod", EnabledAt: "preFilter", PerNode: true,
			Use:      "keep a count per node right while the scheduler simulates preemption",
			Called:   "when the scheduler simulates adding a pod to a node",
			Parallel: parallelCopies,
			Codes: []Code{
				{abi.Success, "The policy's state includes the pod."},
				{abi.Error, asFailure},
			},
			Default: Default{abi.Success, "Nothing changes."},
			Fail:    "The node is rejected.",
			Ignore:  "The policy isn't consulted about this node.",
		},
		{
			Point: abi.RemovePod, Method: "PreFilterExtensions.RemovePod", EnabledAt: "preFilter", PerNode: true,
			Use:      "keep a count per node right while the scheduler simulates preemption",
			Called:   "when the scheduler simulates removing a pod from a node",
			Parallel: parallelCopies,
			Codes: []Code{
				{abi.Success, "The policy's state no longer includes the pod."},
				{abi.Error, asFailure},
			},
			Default: Default{abi.Success, "Nothing changes."},
			Fail:    "Preemption doesn't use this node.",
			Ignore:  "The policy isn't consulted about this node.",
		},
		{
			Point: abi.Filter, EnabledAt: "preFilter filter", PerNode: true,
			Use:      "reject the nodes of other teams",
			Called:   "for nodes that may fit, until enough are found. The module gets several nodes in one call. Nodes are checked again during preemption",
			Parallel: inParallel,
			Codes: []Code{
				{abi.Success, "The pod fits the node."},
				{abi.Unschedulable, "The pod doesn't fit the node, but evicting pods may help."},
				{abi.UnschedulableAndUnresolvable, "The pod doesn't fit the node, and evicting pods can't help."},
				{abi.Error, asFailure},
			},
			Default: Default{abi.Success, "Every node fits."},
			Fail:    retried,
			Ignore:  "This node fits, and the policy still decides about other nodes. All nodes fit after repeated crashes in one attempt, or if the policy loses its state.",
		},
		{
			Point: abi.PostFilter, Family: "preemption", EnabledAt: "postFilter",
			Use:      "evict pods by your own rules",
			Called:   "when no node fits. It isn't called for pods of a pod group, or while evicted pods are still shutting down. The module asks the scheduler for nodes and simulations, and gets the answers in further calls",
			Parallel: onePod,
			Codes: []Code{
				{abi.Success, "The chosen pods are evicted, and the pod gets the node when it is free. If a PodDisruptionBudget or a priority forbids this, the answer counts as unschedulable."},
				{abi.Skip, "The policy has nothing to do with this pod. The next policy is called, and then the scheduler's own preemption."},
				{abi.Unschedulable, "The next policy is called, and then the scheduler's own preemption. The pod is tried again when the policy's stored values or resources change."},
				{abi.UnschedulableAndUnresolvable, "Nothing is evicted. The scheduler's own preemption isn't called."},
				{abi.Error, asFailure},
			},
			Default: Default{abi.Unschedulable, "The scheduler's own preemption is called."},
			Fail:    "Nothing is evicted. The pod stays pending.",
			Ignore:  "The next policy is called, and then the scheduler's own preemption. If the search runs out of time, the attempt ends instead.",
		},
		{
			Point: abi.PreScore, EnabledAt: "preFilter preScore score", State: Sets, PerNode: true,
			Use:      "work out once what score needs for each node",
			Called:   "once per attempt, if at least two nodes fit",
			Parallel: onePod,
			Codes: []Code{
				{abi.Success, "The attempt goes on."},
				{abi.Skip, "The policy gives no scores in this attempt."},
				{abi.Error, asFailure},
			},
			Default: Default{abi.Skip, "Score isn't called."},
			Fail:    retried,
			Ignore:  noScores,
		},
		{
			Point: abi.Score, EnabledAt: "preFilter preScore score", PerNode: true,
			Use:      "prefer cheap nodes",
			Called:   "for each node that fits, if there are at least two. The module gets several nodes in one call",
			Parallel: inParallel,
			Codes: []Code{
				{abi.Success, "The answer is the node's score. It can be any number if it is normalized later, and 0 to 100 otherwise."},
				{abi.Error, asFailure},
			},
			Default: Default{abi.Success, "The score is 0."},
			Fail:    retried,
			Ignore:  noScores,
		},
		{
			Point: abi.NormalizeScore, Method: "ScoreExtensions.NormalizeScore", EnabledAt: "preFilter preScore score",
			Use:      "compare the prices of all nodes",
			Called:   "when all nodes have a score",
			Parallel: otherPlugins,
			Codes: []Code{
				{abi.Success, "The scores are now 0 to 100."},
				{abi.Error, asFailure},
			},
			Default: Default{abi.Success, "The scores stay as they are."},
			Fail:    retried,
			Ignore:  noScores,
		},
	}
}
