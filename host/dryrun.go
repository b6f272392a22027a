// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"fmt"
	"time"

	"k8s.io/apimachinery/pkg/types"
	"k8s.io/klog/v2"
	fwk "k8s.io/kube-scheduler/framework"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/run"
	"github.com/berth-scheduler/berth/host/view"
	"github.com/berth-scheduler/berth/host/world"
)

// trial is one question of dry_run.
type trial struct {
	node   fwk.NodeInfo
	remove []world.PlacedPod
}

// dryRuns answers whether the pod would fit nodes without some pods. Questions
// are independent of each other. The error is a fault of the guest. Those that
// aren't done when their time is over end with it: each may have thousands of pods
// to remove, and every policy is asked about each.
func (q *postFilter) dryRuns(list abi.Value, until time.Time) ([]any, error) {
	if list.Len() > abi.MaxDryRuns {
		return nil, fmt.Errorf("dry_run: want at most %d questions, got %d", abi.MaxDryRuns, list.Len())
	}
	trials, placed := make([]trial, list.Len()), &world.PodFinder{Nodes: q.nodes}
	for i := range trials {
		var err error
		if trials[i], err = trialOf(placed, list.At(i)); err != nil {
			return nil, fmt.Errorf("dry_run: question %d: %w", i, err)
		}
	}
	answers := make([]any, len(trials))
	ctx, cancel := context.WithDeadline(q.ctx, until)
	defer cancel()
	q.handle.Parallelizer().Until(ctx, len(trials), func(i int) {
		answers[i] = world.StatusTree(q.dryRun(ctx, trials[i]))
	}, Name)
	if q.ctx.Err() == nil && ctx.Err() != nil {
		return nil, run.ErrSlow
	}
	return answers, nil
}

// trialOf reads a question.
func trialOf(placed *world.PodFinder, v abi.Value) (trial, error) {
	err := abi.CheckKeys(v, []abi.KeyInfo{{Key: "node", Type: "string", Required: true}, {Key: "remove", Type: "list of maps"}})
	if err != nil {
		return trial{}, err
	}
	name, _ := v.Get("node")
	t := trial{}
	if t.node, err = placed.Nodes.Get(name.Text()); err != nil {
		return trial{}, fmt.Errorf("node: want one of the snapshot, got %q", name.Text())
	}
	list, _ := v.Get("remove")
	seen := map[types.UID]bool{}
	for i := range list.Len() {
		p, err := placed.Find(list.At(i))
		if err != nil {
			return trial{}, err
		}
		if uid := p.Pod.GetPod().UID; !seen[uid] {
			seen[uid] = true
			t.remove = append(t.remove, p)
		}
	}
	return t, nil
}

// dryRun runs the filters of all plugins on a copy of a node without some pods.
// A node that no change of pods can help isn't tried: what PreFilter left out
// isn't filtered either.
func (q *postFilter) dryRun(ctx context.Context, t trial) *fwk.Status {
	if s := q.cs.Statuses.Get(t.node.Node().Name); s.Code() == fwk.UnschedulableAndUnresolvable {
		return s.Clone()
	}
	state := q.state.Clone()
	return q.host.try(state, func() *fwk.Status { return q.fitsWithout(ctx, state, t) })
}

func (q *postFilter) fitsWithout(ctx context.Context, state fwk.CycleState, t trial) *fwk.Status {
	logger := klog.FromContext(q.ctx)
	copies := map[string]fwk.NodeInfo{t.node.Node().Name: view.Copy(t.node)}
	for _, p := range t.remove {
		if err := ctx.Err(); err != nil {
			return fwk.AsStatus(err)
		}
		if q.spares(p.Pod.GetPod()) {
			continue
		}
		name := p.Node.Node().Name
		ni := copies[name]
		if ni == nil {
			ni = view.Copy(p.Node)
			copies[name] = ni
		}
		if err := ni.RemovePod(logger, p.Pod.GetPod()); err != nil {
			return fwk.AsStatus(err)
		}
		if s := q.handle.RunPreFilterExtensionRemovePod(q.ctx, state, q.pod, p.Pod, ni); !s.IsSuccess() {
			return s
		}
	}
	return q.handle.RunFilterPluginsWithNominatedPods(q.ctx, state, q.pod, copies[t.node.Node().Name])
}

// try searches for victims with a copy of a state, which is freed then. If a policy has no time for that, the pod is
// tried again when it has. No further search begins: the framework would log an error for each.
func (h *Host) try(state fwk.CycleState, search func() *fwk.Status) *fwk.Status {
	cs := run.StateOf(state)
	if refused, _ := cs.OutOfTime(); refused != nil {
		return refused
	}
	defer cs.Try().End()
	status := search()
	if _, wait := cs.OutOfTime(); wait > 0 {
		h.desk.WakeSpaced(wait, cs.Pod)
	}
	return status
}
