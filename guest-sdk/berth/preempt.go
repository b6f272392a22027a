// SPDX-License-Identifier: Apache-2.0

package berth

import "github.com/berth-scheduler/berth/abi"

var (
	noVictims   = &Status{code: abi.UnschedulableAndUnresolvable, reason: "no pod on the node may be evicted"}
	neverEvicts = &Status{code: abi.Unschedulable, reason: "the pod's preemption policy is Never"}
	searchOver  = &Status{code: abi.Unschedulable, reason: "the search for victims has reached its work limit"}
)

// MayPreempt says whether the pod may evict others now: nil, or why not. A pod
// whose preemption policy is Never never may. The scheduler doesn't call PostFilter
// while preempted pods terminate on the nominated node. It reads PodIdentity.
func (c *PostFilterCycle) MayPreempt() *Status {
	if c.pod.NeverPreempts() {
		return neverEvicts
	}
	return nil
}

// SelectVictims finds the fewest and least important pods to evict from a node,
// as the scheduler's own preemption does: it takes away all pods of a lower
// priority than the pod's that are eligible (with nil all of them), and puts back
// as many as it can, the most important first. The status says why the pod
// doesn't fit all the same. It reads NodePods, and asks: the node is gone
// afterwards.
//
// Its work is bounded. It looks at the first [MaxEligible] eligible pods only. Of several hundred it tries the least important.
//
// Disruption budgets aren't looked at: SelectVictimsWithin does that. The host keeps
// them, or not, by Nomination.ViolatePDBs.
func (c *PostFilterCycle) SelectVictims(node Node, eligible func(NodePod) bool) ([]Victim, *Status) {
	return c.ReclaimVictims(node, func(p NodePod) bool {
		return p.Priority() < c.pod.Priority() && (eligible == nil || eligible(p))
	})
}

// ReclaimVictims is SelectVictims among eligible pods of any priority, for a
// policy by which other things count more: what was borrowed is given back. Its
// victims need Nomination.AnyPriority. System-critical pods are eligible only for a pod of a higher priority.
func (c *PostFilterCycle) ReclaimVictims(node Node, eligible func(NodePod) bool) ([]Victim, *Status) {
	return c.FewestVictims(eligibleOn(node, func(p NodePod) bool {
		return (p.Priority() < criticalPriority || p.Priority() < c.pod.Priority()) && eligible(p)
	}))
}

// criticalPriority is where system-critical pods begin. The host refuses to reclaim from them.
const criticalPriority = 2_000_000_000

// MaxEligible is how many pods of one node a search for victims can handle with the default limits. Users who
// set nodeName can put any number of pods on a node, and the search must go on with the other nodes.
const MaxEligible = 1000

// eligibleOn are a node's name and the pods on it that may be victims.
func eligibleOn(node Node, eligible func(NodePod) bool) (name string, pods []Victim) {
	name = string([]byte(node.Name()))
	for p := range node.Pods().All() {
		if !p.Nominated() && eligible(p) {
			pods = append(pods, Victim{Node: name, UID: string([]byte(p.UID())), Priority: p.Priority(), Started: p.Started()})
		}
		if len(pods) == MaxEligible {
			break
		}
	}
	return name, pods
}

// FewestVictims is SelectVictims among pods that the caller found, on whatever
// nodes. It asks.
func (c *PostFilterCycle) FewestVictims(node string, among []Victim) ([]Victim, *Status) {
	return c.fewest(node, inOrder(among, byImportance(among)))
}

// inOrder are the pods at some places.
func inOrder(among []Victim, order []int32) []Victim {
	pods := make([]Victim, len(order))
	for i, at := range order {
		pods[i] = among[at]
	}
	return pods
}

// byImportance are the places of pods, the most important first. (Package slices would add much to a module.)
func byImportance(among []Victim) []int32 {
	order := make([]int32, len(among))
	for i := range among {
		at, end := 0, i
		for at < end {
			if mid := (at + end) / 2; moreImportant(&among[i], &among[order[mid]]) {
				end = mid
			} else {
				at = mid + 1
			}
		}
		copy(order[at+1:], order[at:i])
		order[at] = int32(i)
	}
	return order
}

// A guest can't ask how much fuel is left, so the search for victims estimates what it uses.
// It keeps within the default limits: 5 million units for a step, 500 million for all.
const (
	stepFuel   = 3_500_000   // for the pods that one trial names
	searchFuel = 200_000_000 // from here on Candidates ends
	lastFuel   = 300_000_000 // from here on no node is searched, wherever the policy has it from
	trialFuel  = 200_000     // more than it takes, which bounds the number of steps

	// searchSteps leaves steps for the last node, and some for the policy.
	searchSteps = abi.MaxSteps - 600
)

// namingFuel is what it takes to name a pod in a trial, the host's prices included.
func namingFuel(v *Victim) int { return 9500 + 27*(len(v.Node)+len(v.UID)) }

// exhausted says that the search for victims must not begin another node.
func (c *PostFilterCycle) exhausted() bool {
	return c.spent > searchFuel || c.spent > 0 && c.talk.asked > searchSteps
}

// nextStep asks for nothing, which brings the fuel of a new step.
func (c *PostFilterCycle) nextStep() {
	c.talk.ask("nodes", func(w *abi.ValueWriter, cell int) { w.List(cell, 0) })
}

// fewest takes all pods away, and puts back as many as it can, the first one first.
func (c *PostFilterCycle) fewest(node string, pods []Victim) ([]Victim, *Status) {
	if len(pods) == 0 {
		return nil, noVictims
	}
	if c.spent > lastFuel {
		return nil, searchOver
	}
	fuel := 0
	for i := len(pods) - 1; i >= 0; i-- {
		if fuel += namingFuel(&pods[i]); fuel > stepFuel {
			pods = pods[i+1:]
			break
		}
	}
	if c.spent += trialFuel + fuel; len(pods) > 32 { // finding them has used much of this step
		c.nextStep()
	}
	c.talk.ask("dry_run", func(w *abi.ValueWriter, cell int) {
		o := newObject(w, w.List(cell, 1), 3)
		w.Bool(o.cell("fewest"), true)
		o.text("node", node)
		writeVictims(w, o.cell("remove"), pods)
	})
	answers := c.talk.frame.argument().Get("answers")
	if s := statusOf(answers, 0); s != nil {
		return nil, s
	}
	places := answers.At(0).Get("victims")
	victims := make([]Victim, places.Len())
	for i := range victims {
		victims[i] = pods[places.At(i).Int()]
	}
	return victims, nil
}

// moreImportant says whether a is to be spared before b: for its priority, or
// since it started earlier.
func moreImportant(a, b *Victim) bool {
	if a.Priority != b.Priority {
		return a.Priority > b.Priority
	}
	return started(*a) < started(*b)
}

// started is when a pod started; one that hasn't comes last.
func started(v Victim) Time {
	if v.Started == 0 {
		return 1<<63 - 1
	}
	return v.Started
}

// MaxVictims is how many pods one call may evict.
const MaxVictims = abi.MaxVictims

// PickNode is the index of the choice that hurts least, one list of victims a
// node; -1 if there is none. Its highest priority of a victim is the lowest; of
// equal ones the sum of priorities; then the number of victims; then the one
// whose most important victims started last; then the first.
func PickNode(choices [][]Victim) int {
	best := -1
	for i := range choices {
		if best < 0 || hurtsLess(choices[i], choices[best]) {
			best = i
		}
	}
	return best
}

func hurtsLess(a, b []Victim) bool {
	x, y := harmOf(a), harmOf(b)
	switch {
	case x.highest != y.highest:
		return x.highest < y.highest
	case x.sum != y.sum:
		return x.sum < y.sum
	case len(a) != len(b):
		return len(a) < len(b)
	}
	return x.started > y.started
}

// harm is what the loss of some victims weighs.
type harm struct {
	highest, sum int64
	started      Time // the earliest among those of the highest priority
}

func harmOf(victims []Victim) harm {
	h := harm{highest: -1 << 63, started: 1<<63 - 1}
	for _, v := range victims {
		priority := int64(v.Priority)
		h.sum += priority + 1<<31 // all positive: more victims weigh more
		if priority > h.highest {
			h.highest, h.started = priority, started(v)
		} else if priority == h.highest {
			h.started = min(h.started, started(v))
		}
	}
	return h
}
