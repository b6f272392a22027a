// SPDX-License-Identifier: Apache-2.0

package conformance

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	v1 "k8s.io/api/core/v1"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/framework"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/points"
)

// failing is a point at which wat/faulty.wat fails.
type failing struct {
	point  abi.Point
	before []abi.Point // what is run first
	after  abi.Point   // after which no memory is given
	past   bool        // past reserve another pod's fault may take the state; who is only told is told without
	ignore string      // the status with failurePolicy Ignore; "" is Success
	told   bool        // the framework takes no status
}

var (
	toFilter  = []abi.Point{abi.PreFilter, abi.Filter}
	toReserve = append(slices.Clone(toFilter), abi.Reserve)
	toPermit  = append(slices.Clone(toReserve), abi.Permit)
	toFlight  = append(slices.Clone(toPermit), abi.PreBindPreFlight)
	toPreBind = append(slices.Clone(toFlight), abi.PreBind)
	toBind    = append(slices.Clone(toPreBind), abi.Bind)
)

var failings = []failing{
	{point: abi.PreEnqueue, after: abi.Configure},
	{point: abi.PreFilter, after: abi.Configure},
	{point: abi.AddPod, before: []abi.Point{abi.PreFilter}, after: abi.PreFilter},
	{point: abi.RemovePod, before: []abi.Point{abi.PreFilter}, after: abi.PreFilter},
	{point: abi.Filter, before: []abi.Point{abi.PreFilter}, after: abi.PreFilter},
	{point: abi.PostFilter, before: toFilter, after: abi.Filter, ignore: "Unschedulable: "},
	{point: abi.PreScore, before: toFilter, after: abi.Filter},
	{point: abi.Score, before: toFilter, after: abi.PreScore},
	{point: abi.NormalizeScore, before: toFilter, after: abi.Score},
	{point: abi.Reserve, before: toFilter, after: abi.Filter},
	{point: abi.Unreserve, before: toReserve, after: abi.Reserve, told: true},
	{point: abi.Permit, before: toReserve, after: abi.Reserve, past: true},
	{point: abi.PreBindPreFlight, before: toPermit, after: abi.Permit, past: true, ignore: "Skip: "},
	{point: abi.PreBind, before: toFlight, after: abi.PreBindPreFlight, past: true},
	{point: abi.Bind, before: toPreBind, after: abi.PreBind, past: true, ignore: "Skip: "},
	{point: abi.PostBind, before: toBind, after: abi.Bind, told: true},
}

// failingElsewhere are the points whose faults other cases play, with each cause
// and both failure policies.
var failingElsewhere = map[abi.Point]func(*testing.T, Engine){
	abi.QueueingHint:            testQueueFaults,
	abi.QueueKey:                testQueueFaults,
	abi.SignPod:                 testBatching,
	abi.PodGroupPostFilter:      testGroupFailures,
	abi.GeneratePlacements:      testGroupFailures,
	abi.ScorePlacement:          testGroupFailures,
	abi.NormalizePlacementScore: testGroupFailures,
}

// failureCauses are the causes of faults, by the number that faulty.wat knows
// them by, with a part of what is said.
var failureCauses = []struct{ cause, says string }{
	{"trap", "unreachable"}, {"fuel", "units"}, {"bad_result", "code 99"}, {"memory", "alloc("}, {"lost_state", "died with its instance"},
}

// testFailures plays each point with each cause and both failure policies, as
// docs/failures.md has them in a table.
func testFailures(t *testing.T, e Engine) {
	for _, i := range points.Table() {
		here := slices.ContainsFunc(failings, func(f failing) bool { return f.point == i.Point })
		if _, elsewhere := failingElsewhere[i.Point]; here == elsewhere {
			t.Errorf("%s: want its faults played, here or elsewhere", i.Point)
		}
	}
	type play struct {
		f       failing
		cause   int
		failure string
		ns      string
	}
	w := e.NewWorld(t, Setting{})
	w.AddNodes(node("n1", "a", 4), node("n2", "b", 4))
	module := handmadeGuest(t, "faulty")
	var plays []play
	var policies []Policy
	for _, f := range failings {
		for i, c := range failureCauses {
			if c.cause == "lost_state" && !f.past {
				continue
			}
			for _, failure := range []string{"Fail", "Ignore"} {
				p := play{f, i, failure, strings.ToLower(strings.ReplaceAll(fmt.Sprintf("%s-%s-%s", f.point, c.cause, failure), "_", "-"))}
				plays = append(plays, p)
				policies = append(policies, Policy{
					Name: p.ns, Module: module, Config: fmt.Sprintf("{after: %d, at: %d, cause: %d}", f.after, f.point, i+1),
					Fields: "limits: {fuel: {base: 50000000}}\nfailurePolicy: " + failure + "\n" + inNamespace(p.ns),
				})
			}
		}
	}
	w.Load(policies...)
	w.Eventually("the start gate opens", w.gateOpen) // else pre_enqueue asks nobody
	w.Refresh()
	for _, p := range plays {
		cause := failureCauses[p.cause]
		t.Run(fmt.Sprintf("%s/%s/%s", p.f.point, cause.cause, p.failure), func(t *testing.T) {
			policy, point := w.Named(p.ns), p.f.point.String()
			before := w.faults(policy, point, cause.cause)
			run := w.newRun(p.ns, "p")
			for _, q := range p.f.before {
				if got := run.at(q); got != "" && got != "Skip: " {
					t.Fatalf("%s, before: want success, got %q", q, got)
				}
			}
			if cause.cause == "lost_state" {
				w.newRun(p.ns, "q").at(abi.PreFilter) // traps
			}
			got := run.at(p.f.point)
			if n := w.faults(policy, point, cause.cause) - before; n != 1 {
				t.Errorf("want one fault %s at %s counted, got %v", cause.cause, point, n)
			}
			switch {
			case p.f.told:
			case p.failure == "Ignore":
				if got != p.f.ignore {
					t.Errorf("want %q, got %q", p.f.ignore, got)
				}
			default:
				if lacks := holds(got, policy+": "+point+": "+cause.cause+": ", cause.says); lacks != nil {
					t.Errorf("want policy, point, cause and value, got %q without %q", got, lacks)
				}
			}
		})
	}
	if a := w.Evaluate(pod("other").Obj()); a.Nodes["n1"] != "" || a.Score != "" {
		t.Errorf("want other pods unaffected, got %+v", a.Outcome())
	}
}

// pointRun is a pod's attempt, driven point by point.
type pointRun struct {
	w     *World
	pod   *v1.Pod
	state *framework.CycleState
	nodes []fwk.NodeInfo
	other *v1.Pod // of add_pod and remove_pod
}

// newRun begins an attempt for a pod whose record needs another alloc.
func (w *World) newRun(ns, name string) *pointRun {
	nodes, err := w.snapshot.ListNodesInPlacement()
	if err != nil {
		w.Fatal(err)
	}
	p := pod(name).Namespace(ns).UID(ns+"-"+name).Annotation("long", strings.Repeat("x", 200<<10)).Obj()
	return &pointRun{w, p, framework.NewCycleState(), nodes, pod("other").Node("n1").Obj()}
}

// at runs a point at the node n1 and describes its status.
func (r *pointRun) at(p abi.Point) string {
	ctx, b, fw := r.w.ctx, r.w.plugin(), r.w.framework(r.pod)
	const on = "n1"
	first := r.nodes[slices.IndexFunc(r.nodes, func(ni fwk.NodeInfo) bool { return ni.Node().Name == on })]
	other, err := framework.NewPodInfo(r.other)
	if err != nil {
		r.w.Fatal(err)
	}
	var s *fwk.Status
	switch p {
	case abi.PreEnqueue:
		r.w.Eventually("an answer", func() bool { // with so many policies it comes late
			s = b.PreEnqueue(ctx, r.pod)
			return !strings.HasSuffix(s.Message(), "waiting for the policy's answer")
		})
	case abi.PreFilter:
		_, s, _ = fw.RunPreFilterPlugins(ctx, r.state, r.pod)
	case abi.AddPod:
		s = b.AddPod(ctx, r.state, r.pod, other, first)
	case abi.RemovePod:
		s = b.RemovePod(ctx, r.state, r.pod, other, first)
	case abi.Filter:
		s = b.Filter(ctx, r.state, r.pod, first)
	case abi.PostFilter:
		_, s = b.PostFilter(ctx, r.state, r.pod, framework.NewNodeToStatus(nil, fwk.NewStatus(fwk.Unschedulable)))
	case abi.PreScore, abi.Score, abi.NormalizeScore:
		if s = fw.RunPreScorePlugins(ctx, r.state, r.pod, r.nodes); s.IsSuccess() {
			_, s = fw.RunScorePlugins(ctx, r.state, r.pod, r.nodes)
		}
	case abi.Reserve:
		s = b.Reserve(ctx, r.state, r.pod, on)
	case abi.Unreserve:
		b.Unreserve(ctx, r.state, r.pod, on)
	case abi.Permit:
		s, _ = b.Permit(ctx, r.state, r.pod, on)
	case abi.PreBindPreFlight:
		_, s = b.PreBindPreFlight(ctx, r.state, r.pod, on)
	case abi.PreBind:
		s = b.PreBind(ctx, r.state, r.pod, on)
	case abi.Bind:
		s = b.Bind(ctx, r.state, r.pod, on)
	case abi.PostBind:
		b.PostBind(ctx, r.state, r.pod, on)
	default:
		r.w.Fatalf("%s: not served here", p)
	}
	return describe(s)
}
