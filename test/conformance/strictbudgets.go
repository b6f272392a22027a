// SPDX-License-Identifier: Apache-2.0

package conformance

import (
	"fmt"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	v1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/apimachinery/pkg/util/uuid"

	bm "github.com/berth-scheduler/berth/host/metrics"
)

// testStrictBudgets has pods preempt where disruption budgets are in the way, with
// DefaultPreemption enabled: alone it breaks them, behind examples/strict-budgets it
// doesn't.
func testStrictBudgets(t *testing.T, e Engine) {
	for name, strict := range map[string]bool{"DefaultPreemption alone": false, "with the policy": true} {
		t.Run("nothing allowed, "+name, func(t *testing.T) {
			w := budgetWorld(t, e, strict, 0, onNode("db", "n1", 1), onNode("web", "n2", 50))
			first, second := vip("first"), vip("second")
			w.Create(first)
			if node := w.Bound(first); node != "n2" {
				t.Errorf("want room made where no budget is broken, got %s", node)
			}
			w.Create(second)
			if !strict {
				w.Eventually("the budget is broken", func() bool { return w.evicted().Has("db") })
				return
			}
			w.Pending(second, "strict-budgets", "disruption budgets protect the pods in the way")
			w.wantEvicted("web")
			w.allowOne()
			if node := w.Bound(second); node != "n1" {
				t.Errorf("want room made on n1 once the budget allows it, got %s", node)
			}
		})
		// The controller that counts disruptions is slow: two preemptions see one allowance.
		t.Run("one allowed, "+name, func(t *testing.T) {
			w := budgetWorld(t, e, strict, 1, onNode("db", "n1", 1), onNode("db2", "n2", 2))
			first, second := vip("first"), vip("second")
			w.Create(first)
			if node := w.Bound(first); node != "n1" {
				t.Errorf("want the least important pod evicted, got room on %s", node)
			}
			w.Create(second)
			if !strict {
				w.Eventually("the budget is broken", func() bool { return w.evicted().Has("db2") })
				return
			}
			w.Pending(second, "db2 is protected by PodDisruptionBudget keep")
			w.wantEvicted("db")
			// The controller counts, and later allows another one. A watch that lags shows only the last version,
			// which is the same to the policy. The pod is tried again nevertheless.
			w.allowOne()
			if node := w.Bound(second); node != "n2" {
				t.Errorf("want room made on n2, got %s", node)
			}
		})
	}
}

// testBudgetsOfOthers bounds the fuel that 50 budgets of another namespace add to a search for victims.
func testBudgetsOfOthers(t *testing.T, e Engine) {
	const million = 1_000_000
	for name, c := range map[string]struct {
		terms, pods int
		fields      string
		most        float64 // listing the budgets can take half of a step's fuel
	}{
		"no possible victim":        {terms: 16, fields: "\nlimits: {fuel: {base: 50000000}}", most: 5 * million},
		"the longest selectors":     {terms: 256, pods: 1, fields: "\nlimits: {fuel: {base: 50000000}}", most: 35 * million},
		"a crowd with default fuel": {terms: 10, pods: 1000, most: 40 * million},
	} {
		t.Run(name, func(t *testing.T) {
			all := []runtime.Object{node("n1", "a", 1), node("n2", "a", 1), onNode("peer", "n1", 100), onNode("web", "n2", 1)}
			for i := range 50 {
				b := &policyv1.PodDisruptionBudget{Namespace: "other", Name: fmt.Sprint(i)}
				term := metav1.LabelSelectorRequirement{Key: "k", Operator: metav1.LabelSelectorOpDoesNotExist}
				b.Spec.Selector = &metav1.LabelSelector{MatchExpressions: slices.Repeat([]metav1.LabelSelectorRequirement{term}, c.terms)}
				all = append(all, b)
			}
			for i := range c.pods {
				all = append(all, pod(fmt.Sprint(i)).UID(fmt.Sprintf("%036d", i)).Namespace("other").Node("n1").Priority(0).Obj())
			}
			w := e.NewWorld(t, Setting{Run: true, Fit: true, Objects: all})
			policy, p := strictPolicy(t), vip("vip")
			policy.Fields += c.fields
			name := w.Load(policy)
			if w.Create(p); w.Bound(p) != "n2" {
				t.Error("want room made on n2")
			}
			used := counter(t, bm.Fuel.WithLabelValues(name, label("post_filter")))
			if used == 0 || used > c.most {
				t.Errorf("want at most %.0f units of fuel, got %.0f", c.most, used)
			}
		})
	}
}

// testThousandBudgets has strict-budgets read as many budgets as its policy.yaml says. If one weren't shown, the victim would be protected.
func testThousandBudgets(t *testing.T, e Engine) {
	all := []runtime.Object{node("n1", "a", 1), onNode("web", "n1", 1)}
	for i := range 1000 {
		b := keep("1", 1)
		b.Name, b.UID = fmt.Sprint("deployment-", i), uuid.NewUUID()
		b.Spec.Selector.MatchLabels = map[string]string{"app.kubernetes.io/name": b.Name, "app.kubernetes.io/instance": b.Name}
		all = append(all, b)
	}
	w := e.NewWorld(t, Setting{Run: true, Fit: true, Objects: all})
	w.Load(Policy{Name: "strict-budgets", Module: goGuest(t, strictBudgets), Fields: shippedFor(t, "strict-budgets")})
	p := vip("vip")
	p.Labels = map[string]string{"policy": "strict-budgets"}
	w.Create(p)
	w.Bound(p)
}

// budgetWorld is a scheduler that runs, with full nodes n1 and n2 and a budget for databases.
func budgetWorld(t *testing.T, e Engine, strict bool, allowed int32, pods ...*v1.Pod) *World {
	t.Helper()
	held := append(objects(node("n1", "a", 1), node("n2", "a", 1)), keep("1", allowed))
	for _, p := range pods {
		held = append(held, p)
	}
	w := e.NewWorld(t, Setting{Run: true, Fit: true, Objects: held})
	if strict {
		w.Load(strictPolicy(t))
	}
	return w
}

func strictPolicy(t *testing.T) Policy {
	return Policy{Name: "strict-budgets", Module: goGuest(t, strictBudgets), Fields: "permissions: [{resource: policy/v1/poddisruptionbudgets}, {action: evict}]"}
}

func onNode(name, node string, priority int32) *v1.Pod {
	app := map[bool]string{true: "web", false: "db"}[name == "web"]
	return pod(name).Node(node).Priority(priority).Label("app", app).Req(cpus(1)).Obj()
}

func vip(name string) *v1.Pod { return pod(name).Priority(100).Req(cpus(1)).Obj() }

// keep is the budget.
func keep(version string, allowed int32) *policyv1.PodDisruptionBudget {
	b := &policyv1.PodDisruptionBudget{Namespace: "default", Name: "keep", ResourceVersion: version}
	b.Spec.Selector = &metav1.LabelSelector{MatchLabels: map[string]string{"app": "db"}}
	b.Status.DisruptionsAllowed = allowed
	return b
}

// allowOne writes a new version of the budget.
func (w *World) allowOne() {
	w.Helper()
	if _, err := w.Client.PolicyV1().PodDisruptionBudgets("default").Update(w.ctx, keep("2", 1), metav1.UpdateOptions{}); err != nil {
		w.Fatal(err)
	}
}

func (w *World) wantEvicted(names ...string) {
	w.Helper()
	if diff := cmp.Diff(names, sets.List(w.evicted())); diff != "" {
		w.Errorf("evicted: -want +got\n%s", diff)
	}
}
