// SPDX-License-Identifier: Apache-2.0

package host

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/component-helpers/scheduling/corev1"
	"k8s.io/klog/v2"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/util"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/evictor"
	"github.com/berth-scheduler/berth/host/guest"
	"github.com/berth-scheduler/berth/host/run"
	"github.com/berth-scheduler/berth/host/world"
)

// PodGroupPostFilter asks the policies to make room for a pod group: see room.make.
func (b *Berth) PodGroupPostFilter(ctx context.Context, state fwk.PodGroupCycleState, info fwk.PodGroupInfo, schedule fwk.PodGroupSchedulingFunc) (*fwk.PodGroupPostFilterResult, *fwk.Status) {
	cs, err := b.host.cycles.BeginGroup(state, b.profile, b.handle, info)
	if err != nil {
		return nil, fwk.AsStatus(err)
	}
	if cs == nil {
		return nil, fwk.NewStatus(fwk.Unschedulable)
	}
	if status := cs.CutShort(); status != nil { // it may fit as it is
		return nil, status.Clone()
	}
	if n := b.remainingOf(cs.Pods, b.handle.SnapshotSharedLister().NodeInfos()); n > 0 && cs.Implements(abi.PodGroupPostFilter) {
		return putOff(cs.Pods, fwk.NewStatus(fwk.UnschedulableAndUnresolvable, fmt.Sprintf("waiting for %d evicted pods to end", n)))
	}
	t := &groupTalk{room: b.newRoom(ctx, cs, abi.PodGroupPostFilter), schedule: schedule}
	defer t.stop(nil)
	end := t.make(t)
	switch {
	case end.plan != nil:
		return &fwk.PodGroupPostFilterResult{NominatingInfos: t.nominated}, nil
	case end.later && b.host.making.OwnWait(cs.About().Namespace, time.Now()) == 0: // or its owner could keep the nodes so
		return putOff(cs.Pods, end.status)
	case end.passed:
		b.host.cycles.LeaveGroup(cs.Cycle)
	}
	return nil, end.status
}

// putOff ends the chain, and leaves a group's nominations as they are. Without Success, the
// members whose nodes are free already would lose them.
func putOff(pods []*v1.Pod, why *fwk.Status) (*fwk.PodGroupPostFilterResult, *fwk.Status) {
	if !slices.ContainsFunc(pods, func(pod *v1.Pod) bool { return pod.Status.NominatedNodeName != "" }) {
		return nil, why
	}
	return &fwk.PodGroupPostFilterResult{}, fwk.NewStatus(fwk.Success, why.Reasons()...)
}

// groupTalk is what the policies and the host say to each other about a group.
type groupTalk struct {
	room
	schedule  fwk.PodGroupSchedulingFunc
	simulated time.Duration                                // what the host's dry runs took for one policy
	nominated map[types.NamespacedName]*fwk.NominatingInfo // by the last plan
}

// podOnNode names a pod by the node that it is on.
type podOnNode struct{ node, uid string }

var podOnNodeKeys = []abi.KeyInfo{{Key: "node", Type: "string", Required: true}, {Key: "uid", Type: "string", Required: true}}

func (t *groupTalk) conversation(cp *run.CyclePolicy) (run.Conversation, error) {
	t.simulated = 0
	arg, err := t.cs.GroupArg(nil)
	fuel := cp.Policy.Limits.Fuel
	return run.Conversation{Fuel: max(fuel.Base, fuel.PerNode*int64(len(t.cs.Pods))), Arg: arg, Answer: t.answer}, err
}

// answer is what a question asks for: nodes, or where the group would go without some pods.
func (t *groupTalk) answer(ctx context.Context, question abi.Value, until time.Time) (nodes []fwk.NodeInfo, arg []byte, err error) {
	if names, ok := question.Get("nodes"); ok {
		nodes, err = namedNodes(t.handle.SnapshotSharedLister().NodeInfos(), names)
		return nodes, nil, err
	}
	list, _ := question.Get("dry_run")
	without := make([]podOnNode, list.Len())
	for i := range without {
		item := list.At(i)
		if err := abi.CheckKeys(item, podOnNodeKeys); err != nil {
			return nil, nil, guest.Wrong("dry_run: pod %d: %w", i, err)
		}
		node, _ := item.Get("node")
		uid, _ := item.Get("uid")
		without[i] = podOnNode{node.Text(), uid.Text()}
	}
	t.tried = true
	answer, err := t.dryRun(ctx, without)
	if err != nil {
		return nil, nil, err
	}
	if cut := cmp.Or(t.cs.CutShort(), t.host.largePods.late()); cut != nil { // more pods than needed would be evicted
		return nil, nil, t.cs.Unshown(errors.New(cut.Message()))
	}
	if !time.Now().Before(until) && t.simulated > run.StepTime/2 { // a large group takes long to simulate, whoever asks
		return nil, nil, t.cs.Unshown(fmt.Errorf("%w, of which its simulation took %s", run.ErrSlow, t.simulated.Round(time.Millisecond)))
	}
	arg, err = t.cs.GroupRecord(map[string]any{"answers": []any{answer}})
	return nil, arg, err
}

func (t *groupTalk) plan(reply abi.Value) (*evictor.Preemption, error) {
	plan := &evictor.Preemption{Kind: "pod group", UID: types.UID(t.cs.Info.GetKey()), Object: t.cs.Pods[0], Priority: corev1.PodPriority(t.cs.Pods[0])}
	if g := t.cs.Info.GetPodGroup(); g != nil {
		plan.UID, plan.Object, plan.Priority = g.UID, g, util.PodGroupPriority(g)
	} else if g := t.cs.Info.GetCompositePodGroup(); g != nil {
		plan.UID, plan.Object, plan.Priority = g.UID, g, util.CompositePodGroupPriority(g)
	}
	pods := make(map[string]*v1.Pod, len(t.cs.Pods))
	for _, p := range t.cs.Pods {
		pods[string(p.UID)] = p
	}
	t.nominated = map[types.NamespacedName]*fwk.NominatingInfo{}
	nodes, _ := reply.Get("nodes")
	for i := range nodes.Len() {
		uid, name := nodes.Key(i), nodes.At(i)
		pod := pods[uid]
		if pod == nil {
			return nil, fmt.Errorf("nodes: want UIDs of the group's pods, got %q", uid)
		}
		if name.Kind() != abi.String {
			return nil, fmt.Errorf("nodes: pod %q: want the name of a node, got %s", uid, name.Kind())
		}
		if _, ok := t.host.world.Index.Slot(name.Text()); !ok {
			return nil, fmt.Errorf("nodes: pod %q: want a node of the cluster, got %q", uid, name.Text())
		}
		plan.Nodes = append(plan.Nodes, name.Text())
		t.nominated[types.NamespacedName{Namespace: pod.Namespace, Name: pod.Name}] = &fwk.NominatingInfo{
			NominatingMode: fwk.ModeOverride, NominatedNodeName: name.Text(),
		}
	}
	return plan, nil
}

// dryRun simulates the group in a cluster without some pods. The answer is the
// group's status, and which pod would go where.
func (t *groupTalk) dryRun(ctx context.Context, without []podOnNode) (answer map[string]any, err error) {
	lister := t.handle.MutableSnapshotSharedLister()
	if err := lister.StartMutations(); err != nil {
		return nil, err
	}
	h := t.host
	defer func() {
		err = errors.Join(err, lister.EndMutations(), h.cycles.EndSimulation(t.handle))
	}()
	absent := &world.Absent{}
	for _, p := range without {
		if reason := t.removePod(ctx, lister, p, absent); reason != "" {
			return map[string]any{"code": int64(abi.UnschedulableAndUnresolvable), "reasons": []string{reason}, "nodes": map[string]any{}}, nil
		}
	}
	h.cycles.StartSimulation()
	begun := time.Now()
	assignments, s := h.cycles.Without(absent, t.schedule)(ctx)
	t.simulated += time.Since(begun)
	nodes := map[string]any{}
	if s.IsSuccess() && assignments != nil {
		for _, a := range assignments.ProposedAssignments {
			nodes[string(a.GetPod().UID)] = a.GetNodeName()
		}
	}
	answer = world.StatusTree(t.trust(s))
	answer["nodes"] = nodes
	return answer, nil
}

// removePod takes a pod out of the snapshot. It says why it can't.
func (t *groupTalk) removePod(ctx context.Context, lister fwk.MutableSnapshotSharedLister, p podOnNode, absent *world.Absent) string {
	ni, err := lister.NodeInfos().Get(p.node)
	if err != nil {
		return fmt.Sprintf("there is no node %q", p.node)
	}
	for _, pi := range ni.GetPods() {
		if string(pi.GetPod().UID) != p.uid {
			continue
		}
		if t.spares(pi.GetPod()) {
			return ""
		}
		absent.Add(pi.GetPod(), ni.Node())
		if err := lister.RemovePod(klog.FromContext(ctx), pi.GetPod(), p.node); err != nil {
			return err.Error()
		}
		return ""
	}
	return fmt.Sprintf("there is no pod %q on node %q", p.uid, p.node)
}
