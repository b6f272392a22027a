// SPDX-License-Identifier: Apache-2.0

package evictor

import (
	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/klog/v2"
	fwk "k8s.io/kube-scheduler/framework"
)

// Victim is a pod to evict.
type Victim struct {
	Pod  *v1.Pod
	Node string
	// Violates is the disruption budget that the eviction violates.
	Violates string
	// Unchecked says that it may violate one: its namespace has too many to check.
	Unchecked bool
	// Uncounted says that this is because of other evictions, which the budget doesn't show yet.
	// That can end without a change that anybody sees.
	Uncounted bool

	takes   []string // from these budgets, from Start until its eviction has ended
	unknown bool     // from which it takes
}

// running says whether it needs requests, and therefore a turn in a line.
func (v Victim) running() bool { return v.Pod.DeletionTimestamp == nil }

// MayViolate says whether the eviction counts as the violation of a disruption budget.
func (v Victim) MayViolate() bool { return v.Violates != "" || v.Unchecked }

// Preemption is what a policy asked for.
type Preemption struct {
	Policy string
	Handle fwk.Handle
	// Pods need the room. Kind ("pod", "pod group") and UID say on whose behalf
	// the victims go; Object is what its event is about.
	Pods     []*v1.Pod
	Kind     string
	UID      types.UID
	Object   runtime.Object
	Priority int32
	// Nodes are those that the pods are nominated to.
	Nodes   []string
	Victims []Victim
	Logger  klog.Logger
	// Reclaims says that the pods have a right to the room which doesn't come from their priority.
	Reclaims bool
	// Permitted, if it is set, says why no further victim may be evicted.
	Permitted func() error
}

// About says something of a victim in the events of the pods that need the room. Who may read
// these need not know of pods in other namespaces: for them it is others.
func (p *Preemption) About(victim *v1.Pod, own, others string) string {
	if len(p.Pods) > 0 && p.Pods[0].Namespace == victim.Namespace {
		return "pod " + klog.KObj(victim).String() + own
	}
	return "a pod of another namespace" + others
}
