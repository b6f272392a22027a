// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/component-helpers/scheduling/corev1"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/framework"
	pluginnames "k8s.io/kubernetes/pkg/scheduler/framework/plugins/names"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/evictor"
	"github.com/berth-scheduler/berth/host/guest"
	"github.com/berth-scheduler/berth/host/pace"
	"github.com/berth-scheduler/berth/host/run"
)

// postFilter is what the policies are asked about a pod that fits no node.
type postFilter struct {
	room
	state      fwk.CycleState
	pod        *v1.Pod
	nodes      fwk.NodeInfoLister // of the snapshot
	candidates []fwk.NodeInfo     // where the pod was rejected for what may change, in the list's order

	draft    draft         // of the last dry run
	searched time.Duration // in dry runs; see searchTime
	next     int           // the candidate that a hurried policy didn't get
}

// searchTime is how long a policy's dry runs may take until it gets no further candidates. It then takes the best node
// so far. A search that went on to its limits would lose that node, because of pods that anybody may have put on others.
const searchTime = run.LargeTime / 2

// pastSearches is what a pod's searches for victims leave to its next one. It belongs to the scheduling goroutine.
type pastSearches struct {
	from       int                         // the candidate with which the next search begins
	unfinished int                         // how many were hurried, and found no node
	skipped    map[string]sets.Set[string] // nodes, by policy; see searchOn
	node       string                      // to which a policy has nominated the pod last. The pod's status has it later, but also after a restart
	listedAt   time.Time                   // when an extender's filter first listed that node as failed
}

func (h *Host) searchesOf(pod *v1.Pod) *pastSearches {
	past, _ := h.searches.LoadOrStore(pod.UID, &pastSearches{skipped: map[string]sets.Set[string]{}})
	return past.(*pastSearches)
}

// resume is room.make from where the pod's last search ended. If this one isn't finished either, the pod is tried again.
func (q *postFilter) resume() roomEnd {
	defer q.draft.end()
	from := q.past.from % max(len(q.candidates), 1)
	q.candidates = append(q.candidates[from:], q.candidates[:from]...)
	end := q.make(q)
	if q.hurried && end.plan == nil {
		q.host.desk.WakeSpaced(pace.Backoff(run.StepTime, evictor.LongestWait, q.past.unfinished), q.pod)
		q.past.from, q.past.unfinished = from+q.next, q.past.unfinished+1
	}
	return end
}

// PostFilter asks the policies to make room for a pod that fits no node: see room.make. A pod whose
// victims haven't ended isn't asked about: see Evictor.Remaining.
func (b *Berth) PostFilter(ctx context.Context, state fwk.CycleState, pod *v1.Pod, m fwk.NodeToStatusReader) (*fwk.PostFilterResult, *fwk.Status) {
	nodes := b.handle.SnapshotSharedLister
	cs := run.StateOf(state)
	if cs == nil && !run.Begun(state) { // another plugin's PreFilter ended the chain
		list, err := nodes().NodeInfos().List()
		if err != nil {
			return nil, fwk.AsStatus(err)
		}
		cs = b.host.cycles.Begin(state, b.profile, pod, list)
	}
	if cs != nil {
		cs.Statuses = m
	}
	serves := cs != nil && cs.Implements(abi.PostFilter)
	if !serves && !b.host.evictor.Knows(pod.UID) { // the policy may be gone, its victims not yet
		return b.noRoom(false)
	}
	q := &postFilter{room: b.newRoom(ctx, cs, abi.PostFilter), state: state, pod: pod, nodes: nodes().NodeInfos()}
	defer q.stop(nil)
	switch n := q.remaining(m); {
	case n == 0 && !serves:
		return b.noRoom(false)
	case n > 0:
		return nil, fwk.NewStatus(fwk.UnschedulableAndUnresolvable, fmt.Sprintf("waiting for %d evicted pods to end", n))
	}
	if q.hasRoom() {
		return nil, fwk.NewStatus(fwk.UnschedulableAndUnresolvable, "the nominated node has room, so no further pods are evicted")
	}
	if q.past = b.host.searchesOf(pod); q.waitsForExtender() {
		return nil, fwk.NewStatus(fwk.UnschedulableAndUnresolvable, "waiting for an extender to accept the nominated node")
	}
	err := context.Cause(q.ctx) // see trust
	if err != nil {
		return nil, fwk.AsStatus(err)
	}
	if q.candidates, err = m.NodesForStatusCode(q.nodes, fwk.Unschedulable); err != nil {
		return nil, fwk.AsStatus(err)
	}
	index := &b.host.world.Index
	q.candidates = slices.DeleteFunc(slices.Clone(q.candidates), func(ni fwk.NodeInfo) bool { _, ok := index.SlotOf(ni); return !ok })
	slices.SortFunc(q.candidates, func(x, y fwk.NodeInfo) int { return int(index.Place(x)) - int(index.Place(y)) })
	switch end := q.resume(); {
	case end.passed:
		return b.noRoom(true, end.status.Reasons()...)
	case end.final: // as DefaultPreemption when it finds nothing: a nomination from before is of no use any more
		return framework.NewPostFilterResultWithNominatedNode(""), end.status
	case end.plan == nil || len(end.plan.Nodes) == 0:
		return nil, end.status
	default:
		q.past.node, q.past.listedAt = end.plan.Nodes[0], time.Time{}
		end.status.AppendReason(fmt.Sprintf("%s: nominated to node %s", end.plan.Policy, end.plan.Nodes[0]))
		return framework.NewPostFilterResultWithNominatedNode(end.plan.Nodes[0]), end.status
	}
}

// hasRoom says whether a pod that pre_filter rejected passes all filters on its nominated node, as the first pods
// of a gang do. A search would find no victims there, and evict on one node after the other.
func (q *postFilter) hasRoom() bool {
	if !q.cs.Rejected || q.pod.Status.NominatedNodeName == "" || neverPreempts(q.pod) { // which has to be nominated again: see nominatedInVain
		return false
	}
	node, err := q.nodes.Get(q.pod.Status.NominatedNodeName)
	defer q.draft.end()
	return err == nil && q.dryRun(q.ctx, &q.draft, trial{node: node}).IsSuccess()
}

// noRoom leaves a pod to the next plugin. If there is none, a nomination from before is
// taken back, or the pod's requests would count on that node for others: the scheduler does
// so in a profile without PostFilter plugins, and DefaultPreemption when it finds nothing.
// asked says that a policy may have nominated the pod; DynamicResources never does.
func (b *Berth) noRoom(asked bool, reasons ...string) (*fwk.PostFilterResult, *fwk.Status) {
	status := fwk.NewStatus(fwk.Unschedulable, reasons...)
	plugins := b.enabled()
	if plugins == nil {
		return nil, status
	}
	for _, p := range plugins.PostFilter.Enabled {
		if p.Name != Name && (!asked || p.Name != pluginnames.DynamicResources) {
			return nil, status
		}
	}
	return framework.NewPostFilterResultWithNominatedNode(""), status
}

// anew makes ready for another search.
func (q *postFilter) anew() {
	q.searched = 0
	q.draft.end()
}

func (q *postFilter) conversation(cp *run.CyclePolicy) (run.Conversation, error) {
	q.anew()
	arg, err := abi.EncodeValue(map[string]any{"candidates": len(q.candidates)})
	return run.Conversation{Fuel: cp.Policy.Limits.Fuel.Base, Arg: arg, Answer: q.answer}, err
}

// answer is what a question asks for: nodes, or the outcome of dry runs, which end at until.
func (q *postFilter) answer(_ context.Context, question abi.Value, until time.Time) (nodes []fwk.NodeInfo, arg []byte, err error) {
	what := question.At(0)
	switch question.Key(0) {
	case "candidates":
		from := what.Int()
		if from < 0 {
			return nil, nil, guest.Wrong("candidates: want 0 or more, got %d", from)
		}
		lo := min(int(min(from, abi.MaxListLen*100)), len(q.candidates))
		if q.searched > searchTime && lo < len(q.candidates) {
			if !q.hurried {
				q.hurried, q.next = true, lo
			}
			return nil, nil, nil
		}
		return q.candidates[lo:min(lo+run.MaxChunk, len(q.candidates))], nil, nil
	case "nodes":
		nodes, err = namedNodes(q.nodes, what)
		return nodes, nil, err
	}
	q.tried = true
	begun := time.Now()
	answers, err := q.dryRuns(what, until)
	q.searched += time.Since(begun)
	switch {
	case errors.Is(err, run.ErrSlow):
		return nil, nil, err
	case err != nil:
		return nil, nil, guest.Wrong("%w", err)
	}
	arg, err = abi.EncodeValue(map[string]any{"answers": answers})
	return nil, arg, err
}

// namedNodes are the nodes that a question names; those of no node are left out.
func namedNodes(all fwk.NodeInfoLister, names abi.Value) (nodes []fwk.NodeInfo, _ error) {
	if names.Len() > abi.MaxAskedNodes {
		return nil, guest.Wrong("nodes: want at most %d, got %d", abi.MaxAskedNodes, names.Len())
	}
	for i := range names.Len() {
		if ni, err := all.Get(names.At(i).Text()); err == nil {
			nodes = append(nodes, ni)
		}
	}
	return nodes, nil
}

func (q *postFilter) plan(reply abi.Value) (*evictor.Preemption, error) {
	q.anew() // if its victims are protected, the policy searches again
	p := &evictor.Preemption{Kind: "pod", UID: q.pod.UID, Object: q.pod, Priority: corev1.PodPriority(q.pod)}
	if node, _ := reply.Get("node"); node.Text() != "" {
		if _, err := q.nodes.Get(node.Text()); err != nil {
			return nil, fmt.Errorf("node: want one of the snapshot, got %q", node.Text())
		}
		p.Nodes = []string{node.Text()}
	}
	return p, nil
}
