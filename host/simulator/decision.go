// SPDX-License-Identifier: Apache-2.0

package simulator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/klog/v2"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler"
	"k8s.io/kubernetes/pkg/scheduler/framework"

	"github.com/berth-scheduler/berth/host/record"
	"github.com/berth-scheduler/berth/host/run"
	"github.com/berth-scheduler/berth/host/view"
)

// Decision is what the scheduler would decide about a pod now.
type Decision struct {
	Pod       string `json:"pod"` // namespace/name
	Scheduler string `json:"schedulerName"`
	// Policies had a say, in this order.
	Policies []record.Deciding `json:"policies,omitempty"`
	// Ignored are policies that apply to the pod, but failed or couldn't run.
	Ignored []run.LeftOut `json:"ignored,omitempty"`
	// Gates say why the pod may not enter the scheduling queue. Without them it is tried.
	Gates []Reason `json:"gates,omitempty"`
	// Node is the chosen node, empty if the pod fits none.
	Node string `json:"node,omitempty"`
	// Message is the scheduler's own, as in the event FailedScheduling.
	Message string `json:"message,omitempty"`
	// Failure is the error that ended the attempt, such as a policy's fault.
	Failure string `json:"failure,omitempty"`
	// Unfinished says that the failure is the simulator's own: the pod is large, and has used up its time.
	Unfinished bool `json:"unfinished,omitempty"`
	// Nodes is how many nodes the cluster has.
	Nodes int `json:"nodes"`
	// Rejected are the nodes that the pod doesn't fit, by name.
	Rejected []Rejection `json:"rejected,omitempty"`
	// LeftOut are more such nodes, whose names the scheduler's record doesn't have.
	LeftOut *LeftOut `json:"leftOut,omitempty"`
	// Preemption is how policies would make room, if Options.Preempt has them asked.
	Preemption *Preemption `json:"preemption,omitempty"`
	// Scores are the nodes that the pod fits, the best first.
	Scores []Score `json:"scores,omitempty"`
}

type (
	// Reason is what the scheduler's record calls so, as are the others.
	Reason = record.Reason
	// Score is a node's.
	Score = record.Score
	// Part is a plugin's part of it.
	Part = record.Part
)

// Rejection is why a pod doesn't fit a node.
type Rejection struct {
	Node    string   `json:"node"`
	Reasons []Reason `json:"reasons"`
	// Final says that evicting pods from the node wouldn't help.
	Final bool `json:"final,omitempty"`
}

// LeftOut are nodes that plugins left out together, before any was looked at.
type LeftOut struct {
	Nodes   int      `json:"nodes"`
	Reasons []Reason `json:"reasons"`
}

// ErrProfile is for a pod that another scheduler decides about.
var ErrProfile = errors.New("want a schedulerName of the configuration")

// profile is the framework of the profile that a pod asks for.
func (s *Simulator) profile(pod *v1.Pod) (framework.Framework, error) {
	f := s.scheduler.Profiles[pod.Spec.SchedulerName]
	if f == nil {
		return nil, fmt.Errorf("%w, %s, got %q", ErrProfile, strings.Join(slices.Sorted(maps.Keys(s.scheduler.Profiles)), " or "), pod.Spec.SchedulerName)
	}
	return f, nil
}

// Decide runs one attempt for a pod, as if it had no node yet. A plugin's error is a decision, too,
// since any user's pod can cause one: it has a Failure, and nothing about any node.
func (s *Simulator) Decide(ctx context.Context, pod *v1.Pod) (_ *Decision, err error) {
	ctx = klog.NewContext(ctx, klog.Logger{})
	if placed, err := s.scheduler.Cache.GetPod(pod); err == nil {
		if err := s.scheduler.Cache.RemovePod(klog.FromContext(ctx), placed); err != nil {
			return nil, err
		}
		defer func() { err = errors.Join(err, s.scheduler.Cache.AddPod(klog.FromContext(ctx), placed)) }()
	}
	v, err := s.try(ctx, pod, nil)
	if err != nil {
		return nil, err
	}
	return v.Explain(), nil
}

// HasNode says whether the cluster had a node at the last decision.
func (s *Simulator) HasNode(name string) bool {
	_, err := s.snapshot.Get(name)
	return err == nil
}

// Verdict is a decision whose reasons and scores aren't put together yet: in a replay few are asked for.
type Verdict struct {
	*Decision
	nodes []fwk.NodeInfo
	heard *watched // nil if no node was looked at
}

// try runs one attempt for a pod that isn't in the cluster.
func (s *Simulator) try(ctx context.Context, pod *v1.Pod, known *known) (*Verdict, error) {
	f, err := s.profile(pod)
	if err != nil {
		return nil, err
	}
	if err := s.scheduler.Cache.UpdateSnapshot(klog.FromContext(ctx), s.snapshot); err != nil {
		return nil, err
	}
	pod = view.Addable(pod).DeepCopy()
	pod.Spec.NodeName, pod.Status.ContainerStatuses, pod.Status.InitContainerStatuses = "", nil, nil
	d := &Decision{Pod: pod.Namespace + "/" + pod.Name, Scheduler: pod.Spec.SchedulerName}
	nodes, err := s.snapshot.NodeInfos().List()
	if err != nil {
		return nil, err
	}
	d.Nodes = len(nodes)
	if d.Gates, err = gates(ctx, f, pod); err != nil || len(d.Gates) > 0 {
		return &Verdict{Decision: d}, err
	}
	info, _ := framework.NewPodInfo(pod) // as the queue does: the plugin that reads a bad term reports it
	var w *watched
	state, result, err := s.schedule(ctx, info, func() framework.Framework {
		r := &remembering{Framework: f, known: known}
		w = &watched{steady: steady{r, s.seed}, parts: r.parts}
		return w
	})
	d.Policies, d.Ignored = run.PoliciesOf(state), run.LeftOutOf(state)
	var fit *framework.FitError
	switch {
	case err == nil:
		d.Node = result.SuggestedHost
	case errors.As(err, &fit):
		d.Message = fit.Error()
		if s.preempts {
			d.Preemption = s.preempt(ctx, f, state, pod, fit.Diagnosis.NodeToStatus)
		}
		w.absent = cmp.Or(w.absent, fit.Diagnosis.NodeToStatus.AbsentNodesStatus())
	case errors.Is(err, scheduler.ErrNoNodesAvailable):
		d.Message = err.Error()
		return &Verdict{Decision: d}, nil
	default:
		d.Message, d.Failure, d.Unfinished = err.Error(), err.Error(), errors.Is(err, ErrUnfinished)
		return &Verdict{Decision: d}, ctx.Err()
	}
	return &Verdict{d, nodes, w}, nil
}

// gates are the reasons why a pod isn't tried.
func gates(ctx context.Context, f framework.Framework, pod *v1.Pod) (list []Reason, _ error) {
	ctx, cancel := context.WithTimeout(ctx, gateTime)
	defer cancel()
	for _, p := range f.PreEnqueuePlugins() {
		for {
			status := p.PreEnqueue(ctx, pod)
			if status.IsSuccess() {
				break
			}
			if !errors.Is(status.AsError(), run.ErrNotAskedYet) {
				return append(list, record.ReasonsOf(p.Name(), status)...), nil
			}
			select { // the policy is asked outside of the queue's lock
			case <-ctx.Done():
				return nil, fmt.Errorf("%s: %w", status.Message(), ctx.Err())
			case <-time.After(10 * time.Millisecond):
			}
		}
	}
	return nil, nil
}

// Explain puts together what the scheduler's algorithm has heard. The cluster must not have changed since.
func (v *Verdict) Explain() *Decision {
	d, w := v.Decision, v.heard
	if w == nil {
		return d
	}
	fits := map[string]bool{d.Node: true}
	for i, s := range w.scores {
		fits[s.Name], s.Scores = true, slices.Concat(s.Scores, w.parts(i))
		d.Scores = append(d.Scores, record.ScoreOf(&s, w.policies.At(i)))
	}
	slices.SortFunc(d.Scores, func(a, b Score) int { return cmp.Or(cmp.Compare(b.Total, a.Total), cmp.Compare(a.Node, b.Node)) })
	rejected := map[fwk.NodeInfo]*fwk.Status{}
	for _, r := range w.rejected {
		rejected[r.node] = r.status
	}
	for _, ni := range v.nodes {
		name := ni.Node().Name
		status := cmp.Or(rejected[ni], w.absent)
		if fits[name] || status.IsSuccess() {
			continue
		}
		d.Rejected = append(d.Rejected, Rejection{name, record.ReasonsOf(status.Plugin(), status), status.Code() == fwk.UnschedulableAndUnresolvable})
	}
	slices.SortFunc(d.Rejected, func(a, b Rejection) int { return cmp.Compare(a.Node, b.Node) })
	return d
}

// watched is a profile's framework that notes the answers for one decision.
type watched struct {
	steady

	absent   *fwk.Status // of nodes that no filter was asked about
	scores   []fwk.NodePluginScores
	parts    func(i int) []fwk.PluginScore // that scores lack
	policies *run.PolicyScores

	mu       sync.Mutex
	rejected []refusal
}

type refusal struct {
	node   fwk.NodeInfo
	status *fwk.Status
}

// RunPreFilterPlugins notes who leaves nodes out.
func (w *watched) RunPreFilterPlugins(ctx context.Context, state fwk.CycleState, pod *v1.Pod) (*fwk.PreFilterResult, *fwk.Status, sets.Set[string]) {
	result, status, by := w.Framework.RunPreFilterPlugins(ctx, state, pod)
	if status.IsSuccess() && !result.AllNodes() {
		w.absent = record.LeftOut(by)
	}
	return result, status, by
}

// RunFilterPluginsWithNominatedPods notes why a node is rejected.
func (w *watched) RunFilterPluginsWithNominatedPods(ctx context.Context, state fwk.CycleState, pod *v1.Pod, ni fwk.NodeInfo) *fwk.Status {
	status := w.steady.RunFilterPluginsWithNominatedPods(ctx, state, pod, ni)
	if !status.IsSuccess() {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.rejected = append(w.rejected, refusal{ni, status})
	}
	return status
}

// RunScorePlugins notes the scores.
func (w *watched) RunScorePlugins(ctx context.Context, state fwk.CycleState, pod *v1.Pod, nodes []fwk.NodeInfo) ([]fwk.NodePluginScores, *fwk.Status) {
	w.policies = run.NoteScores(state)
	scores, status := w.steady.RunScorePlugins(ctx, state, pod, nodes)
	w.scores = slices.Clone(scores) // the scheduler reorders them
	return scores, status
}

// Best are the nodes with the highest score: the scheduler takes any of them.
func (d *Decision) Best() (names []string) {
	if len(d.Scores) == 0 && d.Node != "" {
		return []string{d.Node}
	}
	for i := range d.Scores {
		if d.Scores[i].Total == d.Scores[0].Total {
			names = append(names, d.Scores[i].Node)
		}
	}
	return names
}

// NodeAnswer is what a decision says about one node: a rejection, or a score and its place
// among all. Neither is for the only node that a pod fits.
type NodeAnswer struct {
	Rejection *Rejection
	Score     *Score
	Place     int
}

// About finds the answer for a node. It is false if the cluster has no such node.
func (d *Decision) About(node string) (NodeAnswer, bool) {
	for i := range d.Rejected {
		if d.Rejected[i].Node == node {
			return NodeAnswer{Rejection: &d.Rejected[i]}, true
		}
	}
	for i := range d.Scores {
		if d.Scores[i].Node == node {
			return NodeAnswer{Score: &d.Scores[i], Place: i + 1}, true
		}
	}
	return NodeAnswer{}, node != "" && node == d.Node
}

// Code is the status code of the rejection, by the framework's name.
func (r *Rejection) Code() string {
	if r.Final {
		return fwk.UnschedulableAndUnresolvable.String()
	}
	return fwk.Unschedulable.String()
}
