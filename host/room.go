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
	"k8s.io/klog/v2"
	fwk "k8s.io/kube-scheduler/framework"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/evictor"
	"github.com/berth-scheduler/berth/host/guest"
	"github.com/berth-scheduler/berth/host/queue"
	"github.com/berth-scheduler/berth/host/run"
)

// room is what PostFilter and PodGroupPostFilter share: policies are asked to make room for a cycle's pods.
type room struct {
	*Berth
	ctx   context.Context
	stop  context.CancelCauseFunc // ends ctx
	cs    *run.CycleState
	point abi.Point

	spared  sets.Set[string] // namespaces and UIDs of pods that stay where they are in dry runs; see decide
	avoided sets.Set[string] // nodes that fail in dry runs; see avoid
	tried   bool             // the policy has asked for a dry run
	hurried bool             // it hasn't got all candidates; see searchTime

	sparesEnding bool // the spared pods stay even if they are terminating
	temporary    bool // victims were refused for a reason that may end without an event

	past    *pastSearches    // nil for a group
	skipped sets.Set[string] // nodes that fail in dry runs, because the policy's earlier searches have avoided them
	cut     bool             // the search has reached a limit, and could have gone on
}

// newRoom is good until its stop is called.
func (b *Berth) newRoom(ctx context.Context, cs *run.CycleState, point abi.Point) room {
	ctx, stop := context.WithCancelCause(ctx)
	return room{Berth: b, ctx: ctx, stop: stop, cs: cs, point: point}
}

// trust returns the status of a dry run. If another namespace or slow devices made it fail, the search ends without an
// answer. The policy would take that for a lack of room, and give up the nodes that it has already.
func (r *room) trust(status *fwk.Status) *fwk.Status {
	if run.Foreign(status) || status.IsError() && errors.Is(status.AsError(), errSlowSearch) {
		r.stop(status.AsError())
	}
	return status
}

// roomTalk is what differs between a pod and a pod group.
type roomTalk interface {
	// conversation is how a policy is asked.
	conversation(cp *run.CyclePolicy) (run.Conversation, error)
	// plan checks the nodes that a policy wants. It has no victims yet.
	plan(reply abi.Value) (*evictor.Preemption, error)
}

// roomEnd is how asking the policies ended.
type roomEnd struct {
	plan   *evictor.Preemption // under way; nil if no policy made room
	status *fwk.Status
	passed bool // all left it to the next plugin, for the reasons of status
	later  bool // no policy was asked
	final  bool // a policy says that nobody can make room
}

// make asks the policies in order. The first that nominates a node or evicts pods ends the chain.
// Unschedulable goes on to the next, and UnschedulableAndUnresolvable ends it with nothing done.
func (r *room) make(t roomTalk) roomEnd {
	makes := func(cp *run.CyclePolicy) bool { return cp.Asked(r.point) }
	if first := slices.IndexFunc(r.cs.Policies, makes); first >= 0 {
		cp, cohort := r.cs.Policies[first], r.cohort()
		if wait := r.host.makesRoomLater(cp, r.cs.About(), cohort); wait != nil {
			return roomEnd{status: r.cs.Refuse(cp, wait), later: true} // which costs nothing, or many such attempts would use up everybody's time
		}
		defer r.host.making.TookFor(r.cs.About().Namespace, cohort, time.Now()) // with the check of victims: tenants write the budgets
	}
	var reasons []string
	refusing := r.host.evictor.Refusing(r.cs.Subjects())
	for i, cp := range r.cs.Policies {
		if !makes(cp) {
			continue
		}
		r.hurried, r.temporary = false, false
		plan, verdict, f := r.searchOn(t, i, refusing)
		if r.tried && plan == nil && f == nil && verdict.Code != abi.Error {
			if late, _ := r.cs.OutOfTime(); late != nil { // the policy takes failed dry runs for a lack of room
				verdict.Reasons = []string{cp.Name + ": the search for victims ended early: " + late.Message()}
			}
		}
		if r.temporary && plan == nil {
			r.host.desk.WakeSpaced(againAfter, r.cs.About())
		}
		switch {
		case r.ctx.Err() != nil:
			return roomEnd{status: fwk.AsStatus(context.Cause(r.ctx))}
		case f != nil:
			if f.Foreign {
				r.host.desk.WakeSpaced(againAfter, r.cs.About())
			}
			if s := cp.OnFault(r.point, f); s != nil {
				return roomEnd{status: s}
			}
		case verdict.Code == abi.Success:
			return roomEnd{plan: plan, status: r.begin(plan, verdict)}
		case verdict.Code == abi.Skip: // no refusal, or each change of the policy's data would have the pod tried again
		case r.hurried && verdict.Code != abi.Error: // or tenants could have the next plugin evict
			why := cp.Name + ": there was no time to look for victims on all nodes, so the pod is tried again"
			return roomEnd{status: r.cs.Refuse(cp, fwk.NewStatus(fwk.UnschedulableAndUnresolvable, why)), final: true}
		case verdict.Code == abi.UnschedulableAndUnresolvable:
			return roomEnd{status: r.cs.Refuse(cp, run.Status(verdict)), final: true}
		case verdict.Code != abi.Error:
			r.cs.Cycles.Refused(r.cs.Cycle, cp)
			reasons = append(reasons, verdict.Reasons...)
		case !cp.ForgivesError(r.point, verdict):
			r.host.desk.WakeSpaced(againAfter, r.cs.About())
			return roomEnd{status: r.cs.Refuse(cp, run.Status(verdict))}
		}
	}
	return roomEnd{status: fwk.NewStatus(fwk.Unschedulable, reasons...), passed: true}
}

// againAfter is when a pod is tried again after a policy's error, another namespace's fault or a temporary refusal: the scheduler's longest default back-off.
// The scheduler itself would have the pod wait for events of the plugins that rejected it.
const againAfter = 10 * time.Second

// search asks one policy. If victims couldn't be evicted before, it first looks for others.
func (r *room) search(t roomTalk, i int, refusing [][]string) (*evictor.Preemption, guest.Verdict, *guest.Fault) {
	r.host.world.Searcher.Store(&r.cs.Policies[i].Name)
	defer r.host.world.Searcher.Store(nil)
	begun := time.Now()
	for _, spared := range refusing {
		plan, verdict, f := r.decide(t, i, begun, spared)
		late := time.Since(begun) > run.StepTime/2
		if late && plan == nil { // or the search for any victims would never have its turn
			r.host.evictor.Forgive(r.cs.Subjects())
		}
		if plan != nil || f != nil || !r.tried || late {
			return plan, verdict, f
		}
	}
	return r.decide(t, i, begun, nil)
}

// maxRounds is how many namespaces with protected pods stop a search: the policy is asked once for each.
const maxRounds = 4

// rounds has one more for sparing terminating pods, or one namespace could use up two. Avoided nodes have their own limit.
func (r *room) rounds() int {
	if r.sparesEnding {
		return maxRounds + len(r.avoided) + 1
	}
	return maxRounds + len(r.avoided)
}

// decide asks one policy and checks its victims. Its dry runs keep the spared pods. If disruption
// budgets protect some victims, it is asked again with their namespaces spared, too. Else one protected
// pod that a policy likes best as a victim would stop all preemption. It is also asked again without a node that an extender rejects.
// If that leads to nothing, the verdict is the first refusal.
func (r *room) decide(t roomTalk, i int, begun time.Time, spared []string) (*evictor.Preemption, guest.Verdict, *guest.Fault) {
	cp, part := r.cs.Policies[i], r.cs.Part(i)
	talk, err := t.conversation(cp)
	if err != nil {
		return nil, guest.Verdict{}, part.Blame(r.point, err)
	}
	talk.Part, talk.Point, talk.Begun = part, r.point, begun
	r.spared, r.avoided, r.sparesEnding, r.tried, r.cut = sets.New(spared...), sets.New[string](), false, false, false
	var refused guest.Verdict
	for round := 1; ; round++ {
		verdict, reply, intents, f := talk.Run(r.ctx)
		var plan *evictor.Preemption
		var no refusal
		if f == nil && verdict.Code == abi.Success && r.ctx.Err() == nil {
			if plan, err = t.plan(reply); err == nil {
				plan.Policy, plan.Handle, plan.Pods, plan.Logger = cp.Name, r.handle, r.cs.Subjects(), klog.FromContext(r.ctx)
				plan.Permitted = permissionFor(&cp.Client, intents)
				plan.Victims, no, err = victimsOf(r.host.evictor, r.handle, r.handle.SnapshotSharedLister().NodeInfos(), intents, plan)
			}
			if err != nil {
				plan, f = nil, part.Blame(r.point, guest.Wrong("%w", err))
			} else if no.why == "" && r.point == abi.PostFilter { // kube-scheduler asks none for a group
				no = askExtenders(plan)
			}
		}
		switch {
		case plan == nil && round > 1: // also after a fault: with Ignore, it would undo a final refusal
			return nil, refused, nil
		case no.why == "":
			return plan, verdict, f
		case round == 1:
			refused = guest.Verdict{Code: abi.Unschedulable, Reasons: []string{cp.Name + ": " + no.why}}
			if final(intents) {
				refused.Code = abi.UnschedulableAndUnresolvable
			}
		}
		if r.temporary = r.temporary || no.temporary; len(no.protected) > 0 || no.node != "" {
			cp.Unsettle()
		}
		if !r.tried || !r.spare(no.protected) && !r.avoid(no.node) {
			return nil, refused, nil
		}
		if len(r.avoided) > maxAvoided || round >= r.rounds() || time.Since(talk.Begun) > run.StepTime/2 {
			r.cut = true
			return nil, refused, nil
		}
	}
}

// spare keeps more pods of some namespaces in dry runs, and says whether there were any. Terminating pods come last, since
// their room is free without an eviction. But a policy may evict the rest of such a pod's gang.
func (r *room) spare(namespaces []string) bool {
	if !r.spared.HasAll(namespaces...) {
		r.spared.Insert(namespaces...)
		return true
	}
	if r.sparesEnding || len(namespaces) == 0 {
		return false
	}
	r.sparesEnding = true
	return true
}

// spares says whether a pod stays where it is in a dry run that is to be without it.
func (r *room) spares(pod *v1.Pod) bool {
	return r.spared.HasAny(pod.Namespace, string(pod.UID)) && (pod.DeletionTimestamp == nil || r.sparesEnding)
}

// begin starts the evictions of a plan, and says so.
func (r *room) begin(plan *evictor.Preemption, verdict guest.Verdict) *fwk.Status {
	status := fwk.NewStatus(fwk.Success, slices.Clone(verdict.Reasons)...)
	switch n := len(plan.Victims); {
	case n == 0:
	case r.host.evict(plan):
		status.AppendReason(fmt.Sprintf("%s: evicting %d pods", plan.Policy, n))
	default:
		status.AppendReason(plan.Policy + ": " + evictor.Postponed)
	}
	return status
}

// cohort is whose time the search takes within the namespace. It names the
// policies that make no room, too: their filters can slow down the dry runs.
// They come from the cycle and not from way.matching, since a group has only the policies that match all its members.
func (r *room) cohort() string {
	names := make([]string, len(r.cs.Policies))
	for i, cp := range r.cs.Policies {
		names[i] = cp.Entry.Name // one that is quarantined or failed has no version
	}
	return cohortOf(r.cs.About().Namespace, names)
}

// makesRoomLater is why a policy isn't asked now to make room for pods of a namespace, nil if
// it is. They are tried again when it may be asked. Only an attempt's first policy waits: else
// it could use up the time in each attempt, and the later ones would never be asked.
//
// The wait ends the chain with failurePolicy Ignore, too. Otherwise tenants could use up the time
// to have DefaultPreemption evict the pods that a policy protects.
func (h *Host) makesRoomLater(cp *run.CyclePolicy, pod *v1.Pod, cohort string) *fwk.Status {
	wait, punctual := h.making.TakeFor(pod.Namespace, cohort, time.Now())
	if wait == 0 {
		return nil
	}
	if punctual && !queue.InGroup(pod) { // behind the many pods of another cohort, it would miss its turn
		h.desk.WakeAfter(wait, pod)
	} else {
		h.desk.WakeSpaced(wait, pod)
	}
	return fwk.NewStatus(fwk.UnschedulableAndUnresolvable, cp.Name+": is asked again later, because policies took too much time to make room for pods")
}

// evict starts evictions, unless they are postponed.
func (h *Host) evict(plan *evictor.Preemption) (started bool) {
	if h.options.Evict == nil {
		for _, v := range plan.Victims { // first: a waiting victim is unreserved at once, in the lane that it has then
			h.requests.hurry(v.Pod, plan.Pods[0].Namespace)
		}
		return h.evictor.Start(plan)
	}
	pods := make([]*v1.Pod, len(plan.Victims))
	for i, v := range plan.Victims {
		pods[i] = v.Pod
	}
	h.options.Evict(pods)
	return true
}
