// SPDX-License-Identifier: Apache-2.0

package conformance

import (
	"bytes"
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/sets"
	clienttesting "k8s.io/client-go/testing"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/features"
	"k8s.io/kubernetes/pkg/scheduler/framework"
	st "k8s.io/kubernetes/pkg/scheduler/testing"

	"github.com/berth-scheduler/berth/host/evictor"
	bm "github.com/berth-scheduler/berth/host/metrics"
	"github.com/berth-scheduler/berth/host/run"
)

// testDisturbedPreemptor has the pod of another namespace crash a policy for a nominated pod. That
// costs it one attempt: it keeps its nomination, and is tried again without any event.
func testDisturbedPreemptor(t *testing.T, e Engine) {
	for _, c := range []struct {
		name, point   string
		cpus          int // of the node: with 2, the pod needs no victim
		strict, group bool
	}{
		{name: "an attempt", point: "filter", cpus: 2},
		{name: "kube-scheduler's search", point: "add_pod", cpus: 1},
		{name: "a policy's search", point: "remove_pod", cpus: 1, strict: true},
		{name: "a group's search", point: "add_pod", cpus: 1, group: true},
	} {
		t.Run(c.name, func(t *testing.T) {
			evil := pod("evil").Namespace("evil").Label("poison", c.point).Label("how", "panic").Node("n1").Priority(20).Obj()
			s := Setting{Run: true, Fit: true, Objects: append(objects(node("n1", "a", c.cpus)), evil, pod("low").Node("n1").Req(cpus(1)).Obj())}
			high := pod("high").Priority(10).Req(cpus(1)).NominatedNodeName("n1").Obj()
			if s.Gang = c.group; c.group {
				gates(t, features.GenericWorkload)
				high.Spec.SchedulingGroup = &v1.PodSchedulingGroup{PodGroupName: new("g")}
				s.Objects = append(s.Objects, st.MakePodGroup().Namespace("default").Name("g").UID("g").MinCount(1).Priority(10).Obj())
			}
			w := e.NewWorld(t, s)
			w.Load(Policy{Name: "z", Module: goGuest(t, brittle), Fields: "failurePolicy: Ignore\npermissions: [{action: bind}]"})
			if c.strict {
				w.Load(strictPolicy(t))
			}
			w.Create(high)
			w.Pending(high, "told to panic")
			w.Bound(high)
			for _, action := range w.Client.Actions() {
				if p, ok := action.(clienttesting.PatchAction); ok && bytes.Contains(p.GetPatch(), []byte(`"nominatedNodeName":null`)) {
					t.Errorf("want the nomination kept, got %s", p.GetPatch())
				}
			}
		})
	}
}

// testUnsteadyFilter has a policy change its answer while a search for victims puts pods back.
func testUnsteadyFilter(t *testing.T, e Engine) {
	gates(t, features.GenericWorkload)
	for _, c := range []struct {
		by, turns string
		nodes     int
	}{{"pod", "reject", 1}, {"policy", "early", 1}, {"group", "reject", 3}, {"group", "error", 3}, {"group", "nominated", 1}} {
		t.Run(c.by+" "+c.turns, func(t *testing.T) {
			const perNode = 8
			s := Setting{Run: true, Gang: true, Fit: true}
			for i := range c.nodes {
				name := fmt.Sprint("n", i)
				s.Objects = append(s.Objects, node(name, "a", perNode))
				for j := range perNode {
					s.Objects = append(s.Objects, pod(fmt.Sprint(name, "-", j)).Node(name).Req(cpus(1)).Obj())
				}
			}
			high := pod("high").Priority(10).Label("turns", c.turns).Req(cpus(1))
			if c.by == "group" {
				high.PodGroupName("g")
				s.Objects = append(s.Objects, st.MakePodGroup().Namespace("default").Name("g").UID("g").MinCount(1).Priority(10).Obj())
			}
			w := e.NewWorld(t, s)
			w.Load(Policy{Name: "turns", Module: goGuest(t, brittle), Fields: "failurePolicy: Fail\npermissions: [{action: bind}]"})
			if c.by == "policy" {
				w.Load(strictPolicy(t))
			}
			if c.turns == "nominated" {
				w.Create(pod("nominated").Priority(10).Label("veto", "pre_enqueue").NominatedNodeName("n0").Obj())
			}
			w.Create(high.Obj())
			if w.Bound(high.Obj()); len(w.evicted()) != 1 {
				t.Errorf("want one victim, got %v", sets.List(w.evicted()))
			}
			if c.by != "policy" { // which gives its own reason
				w.Pending(high.Obj(), run.ErrUnsteady.Error())
			}
		})
	}
}

// testPlacedInSearch has a group whose last pod fits only if the policy sees the GPUs that it promised to the others.
// kube-scheduler's preemption puts these on the node again beside each pod that it might evict.
func testPlacedInSearch(t *testing.T, e Engine) {
	gates(t, features.GenericWorkload)
	n := node("n", "a", 8)
	n.Status.Allocatable[gpuMilli] = resource.MustParse("2000")
	w := e.NewWorld(t, Setting{Run: true, Gang: true, Fit: true, Objects: append(objects(n),
		pod("victim").Node("n").Priority(0).Req(cpus(6)).Obj(), pod("bystander").Node("n").Priority(1).Req(cpus(1)).Obj(),
		st.MakePodGroup().Namespace("default").Name("g").UID("g").MinCount(4).Priority(10).Obj())})
	w.Load(Policy{Name: "gpus", Module: goGuest(t, gpuShare), Fields: "permissions: [{action: patch}]"})
	pods := members("g", 4)
	for i, share := range []string{"500", "500", "600", "400"} {
		pods[i].Spec.Containers, pods[i].Spec.Priority = pod("").Req(map[v1.ResourceName]string{"cpu": "1", gpuMilli: share}).Obj().Spec.Containers, new(int32(10))
	}
	w.Create(pods...)
	for _, p := range pods {
		w.Bound(p)
	}
	w.wantEvicted("victim")
}

// testReservedInSearch has a victim push the first pod of a group to the GPU that the second needs. That is no change of data.
func testReservedInSearch(t *testing.T, e Engine) {
	const index = "example.com/gpu-index"
	gates(t, features.GenericWorkload)
	n := node("n", "a", 8)
	n.Status.Allocatable[gpuMilli] = resource.MustParse("2000")
	share := func(name, amount string, priority int32) *st.PodWrapper {
		return pod(name).Priority(priority).Req(map[v1.ResourceName]string{gpuMilli: amount})
	}
	w := e.NewWorld(t, Setting{Run: true, Gang: true, Fit: true, Objects: append(objects(n),
		share("stays", "500", 20).Node("n").Annotation(index, "0").Obj(), share("victim", "200", 0).Node("n").Annotation(index, "0").Obj(),
		st.MakePodGroup().Namespace("default").Name("g").UID("g").MinCount(2).Priority(10).Obj())})
	w.Load(Policy{Name: "gpus", Module: goGuest(t, gpuShare), Config: "{packing: BestFit}", Fields: "permissions: [{action: patch}]"})
	w.Create(share("a", "400", 10).PodGroupName("g").Obj(), share("b", "800", 10).PodGroupName("g").Obj())
	w.Eventually("the victim is evicted", func() bool { return w.evicted().Has("victim") })
}

// testStrays has a group of victims that go together. One of them names a node that doesn't exist.
func testStrays(t *testing.T, e Engine) {
	gates(t, features.GenericWorkload)
	for _, p := range []*st.PodWrapper{pod("lone"), pod("member").PodGroupName("high")} {
		victim := func(node string) *v1.Pod { return pod(node).Node(node).PodGroupName("low").Req(cpus(4)).Obj() }
		w := e.NewWorld(t, Setting{Run: true, Gang: true, Fit: true, Objects: append(objects(node("n1", "a", 4), node("n2", "a", 4)),
			victim("n1"), victim("n2"), victim("missing"),
			st.MakePodGroup().Namespace("default").Name("low").UID("low").MinCount(1).DisruptionModeAll().Obj(),
			st.MakePodGroup().Namespace("default").Name("high").UID("high").MinCount(1).Priority(10).Obj())})
		w.Load(binding(t, "default", "{}", ""))
		w.Create(p.Priority(10).Req(cpus(4)).Obj())
		w.Eventually("the others are evicted for "+p.GetName(), func() bool { return w.evicted().HasAll("n1", "n2") })
		w.stop()
	}
}

// testLongBudget has budgets that select no pod which takes room. If they are too long or too many to check, they protect their whole namespace.
func testLongBudget(t *testing.T, e Engine) {
	long := func(values int) []runtime.Object {
		budget := st.MakePDB().Namespace("long").Name("b").Obj()
		budget.Spec.Selector = st.MakeLabelSelector().In("none", make([]string, values)).Obj()
		return []runtime.Object{budget}
	}
	w := e.NewWorld(t, Setting{Run: true, Fit: true, Objects: append(long(evictor.MaxLongEntries), node("n1", "a", 4), // without pod groups
		pod("lowest").Namespace("long").Label("app", "x").Node("n1").Req(cpus(2)).Obj(), pod("low").Priority(1).Node("n1").Req(cpus(2)).Obj())})
	w.wantVictim(t, pod("lone"), "low")

	gates(t, features.GenericWorkload)
	wantVictims(t, e, long(evictor.MaxLongEntries-1), "lowest", "lowest")
	wantVictims(t, e, long(evictor.MaxLongEntries), "low", "low")

	var many []runtime.Object // each protects a pod that takes no room
	for i := 0; i*i <= evictor.MaxNodeChecks; i++ {
		name := fmt.Sprint("p", i)
		many = append(many, st.MakePDB().Namespace("long").Name(name).MatchLabel("app", name).Obj(), pod(name).Namespace("long").Label("app", name).Node("n1").Obj())
	}
	wantVictims(t, e, many, "low", "lowest")
}

func wantVictims(t *testing.T, e Engine, budgets []runtime.Object, ofLone, ofGroup string) {
	t.Helper()
	for p, want := range map[*st.PodWrapper]string{pod("lone"): ofLone, pod("member").PodGroupName("high"): ofGroup} {
		w := e.NewWorld(t, Setting{Run: true, Gang: true, Fit: true, Objects: append(append(objects(node("n1", "a", 4)), budgets...),
			pod("lowest").Namespace("long").Label("app", "x").PodGroupName("lowest").Priority(20).Node("n1").Req(cpus(2)).Obj(),
			st.MakePodGroup().Namespace("long").Name("lowest").UID("lowest").MinCount(1).Priority(0).Obj(), // this priority counts
			pod("low").Priority(1).Node("n1").Req(cpus(2)).Obj(),
			st.MakePodGroup().Namespace("default").Name("high").UID("high").MinCount(1).Priority(10).Obj())})
		w.wantVictim(t, p, want)
	}
}

func (w *World) wantVictim(t *testing.T, p *st.PodWrapper, want string) {
	t.Helper()
	w.Load(binding(t, "default", "{}", ""))
	w.Create(p.Priority(10).Req(cpus(2)).Obj())
	if w.Eventually("a pod is evicted", func() bool { return len(w.evicted()) > 0 }); !w.evicted().Has(want) {
		t.Errorf("%s: want %s evicted, got %v", p.GetName(), want, sets.List(w.evicted()))
	}
	w.stop()
}

// testMemberTerms has a group of victims whose anti-affinity alone keeps a pod off both nodes. The search uses the terms as
// the cache has parsed them: those of the pods themselves are spoilt before it.
func testMemberTerms(t *testing.T, e Engine) {
	gates(t, features.GenericWorkload)
	for _, p := range []*st.PodWrapper{pod("lone"), pod("member").PodGroupName("high")} {
		s := Setting{Run: true, Gang: true, Fit: true, Affinities: true}
		for _, name := range []string{"n1", "n2"} {
			n := node(name, "a", 4)
			n.Labels["host"] = name
			s.Objects = append(s.Objects, n, pod(name).Node(name).PodGroupName("low").PodAntiAffinityExists("shunned", "host", st.PodAntiAffinityWithRequiredReq).Obj())
		}
		s.Objects = append(s.Objects,
			st.MakePodGroup().Namespace("default").Name("low").UID("low").MinCount(1).DisruptionModeAll().Obj(),
			st.MakePodGroup().Namespace("default").Name("high").UID("high").MinCount(1).Priority(10).Obj())
		w := e.NewWorld(t, s)
		w.Load(binding(t, "other", "{}", ""))
		for _, name := range []string{"n1", "n2"} {
			w.Eventually("the cache has "+name, func() bool {
				cached, err := w.Scheduler.Cache.GetPod(pod(name).Obj())
				if err == nil {
					cached.Spec.Affinity.PodAntiAffinity.RequiredDuringSchedulingIgnoredDuringExecution[0].LabelSelector = nil
				}
				return err == nil
			})
		}
		p.PodAntiAffinityExists("unused", "host", st.PodAntiAffinityWithRequiredReq) // or a group's search skips the plugin
		w.Create(p.Priority(10).Label("shunned", "").Obj())
		w.Eventually("both are evicted for "+p.GetName(), func() bool { return w.evicted().HasAll("n1", "n2") })
		w.stop()
	}
}

// testBystanders has a group whose claim is deleted during its search. Three pods are on nodes that are too small for it.
func testBystanders(t *testing.T, e Engine) {
	gates(t, features.GenericWorkload)
	s := Setting{Run: true, Gang: true, Fit: true, Claims: true, Objects: append(boundClaim("default", "data"),
		st.MakePodGroup().Namespace("default").Name("g").UID("g").MinCount(3).Priority(10).Obj())}
	for name, size := range map[string]int{"a": 1, "b": 1, "c": 1, "large": 4} {
		s.Objects = append(s.Objects, node(name, "a", size), pod(name).Node(name).Req(cpus(1)).Obj())
	}
	w := e.NewWorld(t, s)
	w.Load(binding(t, "other", "{}", ""))
	w.Scheduler.Profiles[profile] = afterSimulation{w.Scheduler.Profiles[profile], func() {
		_ = w.Informers.Core().V1().PersistentVolumeClaims().Informer().GetStore().Delete(s.Objects[0])
	}}
	member := func(name string) *st.PodWrapper { return pod(name).PodGroupName("g").Priority(10) }
	w.Create(member("fits-1").Obj(), member("fits-2").Obj(), member("p").Req(cpus(4)).PVC("data").Obj())
	w.Eventually("the search has ended", func() bool { return len(w.evicted()) > 0 || w.Events.has("p: FailedScheduling: ", "stopped fitting") })
	if len(w.evicted()) > 0 {
		t.Errorf("want no victim, got %v", sets.List(w.evicted()))
	}
	if w.Events.has("p: FailedScheduling: ", "not found\npod p stopped fitting") { // it would double with each member that fits
		t.Errorf("want the error once, got %s", w.Events.all())
	}
}

// testLateSearch has a search for a group's victims that takes too long. It evicts nobody, and the next one succeeds.
func testLateSearch(t *testing.T, e Engine) {
	gates(t, features.GenericWorkload)
	const most = 20100 * time.Millisecond
	w := e.NewWorld(t, Setting{Run: true, Gang: true, Fit: true, Objects: []runtime.Object{
		node("n", "a", 1), pod("low").Node("n").Req(cpus(1)).Obj(), st.MakePodGroup().Namespace("default").Name("g").UID("g").MinCount(1).Priority(10).Obj(),
	}})
	w.Load(binding(t, "other", "{}", ""))
	var searches atomic.Int32
	w.Scheduler.Profiles[profile] = afterSimulation{w.Scheduler.Profiles[profile], func() {
		if searches.Add(1) == 1 {
			time.Sleep(most) // only real time ends the deadline
		}
	}}
	p := pod("p").PodGroupName("g").Priority(10).Req(cpus(1)).Obj()
	w.Create(p)
	if w.Bound(p); searches.Load() < 2 || !w.Events.has("p: FailedScheduling: ", "search for the group's victims within "+most.String()) {
		t.Errorf("want the first search ended and the victim left to a second one, got %d searches and %s", searches.Load(), w.Events.all())
	}
}

// testGroupCounts has a policy that counts a group's peers by zone. The search for victims begins without those that it may evict.
func testGroupCounts(t *testing.T, e Engine) {
	gates(t, features.GenericWorkload)
	peer := func(name, node string, priority int32) *st.PodWrapper {
		return pod(name).Label("group", "g").Node(node).Priority(priority)
	}
	for name, c := range map[string]struct {
		placed []runtime.Object
		policy bool // chooses the victims
		victim string
	}{
		"a peer must leave":       {[]runtime.Object{pod("fixed").Node("b1").Priority(20).Req(cpus(4)).Obj()}, false, "peer"},
		"a policy finds that out": {[]runtime.Object{pod("fixed").Node("b1").Priority(20).Req(cpus(4)).Obj()}, true, "peer"},
		"a peer can stay":         {[]runtime.Object{peer("fixed", "b1", 20).Req(cpus(4)).Obj(), pod("filler").Node("a1").Req(cpus(4)).Obj()}, false, "filler"},
	} {
		t.Run(name, func(t *testing.T) {
			pg := st.MakePodGroup().Namespace("default").Name("high").UID("high").MinCount(1).Priority(10).Obj()
			pg.Labels = map[string]string{"do": "preempt"}
			w := e.NewWorld(t, Setting{Run: true, Gang: true, Fit: true, Objects: append(c.placed, node("a1", "a", 4), node("b1", "b", 4), pg, peer("peer", "a1", 5).Obj())})
			w.Load(Policy{Name: "racks", Module: goGuest(t, racks)})
			if c.policy {
				w.Load(placerTwin(t, true).policy)
			}
			p := peer("p", "", 10).PodGroupName("high").Req(cpus(4)).Obj()
			w.Create(p)
			w.Bound(p)
			if got := sets.List(w.evicted()); len(got) != 1 || got[0] != c.victim {
				t.Errorf("want %s evicted, got %v", c.victim, got)
			}
			if n := counter(w, bm.Evictions.WithLabelValues(w.Named("twin"), "evicted")); (n == 1) != c.policy {
				t.Errorf("want it evicted by the policy: %t, got %v evictions", c.policy, n)
			}
		})
	}
}

// testSimulatedSums has a pod reach a policy's gate while a member of another namespace has a node only in a simulation.
// No event tells of a simulation's end.
func testSimulatedSums(t *testing.T, e Engine) {
	gates(t, features.GenericWorkload)
	w := e.NewWorld(t, Setting{Run: true, Gang: true, Objects: objects(node("n1", "a", 64))})
	w.Load(Policy{Name: "yields", Module: goGuest(t, yields)})
	member, state := pod("member").Namespace("other").PodGroupName("never-fits").Obj(), framework.NewCycleState()
	state.SetPodGroupSchedulingCycle(framework.NewCycleState())
	f := w.framework(member)
	if s := f.RunReservePluginsReserve(w.ctx, state, member, "n1"); !s.IsSuccess() {
		t.Fatal(s)
	}
	defer f.RunReservePluginsUnreserve(w.ctx, state, member, "n1")
	p := pod("p").Obj()
	w.Create(p)
	w.Bound(p)
}

// afterSimulation does something just before a group's search puts pods back.
type afterSimulation struct {
	framework.Framework
	do func()
}

func (f afterSimulation) RunPodGroupPostFilterPlugins(ctx context.Context, state *framework.CycleState, group fwk.PodGroupInfo, schedule fwk.PodGroupSchedulingFunc) (*fwk.PodGroupPostFilterResult, *fwk.Status) {
	return f.Framework.RunPodGroupPostFilterPlugins(ctx, state, group, func(ctx context.Context) (*fwk.PodGroupAssignments, *fwk.Status) {
		defer f.do()
		return schedule(ctx)
	})
}

// testUnsettled has the host refuse a policy's victim for a budget. No event tells anybody that the budget has recovered.
func testUnsettled(t *testing.T, e Engine) {
	w := budgetWorld(t, e, false, 0, onNode("db", "n1", 1), onNode("web", "n2", 200))
	w.Load(room(t, "room", "{}", ""), room(t, "end", "{how: unresolvable}", "order: 200"))
	high := vip("high")
	w.Create(high)
	if w.Pending(high); len(w.evicted()) > 0 {
		t.Fatal("want the budget kept")
	}
	w.allowOne()
	w.Bound(high)
}
