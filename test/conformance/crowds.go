// SPDX-License-Identifier: Apache-2.0

package conformance

import (
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	dynamicfake "k8s.io/client-go/dynamic/fake"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host"
)

// crowd is how a tenant has spread pods of the lowest priority over a full cluster.
type crowd struct {
	nodes, pods int
	on          int  // how many of the nodes have these pods
	gang        int  // pods with one label
	owns        bool // the processors: else they are another tenant's
}

var crowds = map[string]crowd{
	"one node":        {nodes: 8, pods: 5000, on: 1, gang: 1},
	"one gang":        {nodes: 1000, pods: abi.MaxVictims, on: 1000, gang: abi.MaxVictims, owns: true},
	"a gang for each": {nodes: 200, pods: 21_600, on: 200, gang: 1},
}

// preemptors are the examples that evict pods, by folder.
var preemptors = map[string]string{
	"cross-node-preemption": crossNode, "gang": gangs, "preemption-toleration": toleration, "quota": quotas, "strict-budgets": strictBudgets,
}

// testCrowds has each example that evicts pods make room, with the limits of its own policy.yaml. Names are as long as
// in a cloud, and the tenant's quota is the last of many.
func testCrowds(t *testing.T, e Engine) {
	for name, c := range crowds {
		t.Run(name, func(t *testing.T) {
			w := e.NewWorld(t, Setting{Fit: true, Options: host.Options{Dynamic: manyQuotas(), Evict: func([]*v1.Pod) {}}})
			c.fill(w)
			for _, folder := range slices.Sorted(maps.Keys(preemptors)) {
				name := w.Load(Policy{Name: folder, Module: goGuest(t, preemptors[folder]), Fields: shippedFor(t, folder)})
				p := workers(folder, folder, 1, 1)[0] // a namespace has limited time for preemption
				p.Labels["policy"], p.Spec.Priority = folder, new(int32(1000))
				p.Spec.Affinity = &v1.Affinity{PodAntiAffinity: &v1.PodAntiAffinity{RequiredDuringSchedulingIgnoredDuringExecution: []v1.PodAffinityTerm{
					{TopologyKey: v1.LabelTopologyZone, LabelSelector: &metav1.LabelSelector{MatchLabels: map[string]string{"a": "b"}}},
				}}}
				w.Publish(p)
				a := w.Filter(p, 0)
				if _, s := a.Preempt(); !strings.Contains(s.Message(), name+": nominated") {
					t.Errorf("%s: want it to nominate a node, got %q and %q", folder, a.PreFilter, s.Message())
				}
			}
		})
	}
}

// testHiddenUsage has a namespace use its whole quota on a node, and crowd the node until no policy sees its pods there.
func testHiddenUsage(t *testing.T, e Engine) {
	w := e.NewWorld(t, Setting{Run: true, Fit: true, Options: host.Options{Dynamic: manyQuotas()}, Objects: func() []runtime.Object {
		objects := []runtime.Object{node("n0", "a", 10), node("n1", "a", 10), pod("work").Namespace("quota").Node("n0").Req(cpus(10)).Obj()}
		for i := range 1500 {
			objects = append(objects, pod(fmt.Sprintf("%0253d", i)).Namespace("quota").Node("n0").Labels(numbered("l", 64)).Obj())
		}
		return objects
	}()})
	name := w.Load(Policy{Name: "quota", Module: goGuest(t, quotas), Fields: shippedFor(t, "quota")})
	more := pod("more").Namespace("quota").Label("policy", "quota").Req(cpus(1)).Obj()
	w.Create(more)
	w.Pending(more, name, "the namespace's minimum is used up")
}

// crowdOwner is the namespace of a crowd.
var crowdOwner = strings.Repeat("z", 63)

func (c crowd) fill(w *World) {
	nodeName := func(i int) string { return fmt.Sprintf("%063d", i) }
	for i := range c.nodes {
		if w.AddNodes(node(nodeName(i), "a", 1)); !c.owns {
			w.AddPods(pod(fmt.Sprint("batch", i)).Namespace("borrower").Node(nodeName(i)).Priority(10).Req(cpus(1)).Obj())
		}
	}
	for i := range c.pods {
		p := pod(fmt.Sprint(i)).UID(fmt.Sprintf("%036d", i)).Namespace(crowdOwner).Node(nodeName(i % c.on)).Priority(0)
		if p.Label("example.com/gang", fmt.Sprintf("%063d", i/c.gang)); c.owns && i < c.nodes {
			p.Req(cpus(1))
		} else if c.on == 1 { // so that quota may take them back
			p.Req(map[v1.ResourceName]string{v1.ResourceCPU: "1m"})
		}
		w.AddPods(p.Obj())
	}
}

// shippedFor is the spec of an example's policy.yaml, for pods with the example's name as a label.
func shippedFor(t *testing.T, folder string) string {
	text, err := os.ReadFile("../../examples/" + folder + "/policy.yaml")
	if err != nil {
		t.Fatal(err)
	}
	_, spec, _ := strings.Cut(string(text), "\nspec:")
	spec = strings.Replace(spec, "schedulerNames: [berth]", "podSelector: {matchLabels: {policy: "+folder+"}}", 1)
	return strings.ReplaceAll(spec, "\n  ", "\n")
}

// manyQuotas are those of the example quota. Only the namespace quota has a minimum.
func manyQuotas() *dynamicfake.FakeDynamicClient {
	least := map[string]string{"quota": "10", "borrower": "0", crowdOwner: "0"}
	for i := range 500 - len(least) { // as its README promises
		least[fmt.Sprint("team-", i)] = "0"
	}
	return withQuotas("cpu", least)
}

// withQuotas holds a quota for each namespace, with its minimum of a resource.
func withQuotas(resource string, least map[string]string) *dynamicfake.FakeDynamicClient {
	var objects []runtime.Object
	for namespace, amount := range least {
		objects = append(objects, &unstructured.Unstructured{Object: map[string]any{
			"apiVersion": "example.com/v1alpha1", "kind": "Quota", "metadata": map[string]any{"namespace": namespace, "name": "q"},
			"spec": map[string]any{"min": map[string]any{resource: amount}},
		}})
	}
	return dynamicfake.NewSimpleDynamicClientWithCustomListKinds(runtime.NewScheme(), map[schema.GroupVersionResource]string{
		{Group: "example.com", Version: "v1alpha1", Resource: "quotas"}:          "QuotaList",
		{Group: "policy", Version: "v1", Resource: "poddisruptionbudgets"}:       "PodDisruptionBudgetList",
		{Group: "scheduling.k8s.io", Version: "v1", Resource: "priorityclasses"}: "PriorityClassList",
	}, objects...)
}
