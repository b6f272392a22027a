// SPDX-License-Identifier: Apache-2.0

package evictor

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	v1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/kubernetes/pkg/scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/framework/preemption"
	st "k8s.io/kubernetes/pkg/scheduler/testing"
)

// violating are the pods that kube-scheduler's preemption takes for protected.
func violating(pods []*v1.Pod, budgets []*policyv1.PodDisruptionBudget) (names []string) {
	var victims []preemption.Victim
	for _, pod := range pods {
		victims = append(victims, preemption.NewPodVictim(&framework.PodInfo{Pod: pod}, nil, nil))
	}
	found, _ := preemption.FilterVictimsWithPDBViolation(victims, budgets)
	for _, v := range found {
		names = append(names, v.Victim.Pods()[0].GetPod().Name)
	}
	return names
}

// ofApp is a budget for one value of a label, which is repeated.
func ofApp(namespace, value string, times int) *policyv1.PodDisruptionBudget {
	selector := st.MakeLabelSelector().In("app", slices.Repeat([]string{value}, times)).Obj()
	return &policyv1.PodDisruptionBudget{Namespace: namespace, Spec: policyv1.PodDisruptionBudgetSpec{Selector: selector}}
}

func TestQuickLikeScheduler(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	oneOf := func(n int) string { return strings.Repeat(fmt.Sprint(random.IntN(n)), 60) }
	for round := range 500 {
		var pods []*v1.Pod
		var budgets []*policyv1.PodDisruptionBudget
		size := []int{12, 2 * fewChecks}[round%10/9]
		for i := range size {
			pods = append(pods, st.MakePod().Namespace(oneOf(2)).Name(fmt.Sprint(i)).Label("app", oneOf(3)).Obj())
		}
		pods[0].Labels, pods[1].Spec.SchedulingGroup = nil, &v1.PodSchedulingGroup{}
		for range 5 {
			b := ofApp(oneOf(2), oneOf(3), 1+random.IntN(2*shortEntries))
			b.Status.DisruptionsAllowed, b.Status.DisruptedPods = random.Int32N(int32(size/4)), map[string]metav1.Time{fmt.Sprint(random.IntN(12)): {}}
			if random.IntN(4) == 0 {
				b.Spec.Selector.MatchExpressions[0].Operator = metav1.LabelSelectorOpNotIn
			} else if random.IntN(6) == 0 {
				b.Spec.Selector = []*metav1.LabelSelector{nil, {}}[random.IntN(2)]
			}
			budgets = append(budgets, b)
		}
		quick := (&Quick{PerNode: random.IntN(2) == 0}).Budgets(budgets, slices.Values(pods))
		if want, got := violating(pods, budgets), violating(pods, quick); !slices.Equal(got, want) {
			t.Fatalf("want %v protected, got %v", want, got)
		}
		if slices.ContainsFunc(quick, func(b *policyv1.PodDisruptionBudget) bool { return b.Spec.Selector.Size() > shortBytes }) {
			t.Fatalf("want no long selector, got %v", quick)
		}
	}
}

func TestTooLongProtectsOwnPods(t *testing.T) {
	pods := []*v1.Pod{st.MakePod().Namespace("a").Name("a").Label("app", "x").Obj(), st.MakePod().Namespace("b").Name("b").Label("app", "x").Obj()}
	for values, want := range map[int][]string{MaxLongEntries/2 - 1: nil, MaxLongEntries / 2: {"a"}} {
		long := ofApp("a", "y", values)
		if got := violating(pods, (&Quick{PerNode: true}).Budgets([]*policyv1.PodDisruptionBudget{long, long, ofApp("b", "y", 100)}, slices.Values(pods))); !slices.Equal(got, want) {
			t.Errorf("%d values: want %v protected, got %v", values, want, got)
		}
	}
}

// Short budgets stay as they are, unless a search would parse them very often. Then only those stay that the victims could break.
func TestQuickOnlyForVictims(t *testing.T) {
	roomy := ofApp("a", "x", 1)
	roomy.Status.DisruptionsAllowed = fewChecks
	budgets := []*policyv1.PodDisruptionBudget{ofApp("a", "x", 1), roomy, ofApp("a", "y", 1), ofApp("b", "x", MaxLongEntries)}
	for _, c := range []struct {
		pods             int
		perNode, members bool
		left             int
		replaced         bool
	}{
		{1, true, false, 3, false}, {1, false, true, 3, false}, {1, true, true, 1, true},
		{fewChecks, false, false, 1, false}, {fewChecks, true, false, 1, true},
	} {
		pod := st.MakePod().Namespace("a").Label("app", "x")
		if c.members {
			pod.PodGroupName("g")
		}
		got := (&Quick{PerNode: c.perNode}).Budgets(budgets, slices.Values(slices.Repeat([]*v1.Pod{pod.Obj()}, c.pods)))
		if len(got) != c.left || slices.Equal(got, budgets[:c.left]) == c.replaced {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}

// Each budget protects one pod of a gang.
func TestManyBudgetsOfGang(t *testing.T) {
	for _, c := range []struct{ pods, budgets, protected, left int }{
		{512, MaxNodeChecks / 512, MaxNodeChecks / 512, MaxNodeChecks / 512},
		{512, MaxNodeChecks/512 + 1, 512, 1},
		{5000, fewBudgets, fewBudgets, fewBudgets},
		{5000, fewBudgets + 1, 5000, 1},
	} {
		pods := []*v1.Pod{st.MakePod().Namespace("other").Label("app", "0").Obj()}
		var budgets []*policyv1.PodDisruptionBudget
		for i := range c.pods {
			pods = append(pods, st.MakePod().Namespace("a").Name(fmt.Sprint(i)).Label("app", fmt.Sprint(i)).Obj())
		}
		for i := range c.budgets {
			budgets = append(budgets, ofApp("a", fmt.Sprint(i), 1))
		}
		quick := (&Quick{PerNode: true}).Budgets(budgets, slices.Values(pods))
		if got := len(violating(pods, quick)); got != c.protected || len(quick) != c.left {
			t.Errorf("%+v: got %d pods protected by %d budgets", c, got, len(quick))
		}
	}
}

// Each member is compared once in a search, and not for each node. The changed labels would show a second comparison.
func TestMembersComparedOnce(t *testing.T) {
	pods := []*v1.Pod{st.MakePod().Name("member").PodGroupName("g").Label("app", "x").Obj(), st.MakePod().Name("lone").Label("app", "x").Obj()}
	search, budgets := &Quick{PerNode: true}, []*policyv1.PodDisruptionBudget{ofApp("", "x", 100)}
	for _, want := range [][]string{{"member", "lone"}, {"member"}} {
		if got := violating(pods, search.Budgets(budgets, slices.Values(pods))); !slices.Equal(got, want) {
			t.Errorf("want %v protected, got %v", want, got)
		}
		pods[0].Labels["app"], pods[1].Labels["app"] = "y", "y"
	}
}
