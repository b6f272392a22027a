// SPDX-License-Identifier: Apache-2.0

// Command brittle is a policy that fails on pods with the label "fails", at the point that the label
// names. A pending pod with the label "touchy" makes it fail on any placed pod, and one with "hates" on those
// whose "fails" has that value. With "action", Filter counts below zero.
// For one with "wordy", RemovePod has another error on each node. Its label "style" names a habit of the policy.
package main

import "github.com/berth-scheduler/berth/guest-sdk/berth"

func main() {}

func init() {
	berth.Register(&berth.Policy{Name: "brittle", Version: "1", Reads: []berth.Section{berth.PodLabels, berth.NodePods}, Actions: []berth.Action{berth.ActionMetric}}, brittle{})
}

type brittle struct{}

var fails, touchy, hates, wordy = berth.NewSymbol("fails"), berth.NewSymbol("touchy"), berth.NewSymbol("hates"), berth.NewSymbol("wordy")

var style = berth.NewSymbol("style")

func is(pod berth.Pod, habit string) bool {
	value, _ := pod.Label(style)
	return value.String() == habit
}

type state struct{}

func (s state) Clone() berth.State { return s }

var reserved, everReserved bool

func has(node berth.Node, point string) bool {
	for p := range node.Pods().All() {
		if at, _ := p.Label(fails); at.String() == point {
			return true
		}
	}
	return false
}

func crashIf(bad bool) *berth.Status {
	if bad {
		panic("a pod that it can't take")
	}
	return nil
}

func (brittle) PreFilterBegin(_ *berth.Cycle, pod berth.Pod) *berth.Status {
	if is(pod, "skips") {
		return berth.Skip()
	}
	if is(pod, "errs") {
		return berth.Error("a read was refused")
	}
	return nil
}

func (brittle) PreFilterEnd(c *berth.Cycle, pod berth.Pod) *berth.Status {
	if is(pod, "rejects") {
		c.SetState(state{})
		return berth.Unschedulable("unless pods go")
	}
	return nil
}

func (brittle) PreFilterNode(_ *berth.Cycle, _ berth.Pod, node berth.Node) *berth.Status {
	return crashIf(has(node, "pre_filter"))
}

func (brittle) AddPod(_ *berth.Cycle, _, _ berth.Pod, _ berth.Node) *berth.Status { return nil }

func (brittle) RemovePod(_ *berth.Cycle, pod, other berth.Pod, node berth.Node) *berth.Status {
	if pod.HasLabel(wordy) {
		return berth.Error("not " + node.Name())
	}
	at, _ := other.Label(fails)
	if is(pod, "protects") {
		return berth.Error("protects " + at.String())
	}
	return crashIf(at.String() == "remove_pod")
}

func (brittle) Filter(c *berth.Cycle, pod berth.Pod, node berth.Node) *berth.Status {
	if has(node, "action") {
		c.Count("below_zero", -1)
	}
	hated, ok := pod.Label(hates)
	return crashIf(has(node, "filter") || ok && has(node, hated.String()) || pod.HasLabel(touchy) && node.Pods().Len() > 0)
}

func (brittle) PostFilter(c *berth.PostFilterCycle, _ berth.Pod) (*berth.Nomination, *berth.Status) {
	c.Node("n0")
	return nil, berth.Unschedulable("only looked")
}

func (brittle) Score(_ *berth.Cycle, _ berth.Pod, node berth.Node) (int64, *berth.Status) {
	if has(node, "range") {
		return 101, nil
	}
	return 50, crashIf(has(node, "score"))
}

func (brittle) Reserve(_ *berth.Cycle, pod berth.Pod, node berth.Node) *berth.Status {
	if is(pod, "counts") && reserved {
		return berth.Error("reserved twice")
	}
	again := is(pod, "remembers") && everReserved
	reserved, everReserved = true, true
	return crashIf(again || has(node, "reserve"))
}

func (brittle) Unreserve(_ *berth.Cycle, _ berth.Pod, node berth.Node) {
	reserved = false
	crashIf(has(node, "unreserve"))
}

func (brittle) Permit(_ *berth.Cycle, _ berth.Pod, node berth.Node) (*berth.Status, berth.Duration) {
	return crashIf(!reserved || has(node, "permit")), 0
}
