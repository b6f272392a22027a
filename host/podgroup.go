// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"errors"
	"fmt"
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

// PodGroupPostFilter asks the policies that implement pod_group_post_filter, in
// order. The first that makes room, or says that nobody can, ends it; the
// reasons of the others are put together. With nothing to say it is
// Unschedulable without reasons, which leaves the group to the next plugin.
func (b *Berth) PodGroupPostFilter(ctx context.Context, state fwk.PodGroupCycleState, info fwk.PodGroupInfo, schedule fwk.PodGroupSchedulingFunc) (*fwk.PodGroupPostFilterResult, *fwk.Status) {
	cs, err := b.host.cycles.BeginGroup(state, b.profile, b.handle, info)
	if err != nil {
		return nil, fwk.AsStatus(err)
	}
	if cs == nil {
		return nil, fwk.NewStatus(fwk.Unschedulable)
	}
	defer b.host.making.TookSince(cs.Info.GetNamespace(), time.Now())
	if n := b.remainingOf(cs.Pods, b.handle.SnapshotSharedLister().NodeInfos()); n > 0 && cs.Implements(abi.PodGroupPostFilter) {
		return nil, fwk.NewStatus(fwk.UnschedulableAndUnresolvable, fmt.Sprintf("waiting for %d evicted pods to end", n))
	}
	var reasons []string
	first := true
	for i, cp := range cs.Policies {
		if !cp.Points[abi.PodGroupPostFilter] {
			continue
		}
		t := &groupTalk{b: b, cs: cs, cp: cp, schedule: schedule}
		if first {
			if wait := b.host.makesRoomLater(cp, cs.Pods...); wait != nil {
				b.host.desk.TurnedDownGroup(cs.Cycle, cp)
				return nil, wait
			}
			first = false
		}
		verdict, reply, intents, f := t.run(ctx, i)
		if f != nil {
			if s := cp.OnFault(abi.PodGroupPostFilter, f); s != nil {
				return nil, s
			}
			continue
		}
		switch verdict.Code {
		case abi.Success:
			nominated, err := t.nominated(reply)
			why := ""
			if err == nil {
				why, err = t.evict(ctx, nominated, intents)
			}
			if err != nil {
				if s := cp.OnFault(abi.PodGroupPostFilter, cs.Part(i).Blame(abi.PodGroupPostFilter, guest.Wrong("%w", err))); s != nil {
					return nil, s
				}
				continue
			}
			if why != "" {
				reasons = append(reasons, cp.Name+": "+why)
				if final(intents) {
					return nil, fwk.NewStatus(fwk.UnschedulableAndUnresolvable, reasons...)
				}
				continue
			}
			return &fwk.PodGroupPostFilterResult{NominatingInfos: nominated}, nil
		case abi.Unschedulable:
			b.host.desk.TurnedDownGroup(cs.Cycle, cp)
			reasons = append(reasons, verdict.Reasons...)
		case abi.UnschedulableAndUnresolvable:
			b.host.desk.TurnedDownGroup(cs.Cycle, cp)
			return nil, run.Status(verdict)
		default:
			if !cp.ForgivesError(abi.PodGroupPostFilter, verdict) {
				return nil, run.Status(verdict)
			}
		}
	}
	b.host.cycles.LeaveGroup(cs.Cycle)
	return nil, fwk.NewStatus(fwk.Unschedulable, reasons...)
}

// groupTalk is what one policy and the host say to each other about a group.
type groupTalk struct {
	b         *Berth
	cs        *run.CycleState
	cp        *run.CyclePolicy
	schedule  fwk.PodGroupSchedulingFunc
	simulated time.Duration // what the host's dry runs took
}

// podOnNode names a pod by the node that it is on.
type podOnNode struct{ node, uid string }

var podOnNodeKeys = []abi.KeyInfo{{Key: "node", Type: "string", Required: true}, {Key: "uid", Type: "string", Required: true}}

// run asks one policy.
func (t *groupTalk) run(ctx context.Context, i int) (guest.Verdict, abi.Value, []guest.Intent, *guest.Fault) {
	arg, err := t.cs.GroupArg(nil)
	if err != nil {
		return guest.Verdict{}, abi.Value{}, nil, t.cs.Part(i).Blame(abi.PodGroupPostFilter, err)
	}
	fuel := t.cp.Policy.Limits.Fuel
	talk := run.Conversation{Part: t.cs.Part(i), Point: abi.PodGroupPostFilter, Fuel: int64(max(fuel.Base, fuel.PerNode*int64(len(t.cs.Pods)))), Arg: arg, Begun: time.Now(), Answer: t.answer}
	return talk.Run(ctx)
}

// answer is what a question asks for: nodes, or where the group would go without some pods.
func (t *groupTalk) answer(ctx context.Context, question abi.Value, until time.Time) (nodes []fwk.NodeInfo, arg []byte, err error) {
	if names, ok := question.Get("nodes"); ok {
		nodes, err = namedNodes(t.b.handle.SnapshotSharedLister().NodeInfos(), names)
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
	answer, err := t.dryRun(ctx, without)
	if err != nil {
		return nil, nil, err
	}
	if !time.Now().Before(until) && t.simulated > run.StepTime/2 { // a large group takes long to simulate, whoever asks
		return nil, nil, t.cs.Unshown(fmt.Errorf("%w, of which its simulation took %s", run.ErrSlow, t.simulated.Round(time.Millisecond)))
	}
	arg, err = t.cs.GroupRecord(map[string]any{"answers": []any{answer}})
	return nil, arg, err
}

// nominated are the nodes that the policy wants for pods of the group.
func (t *groupTalk) nominated(reply abi.Value) (map[types.NamespacedName]*fwk.NominatingInfo, error) {
	pods := make(map[string]*v1.Pod, len(t.cs.Pods))
	for _, p := range t.cs.Pods {
		pods[string(p.UID)] = p
	}
	nominated := map[types.NamespacedName]*fwk.NominatingInfo{}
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
		if _, ok := t.b.host.world.Index.Slot(name.Text()); !ok {
			return nil, fmt.Errorf("nodes: pod %q: want a node of the cluster, got %q", uid, name.Text())
		}
		nominated[types.NamespacedName{Namespace: pod.Namespace, Name: pod.Name}] = &fwk.NominatingInfo{
			NominatingMode: fwk.ModeOverride, NominatedNodeName: name.Text(),
		}
	}
	return nominated, nil
}

// dryRun simulates the group in a cluster without some pods. The answer is the
// group's status, and which pod would go where.
func (t *groupTalk) dryRun(ctx context.Context, without []podOnNode) (answer map[string]any, err error) {
	lister := t.b.handle.MutableSnapshotSharedLister()
	if err := lister.StartMutations(); err != nil {
		return nil, err
	}
	h := t.b.host
	defer func() {
		err = errors.Join(err, lister.EndMutations(), h.cycles.EndSimulation(t.cs.Set, t.b.handle))
	}()
	for _, p := range without {
		if reason := removePod(ctx, lister, p); reason != "" {
			return map[string]any{"code": int64(abi.UnschedulableAndUnresolvable), "reasons": []string{reason}, "nodes": map[string]any{}}, nil
		}
	}
	h.cycles.StartSimulation()
	begun := time.Now()
	assignments, s := t.schedule(ctx)
	t.simulated += time.Since(begun)
	nodes := map[string]any{}
	if s.IsSuccess() && assignments != nil {
		for _, a := range assignments.ProposedAssignments {
			nodes[string(a.GetPod().UID)] = a.GetNodeName()
		}
	}
	answer = world.StatusTree(s)
	answer["nodes"] = nodes
	return answer, nil
}

// removePod takes a pod out of the snapshot. It says why it can't.
func removePod(ctx context.Context, lister fwk.MutableSnapshotSharedLister, p podOnNode) string {
	ni, err := lister.NodeInfos().Get(p.node)
	if err != nil {
		return fmt.Sprintf("there is no node %q", p.node)
	}
	for _, pi := range ni.GetPods() {
		if string(pi.GetPod().UID) != p.uid {
			continue
		}
		if err := lister.RemovePod(klog.FromContext(ctx), pi.GetPod(), p.node); err != nil {
			return err.Error()
		}
		return ""
	}
	return fmt.Sprintf("there is no pod %q on node %q", p.uid, p.node)
}

// evict starts what the guest asked for. why says why the host doesn't.
func (t *groupTalk) evict(ctx context.Context, nominated map[types.NamespacedName]*fwk.NominatingInfo, intents []guest.Intent) (why string, err error) {
	p := &evictor.Preemption{
		Policy: t.cp.Name, Handle: t.b.handle, Pods: t.cs.Pods, Kind: "pod group", UID: types.UID(t.cs.Info.GetKey()), Object: t.cs.Pods[0],
		Priority: corev1.PodPriority(t.cs.Pods[0]), Logger: klog.FromContext(ctx),
	}
	if g := t.cs.Info.GetPodGroup(); g != nil {
		p.UID, p.Object, p.Priority = g.UID, g, util.PodGroupPriority(g)
	} else if g := t.cs.Info.GetCompositePodGroup(); g != nil {
		p.UID, p.Object, p.Priority = g.UID, g, util.CompositePodGroupPriority(g)
	}
	for _, n := range nominated {
		p.Nodes = append(p.Nodes, n.NominatedNodeName)
	}
	var r refusal
	if p.Victims, r, err = victimsOf(t.b.host.evictor, t.b.handle, t.b.handle.SnapshotSharedLister().NodeInfos(), intents, p); err != nil {
		return "", err
	}
	if len(p.Victims) > 0 {
		t.b.host.evict(p)
	}
	return r.why, nil
}
