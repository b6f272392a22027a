// SPDX-License-Identifier: Apache-2.0

package record

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler"
	"k8s.io/kubernetes/pkg/scheduler/framework"

	"github.com/berth-scheduler/berth/host/nodes"
	"github.com/berth-scheduler/berth/host/run"
)

// bestNodes is how many nodes an attempt has scores of.
const bestNodes = 5

// Watch has a scheduler's attempts recorded. It is called before the scheduler runs.
func (r *Recorder) Watch(s *scheduler.Scheduler) {
	s.SchedulingQueue = heardQueue{s.SchedulingQueue, &r.causes}
	for _, f := range s.Profiles {
		f.SetPodActivator(s.SchedulingQueue)
	}
	schedule, fail := s.SchedulePod, s.FailureHandler
	s.SchedulePod = func(ctx context.Context, f framework.Framework, state fwk.CycleState, pod *framework.QueuedPodInfo) (scheduler.ScheduleResult, error) {
		w := r.watched(f, pod)
		result, err := schedule(ctx, w, state, pod)
		w.end(state, result.SuggestedHost, err)
		r.send(w)
		return result, err
	}
	s.FailureHandler = func(ctx context.Context, f framework.Framework, pod *framework.QueuedPodInfo, status *fwk.Status, nominating *fwk.NominatingInfo, start time.Time) {
		r.send(&failure{pod.Pod.UID, status})
		fail(ctx, f, pod, status, nominating, start)
	}
}

// failure is how an attempt ended that placed no pod.
type failure struct {
	pod    types.UID
	status *fwk.Status
}

// words are those that the refusals of the nodes don't have.
func (f *failure) words(placed bool) string {
	var fit *framework.FitError
	if !placed && errors.As(f.status.AsError(), &fit) {
		return fit.Diagnosis.PostFilterMsg
	}
	return f.status.Message()
}

// watched is a profile's framework in one attempt. It keeps what the framework has made
// anyway: that is put together later, in another goroutine.
type watched struct {
	framework.Framework
	attempt  Attempt
	policies *run.PolicyScores
	others   *fwk.Status // of the nodes that PreFilter left out

	nodes []fwk.NodeInfo // that have scores
	all   []fwk.NodePluginScores
	best  []placed

	index    *nodes.Index
	names    []string // of the nodes by slot
	refusals refusals
}

// placed is a node's scores, and its place among those that have some.
type placed struct {
	place  int
	scores fwk.NodePluginScores
}

func (r *Recorder) watched(f framework.Framework, pod *framework.QueuedPodInfo) *watched {
	w := &watched{Framework: f, attempt: Attempt{
		Time: time.Now(), Pod: pod.Pod.Namespace + "/" + pod.Pod.Name, UID: pod.Pod.UID, Scheduler: pod.Pod.Spec.SchedulerName,
		Number: pod.Attempts, Queued: pod.Timestamp, Woken: r.causes.take(pod.Pod),
	}}
	if pod.InitialAttemptTimestamp != nil {
		w.attempt.First = *pod.InitialAttemptTimestamp
	}
	list, _ := f.SnapshotSharedLister().NodeInfos().List() // a snapshot has no errors
	if !same(list, r.list) {                               // nodes came or went
		r.index.Update(list)
		r.list, r.names = list, r.index.Names()
	}
	w.attempt.Nodes, w.index, w.names, w.refusals.of = len(list), &r.index, r.names, make([]uint16, len(r.names))
	return w
}

// RunPreFilterPlugins notes who leaves nodes out.
func (w *watched) RunPreFilterPlugins(ctx context.Context, state fwk.CycleState, pod *v1.Pod) (*fwk.PreFilterResult, *fwk.Status, sets.Set[string]) {
	result, status, by := w.Framework.RunPreFilterPlugins(ctx, state, pod)
	if status.IsSuccess() && !result.AllNodes() {
		w.others = LeftOut(by)
	}
	return result, status, by
}

// LeftOut is the status of nodes that plugins left out at PreFilter, in the scheduler's words.
func LeftOut(by sets.Set[string]) *fwk.Status {
	names := sets.List(by)
	return fwk.NewStatus(fwk.UnschedulableAndUnresolvable, fmt.Sprintf("node(s) didn't satisfy plugin(s) %v", names)).WithPlugin(strings.Join(names, ", "))
}

// RunFilterPluginsWithNominatedPods notes why a node is rejected. The framework calls it from
// many goroutines.
func (w *watched) RunFilterPluginsWithNominatedPods(ctx context.Context, state fwk.CycleState, pod *v1.Pod, node fwk.NodeInfo) *fwk.Status {
	status := w.Framework.RunFilterPluginsWithNominatedPods(ctx, state, pod, node)
	if !status.IsSuccess() {
		slot, _ := w.index.SlotOf(node)
		w.refusals.note(slot, status)
	}
	return status
}

// RunScorePlugins keeps the best nodes: the scheduler reorders the list.
func (w *watched) RunScorePlugins(ctx context.Context, state fwk.CycleState, pod *v1.Pod, nodes []fwk.NodeInfo) ([]fwk.NodePluginScores, *fwk.Status) {
	w.policies = run.NoteScores(state)
	scores, status := w.Framework.RunScorePlugins(ctx, state, pod, nodes)
	w.nodes, w.all, w.best = nodes, scores, make([]placed, 0, bestNodes+1)
	for i := range scores {
		n := len(w.best)
		if n == bestNodes && scores[i].TotalScore <= w.best[n-1].scores.TotalScore {
			continue
		}
		at := n
		for at > 0 && w.best[at-1].scores.TotalScore < scores[i].TotalScore {
			at--
		}
		w.best = slices.Insert(w.best, at, placed{i, scores[i]})[:min(n+1, bestNodes)]
	}
	return scores, status
}

// end notes what the attempt came to.
func (w *watched) end(state fwk.CycleState, node string, err error) {
	w.attempt.Policies, w.attempt.Ignored = run.PoliciesOf(state), run.LeftOutOf(state)
	w.attempt.Node = node
	if fit := (*framework.FitError)(nil); errors.As(err, &fit) {
		w.unfit(&fit.Diagnosis)
	} else if err != nil {
		w.attempt.Failure = err.Error()
	}
	// Of equal nodes any may be taken.
	if len(w.all) > 0 && node != "" && !slices.ContainsFunc(w.best, func(p placed) bool { return p.scores.Name == node }) {
		w.addChosen(node)
	}
	w.nodes, w.all = nil, nil
}

// addChosen adds a node to the best ones. It compares few names, since each misses the processor's cache.
func (w *watched) addChosen(node string) {
	chosen, _ := w.SnapshotSharedLister().NodeInfos().Get(node)
	place := slices.Index(w.nodes, chosen)
	if place < 0 { // an extender has made copies
		place = slices.IndexFunc(w.nodes, func(n fwk.NodeInfo) bool { return n.Node().Name == node })
	}
	for _, s := range slices.Backward(w.all) { // the scheduler's heap leaves it at the end
		if s.Name == node && place >= 0 {
			w.best = append(w.best, placed{place, s})
			return
		}
	}
}

// unfit notes what no filter said of a pod that fits no node.
func (w *watched) unfit(d *framework.Diagnosis) {
	w.attempt.PreFilter = d.PreFilterMsg
	if d.UnschedulablePlugins.Has(framework.ExtenderName) {
		d.NodeToStatus.ForEachExplicitNode(func(node string, status *fwk.Status) {
			if slot, ok := w.index.Slot(node); ok {
				w.refusals.note(slot, status)
			}
		})
	}
	if w.others == nil && d.NodeToStatus.Len() < w.attempt.Nodes {
		w.others = d.NodeToStatus.AbsentNodesStatus()
	}
}
