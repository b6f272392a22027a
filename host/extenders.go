// SPDX-License-Identifier: Apache-2.0

package host

import (
	"slices"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"
	extenderv1 "k8s.io/kube-scheduler/extender/v1"
	fwk "k8s.io/kube-scheduler/framework"

	"github.com/berth-scheduler/berth/host/evictor"
)

// snapshotNodes are the snapshot's nodes for those that have passed the extenders. One without nodeCacheCapable returns copies without pods.
func snapshotNodes(handle fwk.Handle, passed []fwk.NodeInfo) []fwk.NodeInfo {
	if len(handle.Extenders()) == 0 {
		return passed
	}
	nodes, snapshot := slices.Clone(passed), handle.SnapshotSharedLister().NodeInfos()
	for i, ni := range nodes {
		if original, err := snapshot.Get(ni.Node().Name); err == nil {
			nodes[i] = original
		}
	}
	return nodes
}

// filteredByExtender says whether a node has passed all plugins, and then failed an extender. Dry runs would take it for a node
// with room, so that the pod would keep this room for ever and evict nowhere else. kube-scheduler's preemption leaves it out, too.
// Only an extender's rejection names no plugin.
func filteredByExtender(handle fwk.Handle, s *fwk.Status) bool {
	return s.IsRejected() && s.Plugin() == "" && len(handle.Extenders()) > 0
}

// maxAvoided is how many nodes extenders can refuse in a search: the policy is asked once more for each. The pod's next
// attempt goes on without them. Otherwise cheap victims on such nodes, which anybody can create, would stop its preemption.
const maxAvoided = 32

// askExtenders shows a plan to the extenders that have a preemptVerb, as kube-scheduler's preemption does. Dry runs
// ask no extender, so a pod that one rejects would otherwise empty one node after the other.
//
// The protocol has only victims on the node that the pod is to get. If an extender answers with others, it has refused:
// nobody has checked them against the policy's rules.
func askExtenders(p *evictor.Preemption) refusal {
	if len(p.Nodes) == 0 || len(p.Victims) == 0 {
		return refusal{}
	}
	pod, node, chosen := p.Pods[0], p.Nodes[0], &extenderv1.Victims{}
	for _, v := range p.Victims {
		if v.Node != node {
			continue
		}
		if chosen.Pods = append(chosen.Pods, v.Pod); v.MayViolate() {
			chosen.NumPDBViolations++
		}
	}
	for _, x := range p.Handle.Extenders() {
		if !x.SupportsPreemption() || !x.IsInterested(pod) {
			continue
		}
		allowed, err := x.ProcessPreemption(pod, map[string]*extenderv1.Victims{node: chosen}, p.Handle.SnapshotSharedLister().NodeInfos())
		switch {
		case err != nil && x.IsIgnorable():
		case err != nil:
			return refusal{why: "evict: ask an extender about the victims: " + err.Error(), temporary: true}
		case allowed[node] == nil || !uidsOf(allowed[node].Pods).Equal(uidsOf(chosen.Pods)):
			return refusal{why: "evict: " + refusedByExtender, node: node}
		}
	}
	return refusal{}
}

const refusedByExtender = "an extender rejects the node or its victims"

// avoid has a node fail in dry runs, and says whether a search without it is worth a try.
func (r *room) avoid(node string) bool {
	if node == "" || r.avoids(node) {
		return false
	}
	r.avoided.Insert(node)
	return true
}

func (r *room) avoids(node string) bool { return r.avoided.Has(node) || r.skipped.Has(node) }

func uidsOf(pods []*v1.Pod) sets.Set[types.UID] {
	uids := sets.New[types.UID]()
	for _, pod := range pods {
		uids.Insert(pod.UID)
	}
	return uids
}
