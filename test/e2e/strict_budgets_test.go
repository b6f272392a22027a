// SPDX-License-Identifier: Apache-2.0

package e2e

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/berth-scheduler/berth/test/lab"
)

// Strict-budgets evicts nobody whom a disruption budget protects, and the pod says so.
func TestStrictBudgets(t *testing.T) {
	g := openGallery(t, gallerySetup{Nodes: lab.Nodes("strict", 1, cores("1"))})
	g.classes("strict-low", 10, "strict-high", 1000)
	g.apply(`apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: database, namespace: ` + g.name + `}
spec: {minAvailable: 1, selector: {matchLabels: {name: database}}}
`)
	g.load("strict-budgets", nil)
	g.create(g.pod("database", "1", class("strict-low")))
	g.bound("database")
	g.create(g.pod("batch", "1", class("strict-high")))
	g.says("batch", "strict-budgets: preemption: disruption budgets protect the pods in the way")
	g.delete("database")
	g.bound("batch")
}

// The longest selectors of another namespace don't use up the default fuel of a policy that reads all budgets.
func TestLongBudgetsOfOthers(t *testing.T) {
	g := openGallery(t, gallerySetup{Nodes: lab.Nodes("long-budgets", 1, cores("1"))})
	g.classes("long-budgets", 1000)
	g.placeInOtherNamespace(g.pod("small", "0"))
	key := strings.Repeat(strings.Repeat("a", 60)+".", 4) + "com/" + strings.Repeat("k", 60)
	for i, terms := range []int{196, 256} {
		budget := &policyv1.PodDisruptionBudget{Name: fmt.Sprint("b", i)}
		budget.Spec.Selector = &metav1.LabelSelector{MatchExpressions: slices.Repeat([]metav1.LabelSelectorRequirement{{Key: key, Operator: "DoesNotExist"}}, terms)}
		_, err := cluster.Client.PolicyV1().PodDisruptionBudgets(g.name+"-other").Create(g.ctx, budget, metav1.CreateOptions{})
		g.check(err)
	}
	t.Cleanup(func() {
		g.check(cluster.Client.PolicyV1().PodDisruptionBudgets(g.name+"-other").DeleteCollection(context.Background(), metav1.DeleteOptions{}, metav1.ListOptions{}))
	})
	g.load("strict-budgets", func(spec map[string]any) { delete(spec, "limits") })
	g.create(g.pod("victim", "1"))
	g.bound("victim")
	g.create(g.pod("urgent", "1", class("long-budgets")))
	g.bound("urgent")
	if n := g.metric("berth_faults_total"); n > 0 {
		t.Errorf("want no faults, got %v", n)
	}
}

// A pod of a higher priority takes over the room that another pod has made.
func TestNominationTakenOver(t *testing.T) {
	g := openGallery(t, gallerySetup{Nodes: lab.Nodes("taken-over", 1, cores("1"))})
	api := cluster.Client.CoreV1().Pods(g.name)
	g.classes("taken-first", 10, "taken-second", 1000)
	g.load("strict-budgets", nil)
	g.create(g.pod("victim", "1", lingers))
	g.bound("victim")
	for _, name := range []string{"first", "second"} {
		g.create(g.pod(name, "1", class("taken-"+name)))
		g.until("only "+name+" to be nominated", func() bool {
			l, err := api.List(g.ctx, metav1.ListOptions{FieldSelector: "status.nominatedNodeName!="})
			return err == nil && len(l.Items) == 1 && l.Items[0].Name == name
		})
	}
	g.letGo("victim")
	g.bound("second")
}

// lateVictim opens a gallery in which the binding of the pod "victim" waits behind those of other pods.
func lateVictim(t *testing.T, name string, before int) *gallery {
	g := openGallery(t, gallerySetup{Nodes: lab.Nodes(name, 1, cores("1"), lab.Capacity("pods", "300")), Config: "clientConnection: {qps: 10, burst: 10}"})
	g.classes(name, 1000)
	g.load("strict-budgets", nil)
	for i := range before {
		g.create(g.pod(fmt.Sprint("before-", i), "0"))
	}
	g.create(g.pod("victim", "1"))
	g.until("all pods to have a node", func() bool {
		return g.metric("scheduler_scheduling_algorithm_duration_seconds_count") > float64(before)
	})
	return g
}

// A pod of another namespace doesn't wait for the bindings before its victim's.
func TestVictimBoundLate(t *testing.T) {
	const before = 250
	g := lateVictim(t, "bound-late", before)
	g.placeInOtherNamespace(g.pod("urgent", "1", class("bound-late")))
	if n := g.placed(""); n >= before {
		t.Errorf("want the victim evicted before all other pods are bound, got %d", n)
	}
}

// A pod of the same namespace does, for longer than a choice lasts.
func TestOwnVictimBoundLate(t *testing.T) {
	g := lateVictim(t, "own-late", 150)
	g.create(g.pod("urgent", "1", class("own-late")))
	g.gone("victim")
	g.bound("urgent")
}
