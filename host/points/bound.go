// SPDX-License-Identifier: Apache-2.0

package points

import "github.com/berth-scheduler/berth/abi"

// bound holds the points from the choice of a node to the end of binding, and
// the signature, which decides whether the choice serves other pods too.
func bound() []Info {
	return []Info{
		{
			Point: abi.Reserve, Family: "binding", EnabledAt: "preFilter reserve", State: Needs,
			Use:      "choose a GPU of the node, and annotate the pod with it",
			Called:   "when the pod got a node. For a pod group, also in simulations",
			Parallel: onePod,
			Codes: []Code{
				{abi.Success, "The pod keeps the node."},
				{abi.Unschedulable, rejected},
				{abi.UnschedulableAndUnresolvable, rejected},
				{abi.Pending, "The pod loses the node. When an event helps, it is tried again without a pause."},
				{abi.Error, asFailure},
			},
			Default: Default{abi.Success, "The pod keeps the node."},
			Fail:    unreserved,
			Ignore:  "The pod keeps the node, without the patch of this policy.",
		},
		{
			Point: abi.Unreserve, Family: "binding", EnabledAt: "preFilter reserve", Outside: true, Told: true,
			Use:      "reject the rest of the pod's group",
			Called:   "when the pod lost its node after reserve, in reverse order of the policies",
			Parallel: "one pod at a time until permit, then in parallel with other pods",
			Codes: []Code{
				{abi.Success, "The pod is tried again later."},
			},
			Default: Default{abi.Unset, "Nothing happens."},
			Fail:    "The failure is reported. Other policies are still called.",
			Ignore:  "The failure is reported. Other policies are still called.",
		},
		{
			Point: abi.Permit, Family: "binding", EnabledAt: "preFilter permit", State: Needs,
			Use:      "let a pod wait for the rest of its group",
			Called:   "after reserve. For a pod group, when the whole group has nodes",
			Parallel: onePod,
			Codes: []Code{
				{abi.Success, "The pod is bound."},
				{abi.Wait, "The pod waits until the policy allows or rejects it, or until its time is over."},
				{abi.Unschedulable, rejected},
				{abi.UnschedulableAndUnresolvable, rejected},
				{abi.Pending, "The pod loses the node. When an event helps, it is tried again without a pause."},
				{abi.Error, asFailure},
			},
			Default: Default{abi.Success, "The pod is bound."},
			Fail:    unreserved,
			Ignore:  "The pod is bound.",
		},
		{
			Point: abi.PreBindPreFlight, Family: "binding", EnabledAt: "preFilter preBind", State: Needs, Outside: true,
			Use:      "leave out pre_bind for pods that don't need it",
			Called:   "before pre_bind, if the feature gate NominatedNodeNameForExpectation is on",
			Parallel: binding,
			Codes: []Code{
				{abi.Success, "Pre_bind is called."},
				{abi.Skip, "Pre_bind isn't called."},
				{abi.Error, asFailure},
			},
			Default: Default{abi.Skip, "Pre_bind isn't called."},
			Fail:    unreserved,
			Ignore:  "Pre_bind isn't called.",
		},
		{
			Point: abi.PreBind, Family: "binding", EnabledAt: "preFilter preBind", State: Needs, Outside: true,
			Use:      "label the pod with its node's zone",
			Called:   "before the pod is bound, after all waiting",
			Parallel: binding,
			Codes: []Code{
				{abi.Success, "The scheduler patches the pod as all policies requested, and binds it."},
				{abi.Unschedulable, rejected},
				{abi.UnschedulableAndUnresolvable, rejected},
				{abi.Error, asFailure},
			},
			Default: Default{abi.Success, "The pod is bound."},
			Fail:    unreserved,
			Ignore:  "The pod is bound without the patch that this policy requests here.",
		},
		{
			Point: abi.Bind, Family: "binding", EnabledAt: "preFilter bind", State: Needs, Outside: true,
			Use:      "bind the pod and add labels in one step",
			Called:   "to bind the pod. The first policy that doesn't answer skip decides",
			Parallel: binding,
			Codes: []Code{
				{abi.Success, "The scheduler binds the pod as requested. The answer must request the action bind."},
				{abi.Skip, "The next policy is called, and then the scheduler's own binder."},
				{abi.Error, asFailure},
			},
			Default: Default{abi.Skip, "The scheduler's own binder binds the pod."},
			Fail:    unreserved,
			Ignore:  "The next policy is called, and then the scheduler's own binder.",
		},
		{
			Point: abi.PostBind, Family: "binding", EnabledAt: "preFilter postBind", Outside: true, Told: true,
			Use:      "count placed pods",
			Called:   "after the pod was bound",
			Parallel: binding,
			Codes: []Code{
				{abi.Success, "Nothing more happens."},
			},
			Default: Default{abi.Unset, "Nothing happens."},
			Fail:    "The failure is reported. The pod stays bound.",
			Ignore:  "The failure is reported. The pod stays bound.",
		},
		{
			Point: abi.SignPod, Instance: Queue, Family: "queue",
			Use:      "keep pods apart that only look equal",
			Called:   "when a pod is new or changed, if the feature gate OpportunisticBatching is on. Only for policies that give equal pods equal answers",
			Parallel: "one call at a time",
			Codes: []Code{
				{abi.Success, "Pods with equal specs and equal keys can be scheduled together."},
				{abi.Unschedulable, "The pod is scheduled on its own."},
				{abi.Error, "The pod is scheduled on its own."},
			},
			Default: Default{abi.Success, "Berth makes no difference between pods with equal specs."},
			Fail:    "The pod is scheduled on its own.",
			Ignore:  "The pod is scheduled on its own.",
		},
	}
}
