// SPDX-License-Identifier: Apache-2.0

// Command brittle is a guest for tests: it has every point, and the labels of pods and pod groups
// say where it fails or rejects them.
package main

import "github.com/berth-scheduler/berth/guest-sdk/berth"

func main() {}

var pure string // set by the linker

func init() {
	var plugin any = &impure{}
	if pure != "" {
		plugin = &brittle{}
	}
	berth.Register(&berth.Policy{
		Name: "brittle", Version: "1", Pure: pure != "",
		Reads: []berth.Section{berth.PodLabels, berth.PodPorts, berth.NodeLabels, berth.NodePods, berth.NodePorts},
	}, plugin)
}

var (
	fail   = berth.NewSymbol("fail")   // the point at which the policy fails for the pod
	poison = berth.NewSymbol("poison") // the point at which it fails for any pod, once this one is on a node
	how    = berth.NewSymbol("how")    // it fails: panic, loop, memory or error
	veto   = berth.NewSymbol("veto")   // the point at which it rejects the pod
	pool   = berth.NewSymbol("pool")   // that the pod's node must have, too
	turns  = berth.NewSymbol("turns")  // see turnedAnswer
	wait   = berth.NewSymbol("wait")   // in permit, in vain

	failed    = berth.Error("told to fail")
	vetoed    = berth.UnschedulableAndUnresolvable("told to reject")
	noVictims = berth.Unschedulable("no victims")
	otherPool = berth.UnschedulableAndUnresolvable("another pool")
	waiting   = berth.Wait("told to wait")
)

type brittle struct {
	hoard [][]byte

	turned, steady bool
}

// impure also has the points that a pure policy can't have.
type impure struct{ brittle }

type labelled interface {
	Label(berth.Key) (berth.ID, bool)
}

func label(p labelled, key berth.Symbol) string {
	if value, ok := p.Label(key); ok {
		return value.String()
	}
	return ""
}

func says(p labelled, key berth.Symbol, value string) bool { return label(p, key) == value }

func (b *brittle) breaks(how string) *berth.Status {
	if how == "panic" {
		panic("told to panic")
	}
	for how == "loop" {
		b.hoard = nil
	}
	for how == "memory" {
		b.hoard = append(b.hoard, make([]byte, 4<<20))
	}
	return failed
}

// at is the answer about a pod at a point.
func (b *brittle) at(point string, p berth.Pod, nodes ...berth.Node) *berth.Status {
	if says(p, fail, point) {
		return b.breaks(label(p, how))
	}
	for _, n := range nodes {
		for other := range n.Pods().All() {
			if says(other, poison, point) {
				return b.breaks(label(other, how))
			}
		}
	}
	if says(p, veto, point) {
		return vetoed
	}
	return nil
}

// state gives a crash something to lose.
type state struct{}

func (s state) Clone() berth.State { return s }

func (b *brittle) PreEnqueue(_ *berth.Cycle, p berth.Pod) *berth.Status {
	return b.at("pre_enqueue", p)
}

func (b *brittle) QueueingHint(_ *berth.Cycle, p berth.Pod, _ berth.ClusterEvent) bool {
	return b.at("queueing_hint", p) == nil
}

func (b *brittle) QueueKey(_ *berth.Cycle, p berth.Pod) int64 {
	b.at("queue_key", p)
	return 0
}

func (b *brittle) SignPod(_ *berth.Cycle, p berth.Pod) (string, *berth.Status) {
	return "", b.at("sign_pod", p)
}

func (b *brittle) PreFilter(c *berth.Cycle, p berth.Pod) (*berth.NodeSet, *berth.Status) {
	c.SetState(state{})
	b.steady = b.turned
	return nil, b.at("pre_filter", p)
}

func (b *impure) AddPod(_ *berth.Cycle, p, other berth.Pod, n berth.Node) *berth.Status {
	b.turned = b.turned || p.HasLabel(turns) && other.Priority() < p.Priority()
	return b.at("add_pod", p, n)
}

func (b *impure) RemovePod(_ *berth.Cycle, p, _ berth.Pod, n berth.Node) *berth.Status {
	return b.at("remove_pod", p, n)
}

func (b *brittle) Filter(_ *berth.Cycle, p berth.Pod, n berth.Node) *berth.Status {
	if want, ok := p.Label(pool); ok && !says(n, pool, want.String()) {
		return otherPool
	}
	if b.turned && !b.steady {
		return turnedAnswer(p, n)
	}
	b.turned = b.turned || says(p, turns, "early") && n.Pods().Len() == 0 // a policy's search may need no AddPod
	return b.at("filter", p, n)
}

// turnedAnswer is Filter's for the rest of the first attempt that puts a pod back.
func turnedAnswer(p berth.Pod, n berth.Node) *berth.Status {
	switch label(p, turns) {
	case "reject", "early":
		return vetoed
	case "error":
		return failed
	}
	for other := range n.Pods().All() {
		if other.Name() == "nominated" {
			return vetoed
		}
	}
	return nil
}

func (b *brittle) PostFilter(c *berth.PostFilterCycle, p berth.Pod) (*berth.Nomination, *berth.Status) {
	for n := range c.Candidates() {
		if s := b.at("post_filter", p, n); s != nil {
			return nil, s
		}
	}
	return nil, noVictims
}

func (b *brittle) PreScore(_ *berth.Cycle, p berth.Pod) *berth.Status { return b.at("pre_score", p) }

func (b *brittle) Score(_ *berth.Cycle, p berth.Pod, n berth.Node) (int64, *berth.Status) {
	return 1, b.at("score", p, n)
}

func (b *brittle) NormalizeScore(_ *berth.Cycle, p berth.Pod, _ []int64) *berth.Status {
	return b.at("normalize_score", p)
}

func (b *brittle) Reserve(_ *berth.Cycle, p berth.Pod, n berth.Node) *berth.Status {
	return b.at("reserve", p, n)
}

func (b *brittle) Unreserve(_ *berth.Cycle, p berth.Pod, n berth.Node) { b.at("unreserve", p, n) }

func (b *brittle) Permit(_ *berth.Cycle, p berth.Pod, n berth.Node) (*berth.Status, berth.Duration) {
	if s := b.at("permit", p, n); s != nil || !p.HasLabel(wait) {
		return s, 0
	}
	return waiting, berth.Second
}

func (b *brittle) PreBindPreFlight(_ *berth.Cycle, p berth.Pod, n berth.Node) *berth.Status {
	return b.at("pre_bind_pre_flight", p, n)
}

func (b *brittle) PreBind(_ *berth.Cycle, p berth.Pod, n berth.Node) *berth.Status {
	return b.at("pre_bind", p, n)
}

func (b *brittle) Bind(_ *berth.Cycle, p berth.Pod, n berth.Node) *berth.Status {
	if s := b.at("bind", p, n); s != nil {
		return s
	}
	return berth.Skip()
}

func (b *brittle) PostBind(_ *berth.Cycle, p berth.Pod, n berth.Node) { b.at("post_bind", p, n) }
