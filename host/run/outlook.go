// SPDX-License-Identifier: Apache-2.0

package run

import (
	"slices"
	"sync/atomic"

	fwk "k8s.io/kube-scheduler/framework"

	"github.com/berth-scheduler/berth/host/answers"
	"github.com/berth-scheduler/berth/host/nodes"
)

// outlook is what a cycle knows of the nodes that Filter is yet to be asked for. With it, each policy
// answers for all nodes that have changed in one call. [measured: policies_10_vs_1]
// Any goroutine may use it.
type outlook struct {
	filtered answers.Tally                 // calls of Filter so far
	joint    *joint                        // nil: each policy's answers are looked up by themselves
	unknown  atomic.Pointer[[]pendingNode] // what the last search found
}

// lists says whether the last search found a node. It is then about to be answered for.
func (o *outlook) lists(slot uint32) bool { return o.with(slot) != nil }

// with is what the last search found, if that has a node.
func (o *outlook) with(slot uint32) []pendingNode {
	if list := o.unknown.Load(); list != nil && slices.ContainsFunc(*list, func(n pendingNode) bool { return n.slot == slot }) {
		return *list
	}
	return nil
}

// from is a node, and those behind it for which a policy has no answer. The cycle is taken to look at
// as many nodes as the last one of such a pod. The next policy gets the same list without a search.
func (o *outlook) from(first pendingNode, cp *CyclePolicy, x *nodes.Index) []pendingNode {
	if list := o.with(first.slot); list != nil {
		return list
	}
	list, look := []pendingNode{first}, max(cp.known.looked-1-int(o.filtered.Sum()), MaxChunk)
	for slot, ni := range x.Behind(first.slot, look) {
		if _, known := o.joint.from(slot, ni.GetGeneration()); known || !cp.lacks(slot, ni) {
			continue
		}
		if list = append(list, pendingNode{slot: slot, node: ni}); len(list) == MaxChunk {
			break
		}
	}
	o.unknown.Store(&list)
	return list
}

// lacks says whether a policy would have to be asked about a node, as far as is known.
func (cp *CyclePolicy) lacks(slot uint32, ni fwk.NodeInfo) bool {
	generation := ni.GetGeneration()
	if _, ok := cp.known.verdict(slot, generation); ok {
		return false
	}
	for _, other := range cp.before {
		if n, _ := other.known.verdict(slot, generation); n != 0 && !other.skip {
			return false
		}
	}
	if cp.refreshed(slot, ni) {
		_, ok := cp.known.verdict(slot, generation)
		return !ok
	}
	return true
}

// goAlong is how many nodes are looked at, for each that a chunk has room for, to
// find those that go along: those of most may be known.
const goAlong = 4

// pick fills pending with a node and those that go along in its call: they will
// be asked for next, being behind it in the list, or left by PreFilter.
func (t *Talk) pick(slot uint32, ni fwk.NodeInfo) {
	c, cp, x := t.scene, t.Cp, &t.scene.World.Index
	t.pending = append(t.pending[:0], pendingNode{slot: slot, node: ni})
	want := cp.chunk.of(cp)
	take := func(s uint32, other fwk.NodeInfo) {
		if s != slot && len(t.pending) < want && cp.lacks(s, other) {
			t.pending = append(t.pending, pendingNode{slot: s, node: other})
		}
	}
	switch look := (want - 1) * goAlong; {
	case c.Order != nil:
		for ; len(t.pending) < want && look > 0; look-- {
			if next := int(cp.next.Add(1)); next <= len(c.Order) {
				take(x.At(c.Order[next-1]))
			}
		}
	case cp.known.looked > 0 && want > 1:
		for _, n := range cp.outlook.from(t.pending[0], cp, x) {
			take(n.slot, n.node)
		}
	default:
		for s, other := range x.Behind(slot, look) {
			if take(s, other); len(t.pending) == want {
				break
			}
		}
	}
}
