// SPDX-License-Identifier: Apache-2.0

package world

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/kubernetes/fake"
	"k8s.io/client-go/tools/cache"
	st "k8s.io/kubernetes/pkg/scheduler/testing"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/hosttest"
	"github.com/berth-scheduler/berth/host/intern"
	"github.com/berth-scheduler/berth/host/view"
)

// Counts by domain follow pods and the labels of nodes.
func TestPodCounts(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	of := func(name, namespace, node string) *v1.Pod {
		return st.MakePod().Name(name).UID(name).Namespace(namespace).Label("team", "x").Node(node).Obj()
	}
	client := fake.NewClientset(
		st.MakeNode().Name("n1").Label("rack", "r1").Obj(), st.MakeNode().Name("n2").Label("rack", "r2").Obj(), st.MakeNode().Name("n3").Obj(),
		of("a", "a", "n1"), of("b", "a", "n2"), of("c", "b", "n2"), of("d", "a", "n3"),
	)
	factory := informers.NewSharedInformerFactory(client, 0)
	w, _ := testWorld(&hosttest.Handle{Factory: factory})
	own, all := abi.PodCount{Label: "team", By: "rack"}, abi.PodCount{Cluster: true, Label: "team", By: "rack"}
	if _, ok := w.Aggregates.countFor(of("new", "a", ""), own); ok {
		t.Error("nothing counts yet: want no count")
	}
	w.Aggregates.useCounts(w, []abi.PodCount{own, all})
	w.Aggregates.useCounts(w, []abi.PodCount{own})
	factory.Start(ctx.Done())
	defer factory.Shutdown()
	defer cancel()
	want := func(what string, c abi.PodCount, domains int, pods map[string]int) {
		t.Helper()
		expected := view.PodCount{Domains: domains, Pods: pods}
		var got view.PodCount
		_ = wait.PollUntilContextTimeout(ctx, time.Millisecond, 10*time.Second, true, func(context.Context) (bool, error) {
			got, _ = w.Aggregates.countFor(of("new", "a", ""), c)
			return cmp.Equal(expected, got), nil
		})
		if diff := cmp.Diff(expected, got); diff != "" {
			t.Errorf("%s: -want +got\n%s", what, diff)
		}
	}
	want("first list", own, 2, map[string]int{"r1": 1, "r2": 1})
	want("first list", all, 2, map[string]int{"r1": 1, "r2": 2})

	scene := &Scene{World: w, Pod: of("e", "a", "")}
	inRack := func() int {
		counts, err := scene.PodCounts([]abi.PodCount{own})
		if err != nil {
			t.Fatal(err)
		}
		return counts[0].Pods["r1"]
	}
	before := inRack()
	w.Aggregates.Assume(scene.Pod, "n1", false)
	want("reserved", own, 2, map[string]int{"r1": 2, "r2": 1})
	if got := inRack(); got != before {
		t.Errorf("want the count of the cycle's start, got %d", got)
	}
	if scene.MoveOn(); inRack() != before+1 || scene.counts != nil {
		t.Errorf("a pod that waits: want the current count and none kept, got %d and %v", inRack(), scene.counts)
	}
	w.Aggregates.Unassume("e")
	want("unreserved", own, 2, map[string]int{"r1": 1, "r2": 1})

	n3 := st.MakeNode().Name("n3").Label("rack", "r3").Obj()
	if _, err := client.CoreV1().Nodes().Update(ctx, n3, metav1.UpdateOptions{}); err != nil {
		t.Fatal(err)
	}
	want("a node gets its label", own, 3, map[string]int{"r1": 1, "r2": 1, "r3": 1})
	if err := client.CoreV1().Nodes().Delete(ctx, "n2", metav1.DeleteOptions{}); err != nil {
		t.Fatal(err)
	}
	want("a node is gone before its pods", all, 2, map[string]int{"r1": 1, "r3": 1})
	if err := client.CoreV1().Pods("a").Delete(ctx, "d", metav1.DeleteOptions{}); err != nil {
		t.Fatal(err)
	}
	want("a pod is gone", own, 2, map[string]int{"r1": 1})

	byZone := abi.PodCount{Label: "team", By: "zone"}
	w.Aggregates.useCounts(w, []abi.PodCount{byZone})
	w.Aggregates.dropCounts(w, []abi.PodCount{own, all, byZone})
	if _, kept := w.Aggregates.tally.domains.values["zone"]; kept {
		t.Error("want the domains forgotten that nobody counts by")
	}
	want("one version still counts", own, 2, map[string]int{"r1": 1})
	w.Aggregates.dropCounts(w, []abi.PodCount{own})
	if w.Aggregates.used.Load() || len(w.Aggregates.tally.pods) > 0 || w.Aggregates.tally.domains.users != nil {
		t.Error("want nothing kept that no version uses")
	}
}

func TestSpread(t *testing.T) {
	var s spread
	want, random := map[string]int{}, rand.New(rand.NewPCG(1, 2))
	for range 10_000 {
		domain, n := []string{"", "a", "b"}[random.IntN(3)], 1
		if want[domain] > random.IntN(2) {
			n = -1
		}
		if want[domain] += n; want[domain] == 0 {
			delete(want, domain)
		}
		if s = s.add(domain, n); !maps.Equal(s.all(), want) {
			t.Fatalf("want %v, got %v", want, s.all())
		}
	}
}

// A module can count by a label that differs for each pod, such as the pod's name in a StatefulSet.
func TestCountsOfManyKinds(t *testing.T) {
	const pods, most = 20_000, 150
	w, _ := testWorld(&hosttest.Handle{})
	a := &w.Aggregates
	a.useCounts(w, []abi.PodCount{{Label: "none", By: "zone"}})
	a.seenNode(st.MakeNode().Name("n").Label("zone", "z").Obj(), false)
	for i := range pods {
		a.put(counted{pod: st.MakePod().Namespace("a").UID(fmt.Sprint(i)).Label("name", fmt.Sprint(i)).Obj(), node: "n"})
	}
	byName, before := abi.PodCount{Label: "name", By: "zone"}, hosttest.LiveHeap()
	a.useCounts(w, []abi.PodCount{byName})
	each := (hosttest.LiveHeap() - before) / pods
	if kinds := len(a.tally.domains.pods[byName]); each > most || kinds != pods {
		t.Errorf("want %d kinds of at most %d bytes, got %d of %d", pods, most, kinds, each)
	}
	t.Log(each, "bytes per pod")
}

// Kinds that were in many domains keep no room for them.
func TestSpreadShrinks(t *testing.T) {
	const domains, most = 1000, 10 << 10 // by chance, one in 1,000 kinds keeps its 50 KiB
	kinds, before := make([]spread, 100), hosttest.LiveHeap()
	for k := range kinds {
		for i := range domains {
			kinds[k] = kinds[k].add(fmt.Sprint(i), 1)
		}
		for i := 2; i < domains; i++ {
			kinds[k] = kinds[k].add(fmt.Sprint(i), -1)
		}
	}
	if each := int(hosttest.LiveHeap()-before) / len(kinds); each > most || len(kinds[0].all()) != 2 {
		t.Errorf("want at most %d bytes per kind and two domains, got %d and %v", most, each, kinds[0].all())
	}
}

// BenchmarkPodCount is what a count costs an attempt: a team of 5,000 pods in 100 racks
// of 50 nodes, beside as many pods of other teams.
func BenchmarkPodCount(b *testing.B) {
	a := &aggregates{tally: newTally()}
	t, d := &a.tally, &a.tally.domains
	c := abi.PodCount{Label: "team", By: "rack"}
	d.users, d.pods = map[abi.PodCount]int{c: 1}, map[abi.PodCount]map[podKind]spread{c: {}}
	d.nodes, d.values, d.on = map[string]*v1.Node{}, map[string]map[string]int{"rack": {}}, map[string]map[types.UID]bool{}
	for i := range 5000 {
		name := fmt.Sprint("n", i)
		a.seenNode(st.MakeNode().Name(name).Label("rack", fmt.Sprint("r", i/50)).Obj(), false)
		for j, team := range []string{"x", "other"} {
			pod := st.MakePod().Namespace("a").UID(fmt.Sprint(i, "/", j)).Label("team", team).Obj()
			t.countAll(counted{pod: pod, node: name}, 1)
		}
	}
	pod := st.MakePod().Namespace("a").Label("team", "x").Obj()
	encoder := view.NewEncoder(intern.New(1<<20, 1<<16), []string{"pod.counts/" + c.String()})
	b.Run("a pod's record", func(b *testing.B) {
		b.ReportAllocs()
		var record []byte
		for b.Loop() {
			n := view.PodCount{Domains: len(d.values["rack"]), Pods: d.pods[c][podKind{"a", "x"}].all()}
			record, _ = encoder.Pod(record[:0], pod, n)
		}
		b.ReportMetric(float64(len(record)), "bytes")
	})
	b.Run("a pod comes and goes", func(b *testing.B) {
		p := counted{pod: pod, node: "n7"}
		for b.Loop() {
			t.countAll(p, 1)
			t.countAll(p, -1)
		}
	})
}

// stopping is an informer that waits for its handlers before it takes or drops one.
type stopping struct {
	cache.SharedIndexInformer
	last     any
	handlers []cache.ResourceEventHandler
}

func (s *stopping) AddEventHandler(h cache.ResourceEventHandler) (cache.ResourceEventHandlerRegistration, error) {
	s.handlers = append(s.handlers, h)
	h.OnAdd(s.last, false)
	return nil, nil
}

func (s *stopping) RemoveEventHandler(cache.ResourceEventHandlerRegistration) error {
	s.handlers[0].OnAdd(s.last, false)
	s.handlers = s.handlers[1:]
	return nil
}

// A version may come or go while the scheduler stops.
func TestCountsWhileStopping(t *testing.T) {
	factory := informers.NewSharedInformerFactory(fake.NewClientset(), 0)
	for _, obj := range []runtime.Object{st.MakePod().Node("n").Obj(), st.MakeNode().Name("n").Obj()} {
		informer := cache.NewSharedIndexInformer(nil, obj, 0, nil)
		factory.InformerFor(obj, func(kubernetes.Interface, time.Duration) cache.SharedIndexInformer {
			return &stopping{SharedIndexInformer: informer, last: obj}
		})
	}
	w, _ := testWorld(&hosttest.Handle{Factory: factory})
	done := make(chan struct{})
	go func() {
		defer close(done)
		counts := []abi.PodCount{{Label: "team", By: "rack"}}
		w.Aggregates.useCounts(w, counts)
		w.Aggregates.dropCounts(w, counts)
	}()
	select {
	case <-done:
	case <-time.After(time.Minute):
		t.Fatal("want the handlers free to end, got a deadlock")
	}
	if n := len(w.Aggregates.tally.pods); n > 0 {
		t.Errorf("want no pod kept, got %d", n)
	}
}

// The requests of a group's pod are summed once, however often preemption assumes it.
func TestAssumedOnce(t *testing.T) {
	a, pod := &aggregates{tally: newTally(), offered: func(string) v1.ResourceList { return nil }}, st.MakePod().PodGroupName("g").Req(map[v1.ResourceName]string{"cpu": "1"}).Obj()
	a.used.Store(true)
	on := func(node string) int64 {
		a.Assume(pod, node, false)
		defer a.Unassume(pod.UID)
		return a.tally.pods[pod.UID].requests["cpu"]
	}
	on("n1")
	pod.Spec.Containers = nil // which only another sum would show
	if same, other := on("n1"), on("n2"); same != 1000 || other != 0 {
		t.Errorf("want another sum only for another node, got %d and %d", same, other)
	}
}

// Moves take room for each domain, however many pods have moved. A clone's moves are its own.
func TestMoves(t *testing.T) {
	declared := []abi.PodCount{{Label: "app", By: "rack"}, {Label: "app", By: "rack", Cluster: true}}
	before := []view.PodCount{{Domains: 2, Pods: map[string]int{"a": 1}}, {Domains: 2, Pods: map[string]int{"a": 1001}}}
	pod, other := st.MakePod().Namespace("own").Label("app", "x").Obj(), st.MakePod().Namespace("other").Label("app", "x").Obj()
	a, b := st.MakeNode().Label("rack", "a").Obj(), st.MakeNode().Label("rack", "b").Obj()
	var moves Moves
	for range 1000 {
		moves = moves.Add(declared, pod, other, a, -1)
	}
	clone := moves.Clone().Add(declared, pod, pod, a, -1).Add(declared, pod, pod, b, 1)
	const want = "[map[] map[a:-1000]] [{2 map[a:1]} {2 map[a:1]}] [{2 map[b:1]} {2 map[b:1]}] [{2 map[a:1]} {2 map[a:1001]}]"
	if got := fmt.Sprint(moves, moves.Applied(before), clone.Applied(before), before); got != want {
		t.Errorf("want %s, got %s", want, got)
	}
}
