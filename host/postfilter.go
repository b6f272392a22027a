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
	"k8s.io/klog/v2"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/framework"
	pluginnames "k8s.io/kubernetes/pkg/scheduler/framework/plugins/names"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/evictor"
	"github.com/berth-scheduler/berth/host/guest"
	"github.com/berth-scheduler/berth/host/run"
)

// postFilter is what the policies are asked about a pod that fits no node.
type postFilter struct {
	*Berth
	ctx        context.Context
	cs         *run.CycleState
	state      fwk.CycleState
	pod        *v1.Pod
	nodes      fwk.NodeInfoLister // of the snapshot
	candidates []fwk.NodeInfo     // where the pod was rejected for what may change, in the list's order

	spared sets.Set[string] // namespaces whose pods stay where they are in dry runs; see decide
	tried  bool             // the policy has asked for one
}

// PostFilter asks the policies, in order, to make room for a pod that fits no
// node. The first that nominates a node or evicts pods ends the chain;
// Unschedulable goes on to the next and in the end to the next plugin;
// UnschedulableAndUnresolvable ends the chain with nothing done. A pod whose
// victims haven't ended isn't asked about: it must not choose others.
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
	serves := cs != nil && cs.Implements(abi.PostFilter)
	if !serves && !b.host.evictor.Knows(pod.UID) { // the policy may be gone, its victims not yet
		return b.noRoom(false)
	}
	defer b.host.making.TookSince(pod.Namespace, time.Now()) // with the check of victims: tenants write the budgets
	q := &postFilter{Berth: b, ctx: ctx, cs: cs, state: state, pod: pod, nodes: nodes().NodeInfos()}
	switch n := q.remaining(m); {
	case n == 0 && !serves:
		return b.noRoom(false)
	case n > 0:
		return nil, fwk.NewStatus(fwk.UnschedulableAndUnresolvable, fmt.Sprintf("waiting for %d evicted pods to end", n))
	}
	var err error
	if q.candidates, err = m.NodesForStatusCode(q.nodes, fwk.Unschedulable); err != nil {
		return nil, fwk.AsStatus(err)
	}
	index := &b.host.world.Index
	q.candidates = slices.DeleteFunc(slices.Clone(q.candidates), func(ni fwk.NodeInfo) bool { _, ok := index.SlotOf(ni); return !ok })
	slices.SortFunc(q.candidates, func(x, y fwk.NodeInfo) int { return int(index.Place(x)) - int(index.Place(y)) })
	cs.Statuses = m
	defer func() { cs.Statuses = nil }()
	return q.run()
}

// run asks the policies.
func (q *postFilter) run() (*fwk.PostFilterResult, *fwk.Status) {
	var reasons []string
	first := true
	for i, cp := range q.cs.Policies {
		if cp.Version == nil || !cp.Points[abi.PostFilter] {
			continue
		}
		if first {
			if wait := q.host.makesRoomLater(cp, q.pod); wait != nil {
				return nil, q.cs.Refuse(cp, wait)
			}
			first = false
		}
		plan, verdict, f := q.decide(i)
		if err := q.ctx.Err(); err != nil {
			return nil, fwk.AsStatus(err)
		}
		if f != nil {
			if s := cp.OnFault(abi.PostFilter, f); s != nil {
				return nil, s
			}
			continue
		}
		switch verdict.Code {
		case abi.Success:
			return q.succeed(cp, plan, verdict)
		case abi.UnschedulableAndUnresolvable:
			// As DefaultPreemption does when it finds nothing: a nomination from
			// before is of no use any more.
			return framework.NewPostFilterResultWithNominatedNode(""), q.cs.Refuse(cp, run.Status(verdict))
		case abi.Error:
			if !cp.ForgivesError(abi.PostFilter, verdict) {
				return nil, run.Status(verdict)
			}
		default:
			q.cs.Cycles.Refused(q.cs.Cycle, cp)
			reasons = append(reasons, verdict.Reasons...)
		}
	}
	return q.noRoom(true, reasons...)
}

// maxRounds is how often a policy is asked for one pod at most.
const maxRounds = 4

// decide asks one policy and checks its victims. If disruption budgets protect some, it is asked again, and its
// dry runs then keep the pods of these namespaces. Else one protected pod that a policy likes best as a
// victim would stop all preemption. If that leads to nothing, the verdict is the first refusal.
func (q *postFilter) decide(i int) (*evictor.Preemption, guest.Verdict, *guest.Fault) {
	cp, begun := q.cs.Policies[i], time.Now()
	q.spared, q.tried = sets.New[string](), false
	var refused guest.Verdict
	for round := 1; ; round++ {
		verdict, reply, intents, f := q.ask(i, begun)
		var plan *evictor.Preemption
		var r refusal
		if f == nil && verdict.Code == abi.Success && q.ctx.Err() == nil {
			var err error
			if plan, r, err = q.plan(cp, reply, intents); err != nil {
				plan, f = nil, q.cs.Part(i).Blame(abi.PostFilter, guest.Wrong("%w", err))
			}
		}
		switch {
		case plan == nil && round > 1: // also after a fault: with Ignore, it would undo a final refusal
			return nil, refused, nil
		case r.why == "":
			return plan, verdict, f
		case round == 1:
			refused = guest.Verdict{Code: abi.Unschedulable, Reasons: []string{cp.Name + ": " + r.why}}
			if final(intents) {
				refused.Code = abi.UnschedulableAndUnresolvable
			}
		}
		before := len(q.spared)
		q.spared.Insert(r.protected...)
		if !q.tried || len(q.spared) == before || round == maxRounds || time.Since(begun) > run.StepTime/2 {
			return nil, refused, nil
		}
	}
}

// makesRoomLater is why a policy isn't asked now to make room for pods of a namespace, nil if
// it is. They are tried again when it may be asked. Only an attempt's first policy waits: else
// it could use up the time in each attempt, and the later ones would never be asked.
//
// The wait ends the chain with failurePolicy Ignore, too. Otherwise tenants could use up the time
// to have DefaultPreemption evict the pods that a policy protects.
func (h *Host) makesRoomLater(cp *run.CyclePolicy, pods ...*v1.Pod) *fwk.Status {
	wait := h.making.Wait(pods[0].Namespace, time.Now())
	if wait == 0 {
		return nil
	}
	for _, p := range pods {
		h.desk.WakeAfter(wait, p)
	}
	return fwk.NewStatus(fwk.UnschedulableAndUnresolvable, cp.Name+": is asked again later, because policies took too much time to make room for pods")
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

// succeed starts the evictions and nominates the pod.
func (q *postFilter) succeed(cp *run.CyclePolicy, plan *evictor.Preemption, verdict guest.Verdict) (*fwk.PostFilterResult, *fwk.Status) {
	says := append([]string(nil), verdict.Reasons...)
	if n := len(plan.Victims); n > 0 {
		q.host.evict(plan)
		says = append(says, fmt.Sprintf("%s: evicting %d pods", cp.Name, n))
	}
	if len(plan.Nodes) == 0 {
		return nil, fwk.NewStatus(fwk.Success, says...)
	}
	says = append(says, fmt.Sprintf("%s: nominated to node %s", cp.Name, plan.Nodes[0]))
	return framework.NewPostFilterResultWithNominatedNode(plan.Nodes[0]), fwk.NewStatus(fwk.Success, says...)
}

// evict starts evictions.
func (h *Host) evict(plan *evictor.Preemption) {
	if h.options.Evict == nil {
		h.evictor.Start(plan)
		return
	}
	pods := make([]*v1.Pod, len(plan.Victims))
	for i, v := range plan.Victims {
		pods[i] = v.Pod
	}
	h.options.Evict(pods)
}

// ask asks one policy.
func (q *postFilter) ask(i int, begun time.Time) (guest.Verdict, abi.Value, []guest.Intent, *guest.Fault) {
	arg, err := abi.EncodeValue(map[string]any{"candidates": len(q.candidates)})
	if err != nil {
		return guest.Verdict{}, abi.Value{}, nil, q.cs.Part(i).Blame(abi.PostFilter, err)
	}
	talk := run.Conversation{Part: q.cs.Part(i), Point: abi.PostFilter, Fuel: int64(q.cs.Policies[i].Policy.Limits.Fuel.Base), Arg: arg, Begun: begun, Answer: q.answer}
	return talk.Run(q.ctx)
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
		return q.candidates[lo:min(lo+run.MaxChunk, len(q.candidates))], nil, nil
	case "nodes":
		nodes, err = namedNodes(q.nodes, what)
		return nodes, nil, err
	}
	q.tried = true
	answers, err := q.dryRuns(what, until)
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
	if names.Len() > run.MaxChunk {
		return nil, guest.Wrong("nodes: want at most %d, got %d", run.MaxChunk, names.Len())
	}
	for i := range names.Len() {
		if ni, err := all.Get(names.At(i).Text()); err == nil {
			nodes = append(nodes, ni)
		}
	}
	return nodes, nil
}

// plan checks what a policy decided.
func (q *postFilter) plan(cp *run.CyclePolicy, reply abi.Value, intents []guest.Intent) (_ *evictor.Preemption, r refusal, err error) {
	p := &evictor.Preemption{
		Policy: cp.Name, Handle: q.handle, Pods: []*v1.Pod{q.pod}, Kind: "pod", UID: q.pod.UID, Object: q.pod,
		Priority: corev1.PodPriority(q.pod), Logger: klog.FromContext(q.ctx),
	}
	if node, _ := reply.Get("node"); node.Text() != "" {
		if _, err := q.nodes.Get(node.Text()); err != nil {
			return nil, r, fmt.Errorf("node: want one of the snapshot, got %q", node.Text())
		}
		p.Nodes = []string{node.Text()}
	}
	p.Victims, r, err = victimsOf(q.host.evictor, q.handle, q.nodes, intents, p)
	return p, r, err
}
