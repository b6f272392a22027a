// SPDX-License-Identifier: Apache-2.0

package simulator

import (
	"fmt"
	"strings"
	"testing"

	v1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/dynamic/fake"
	clientset "k8s.io/client-go/kubernetes/fake"
	"k8s.io/component-base/metrics/testutil"

	"github.com/berth-scheduler/berth/host/metrics"
)

// crowded are nodes of a pool that pods of 10m fill. All but the first on each are in the namespace of the pool's name.
func crowded(pool string, nodes, pods, labels int) (list []runtime.Object) {
	for i := range nodes {
		name := fmt.Sprint(pool, i)
		list = append(list, node(name, "0").Label("pool", pool).Capacity(map[v1.ResourceName]string{"cpu": fmt.Sprint(10*pods, "m"), "pods": "1000"}).Obj())
		for j := range pods {
			p := pod(fmt.Sprintf("%s-%030d", name, j), "10m").Node(name).Priority(1)
			if j > 0 {
				p.Namespace(pool).Priority(0)
			}
			for k := range labels {
				p.Label(fmt.Sprintf("l%03d", k), "")
			}
			list = append(list, p.Obj())
		}
	}
	return list
}

// longBudgets select all pods of a namespace, in many words.
func longBudgets(namespace string, budgets, terms int) (list []runtime.Object) {
	selector := &metav1.LabelSelector{}
	for i := range terms {
		selector.MatchExpressions = append(selector.MatchExpressions, metav1.LabelSelectorRequirement{Key: fmt.Sprintf("x%03d", i), Operator: "DoesNotExist"})
	}
	for i := range budgets {
		list = append(list, &policyv1.PodDisruptionBudget{
			Namespace: namespace, Name: fmt.Sprint(i), Spec: policyv1.PodDisruptionBudgetSpec{Selector: selector},
		})
	}
	return list
}

// The SDK's estimates of fuel hold: its search for victims keeps within the default limits.
func TestPreemptionWithinLimits(t *testing.T) {
	cases := []struct {
		pool                string
		nodes, pods, labels int
		budgets, terms      int
		victims             int
	}{
		{"small-pods", 1, 250, 0, 0, 0, 3},
		{"too-many-pods", 1, 700, 0, 0, 0, 3},
		{"whole-node", 1, 250, 0, 0, 0, 250},
		{"many-nodes", 100, 30, 0, 0, 0, 30},
		{"many-full-nodes", 120, 110, 0, 0, 0, 110},
		{"long-budget", 1, 6, 64, 1, 300, 1},
		{"many-budgets", 1, 250, 64, 10, 10, 1},
		{"many-terms", 1, 250, 0, 1, 50, 1},
	}
	var objects []runtime.Object
	for _, c := range cases {
		objects = append(append(objects, crowded(c.pool, c.nodes, c.pods, c.labels)...), longBudgets(c.pool, c.budgets, c.terms)...)
	}
	cfg, err := ParseConfig([]byte(withSpec(t, "../../examples/strict-budgets", "", "spec: {permissions: [{action: evict}, {resource: policy/v1/poddisruptionbudgets}]}")))
	if err != nil {
		t.Fatal(err)
	}
	client := clientset.NewClientset(objects...)
	client.Resources = []*metav1.APIResourceList{{GroupVersion: "policy/v1", APIResources: []metav1.APIResource{
		{Name: "poddisruptionbudgets", Namespaced: true, Kind: "PodDisruptionBudget", Verbs: []string{"list", "watch"}},
	}}}
	s, err := New(t.Context(), Options{
		Config: cfg, Client: client, Dynamic: fake.NewSimpleDynamicClient(runtime.NewScheme()),
		Host: hostOptions, Now: began, Preempt: true,
	})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	for _, c := range cases {
		t.Run(c.pool, func(t *testing.T) {
			p := pod(c.pool, fmt.Sprint(10*c.victims, "m")).Namespace("for-" + c.pool).Priority(100).NodeSelector(map[string]string{"pool": c.pool})
			d, err := s.Decide(t.Context(), p.Obj())
			if err != nil {
				t.Fatal(err)
			}
			if d.Preemption == nil || len(d.Preemption.Evicts) != c.victims {
				t.Fatalf("want %d victims, got %+v", c.victims, d.Preemption)
			}
			if got := d.Preemption.Evicts[0]; c.budgets > 0 && !strings.HasPrefix(got, "default/") {
				t.Errorf("want the pod without a budget, got %s", got)
			}
		})
	}
}

// A policy that counts pods is shown the pod anew for each possible victim that it counts. For a large pod, that has an end.
func TestLargePodInPreemption(t *testing.T) {
	evil := pod("evil", "10m").Namespace("evil").Priority(1).Label("app", "x")
	for i := range 60_000 {
		evil.Label(fmt.Sprint("l", i), "")
	}
	objects := []runtime.Object{evil.Obj()}
	for i := range 80 {
		name := fmt.Sprint("n", i)
		objects = append(objects, node(name, "300m").Label("kubernetes.io/hostname", name).Obj())
		for j := range 30 {
			objects = append(objects, pod(fmt.Sprint(name, "-", j), "10m").Namespace("evil").Label("app", "x").Node(name).Priority(0).Obj())
		}
	}
	s := of(t, withSpec(t, "./testdata/limit", "", "spec: {failurePolicy: Fail}"), objects...)
	s.preempts = true
	refusals := metrics.Limits.WithLabelValues("limit", metrics.LimitView)
	before, _ := testutil.GetCounterMetricValue(refusals)
	if d, err := s.Decide(t.Context(), evil.Obj()); err != nil || d.Failure != "" {
		t.Fatal(d, err)
	}
	if n, err := testutil.GetCounterMetricValue(refusals); n == before {
		t.Errorf("want the pod refused when its time is over, got no refusal: %v", err)
	}
}

// Each dry run copies the state of every policy, whoever asks for it. Together the copies are larger than a memory.
func TestManyDryRuns(t *testing.T) {
	cfg, err := ParseConfig([]byte(withPolicy(t, "./testdata/asker", "")))
	if err != nil {
		t.Fatal(err)
	}
	client := clientset.NewClientset(node("n", "1").Obj(), pod("there", "1").Node("n").Obj())
	s, err := New(t.Context(), Options{Config: cfg, Client: client, Host: hostOptions, Now: began, Preempt: true})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	d, err := s.Decide(t.Context(), pod("p", "1").Obj())
	if err != nil {
		t.Fatal(err)
	}
	if got := fmt.Sprint(d.Preemption); !strings.Contains(got, "all trials fit") {
		t.Errorf("want all dry runs answered, got %s", got)
	}
}
