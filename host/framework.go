// SPDX-License-Identifier: Apache-2.0

package host

import (
	"cmp"
	"context"
	"time"

	v1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler"
	"k8s.io/kubernetes/pkg/scheduler/backend/cache"
	"k8s.io/kubernetes/pkg/scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/framework/plugins/defaultpreemption"
	"k8s.io/kubernetes/pkg/scheduler/framework/preemption"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/run"
)

// Wrap gives a scheduler what no plugin can do: see wrapped, trying, boundedQueue and way. It is called before the
// scheduler runs.
func Wrap(h *Host, s *scheduler.Scheduler) {
	Correct(h, s, 1)
	q := boundQueue(h, s.SchedulingQueue)
	s.SchedulingQueue, s.NextEntity, q.groups = q, q.way.next, s.Cache
	cutErrors(s, &h.cycles)
	s.FailureHandler = q.way.writing(q.tidying(s.Cache, s.FailureHandler))
	assumed := func(pod *v1.Pod) bool {
		is, _ := s.Cache.IsAssumedPod(pod)
		return is
	}
	takeTurnsAtPodEvents(s, &podEvents{limited: h.cycles.HasPolicies, assumed: assumed, wake: q.wakeForNomination})
	h.requests.assumed = assumed
	h.requests.cached = func(pod *v1.Pod) bool {
		_, err := s.Cache.GetPod(pod)
		return err == nil
	}
	h.evictor.Assumed = func(pod *v1.Pod) bool {
		now, err := s.Cache.GetPod(pod)
		return assumed(pod) && err == nil && now.Spec.NodeName == pod.Spec.NodeName
	}
	for name, f := range s.Profiles {
		plugins := f.ListPlugins()
		filters, scores := enables(plugins.Filter, Name), enables(plugins.Score, Name)
		w := &wrapped{
			Framework: f, cycles: &h.cycles, cache: s.Cache, queue: q, way: q.way, requests: &h.requests, claims: claimPluginsOf(f, plugins),
			filters: filters && len(f.Extenders()) == 0, signs: filters || scores,
		}
		s.Profiles[name] = w
		f.SetPodActivator(q)
		f.SetPodNominator(nomineesOf(q))
		for _, p := range f.EnqueueExtensions() {
			if p, ok := p.(*defaultpreemption.DefaultPreemption); ok {
				p.Evaluator.Interface = trying{p.Evaluator.Interface, h}
				h.requests.preemptInTurn(p.Executor)
				q.preemptions = append(q.preemptions, p)
			}
		}
	}
}

// tidying ends what kube-scheduler leaves of a failed attempt, rarely without policies and at a tenant's will with them.
func (q *boundedQueue) tidying(c cache.Cache, handle scheduler.FailureHandlerFn) scheduler.FailureHandlerFn {
	return func(ctx context.Context, f framework.Framework, p *framework.QueuedPodInfo, status *fwk.Status, change *fwk.NominatingInfo, start time.Time) {
		if q.way.cycles.HasPolicies() {
			q.way.failing(p.Pod)
			if q.desk.Excuse(p.Pod.UID, run.Foreign(status)) && !q.way.writes.has(p.Pod) {
				change = nil // any error would end the nomination, for which the pod may have evicted others
			}
		}
		if q.way.cycles.HadPolicies() {
			switch now := q.way.current(p.Pod); {
			case now == nil: // if it was deleted after it got a node, its group would keep it for ever
				c.RemovePodGroupMember(p.Pod)
			case change.Mode() == fwk.ModeNoop && q.nominatedInVain(now, status):
				change = &fwk.NominatingInfo{NominatingMode: fwk.ModeOverride}
			}
		}
		handle(ctx, f, p, status, change, start)
	}
}

// wrapped is a profile's framework as the scheduler sees it. Plugins have the framework itself.
type wrapped struct {
	framework.Framework
	cycles   *run.Cycles
	cache    cache.Cache
	queue    *boundedQueue
	way      *way
	requests *requests
	claims   claimPlugins
	filters  bool // policies do, and no extender after them
	signs    bool // signatures have Berth's part

	unsigned bool // the pod that is tried leaves its ranking to no other; for the scheduling goroutine
}

// RunFilterPluginsWithNominatedPods runs no other plugin on a node that a pure policy is known to
// reject, once the pod has fitted some node. The scheduler finds the same nodes. A pod that fits
// none has the first refusal of each, which its event and preemption go by.
// [measured: throughput_few_nodes_vs_native_5000]
func (f *wrapped) RunFilterPluginsWithNominatedPods(ctx context.Context, state fwk.CycleState, pod *v1.Pod, ni fwk.NodeInfo) *fwk.Status {
	if late := f.way.largePods.late(); late != nil {
		return late
	}
	defer f.cycles.Filtered(state, ni)
	cs := f.cycles.Current(state)
	if cs != nil && cs.Simulated() {
		cs.Tried.Add(1)
	}
	if cs == nil || !f.filters {
		return f.Framework.RunFilterPluginsWithNominatedPods(ctx, state, pod, ni)
	}
	fits := cs.Fits.Load()
	if fits && cs.Rejects(ni) {
		if status := cs.Filter(ni); status.IsRejected() {
			return status.WithPlugin(Name)
		}
	}
	status := f.Framework.RunFilterPluginsWithNominatedPods(ctx, state, pod, ni)
	if !fits && status.IsSuccess() {
		cs.Fits.Store(true)
	}
	return status
}

// RunPlacementFeasiblePlugins is called before a group's first pod is tried on a set of nodes, and after each.
func (f *wrapped) RunPlacementFeasiblePlugins(ctx context.Context, state fwk.PlacementCycleState, group fwk.PodGroupInfo, progress framework.PlacementProgress) *fwk.Status {
	status := f.Framework.RunPlacementFeasiblePlugins(ctx, state, group, progress)
	cycle := state.GetPodGroupSchedulingCycle()
	sets := setsOf(cycle)
	switch status = cmp.Or(sets.admit(progress), status); {
	case group.GetPodGroup() == nil || len(group.GetUnscheduledPods()) == 0:
	case progress.Remaining == len(group.GetUnscheduledPods()):
		return cmp.Or(f.cycles.BeginSet(cycle, group), sets.begin(progress), status)
	case progress.Remaining == 0 && status.IsSuccess():
		f.cycles.KeepSet(cycle)
		sets.keep(progress)
	}
	return status
}

// RunPlacementScorePlugins never returns the scores of an attempt that was stopped.
func (f *wrapped) RunPlacementScorePlugins(ctx context.Context, state fwk.PodGroupCycleState, group fwk.PodGroupInfo, placements []*fwk.PodGroupAssignments, states []fwk.PlacementCycleState) ([]fwk.PlacementPluginScores, *fwk.Status) {
	scores, status := f.Framework.RunPlacementScorePlugins(ctx, state, group, placements, states)
	return unlessStopped(ctx, scores, status)
}

// unlessStopped makes an error of scores that may be empty. The framework leaves them so once the context has ended, and
// reports success. The scheduler then picks a node without a name, or crashes on a placement that is nil.
func unlessStopped[Score any](ctx context.Context, scores []Score, status *fwk.Status) ([]Score, *fwk.Status) {
	if ctx.Err() != nil {
		return nil, fwk.AsStatus(context.Cause(ctx))
	}
	return scores, status
}

// TotalBatchedPods is what upstream's tests ask a profile for.
func (f *wrapped) TotalBatchedPods() int64 {
	if b, ok := f.Framework.(interface{ TotalBatchedPods() int64 }); ok {
		return b.TotalBatchedPods()
	}
	return 0
}

// trying is kube-scheduler's own preemption. It copies the state for each node that it tries, and doesn't say when
// it is done with a copy. A few hundred copies would fill a policy's memory.
type trying struct {
	preemption.Interface
	host *Host
}

func (t trying) SelectVictimsOnNode(ctx context.Context, state fwk.CycleState, pod *v1.Pod, ni fwk.NodeInfo, victims []*preemption.DomainVictim, budgets []*policyv1.PodDisruptionBudget) (chosen []*v1.Pod, violations int, status *fwk.Status) {
	if late := t.host.largePods.late(); late != nil { // the nodes that are finished still count
		return nil, 0, late
	}
	cs := run.StateOf(state)
	defer cs.Try().End()
	if cs != nil && cs.PutsBack() {
		cs.Reprieves(ni, nil)
	}
	status = t.host.try(cs, func() *fwk.Status {
		chosen, violations, status = t.Interface.SelectVictimsOnNode(ctx, state, pod, ni, victims, budgets)
		return status
	})
	return chosen, violations, status
}

// reprieving is the simulation of a pod group. kube-scheduler's preemption goes on with the states of its result.
func (f *wrapped) reprieving(schedule fwk.PodGroupSchedulingFunc) fwk.PodGroupSchedulingFunc {
	return func(ctx context.Context) (*fwk.PodGroupAssignments, *fwk.Status) {
		result, status := schedule(ctx)
		if !status.IsSuccess() {
			return result, status
		}
		all, reserved := sets.New[string](), sets.Set[string](nil) // nothing is reserved before the first pod
		for _, a := range result.ProposedAssignments {
			cs := run.StateOf(a.GetCycleState())
			if cs == nil {
				continue
			}
			if cut := cs.CutShort(); cut != nil {
				return nil, cut.Clone()
			}
			if ni, err := f.SnapshotSharedLister().NodeInfos().Get(a.GetNodeName()); err == nil {
				cs.Reprieves(ni, reserved)
			}
			if cs.Implements(abi.Reserve) {
				reserved = all.Insert(a.GetNodeName())
			}
		}
		return result, status
	}
}
