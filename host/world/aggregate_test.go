// SPDX-License-Identifier: Apache-2.0

package world

import (
	"context"
	"fmt"
	"maps"
	"runtime"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/wait"
	apiwatch "k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/kubernetes/fake"
	clienttesting "k8s.io/client-go/testing"
	"k8s.io/client-go/tools/cache"
	st "k8s.io/kubernetes/pkg/scheduler/testing"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/fuel"
	"github.com/berth-scheduler/berth/host/hosttest"
	"github.com/berth-scheduler/berth/host/view"
)

// Sums follow the pods that have a node, by namespace and by label.
func TestAggregates(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	client := fake.NewClientset(
		st.MakePod().Name("old").Namespace("a").UID("old").Label("team", "x").Node("n1").Req(map[v1.ResourceName]string{"cpu": "1500m", "example.com/gpu": "2"}).Obj(),
		st.MakePod().Name("ended").Namespace("a").UID("ended").Node("n1").Phase(v1.PodSucceeded).Req(map[v1.ResourceName]string{"cpu": "1"}).Obj(),
		st.MakePod().Name("waits").Namespace("a").UID("waits").Req(map[v1.ResourceName]string{"cpu": "1"}).Obj(),
	)
	factory := informers.NewSharedInformerFactory(client, 0)
	w, _ := testWorld(&hosttest.Handle{Factory: factory})
	c := testClient(t, "p", "")
	c.Desc.Aggregates = []string{"namespace", "label/team"}
	read := func(name, value string) readAnswer {
		return readAggregate(&Reading{World: w, Client: c, key: []string{name, value}})
	}
	type tree = map[string]any
	want := func(what, name, value string, want tree) {
		t.Helper()
		var got any
		_ = wait.PollUntilContextTimeout(ctx, time.Millisecond, 10*time.Second, true, func(context.Context) (bool, error) {
			got = read(name, value).tree
			return cmp.Equal(any(want), got), nil
		})
		if diff := cmp.Diff(any(want), got); diff != "" {
			t.Errorf("%s: -want +got\n%s", what, diff)
		}
	}
	if a := read("namespace", "a"); a.code != abi.ReadNotReady {
		t.Errorf("nothing counts yet: want not ready, got %v", a)
	}
	w.Aggregates.use(w, c.Desc.Aggregates)
	w.Aggregates.use(w, []string{"namespace"})
	factory.Start(ctx.Done())
	defer factory.Shutdown()
	defer cancel()
	one := tree{"pods": int64(1), "requests": tree{"cpu": int64(1500), "example.com/gpu": int64(2)}}
	want("first list", "namespace", "a", one)
	want("first list", "label/team", "x", one)
	want("no such value", "label/team", "y", tree{"pods": int64(0), "requests": tree{}})
	if a := read("label/other", "x"); a.code != abi.ReadRefused {
		t.Errorf("not declared: want it refused, got %v", a)
	}

	waits, err := client.CoreV1().Pods("a").Get(ctx, "waits", metav1.GetOptions{})
	if err != nil {
		t.Fatal(err)
	}
	two := tree{"pods": int64(2), "requests": tree{"cpu": int64(2500), "example.com/gpu": int64(2)}}
	w.Aggregates.Assume(waits, "n1", false)
	want("reserved", "namespace", "a", two)
	w.Aggregates.Unassume(waits.UID)
	want("unreserved", "namespace", "a", one)
	w.Aggregates.Assume(waits, "n1", false)
	bound := waits.DeepCopy()
	bound.Spec.NodeName = "n1"
	bound.Labels = map[string]string{"team": "y"}
	if _, err := client.CoreV1().Pods("a").Update(ctx, bound, metav1.UpdateOptions{}); err != nil {
		t.Fatal(err)
	}
	want("bound", "label/team", "y", tree{"pods": int64(1), "requests": tree{"cpu": int64(1000)}})
	w.Aggregates.Unassume(waits.UID) // the answer to the binding was lost
	want("bound all the same", "namespace", "a", two)
	if err := client.CoreV1().Pods("a").Delete(ctx, "old", metav1.DeleteOptions{}); err != nil {
		t.Fatal(err)
	}
	want("deleted", "label/team", "x", tree{"pods": int64(0), "requests": tree{}})
	want("deleted", "namespace", "a", tree{"pods": int64(1), "requests": tree{"cpu": int64(1000)}})

	w.Aggregates.drop(w, c.Desc.Aggregates)
	if a := read("label/team", "y"); a.tree == nil || len(w.Aggregates.tally.sums) != 1 {
		t.Errorf("want what one version still uses kept alone, got %v", w.Aggregates.tally.sums)
	}
	w.Aggregates.drop(w, []string{"namespace"})
	if w.Aggregates.used.Load() || len(w.Aggregates.tally.pods)+len(w.Aggregates.tally.sums) > 0 {
		t.Error("want nothing kept that no version uses")
	}
	w.Aggregates.Assume(waits, "n1", false)
	w.Aggregates.use(w, []string{"label/team"})
	want("used again", "label/team", "y", tree{"pods": int64(1), "requests": tree{"cpu": int64(1000)}})
	w.Aggregates.drop(w, []string{"label/team"})
}

// Pods have got their nodes before any policy counts. The informer's first list has them without a node.
func TestEarlierReservations(t *testing.T) {
	w := &World{}
	w.Open(&quiet{})
	a, pods := &w.Aggregates, map[string]*v1.Pod{}
	for _, name := range []string{"waits", "rejected", "rejected meanwhile", "bound"} {
		pods[name] = st.MakePod().UID(name).Obj()
		a.Assume(pods[name], "n", false)
	}
	a.Unassume("rejected")
	a.Bound("bound")
	a.use(w, []string{"namespace"})
	late := a.reservation("rejected meanwhile")
	a.Unassume("rejected meanwhile")
	a.assume(late)
	for _, pod := range pods {
		a.seen(pod.DeepCopy(), false)
	}
	if got := a.tally.pods; len(got) != 1 || got["waits"].node != "n" {
		t.Errorf("want only the waiting pod counted, got %v", got)
	}
}

// counting is a world that counts pods by namespace, and how a policy reads that.
func counting(t *testing.T) (*World, *Reading) {
	w, _ := testWorld(&hosttest.Handle{Factory: informers.NewSharedInformerFactory(fake.NewClientset(), 0)})
	c := testClient(t, "p", "")
	c.Desc.Aggregates = []string{"namespace"}
	w.Aggregates.use(w, c.Desc.Aggregates)
	w.factory().Start(t.Context().Done())
	w.factory().WaitForCacheSync(t.Context().Done())
	for !w.Aggregates.pods.synced() {
		time.Sleep(time.Millisecond)
	}
	return w, &Reading{World: w, Client: c}
}

// asks is a pod that its author bound to a node by spec.nodeName, whether there is one of the name or not.
func asks(name string, requests v1.ResourceList) *v1.Pod {
	pod := hosttest.PodOn("no-such-node", "evil", name, nil)
	pod.Spec.Containers[0].Resources.Requests = requests
	return pod
}

// Only the cycle and unreserve see the pods that a group's simulation has placed.
func TestSimulatedSums(t *testing.T) {
	w, r := counting(t)
	type tree = map[string]any
	huge := resource.MustParse("7Ei")
	w.Aggregates.Assume(asks("placed", v1.ResourceList{"memory": resource.MustParse("5")}), "n", false)
	for _, name := range []string{"a", "b", "c"} {
		w.Aggregates.Assume(asks(name, v1.ResourceList{"cpu": resource.MustParse("1"), "memory": huge}), "n", true)
	}
	r.key = []string{"namespace", "evil"}
	r.Point = abi.Unreserve
	all := readAggregate(r).tree.(tree)
	if all["pods"] != int64(4) || all["requests"].(tree)["cpu"] != int64(3000) {
		t.Errorf("unreserve: want all pods, got %v", all)
	}
	r.Point, r.Scene = abi.Filter, &Scene{}
	if diff := cmp.Diff(any(all), readAggregate(r).tree); diff != "" {
		t.Errorf("filter: -want +got\n%s", diff)
	}
	r.Point, r.Scene = abi.PreEnqueue, nil
	if diff := cmp.Diff(any(tree{"pods": int64(1), "requests": tree{"memory": int64(5)}}), readAggregate(r).tree); diff != "" {
		t.Errorf("pre_enqueue: -want +got\n%s", diff)
	}
}

// A pod that shrinks counts with what it still has.
func TestSumOfResizedPod(t *testing.T) {
	w, _ := counting(t)
	pod, has := asks("shrinks", nil), v1.ResourceList{"cpu": resource.MustParse("2")}
	pod.Spec.Resources = &v1.ResourceRequirements{Requests: v1.ResourceList{"cpu": resource.MustParse("1m")}}
	pod.Status.Resources, pod.Status.AllocatedResources = &v1.ResourceRequirements{Requests: has}, has
	if got := w.Aggregates.requestsOf(pod, "n")["cpu"]; got != 2000 {
		t.Errorf("want 2000 millicores, got %d", got)
	}
}

// Who asks for more than there can be doesn't seem to have less than nothing.
func TestSumOverflow(t *testing.T) {
	w, r := counting(t)
	for i := range 2 {
		w.Aggregates.seen(asks(fmt.Sprint("evil-", i), v1.ResourceList{"memory": resource.MustParse("4Ei"), "cpu": resource.MustParse("9e15")}), false)
	}
	r.key = []string{"namespace", "evil"}
	requests := readAggregate(r).tree.(map[string]any)["requests"].(map[string]any)
	for _, name := range []string{"memory", "cpu"} {
		if n, _ := requests[name].(int64); n <= 0 {
			t.Errorf("%s of two pods that ask for as much as can be written: want more than 0, got %d", name, n)
		}
	}
}

// Pods that ask for thousands of resources under names of their own don't make a sum long.
func TestSumOfManyNames(t *testing.T) {
	w, r := counting(t)
	const pods, names = 3, 1000
	for i := range pods {
		requests := v1.ResourceList{"cpu": resource.MustParse("1")}
		for j := range names {
			requests[v1.ResourceName(fmt.Sprintf("a.io/%d-%d", i, j))] = resource.MustParse("1")
		}
		w.Aggregates.seen(asks(fmt.Sprint("evil-", i), requests), false)
	}
	w.Aggregates.seen(asks("honest", v1.ResourceList{"cpu": resource.MustParse("2"), "example.com/gpu": resource.MustParse("1")}), false)
	r.key = []string{"namespace", "evil"}
	want := map[string]any{"pods": int64(pods + 1), "requests": map[string]any{"cpu": int64(5000), "example.com/gpu": int64(1)}}
	if diff := cmp.Diff(want, readAggregate(r).tree); diff != "" {
		t.Errorf("-want +got\n%s", diff)
	}
}

// Many pods with a few made-up resources each don't make their namespace's sum too large to read,
// with which it would seem to hold nothing.
func TestSumOfManyPodsWithNames(t *testing.T) {
	w, r := counting(t)
	gpu := v1.ResourceList{"example.com/gpu": resource.MustParse("1")}
	const pods = 100
	for i := range pods {
		requests := v1.ResourceList{"cpu": resource.MustParse("1")}
		for j := range view.MaxPodResources - 1 {
			requests[v1.ResourceName(fmt.Sprintf("a.io/%d-%d", i, j))] = resource.MustParse("1")
		}
		w.Aggregates.seen(asks(fmt.Sprint("evil-", i), requests), false)
	}
	w.Aggregates.seen(asks("trains", gpu), false)
	w.Aggregates.seenOffer(&v1.Node{Status: v1.NodeStatus{Allocatable: gpu}}, false) // after its pod
	r.key, r.purse = []string{"namespace", "evil"}, fuel.NewPurse(1_000_000)         // as in queue_key
	want := map[string]any{"pods": int64(pods + 1), "requests": map[string]any{"cpu": int64(pods * 1000), "example.com/gpu": int64(1)}}
	if diff := cmp.Diff(want, readAggregate(r).tree); diff != "" {
		t.Errorf("-want +got\n%s", diff)
	}
	for i := range pods {
		w.Aggregates.seen(asks(fmt.Sprint("evil-", i), nil), true)
	}
	if s := w.Aggregates.tally.sums["namespace"]["evil"].unoffered; s.peak > view.MaxPodResources {
		t.Errorf("want a small map when the names are gone, got one that had %d", s.peak)
	}
}

// A few names that no node offers are shown. More would make each read of the sum expensive.
func TestSumOfUnofferedNames(t *testing.T) {
	w, r := counting(t)
	r.key = []string{"namespace", "evil"}
	for i, want := range []int{2, 3, 4, 1 + maxUnoffered, 1} {
		w.Aggregates.seen(asks(fmt.Sprint(i), v1.ResourceList{"cpu": resource.MustParse("1"), v1.ResourceName(fmt.Sprint("a.io/", i)): resource.MustParse("1")}), false)
		if got := readAggregate(r).tree.(map[string]any)["requests"].(map[string]any); len(got) != want {
			t.Errorf("%d names: want %d resources, got %v", i+1, want, got)
		}
	}
}

// Made-up resources don't hide those that a DeviceClass provides.
func TestSumOfDevices(t *testing.T) {
	w, r := counting(t)
	w.Handle.(*hosttest.Handle).DRA, r.key = hosttest.GPUClass{}, []string{"namespace", "evil"}
	for i := range maxUnoffered + 1 {
		w.Aggregates.seen(asks(fmt.Sprint(i), v1.ResourceList{v1.ResourceName(fmt.Sprint("a.io/", i)): resource.MustParse("1")}), false)
	}
	w.Aggregates.seen(asks("trains", v1.ResourceList{"example.com/gpu": resource.MustParse("8")}), false)
	if diff := cmp.Diff(map[string]any{"example.com/gpu": int64(8)}, readAggregate(r).tree.(map[string]any)["requests"]); diff != "" {
		t.Errorf("-want +got\n%s", diff)
	}
}

// Made-up resources don't hide what a pod takes of its node.
func TestRequestsAmongMadeUpOnes(t *testing.T) {
	handle := &hosttest.Handle{Factory: informers.NewSharedInformerFactory(fake.NewClientset(), 0)}
	requests := map[v1.ResourceName]string{"example.com/gpu": "8"}
	if err := handle.Factory.Core().V1().Nodes().Informer().GetStore().Add(st.MakeNode().Name("n").Capacity(requests).Obj()); err != nil {
		t.Fatal(err)
	}
	for i := range view.MaxPodResources {
		requests[v1.ResourceName(fmt.Sprint("example.com/", i))] = "1"
	}
	w, _ := testWorld(handle)
	w.Aggregates.device = func(resource string) bool { return resource == "example.com/0" }
	if got := w.Aggregates.requestsOf(st.MakePod().Req(requests).Obj(), "n"); len(got) != 2 || got["example.com/gpu"] != 8 || got["example.com/0"] != 1 {
		t.Errorf("want 8 GPUs and the device, got %v", got)
	}
}

// A policy without aggregates doesn't wait for those of others.
func TestNoAggregatesNoLock(t *testing.T) {
	w, _ := testWorld(&hosttest.Handle{})
	c := testClient(t, "p", "")
	w.Aggregates.changing.Lock()
	defer w.Aggregates.changing.Unlock()
	done := make(chan struct{})
	go func() {
		defer close(done)
		w.Count(t.Context(), c)
		w.Uncount(c)
	}()
	select {
	case <-done:
	case <-time.After(10 * time.Second):
		t.Fatal("want no lock taken, got a wait")
	}
}

// After a gap in its watch, an informer has only an update for a pod that was replaced by another of its name.
func TestSumOfReplacedPod(t *testing.T) {
	old := st.MakePod().Name("db-0").Namespace("a").UID("old").Label("team", "x").Node("n1").Obj()
	client := fake.NewClientset(old)
	events := apiwatch.NewFake()
	client.PrependWatchReactor("pods", clienttesting.DefaultWatchReactor(events, nil))
	w, _ := testWorld(&hosttest.Handle{Factory: informers.NewSharedInformerFactory(client, 0)})
	c := testClient(t, "p", "")
	c.Desc.Aggregates = []string{"label/team"}
	w.Aggregates.use(w, c.Desc.Aggregates)
	w.factory().Start(t.Context().Done())
	pods := func(team string) any {
		sum, _ := readAggregate(&Reading{World: w, Client: c, key: []string{"label/team", team}}).tree.(map[string]any)
		return sum["pods"]
	}
	events.Modify(st.MakePod().Name("db-0").Namespace("a").UID("new").Label("team", "y").Node("n1").Obj())
	if err := wait.PollUntilContextTimeout(t.Context(), time.Millisecond, time.Minute, true, func(context.Context) (bool, error) { return pods("y") == int64(1), nil }); err != nil {
		t.Fatal(err)
	}
	if got := pods("x"); got != int64(0) {
		t.Errorf("pods of the team that had the old one: want 0, got %v", got)
	}
}

// New sums and counts are filled a few pods at a time. Pods and nodes that change meanwhile count once.
func TestCountedWhileChanging(t *testing.T) {
	const pods = 200 * countedAtOnce
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1)) // so that both goroutines take turns, also on a busy machine
	w, _ := testWorld(&hosttest.Handle{})
	a, byZone := &w.Aggregates, abi.PodCount{Label: "app", By: "zone"}
	a.use(w, []string{"namespace"})
	a.useCounts(w, []abi.PodCount{{Label: "other", By: "zone"}})
	move := func(zone int) { a.seenNode(st.MakeNode().Name("n").Label("zone", fmt.Sprint(zone)).Obj(), false) }
	put := func(i int) {
		a.put(counted{pod: st.MakePod().Namespace("a").UID(fmt.Sprint(i)).Label("app", "x").Obj(), node: "n"})
	}
	move(0)
	for i := range pods {
		put(i)
	}
	var done atomic.Bool
	go func() {
		a.use(w, []string{"label/app"})
		a.useCounts(w, []abi.PodCount{byZone})
		done.Store(true)
	}()
	partial, zone := 0, 0
	for i := 0; !done.Load(); i++ {
		put(i % pods)
		a.remove(types.UID(fmt.Sprint((i + pods/2) % pods)))
		put((i + pods/2) % pods)
		a.mu.RLock()
		s, counted := a.tally.sums["label/app"]["x"], a.tally.domains.pods[byZone][podKind{"a", "x"}].all()["0"]
		if s != nil && s.pods > pods/4 && s.pods < pods {
			partial++
		}
		a.mu.RUnlock()
		if counted > 0 && zone == 0 {
			zone = 1
			move(zone)
		}
		runtime.Gosched()
	}
	sum, counts := a.tally.sums["label/app"]["x"].pods, a.tally.domains.pods[byZone][podKind{"a", "x"}].all()
	if partial == 0 || sum != pods || !maps.Equal(counts, map[string]int{fmt.Sprint(zone): pods}) {
		t.Errorf("want the lock in between, and %d pods in zone %d, got it %d times, a sum of %d and %v", pods, zone, partial, sum, counts)
	}
}

// The first count knows on which nodes the pods of earlier sums are.
func TestFirstCountAfterSums(t *testing.T) {
	w, _ := testWorld(&hosttest.Handle{})
	a, byZone := &w.Aggregates, abi.PodCount{Label: "app", By: "zone"}
	a.use(w, []string{"namespace"})
	a.put(counted{pod: st.MakePod().Namespace("a").UID("p").Label("app", "x").Obj(), node: "n"})
	a.useCounts(w, []abi.PodCount{byZone})
	a.seenNode(st.MakeNode().Name("n").Label("zone", "z").Obj(), false)
	if got := a.tally.domains.pods[byZone][podKind{"a", "x"}].all(); got["z"] != 1 {
		t.Errorf("want one pod in zone z, got %v", got)
	}
}

// neverSynced is a handler of an informer whose first list doesn't end.
type neverSynced struct {
	cache.ResourceEventHandlerRegistration
}

func (neverSynced) HasSynced() bool { return false }

// However many policies wait for a slow list of pods, they hold the loaders for one firstCount.
func TestFirstCountShared(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var a aggregates
		begun := time.Now()
		a.pods.began.Store(&begun)
		a.pods.handler.Store(new(cache.ResourceEventHandlerRegistration(neverSynced{})))
		for range 3 {
			a.wait(t.Context())
		}
		if took := time.Since(begun); took != firstCount {
			t.Errorf("want %v, got %v", firstCount, took)
		}
	})
}
