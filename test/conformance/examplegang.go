// SPDX-License-Identifier: Apache-2.0

package conformance

import (
	"fmt"
	"strings"
	"testing"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/kubernetes/pkg/features"
)

// exampleGang is examples/gang for some namespaces, with the limits that policies
// have by default.
func exampleGang(t testing.TB, config string) Policy {
	return Policy{Name: "gang", Module: goGuest(t, gangs), Config: config, Fields: "permissions: [{action: evict}]"}
}

// workers are pods of a gang that ask for a core each.
func workers(ns, gang string, size, n int) (pods []*v1.Pod) {
	for i := range n {
		p := jobPod(ns, i).Name(fmt.Sprint(gang, "-", i)).UID(fmt.Sprint(ns, "-", gang, "-", i)).Req(map[v1.ResourceName]string{"cpu": "1"})
		pods = append(pods, p.Label("example.com/gang", gang).Label("example.com/gang-size", fmt.Sprint(size)).Obj())
	}
	return pods
}

// testLargeGang has the example place a gang of more pods than one call may name in
// intents, with a call's usual fuel.
func testLargeGang(t *testing.T, e Engine) {
	largeGang(t, e, 1000, 40)
}

// largeGang has a gang of so many pods placed, of which the last comes late.
func largeGang(t testing.TB, e Engine, size, nodes int) {
	var objs []runtime.Object
	for i := range nodes {
		objs = append(objs, node(fmt.Sprintf("n%04d", i), "a", (size+nodes-1)/nodes+1))
	}
	w := e.NewWorld(t, Setting{Run: true, Fit: true, Sort: true, Objects: objs})
	name := w.Load(exampleGang(t, ""))
	pods := workers("default", "large", size, size)
	w.Create(pods[1:]...)
	w.Eventually("all but one wait", func() bool { return w.waits(pods[1]) && w.waits(pods[size-1]) })
	if n := w.boundTo("default", pods[1].Name); n != "" {
		t.Errorf("want no pod bound before the last one comes, got one on %s", n)
	}
	w.Create(pods[0])
	for _, p := range pods {
		w.Bound(p)
	}
	for _, cause := range []string{"trap", "fuel", "memory", "bad_result"} {
		if n := w.faults(name, "permit", cause); n != 0 {
			t.Errorf("want no fault, got %v of %s", n, cause)
		}
	}
}

// testLargePodGroup has the example place the 1,000 pods of a PodGroup, with the limits that policies have by default.
func testLargePodGroup(t *testing.T, e Engine) {
	const size, nodes = 1000, 40
	gates(t, features.GenericWorkload)
	objs := []runtime.Object{gang("large", size)}
	for i := range nodes {
		objs = append(objs, node(fmt.Sprint("n", i), "a", size/nodes))
	}
	w := e.NewWorld(t, Setting{Run: true, Fit: true, Sort: true, Gang: true, Objects: objs})
	name := w.Load(exampleGang(t, ""))
	pods := make([]*v1.Pod, size)
	for i := range pods {
		pods[i] = jobPod("default", i).PodGroupName("large").Req(cpus(1)).Obj()
	}
	w.Create(pods...)
	for _, p := range pods {
		w.Bound(p)
	}
	if n := w.calls(name, "pre_filter"); n < size {
		t.Errorf("want the policy asked about each pod, got %v calls of pre_filter", n)
	}
	w.faultless(t, name)
}

// testPreemptingGang has a gang evict for half of its pods, on a cluster with more victims than that. If each pod
// compared all nodes, a gang of 1,000 would use up its namespace's time for preemption and not start.
func testPreemptingGang(t *testing.T, e Engine) {
	const size, nodes = 160, 80
	var objs []runtime.Object
	for i := range nodes {
		host := fmt.Sprintf("n%04d", i)
		objs = append(objs, node(host, "a", 3))
		for k := range 2 {
			victim := pod(fmt.Sprint("low-", i, "-", k)).Priority(-2)
			if i%2 == 1 {
				victim = pod(fmt.Sprint("bystander-", i, "-", k)).Priority(-1)
			}
			objs = append(objs, victim.Namespace("batch").Node(host).Req(cpus(1)).Obj())
		}
	}
	w := e.NewWorld(t, Setting{Run: true, Fit: true, Sort: true, Objects: objs})
	name := w.Load(Policy{Name: "gang", Module: goGuest(t, gangs), Fields: shippedFor(t, "gang")})
	pods := workers("default", "large", size, size)
	for _, p := range pods {
		p.Labels["policy"] = "gang"
	}
	w.Create(pods...)
	for _, p := range pods {
		w.Bound(p)
	}
	for victim := range w.evicted() {
		if !strings.HasPrefix(victim, "low-") {
			t.Errorf("want only pods of the lowest priority evicted, got %s", victim)
		}
	}
	if got, most := w.calls(name, "post_filter"), 30.0*size; got > most { // each question is a call. Comparing all nodes takes 70 per pod
		t.Errorf("want at most %v calls of post_filter, got %v", most, got)
	}
}

// testGangsBystander has a pod in no gang that fits no node. Another tenant's gang times out and pauses again and again. The
// example's stored values expire each time, which is no reason to try that pod.
func testGangsBystander(t *testing.T, e Engine) {
	w := e.NewWorld(t, Setting{Run: true, Affinities: true, Objects: objects(node("n1", "a", 8))})
	name := w.Load(exampleGang(t, "{timeoutSeconds: 1, pauseSeconds: 1}"))
	w.Create(pod("bystander").Namespace("other").Label("policy", "gang").NodeSelector(map[string]string{"no": "node"}).Obj())
	w.rejected(1)
	half := workers("tenant", "half", 2, 1)[0]
	half.Labels["policy"] = "gang"
	w.Create(half)
	attemptsAfter := func(tries float64) int {
		w.Eventually("the gang's next try", func() bool { return w.calls(name, "permit") >= tries })
		return w.Events.count("bystander: FailedScheduling")
	}
	before := attemptsAfter(2) // the loading of the policy may have had it tried, too
	if after := attemptsAfter(4); after != before || w.calls(name, "post_filter") == 0 {
		t.Errorf("want the policy asked, and no further attempt of the bystander, got %d", after-before)
	}
}

// testHalfGangs has gangs that never come whole, and a pod with more labels than a
// record holds that waits for another policy's sake: neither keeps another tenant's
// gang from being placed, or tears it apart.
func testHalfGangs(t *testing.T, e Engine) {
	w := e.NewWorld(t, Setting{Run: true, Fit: true, Objects: objects(node("n1", "a", 8), node("n2", "b", 8))})
	w.Load(exampleGang(t, ""), binding(t, "waits", "{permit: wait}", ""))
	large := labelled("large", "waits", 40_000)
	w.Waiting(large)
	var halves []*v1.Pod
	for i := range 5 {
		halves = append(halves, workers("tenant", fmt.Sprint("half-", i), 2, 1)...)
	}
	w.Waiting(halves...)
	whole := workers("victim", "whole", 3, 3)
	w.Waiting(whole[:2]...)
	w.Create(whole[2])
	for _, p := range whole {
		w.Bound(p)
	}
	for _, p := range append(halves, large) {
		if n := w.boundTo(p.Namespace, p.Name); n != "" {
			t.Errorf("want %s left waiting, got it on %s", p.Name, n)
		}
	}
}

// testGhosts has a tenant delete a nominated pod that has a finalizer. It counts for no quota any more, and never gets another attempt.
func testGhosts(t *testing.T, e Engine) {
	batch := pod("batch").Namespace("batch").Node("used").Priority(-1).Req(cpus(1)).Obj() // so that the policy makes room
	free := node("free", "a", 4)
	free.Status.Allocatable[v1.ResourcePods] = resource.MustParse("1") // a deleted pod that has left the queue requests nothing else
	w := e.NewWorld(t, Setting{Run: true, Fit: true, Objects: []runtime.Object{free, node("used", "a", 4), batch}})
	w.Load(exampleGang(t, "{timeoutSeconds: 600}"))
	ghost := pod("ghost").Namespace("tenant").Req(cpus(4)).Label("example.com/gang", "g").Label("example.com/gang-size", "2").Obj()
	w.Create(ghost)
	w.Eventually("it is nominated", func() bool { return w.live(ghost).Status.NominatedNodeName == "free" })
	honest := pod("honest").Namespace("victim").PreemptionPolicy(v1.PreemptNever).Req(cpus(4)).Obj()
	w.Create(honest)
	w.Pending(honest, "Too many pods")

	ghost = w.live(ghost).DeepCopy()
	ghost.Finalizers, ghost.DeletionTimestamp, ghost.ResourceVersion = []string{"example.com/stay"}, new(metav1.Now()), nextVersion()
	if err := w.Client.Tracker().Update(podResource, ghost, ghost.Namespace); err != nil {
		t.Fatal(err)
	}
	w.Bound(honest)
}
