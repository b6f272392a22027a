// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"fmt"
	"slices"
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
	places []int // of these pods in the question
	fewest bool  // put back as many of them as possible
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
		d := &q.draft
		if len(trials) > 1 {
			d = new(draft)
			defer d.end()
		}
		answers[i] = q.outcome(ctx, d, trials[i])
	}, Name)
	if q.ctx.Err() == nil && ctx.Err() != nil {
		return nil, run.ErrSlow
	}
	return answers, nil
}

// outcome is the answer to one question.
func (q *postFilter) outcome(ctx context.Context, d *draft, t trial) map[string]any {
	if s := q.extendersStatus(ctx, t.node); s != nil {
		return world.StatusTree(s)
	}
	status := q.dryRun(ctx, d, t)
	answer := world.StatusTree(status)
	if !t.fewest || !status.IsSuccess() {
		return answer
	}
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	refused := false // by a policy, since the pod last fitted
	fits := func(without []int) bool {
		fewer := trial{node: t.node, remove: make([]world.PlacedPod, len(without))}
		for i, at := range without {
			fewer.remove[i] = t.remove[at]
		}
		if status = q.dryRun(ctx, d, fewer); status.Code() == fwk.Error {
			stop()
		}
		refused = status.IsRejected() && (refused || status.Plugin() == Name)
		return status.IsSuccess()
	}
	chosen := reprieve(ctx, len(t.remove), fits)
	if refused && !fits(chosen) && status.IsRejected() { // see run/reprieve.go
		status = q.cs.Unsteady(status)
	}
	if status.Code() == fwk.Error { // or all remaining pods would be evicted
		return world.StatusTree(status)
	}
	victims := []any{}
	for _, at := range chosen {
		victims = append(victims, t.places[at])
	}
	answer["victims"] = victims
	return answer
}

// reprieve puts n pods back, the first one first, and returns those that have to go. If a run
// of pods can be put back, so can each in turn: therefore the next victim is found by
// bisection. Victims are mostly neighbours, so behind one the runs begin short. Whatever the
// filters do, a trial has shown that the pod fits without the victims and pods[next:].
func reprieve(ctx context.Context, n int, fits func(without []int) bool) []int {
	pods, victims := make([]int, n), make([]int, 0, n) // with room for each trial's list
	for i := range pods {
		pods[i] = i
	}
	next, span := 0, n
	tooFar := n + 1 // pods[next:tooFar] can't all be put back
	for next < n && ctx.Err() == nil {
		end := min(next+span, (next+tooFar)/2)
		switch {
		case end == next:
			victims = append(victims, next)
			next, span, tooFar = next+1, 1, n+1
		case fits(append(victims, pods[end:]...)):
			next, span = end, 2*span
		default:
			tooFar = end
		}
	}
	return append(victims, pods[next:]...)
}

// trialOf reads a question.
func trialOf(placed *world.PodFinder, v abi.Value) (trial, error) {
	err := abi.CheckKeys(v, []abi.KeyInfo{{Key: "node", Type: "string", Required: true}, {Key: "remove", Type: "list of maps"}, {Key: "fewest", Type: "bool"}})
	if err != nil {
		return trial{}, err
	}
	name, _ := v.Get("node")
	fewest, _ := v.Get("fewest")
	t := trial{fewest: fewest.Bool()}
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
			t.remove, t.places = append(t.remove, p), append(t.places, i)
		}
	}
	return t, nil
}

// dryRun runs the filters of all plugins on a copy of a node without some pods.
// A node that no change of pods can help isn't tried: what PreFilter left out
// isn't filtered either.
func (q *postFilter) dryRun(ctx context.Context, d *draft, t trial) *fwk.Status {
	name := t.node.Node().Name
	if s := q.cs.Statuses.Get(name); s.Code() == fwk.UnschedulableAndUnresolvable {
		return s.Clone()
	}
	return q.trust(q.host.try(q.cs, func() *fwk.Status {
		t.remove = slices.DeleteFunc(slices.Clone(t.remove), func(p world.PlacedPod) bool { return q.spares(p.Pod.GetPod()) })
		add, remove := except(d.without, t.remove), except(t.remove, d.without)
		if !d.serves(t, len(add)+len(remove)) || !q.cs.PutsBack() {
			d.begin(q.state, t.node)
			add, remove = nil, t.remove
		}
		if s := q.change(ctx, d, add, remove); !s.IsSuccess() {
			d.end()
			return s
		}
		d.without, d.changes = t.remove, d.changes+len(add)+len(remove)
		return q.handle.RunFilterPluginsWithNominatedPods(q.ctx, d.state, q.pod, d.nodes[name])
	}))
}

// draft is a copy of the cycle's state and of nodes, without some pods. A search for victims asks about nearly the same
// pods again and again. To remove them all each time would take the square of their number, and tenants choose that.
type draft struct {
	state   fwk.CycleState
	copies  *run.Trial
	nodes   map[string]fwk.NodeInfo
	without []world.PlacedPod
	changes int
}

func (d *draft) begin(state fwk.CycleState, node fwk.NodeInfo) {
	d.end()
	d.state, d.nodes = state.Clone(), map[string]fwk.NodeInfo{node.Node().Name: view.Copy(node)}
	d.copies = run.StateOf(d.state).Try()
}

func (d *draft) end() {
	d.copies.End()
	*d = draft{}
}

// draftChanges is how many changes a draft takes for each pod of its node.
const draftChanges = 8

// serves says whether a trial goes on with the draft, which takes some changes.
func (d *draft) serves(t trial, changes int) bool {
	// Only a change frees the last copy for nominated pods, and the state keeps all changes that a policy counts.
	if changes == 0 || changes >= len(t.remove) || d.changes > draftChanges*len(t.node.GetPods()) {
		return false
	}
	// PodTopologySpread can only put pods back on a single node.
	elsewhere := func(p world.PlacedPod) bool { return p.Node.Node().Name != t.node.Node().Name }
	return len(d.nodes) == 1 && d.nodes[t.node.Node().Name] != nil && !slices.ContainsFunc(t.remove, elsewhere)
}

// except are the pods that aren't among others.
func except(pods, others []world.PlacedPod) []world.PlacedPod {
	known := make(map[types.UID]bool, len(others))
	for _, p := range others {
		known[p.Pod.GetPod().UID] = true
	}
	return slices.DeleteFunc(slices.Clone(pods), func(p world.PlacedPod) bool { return known[p.Pod.GetPod().UID] })
}

// change puts pods back into a draft, takes others out, and tells all plugins.
func (q *postFilter) change(ctx context.Context, d *draft, add, remove []world.PlacedPod) *fwk.Status {
	for i, p := range slices.Concat(add, remove) {
		if err := ctx.Err(); err != nil {
			return fwk.AsStatus(err)
		}
		name := p.Node.Node().Name
		if d.nodes[name] == nil {
			d.nodes[name] = view.Copy(p.Node)
		}
		ni, tell := d.nodes[name], q.handle.RunPreFilterExtensionRemovePod
		if i < len(add) {
			ni.AddPodInfo(p.Pod)
			tell = q.handle.RunPreFilterExtensionAddPod
		} else if err := ni.RemovePod(klog.FromContext(q.ctx), p.Pod.GetPod()); err != nil {
			return fwk.AsStatus(err)
		}
		if s := tell(q.ctx, d.state, q.pod, p.Pod, ni); !s.IsSuccess() {
			return s
		}
	}
	return nil
}

// try searches for victims. If a policy has no time for that, the pod is tried again when it has.
// No further search begins: the framework would log an error for each.
func (h *Host) try(cs *run.CycleState, search func() *fwk.Status) *fwk.Status {
	if refused, _ := cs.OutOfTime(); refused != nil {
		return refused
	}
	status := search()
	if _, wait := cs.OutOfTime(); wait > 0 {
		h.desk.WakeSpaced(wait, cs.Pod)
	} else if run.Foreign(status) {
		h.desk.WakeSpaced(againAfter, cs.Pod)
	}
	return status
}
