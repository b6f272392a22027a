// SPDX-License-Identifier: Apache-2.0

package host

import (
	"cmp"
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

// filteredByExtender says whether a node has passed all plugins, and then failed an extender. Dry runs would take it for a node
// with room, so that the pod would keep this room for ever and evict nowhere else. kube-scheduler's preemption leaves it out, too.
// Only an extender's Unschedulable names no plugin.
func filteredByExtender(handle fwk.Handle, s *fwk.Status) bool {
	return s.Code() == fwk.Unschedulable && s.Plugin() == "" && len(handle.Extenders()) > 0
}

// extended is what a pod's attempts remember because of extenders. It belongs to the scheduling goroutine.
type extended struct {
	skipped map[string]sets.Set[string] // nodes, by policy; see searchOn
	node    string                      // to which a policy has nominated the pod last. The pod's status has it later, but also after a restart
	since   time.Time                   // when an extender's filter first rejected that node
}

// extendedOf is nil if there are no extenders.
func (b *Berth) extendedOf(pod *v1.Pod) *extended {
	if len(b.handle.Extenders()) == 0 {
		return nil
	}
	x, _ := b.host.extended.LoadOrStore(pod.UID, &extended{skipped: map[string]sets.Set[string]{}})
	return x.(*extended)
}

func (x *extended) nominated(node string) {
	if x != nil {
		x.node, x.since = node, time.Time{}
	}
}

// waitsForExtender gives an extender time to notice that the victims are gone. Without it, the pod would at once evict on the
// next node. The time is limited, because the pod keeps the room meanwhile.
func (q *postFilter) waitsForExtender() bool {
	x := q.extended
	if x == nil {
		return false
	}
	if x.node = cmp.Or(x.node, q.pod.Status.NominatedNodeName); x.node == "" || !filteredByExtender(q.handle, q.cs.Statuses.Get(x.node)) {
		return false
	}
	if x.since.IsZero() {
		x.since = time.Now()
	}
	left := againAfter - time.Since(x.since)
	if left > 0 {
		q.host.desk.WakeSpaced(left, q.pod)
	}
	return left > 0
}

// searchOn is search without the nodes that extenders have refused in the policy's unfinished searches.
// Otherwise victims on such nodes, which anybody can create, would stop the pod's preemption.
func (r *room) searchOn(t roomTalk, i int, refusing [][]string) (*evictor.Preemption, guest.Verdict, *guest.Fault) {
	if r.extended == nil {
		return r.search(t, i, refusing)
	}
	name := r.cs.Policies[i].Name
	r.skipped = r.extended.skipped[name]
	plan, verdict, f := r.search(t, i, refusing)
	if len(r.skipped) > 0 && plan == nil && f == nil && len(r.avoided) == 0 && !r.temporary && !r.hurried {
		r.skipped = nil // no other node is left. The extenders may accept these by now, and a refusal of them may be final
		first := verdict
		plan, verdict, f = r.search(t, i, refusing)
		if plan == nil && first.Code == abi.UnschedulableAndUnresolvable && verdict.Code != first.Code { // or an ignored failure would undo it
			verdict, f = first, nil
		}
	}
	if delete(r.extended.skipped, name); plan == nil && (r.cut || r.temporary) {
		r.extended.skipped[name] = r.skipped.Union(r.avoided)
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
