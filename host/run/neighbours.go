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
	"github.com/berth-scheduler/berth/host/intern"
	"github.com/berth-scheduler/berth/host/policy"
	"github.com/berth-scheduler/berth/host/view"
	"github.com/berth-scheduler/berth/host/world"
)

// A namespace avoids up to maxAvoided others, each for avoidTime. With more, its own pods are the
// likelier cause. The search for one takes up to inquestTime, of the namespace's time for restarts.
// Before the searches of many use up the time that all have for restarts, all avoid what a quorum of namespaces does.
const (
	maxAvoided  = 3
	quorum      = 8
	avoidTime   = 10 * time.Minute
	inquestTime = time.Second
)

// neighbour is a namespace whose pods on nodes make a policy fail for the pods of another. The failure
// policy then decides about these nodes alone, or one placed pod would end everybody's attempts. If the cause
// is objects that the policy reads, these are withheld instead: see withheld.go.
//
// It holds for that pair only, as long as possible. Else a tenant could make up a pending pod with which
// the policy fails on honest pods, and have these avoided by all.
type neighbour struct {
	of, namespace string    // of is empty for all others
	at            abi.Point // of the fault, if pods are the cause
	objects       bool
}

// neighbours are those that a cycle's namespace avoids.
type neighbours []neighbour

// avoidedBy says whether a namespace avoids the neighbour.
func (n neighbour) avoidedBy(namespace string) bool {
	return n.of == namespace || n.of == "" && n.namespace != namespace
}

// foundBy counts the namespaces that one has blamed itself, at any points.
func (list neighbours) foundBy(namespace string) int {
	found := sets.New[string]()
	for _, n := range list {
		if n.of == namespace {
			found.Insert(n.namespace)
		}
	}
	return len(found)
}

// hide says whether a pod isn't shown at a point.
func (list neighbours) hide(p abi.Point, pod *v1.Pod) bool {
	return slices.ContainsFunc(list, func(n neighbour) bool { return n.namespace == pod.Namespace && n.hiddenAt(p) })
}

// hiddenAt leaves the nodes in use after a fault in scoring. PreFilter may sum up all nodes, and RemovePod
// may protect a pod, so they see as much as they can.
func (n neighbour) hiddenAt(p abi.Point) bool {
	switch {
	case scoring(p) || n.at == abi.PreFilter:
		return true
	case changing(p):
		return changing(n.at)
	}
	return p != abi.PreFilter && !scoring(n.at)
}

// on says whether a node has such a pod.
func (list neighbours) on(p abi.Point, ni fwk.NodeInfo) bool {
	return len(list) > 0 && slices.ContainsFunc(ni.GetPods(), func(pi fwk.PodInfo) bool { return list.hide(p, pi.GetPod()) })
}

// from is a node without such pods.
func (list neighbours) from(p abi.Point, ni fwk.NodeInfo) fwk.NodeInfo {
	if ni == nil || !list.on(p, ni) {
		return ni
	}
	return view.WithPods(ni, func(pod *v1.Pod) bool { return !list.hide(p, pod) })
}

func scoring(p abi.Point) bool  { return p == abi.PreScore || p == abi.Score }
func changing(p abi.Point) bool { return p == abi.AddPod || p == abi.RemovePod }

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

// blameNeighbour looks for the cause of a fault among the pods on the nodes that the policy was shown, then among
// the objects that it reads, and says whether it is there. Later cycles of the pod's namespace avoid it.
func (t *Talk) blameNeighbour() bool {
	pod, begun := t.scene.Pod, time.Now()
	if pod == nil || t.point == abi.PostFilter || Rules[t.point].Outside { // these can't be played again
		return false
	}
	if neighbours(t.avoided.all(t.scene.Now)).foundBy(pod.Namespace) >= maxAvoided || t.restarts.Spent(pod.Namespace) {
		return false
	}
	q := t.inquest(begun.Add(inquestTime))
	defer q.close()
	n, where := neighbour{of: pod.Namespace, at: q.point}, ""
	if q.point != abi.PreFilter || t.Policy.OnFailure(q.point) == policy.Ignore { // else sums without these pods would break its rule
		n.namespace, where = q.find(t.nodes)
	}
	what := "pods of namespace " + n.namespace + " on node " + where
	if n.namespace == "" && t.mayWithhold() {
		n = neighbour{of: pod.Namespace, namespace: q.findOwner(t.nodes), objects: true}
		what = "objects of namespace " + n.namespace
	}
	if t.restarts.TookSince(pod.Namespace, begun); n.namespace == "" {
		return false
	}
	t.culprit = pod.Namespace + " or " + n.namespace // either may be honest, so both are tried again if they lost states
	t.avoid(n)
	t.Log(pod.Namespace, abi.LogWarning, "fails on "+what+", for pods of namespace "+pod.Namespace)
	return true
}

// avoid notes a neighbour, also for all others if that is due.
func (s *session) avoid(n neighbour) {
	now := s.World.Clock()
	s.avoided.add(n, now, avoidTime)
	n.of = ""
	alike := slices.DeleteFunc(s.avoided.all(now), func(o neighbour) bool { o.of = ""; return o != n })
	if len(alike) >= quorum && s.own.restarts.HalfUsed(time.Now()) {
		s.avoided.add(n, now, avoidTime)
	}
}

// inquest asks a new instance about a cycle's pod and single nodes. Nothing that it answers takes effect.
type inquest struct {
	*Version
	scene   *world.Scene
	point   abi.Point
	strings *intern.Table // of the fault: with a new one, pods would have labels that they lacked then
	inst    *guest.Instance
	shown   views
	reading world.Reading
	until   time.Time

	hidden   neighbours // in the cycle
	withheld []string
	screen   *world.Screen
	dearest  uint64 // the fuel of a call in the last play
}

func (t *Talk) inquest(until time.Time) *inquest {
	q := &inquest{
		Version: t.Version, scene: t.scene, point: t.point, strings: t.shown.table(), until: until,
		hidden: t.Cp.avoids, withheld: t.Cp.withheld, screen: world.NewScreen(),
	}
	if q.point == abi.NormalizeScore { // which finds a score out of range
		q.point = abi.Score
	}
	return q
}

func (q *inquest) hasTime() bool { return time.Now().Before(q.until) }

// ready says whether there is time and an instance for a play.
func (q *inquest) ready() bool { return q.hasTime() && q.start() == nil && q.inst.GC() == nil }

// find is a namespace with whose pods the policy fails on a node, although it works without them. Only
// nodes on which it fails are taken apart: large pods on other ones would use up the time.
func (q *inquest) find(nodes []fwk.NodeInfo) (namespace, node string) {
	defer q.close()
	own := q.scene.Pod.Namespace
	for _, ni := range slices.Backward(nodes) {
		ni = q.hidden.from(q.point, ni)
		others := sets.New[string]()
		for _, pi := range ni.GetPods() {
			others.Insert(pi.GetPod().Namespace)
		}
		if others.Delete(own); len(others) == 0 {
			continue
		}
		if !q.ready() {
			return "", ""
		}
		if !q.fails(ni) {
			continue
		}
		q.close()
		if !q.ready() || q.fails(q.alone(ni)) {
			return "", ""
		}
		for _, other := range sets.List(others) {
			if !q.ready() {
				return "", ""
			}
			with := view.WithPods(ni, func(pod *v1.Pod) bool { return pod.Namespace == own || pod.Namespace == other })
			if !q.fails(with) {
				continue
			}
			if q.close(); q.ready() && q.fails(with) { // and not because of what earlier trials left behind
				return other, ni.Node().Name
			}
		}
	}
	return "", ""
}

// alone is a node without the pods of other namespaces. It has the pending pod: a policy that fails on any pod is broken by itself.
func (q *inquest) alone(ni fwk.NodeInfo) fwk.NodeInfo {
	pod := q.scene.Pod
	own := view.WithPods(ni, func(other *v1.Pod) bool { return other.Namespace == pod.Namespace })
	return view.Sketch(ni.Node(), ni.GetImageStates(), append(own.Pods, view.Placed(pod)))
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
	q.shown.records.begin(q.strings, q.Desc.Reads)
	if q.inst, err = q.startInstance(context.Background(), guest.Options{Strings: q.strings, Read: q.reading.Read}); err != nil {
		return err
	}
	return q.shown.setPod(q.inst, q.scene)
}

// fails plays a cycle with one node, or with nil none, as far as the point needs it.
func (q *inquest) fails(ni fwk.NodeInfo) bool {
	var r guest.Result
	var state uint32
	var node []guest.NodeRef
	if q.dearest = 0; ni != nil {
		slot, _ := q.World.Index.Slot(ni.Node().Name)
		ref, _, err := q.shown.scratch(q.inst, slot, ni, false)
		if err != nil {
			return false
		}
		node = append(node, ref)
	}
	ended, over := abi.Describe, false // no point has ended yet
	for _, call := range q.calls(ni, node) {
		if call.Point == ended || call.Phase == abi.Chunk && ni == nil || over && call.Point != abi.Unreserve {
			continue
		}
		if !q.hasTime() { // there may be a call for each pod of the node
			return false
		}
		call.Cycle, call.State, call.Owner, call.Listed = q.scene.ID, state, q.scene.Pod.Namespace, q.scene.Listed
		if !q.Desc.Pure {
			call.Now, call.Total = q.scene.Now.UnixNano(), q.scene.Nodes
		}
		q.reading.Begin(world.Reading{World: q.World, Client: &q.Client, Point: call.Point, Pod: q.scene.Pod, Inst: q.inst, Scene: q.scene, Withheld: q.withheld, Screen: q.screen})
		asks := world.Asking{Client: &q.Client, Point: call.Point}
		if q.inst.Call(&call, &r) != nil || asks.Check(&r) != nil || len(r.Scores) > 0 && !normalizable(q.Desc.Normalize, r.Scores[0]) {
			return true
		}
		if q.dearest = max(q.dearest, q.inst.LastFuel()); r.State != 0 {
			state = r.State
		}
		if r.Code != abi.Success {
			ended, over = call.Point, call.Point != abi.PreFilter || !q.followsPreFilter(r.Code, state)
		}
	}
	return q.inst.EndCycle(q.scene.ID) != nil
}

// followsPreFilter says whether a cycle gets to the point after another answer than success.
// Preemption asks again about a pod that was rejected with a state.
func (q *inquest) followsPreFilter(code abi.Code, state uint32) bool {
	if q.point == abi.Filter || changing(q.point) {
		return code == abi.Unschedulable && state != 0
	}
	return code == abi.Skip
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
			if !q.hasTime() { // fails then makes none of the calls
				break
			}
			if other, err := q.shown.otherPod(q.other(q.scene, pi, ni)); err == nil {
				list = append(list, guest.Call{Point: q.point, Nodes: node, Arg: other})
			}
		}
	case abi.Reserve, abi.Permit:
		for _, p := range []abi.Point{abi.Reserve, abi.Permit, abi.Unreserve} {
			if q.Points[p] && (p != abi.Permit || p == q.point) {
				list = append(list, guest.Call{Point: p, Nodes: node})
			}
		}
	default:
		list = append(list, guest.Call{Point: q.point, Nodes: node})
	}
	return list
}
