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

// with is what the last search found, if that has a node: it is then about to be answered for.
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
	list, look := []pendingNode{first}, max(cp.known.looked-int(o.filtered.Sum()), MaxChunk)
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
