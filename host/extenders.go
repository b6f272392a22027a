// SPDX-License-Identifier: Apache-2.0

package host

import (
	"cmp"
	"context"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"
	extenderv1 "k8s.io/kube-scheduler/extender/v1"
	fwk "k8s.io/kube-scheduler/framework"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/evictor"
	"github.com/berth-scheduler/berth/host/guest"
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

// listedByExtender says whether an extender's filter has listed a node as failed. Only an extender's Unschedulable names no plugin.
func (q *postFilter) listedByExtender(node string) bool {
	s := q.cs.Statuses.Get(node)
	return s.Code() == fwk.Unschedulable && s.Plugin() == "" && len(q.handle.Extenders()) > 0
}

// extendersStatus is why dry runs fail on a node, nil if extenders are no reason. One may have refused the victims there, or only
// its filter rejects the node. Dry runs ask no extender and would find room, which the pod would keep for ever without evicting elsewhere.
// An extender can also list a node that it wasn't asked about. This hides the status of a plugin, so evictions may help there.
func (q *postFilter) extendersStatus(ctx context.Context, node fwk.NodeInfo) *fwk.Status {
	if q.avoids(node.Node().Name) {
		return fwk.NewStatus(fwk.UnschedulableAndUnresolvable, refusedByExtender)
	}
	if !q.listedByExtender(node.Node().Name) {
		return nil
	}
	var d draft
	defer d.end()
	switch s := q.dryRun(ctx, &d, trial{node: node}); {
	case s.IsSuccess():
		return fwk.NewStatus(fwk.UnschedulableAndUnresolvable, refusedByExtender)
	case s.IsRejected():
		return nil
	default:
		return s
	}
}

// waitsForExtender gives an extender time to notice that the victims are gone. Without it, the pod would at once evict on the
// next node. The time is limited, because the pod keeps the room meanwhile.
func (q *postFilter) waitsForExtender() bool {
	node := cmp.Or(q.past.node, q.pod.Status.NominatedNodeName)
	if node == "" || !q.listedByExtender(node) {
		return false
	}
	q.past.node = node
	if q.past.listedAt.IsZero() {
		q.past.listedAt = time.Now()
	}
	left := againAfter - time.Since(q.past.listedAt)
	if left > 0 {
		q.host.desk.WakeSpaced(left, q.pod)
	}
	return left > 0
}

// searchOn is search without the nodes that extenders have refused in the policy's unfinished searches.
// Otherwise victims on such nodes, which anybody can create, would stop the pod's preemption.
func (r *room) searchOn(t roomTalk, i int, refusing [][]string) (*evictor.Preemption, guest.Verdict, *guest.Fault) {
	if r.past == nil {
		return r.search(t, i, refusing)
	}
	name := r.cs.Policies[i].Name
	r.skipped = r.past.skipped[name]
	plan, verdict, f := r.search(t, i, refusing)
	if len(r.skipped) > 0 && plan == nil && f == nil && len(r.avoided) == 0 && !r.temporary && !r.hurried {
		r.skipped = nil // no other node is left. The extenders may accept these by now, and a refusal of them may be final
		first := verdict
		plan, verdict, f = r.search(t, i, refusing)
		if plan == nil && first.Code == abi.UnschedulableAndUnresolvable && verdict.Code != first.Code { // or an ignored failure would undo it
			verdict, f = first, nil
		}
	}
	if delete(r.past.skipped, name); plan == nil && (r.cut || r.temporary) {
		r.past.skipped[name] = r.skipped.Union(r.avoided)
	}
	return plan, verdict, f
}

// maxAvoided is how many nodes extenders can refuse in a search: the policy is asked once more for each.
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
