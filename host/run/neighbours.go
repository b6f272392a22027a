// SPDX-License-Identifier: Apache-2.0

package run

import (
	"context"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	fwk "k8s.io/kube-scheduler/framework"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/guest"
	"github.com/berth-scheduler/berth/host/policy"
	"github.com/berth-scheduler/berth/host/view"
	"github.com/berth-scheduler/berth/host/world"
)

// A namespace avoids up to maxAvoided others, each for avoidTime. With more, its own pods are the
// likelier cause. The search for one takes up to inquestTime, of the namespace's time for restarts.
const (
	maxAvoided  = 3
	avoidTime   = 10 * time.Minute
	inquestTime = time.Second
)

// neighbour is a namespace whose pods on nodes make a policy fail for the pods of another. The failure
// policy then decides about these nodes alone, or one placed pod would end everybody's attempts.
//
// It holds for that pair only. Else a tenant could make up a pending pod with which the policy fails
// on honest pods, and have these avoided by all.
type neighbour struct {
	of, namespace string
	at            abi.Point // of the fault
}

// neighbours are those that a cycle's namespace avoids.
type neighbours []neighbour

// hide says whether a pod isn't shown at a point. After a fault in scoring the nodes may still be
// used. PreFilter may sum up all nodes, so it sees as much as it can.
func (list neighbours) hide(p abi.Point, pod *v1.Pod) bool {
	return slices.ContainsFunc(list, func(n neighbour) bool {
		return n.namespace == pod.Namespace && (scoring(p) || !scoring(n.at)) && (p != abi.PreFilter || n.at == p)
	})
}

// on says whether a node has such a pod.
func (list neighbours) on(p abi.Point, ni fwk.NodeInfo) bool {
	return len(list) > 0 && slices.ContainsFunc(ni.GetPods(), func(pi fwk.PodInfo) bool { return list.hide(p, pi.GetPod()) })
}

func scoring(p abi.Point) bool { return p == abi.PreScore || p == abi.Score }

// shuns says whether nodes with such pods are rejected even if the policy's filter isn't
// asked. Another point would decide about them without these pods, and its rule must never be broken.
func (cp *CyclePolicy) shuns() bool {
	for p := abi.Point(0); len(cp.avoids) > 0 && int(p) < len(Rules); p++ {
		if cp.Points[p] && Rules[p].needs && cp.Policy.OnFailure(p) != policy.Ignore {
			return true
		}
	}
	return false
}

// blameNeighbour looks for the cause of a fault among the pods on the nodes that the policy was
// shown, and says whether it is there. Later cycles of the pod's namespace avoid it.
func (t *Talk) blameNeighbour() bool {
	q := inquest{Version: t.Version, scene: t.scene, point: t.point}
	if q.point == abi.NormalizeScore { // which finds a score out of range
		q.point = abi.Score
	}
	pod, begun := t.scene.Pod, time.Now()
	if pod == nil || len(t.nodes) == 0 || len(t.Cp.avoids) >= maxAvoided || t.restarts.Spent(pod.Namespace) {
		return false
	}
	if q.point == abi.PostFilter || Rules[q.point].Outside { // these can't be played again
		return false
	}
	if q.point == abi.PreFilter && t.Policy.OnFailure(q.point) != policy.Ignore { // sums without these pods would break its rule
		return false
	}
	namespace, node := q.find(t.nodes, t.Cp.avoids)
	if t.restarts.Took(pod.Namespace, time.Since(begun)); namespace == "" {
		return false
	}
	t.culprit = pod.Namespace + " or " + namespace // either may be honest, so both are tried again if they lost states
	t.avoided.add(neighbour{pod.Namespace, namespace, q.point}, t.World.Clock(), avoidTime)
	t.Log(pod.Namespace, abi.LogWarning, "fails on pods of namespace "+namespace+" on node "+node+", for pods of namespace "+pod.Namespace)
	return true
}

// blameChunk is the fault of a call about several nodes that ran out of fuel after it read objects of other namespaces,
// else nil. Their owners can arrange that, although each node alone passes, so nobody is charged. Later cycles of the
// pod's namespace ask about single nodes, and a fault there has a cause that can be found. That lasts
// as long as an isolation, so nobody gets more crashes of the shared instance by it.
func (t *Talk) blameChunk(err error) *guest.Fault {
	if f, ok := guest.AsFault(err); !ok || f.Cause != guest.Fuel || !t.reading.ReadOthers() {
		return nil
	}
	pod := t.scene.About()
	namespace := world.NamespaceOf(pod)
	f, _ := t.fault(t.point, pod, err)
	f.Foreign, t.culprit = true, namespace+" or others"
	t.FaultedAt(InCycles, f, pod)
	t.singly.add(namespace, t.World.Clock(), isolationTime)
	return f
}

// inquest asks a new instance about a cycle's pod and single nodes. Nothing that it answers takes effect.
type inquest struct {
	*Version
	scene   *world.Scene
	point   abi.Point
	inst    *guest.Instance
	shown   views
	reading world.Reading
	until   time.Time
}

// find is a namespace with whose pods the policy fails on a node, although it works without them. Only
// nodes on which it fails are taken apart: large pods on other ones would use up the time.
func (q *inquest) find(nodes []fwk.NodeInfo, hidden neighbours) (namespace, node string) {
	defer q.close()
	own := q.scene.Pod.Namespace
	q.until = time.Now().Add(inquestTime)
	ready := func() bool { return time.Now().Before(q.until) && q.start() == nil && q.inst.GC() == nil }
	for _, ni := range slices.Backward(nodes) {
		if hidden.on(q.point, ni) {
			ni = view.WithPods(ni, func(pod *v1.Pod) bool { return !hidden.hide(q.point, pod) })
		}
		others := sets.New[string]()
		for _, pi := range ni.GetPods() {
			others.Insert(pi.GetPod().Namespace)
		}
		if others.Delete(own); len(others) == 0 {
			continue
		}
		if !ready() {
			return "", ""
		}
		if !q.fails(ni) {
			continue
		}
		q.close()
		without := view.WithPods(ni, func(pod *v1.Pod) bool { return pod.Namespace == own })
		without.AddPod(q.scene.Pod) // a policy that fails on any pod is broken by itself
		if !ready() || q.fails(without) {
			return "", ""
		}
		for _, other := range sets.List(others) {
			if !ready() {
				return "", ""
			}
			if q.fails(view.WithPods(ni, func(pod *v1.Pod) bool { return pod.Namespace == own || pod.Namespace == other })) {
				return other, ni.Node().Name
			}
		}
	}
	return "", ""
}

func (q *inquest) close() {
	if q.inst != nil {
		_ = q.inst.Close()
		q.inst = nil
	}
}

func (q *inquest) start() (err error) {
	if q.inst != nil {
		return nil
	}
	q.shown.records.memory = int64(q.Policy.Limits.Memory)
	if q.inst, err = q.startInstance(context.Background(), guest.Options{Strings: q.shown.begin(q.Desc.Reads), Read: q.reading.Read}); err != nil {
		return err
	}
	return q.shown.setPod(q.inst, q.scene)
}

// fails plays a cycle with one node, as far as the point needs it.
func (q *inquest) fails(ni fwk.NodeInfo) bool {
	var r guest.Result
	var state uint32
	slot, _ := q.World.Index.Slot(ni.Node().Name)
	ref, _, err := q.shown.scratch(q.inst, slot, ni, false)
	if err != nil {
		return false
	}
	for _, call := range q.calls(ni, []guest.NodeRef{ref}) {
		if !time.Now().Before(q.until) { // there may be a call for each pod of the node
			return false
		}
		if call.Cycle, call.State = q.scene.ID, state; !q.Desc.Pure {
			call.Now, call.Total = q.scene.Now.UnixNano(), q.scene.Nodes
		}
		q.reading.Begin(world.Reading{World: q.World, Client: &q.Client, Point: call.Point, Pod: q.scene.Pod, Inst: q.inst, Scene: q.scene})
		if q.inst.Call(&call, &r) != nil || len(r.Scores) > 0 && !normalizable(q.Desc.Normalize, r.Scores[0]) {
			return true
		}
		if r.State != 0 {
			state = r.State
		}
		if r.Code != abi.Success && (r.Code != abi.Skip || call.Phase != abi.Whole || call.Point != abi.PreFilter) {
			break
		}
	}
	return q.inst.EndCycle(q.scene.ID) != nil
}

// calls are those that make the cycle's state, and then those of the point.
func (q *inquest) calls(ni fwk.NodeInfo, node []guest.NodeRef) (list []guest.Call) {
	before := []abi.Point{abi.PreFilter}
	if scoring(q.point) {
		before = append(before, abi.PreScore)
	}
	for _, p := range before {
		if q.chunked[p] {
			list = append(list, guest.Call{Point: p, Phase: abi.Begin}, guest.Call{Point: p, Phase: abi.Chunk, Nodes: node}, guest.Call{Point: p, Phase: abi.End})
		} else if q.Points[p] {
			list = append(list, guest.Call{Point: p})
		}
	}
	switch q.point {
	case abi.PreFilter, abi.PreScore:
	case abi.AddPod, abi.RemovePod:
		for _, pi := range ni.GetPods() {
			if other, err := q.shown.otherPod(pi.GetPod()); err == nil {
				list = append(list, guest.Call{Point: q.point, Nodes: node, Arg: other})
			}
		}
	default:
		list = append(list, guest.Call{Point: q.point, Nodes: node})
	}
	return list
}
