// SPDX-License-Identifier: Apache-2.0

package evictor

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	v1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	clienttesting "k8s.io/client-go/testing"
	"k8s.io/client-go/tools/cache"

	"github.com/berth-scheduler/berth/abi"
)

func testBudget(name string, allowed int32, labels map[string]string) *policyv1.PodDisruptionBudget {
	b := &policyv1.PodDisruptionBudget{Namespace: "default", Name: name, ResourceVersion: "1"}
	b.Spec.Selector = &metav1.LabelSelector{MatchLabels: labels}
	b.Status.DisruptionsAllowed = allowed
	return b
}

func TestBudget(t *testing.T) {
	app := map[string]string{"app": "web"}
	victims := func(n int) (list []Victim) {
		for i := range n {
			p := testPod(fmt.Sprint("p", i), "n1", 1)
			p.Labels = app
			list = append(list, Victim{Pod: p, Node: "n1"})
		}
		return list
	}
	now := metav1.Now()
	ending, elsewhere := victims(2), victims(1)
	ending[0].Pod.DeletionTimestamp = &now
	elsewhere[0].Pod.Namespace = "other"
	unselective := testBudget("b", 0, nil)
	unselective.Spec.Selector = nil
	counted := testBudget("b", 0, app)
	counted.Status.DisruptedPods = map[string]metav1.Time{"p0": now}
	for name, c := range map[string]struct {
		budgets []*policyv1.PodDisruptionBudget
		victims []Victim
		want    []string // budgets violated, by victim
	}{
		"allowed":           {[]*policyv1.PodDisruptionBudget{testBudget("b", 2, app)}, victims(2), []string{"", ""}},
		"one too many":      {[]*policyv1.PodDisruptionBudget{testBudget("b", 1, app)}, victims(2), []string{"", "b"}},
		"two budgets":       {[]*policyv1.PodDisruptionBudget{testBudget("a", 2, app), testBudget("b", 1, app)}, victims(2), []string{"", "b"}},
		"another app":       {[]*policyv1.PodDisruptionBudget{testBudget("b", 0, map[string]string{"app": "db"})}, victims(1), []string{""}},
		"an empty selector": {[]*policyv1.PodDisruptionBudget{testBudget("b", 0, nil)}, victims(1), []string{"b"}},
		"no selector":       {[]*policyv1.PodDisruptionBudget{unselective}, victims(1), []string{""}},
		"another namespace": {[]*policyv1.PodDisruptionBudget{testBudget("b", 0, app)}, elsewhere, []string{""}},
		"ending already":    {[]*policyv1.PodDisruptionBudget{testBudget("b", 1, app)}, ending, []string{"", ""}},
		"counted already":   {[]*policyv1.PodDisruptionBudget{counted}, victims(2), []string{"", "b"}},
	} {
		t.Run(name, func(t *testing.T) {
			newStage(t).evictor.Budget(nil, c.budgets, c.victims)
			var got []string
			for _, v := range c.victims {
				if got = append(got, v.Violates); v.Uncounted {
					t.Error("want no victim to wait for a count")
				}
			}
			if diff := cmp.Diff(c.want, got); diff != "" {
				t.Error(diff)
			}
		})
	}
}

// A budget selects the pods that Kubernetes says it does.
func TestBudgetSelectors(t *testing.T) {
	selectors := []*metav1.LabelSelector{nil, {}, {MatchLabels: map[string]string{"app": ""}}}
	for _, r := range []metav1.LabelSelectorRequirement{
		{Key: "app", Operator: metav1.LabelSelectorOpIn, Values: []string{"web", ""}},
		{Key: "app", Operator: metav1.LabelSelectorOpNotIn, Values: []string{"web", ""}},
		{Key: "app", Operator: metav1.LabelSelectorOpExists},
		{Key: "app", Operator: metav1.LabelSelectorOpDoesNotExist},
		{Key: "app", Operator: "Other"},
	} {
		list := []metav1.LabelSelectorRequirement{r}
		selectors = append(selectors, &metav1.LabelSelector{MatchExpressions: list}, &metav1.LabelSelector{MatchExpressions: list, MatchLabels: map[string]string{"tier": "a"}})
	}
	e := newStage(t).evictor
	for _, selector := range selectors {
		parsed, err := metav1.LabelSelectorAsSelector(selector)
		for _, set := range []labels.Set{nil, {"app": ""}, {"app": "web"}, {"app": "db"}, {"tier": "a"}, {"app": "web", "tier": "a"}, {"app": "db", "tier": "b"}} {
			budget, victims := testBudget("b", 0, nil), []Victim{{Pod: testPod("a", "n1", 1)}}
			budget.Spec.Selector, victims[0].Pod.Labels = selector, set
			e.Budget(nil, []*policyv1.PodDisruptionBudget{budget}, victims)
			if want, got := err == nil && parsed.Matches(set), victims[0].Violates != ""; got != want {
				t.Errorf("%v selects %v: want %t, got %t", selector, set, want, got)
			}
		}
	}
}

// Nobody is scheduled while budgets are checked, and a victim's owner makes them as long as may be.
func TestLongBudget(t *testing.T) {
	budget := testBudget("b", 0, nil)
	for i := range 50_000 {
		budget.Spec.Selector.MatchExpressions = append(budget.Spec.Selector.MatchExpressions, metav1.LabelSelectorRequirement{Key: fmt.Sprint("k", i), Operator: metav1.LabelSelectorOpDoesNotExist})
	}
	e, victims := newStage(t).evictor, []Victim{{Pod: testPod("a", "n1", 1)}}
	allocs := testing.AllocsPerRun(5, func() { e.Budget(nil, []*policyv1.PodDisruptionBudget{budget}, victims) })
	if allocs > 1000 || victims[0].Violates != "b" {
		t.Errorf("want the budget violated without parsing it, got %q and %.0f allocations", victims[0].Violates, allocs)
	}
}

// What one preemption takes from a budget the next can't have, although the
// controller hasn't counted it yet; after it has, its word counts.
func TestBudgetSpent(t *testing.T) {
	app := map[string]string{"app": "a"}
	a, b := testPod("a", "n1", 1), testPod("b", "n1", 1)
	b.Labels = app
	budget := testBudget("b", 1, app)
	s := newStage(t, a, b, budget)
	list := []*policyv1.PodDisruptionBudget{budget}
	s.preempt("n1", Victim{Pod: a, Node: "n1"})
	s.until("the preemptor", func() bool { return len(s.activated) == 1 })
	second := []Victim{{Pod: b, Node: "n1"}}
	if s.evictor.Budget(nil, list, second); second[0].Violates != "b" || !second[0].Uncounted {
		t.Errorf("want the budget spent until it is counted, got %q and %t", second[0].Violates, second[0].Uncounted)
	}
	budget = budget.DeepCopy()
	budget.ResourceVersion, second[0].Violates = "2", ""
	if s.evictor.Budget(nil, []*policyv1.PodDisruptionBudget{budget}, second); second[0].Violates != "" {
		t.Errorf("want the controller's word, got %q", second[0].Violates)
	}
}

// The controller can write a count from before an eviction, and tenants can delay its next one.
func TestBudgetLags(t *testing.T) {
	objects := []runtime.Object{testBudget("b", 1, nil)}
	for _, name := range []string{"evicted", "ready", "not-ready"} {
		pod := testPod(name, "n1", 1)
		if objects = append(objects, pod); name != "not-ready" {
			pod.Status.Conditions = []v1.PodCondition{{Type: v1.PodReady, Status: v1.ConditionTrue}}
		}
	}
	for _, informerLags := range []bool{false, true} {
		s := newStage(t, objects...)
		if informerLags {
			s.keep()
		}
		s.preempt("n1", Victim{Pod: objects[1].(*v1.Pod), Node: "n1"})
		s.evictor.wg.Wait()
		s.until("the informer", func() bool { return informerLags || len(s.activated) > 0 })
		if _, err := s.informers.Core().V1().Pods().Informer().GetIndexer().ByIndex(cache.NamespaceIndex, "default"); err != nil {
			t.Errorf("want pods found by their namespace, got %v", err)
		}
		for healthy, want := range map[int32]string{2: "b", 1: ""} {
			budget, next := testBudget("b", 1, nil), []Victim{{Pod: objects[2].(*v1.Pod)}}
			budget.ResourceVersion, budget.Status.CurrentHealthy = "2", healthy
			if s.evictor.Budget(s.informers, []*policyv1.PodDisruptionBudget{budget}, next); next[0].Violates != want {
				t.Errorf("%d counted as healthy: want %q violated, got %q", healthy, want, next[0].Violates)
			}
		}
	}
	restarted, budget, next := newStage(t, objects[2:]...), testBudget("b", 1, nil), []Victim{{Pod: objects[2].(*v1.Pod)}}
	budget.Status.CurrentHealthy = 2
	if restarted.evictor.Budget(restarted.informers, []*policyv1.PodDisruptionBudget{budget}, next); next[0].Violates != "b" {
		t.Errorf("after a restart: want b violated, got %q", next[0].Violates)
	}
}

// Budgets that exceed a namespace's part of the check aren't compared. Other namespaces keep their part.
func TestBudgetBounded(t *testing.T) {
	const victims = 1024 // two aren't counted for the namespace
	const part = MaxComparisons/4/(victims-2) + MaxComparisons/2/victims
	selecting := func(requirements, values int) []*policyv1.PodDisruptionBudget {
		b := testBudget("b", 0, nil)
		r := metav1.LabelSelectorRequirement{Key: "k", Operator: metav1.LabelSelectorOpNotIn, Values: make([]string, values)}
		b.Spec.Selector.MatchExpressions = slices.Repeat([]metav1.LabelSelectorRequirement{r}, requirements)
		return []*policyv1.PodDisruptionBudget{b}
	}
	for name, c := range map[string]struct {
		budgets   []*policyv1.PodDisruptionBudget
		unchecked bool
	}{
		"just fits":         {selecting(part-1, 0), false},
		"many requirements": {selecting(part, 0), true},
		"many values":       {selecting(1, part), true},
		"many budgets":      {slices.Repeat(selecting(0, 0), part+1), true},
	} {
		list := make([]Victim, victims)
		for i := range list {
			list[i].Pod = testPod(fmt.Sprint("p", i), "n1", 1)
		}
		own, ending, other, budget := &list[0], &list[1], &list[2], testBudget("honest", 0, nil)
		ending.Pod.DeletionTimestamp, other.Pod.Namespace, budget.Namespace = &metav1.Time{}, "other", "other"
		newStage(t).evictor.Budget(nil, append(c.budgets, budget), list)
		if own.Unchecked != c.unchecked || (own.Violates == "") != c.unchecked {
			t.Errorf("%s: want unchecked %t, got %t and %q violated", name, c.unchecked, own.Unchecked, own.Violates)
		}
		if ending.Unchecked || other.Unchecked || other.Violates != "honest" {
			t.Errorf("%s: want the others as without these budgets, got %+v and %+v", name, ending.Unchecked, other.Violates)
		}
	}
}

// However many victims one namespace has, and whatever its budgets are, another one keeps its part.
func TestBudgetOfOthers(t *testing.T) {
	list := make([]Victim, abi.MaxVictims)
	for i := range list {
		list[i].Pod = testPod(fmt.Sprint("p", i), "n1", 1)
	}
	honest, budget := &list[0], testBudget("honest", 1, map[string]string{"app": "a"})
	honest.Pod.Namespace, budget.Namespace = "honest", "honest"
	budgets := append(slices.Repeat([]*policyv1.PodDisruptionBudget{budget}, 500), slices.Repeat([]*policyv1.PodDisruptionBudget{testBudget("b", 0, nil)}, 500)...)
	if newStage(t).evictor.Budget(nil, budgets, list); honest.Unchecked || !list[1].Unchecked {
		t.Errorf("want only the namespace with many victims unchecked, got %t for it and %t for the other", list[1].Unchecked, honest.Unchecked)
	}
}

// An eviction that waits in line takes from each version of a budget, and one that failed from none.
func TestBudgetPromised(t *testing.T) {
	a, budget := testPod("a", "n1", 1), testBudget("b", 1, nil)
	s, turn := newStage(t, a, budget), make(chan struct{})
	s.client.PrependReactor("patch", "pods", func(clienttesting.Action) (bool, runtime.Object, error) {
		<-turn
		return true, nil, errors.New("refused")
	})
	violates := func(version string) bool {
		changed, one := budget.DeepCopy(), []Victim{{Pod: testPod("c", "n1", 1)}}
		changed.ResourceVersion = version
		s.evictor.Budget(nil, []*policyv1.PodDisruptionBudget{changed}, one)
		return one[0].Violates != ""
	}
	s.preempt("n1", Victim{Pod: a, Node: "n1"})
	if !violates("1") || !violates("2") {
		t.Error("want the budget spent while the eviction waits")
	}
	close(turn)
	if <-s.recorder.Events; violates("1") {
		t.Error("want nothing spent by an eviction that failed")
	}
}

func TestBudgetShrinks(t *testing.T) {
	for violates, want := range map[string]int{"": 0, "b": 2} {
		a, b := testPod("a", "n1", 1), testPod("b", "n1", 1)
		s := newStage(t, a, b, testBudget("b", 1, nil))
		s.preempt("n1", Victim{Pod: a, Node: "n1"}, Victim{Pod: b, Node: "n1", Violates: violates})
		if s.evictor.wg.Wait(); len(s.deleted()) != want {
			t.Errorf("chosen in violation of %q: want %d pods deleted, got %v", violates, want, s.deleted())
		}
	}
}

// The first deletion changes the budget, while half of the victims wait for their turns.
func TestBudgetShrinksMeanwhile(t *testing.T) {
	for name, c := range map[string]struct {
		left     int32
		violates string
		all      bool
	}{"smaller": {1, "", true}, "used up": {0, "", false}, "violated anyway": {0, "b", true}} {
		objects, victims := []runtime.Object{testBudget("b", 2*calls, nil)}, make([]Victim, 2*calls)
		for i := range victims {
			victims[i] = Victim{Pod: testPod(fmt.Sprint("v", i), "n1", 1), Node: "n1"}
			objects = append(objects, victims[i].Pod)
		}
		victims[0].Violates = c.violates
		s := newStage(t, objects...)
		s.client.PrependReactor("delete", "pods", func(clienttesting.Action) (bool, runtime.Object, error) {
			return true, nil, s.informers.Policy().V1().PodDisruptionBudgets().Informer().GetStore().Update(testBudget("b", c.left, nil))
		})
		s.preempt("n1", victims...)
		s.evictor.wg.Wait()
		if n := len(s.deleted()); n == 0 || c.all && n != len(victims) || !c.all && n > calls {
			t.Errorf("%s: want all deleted %t, got %d of %d", name, c.all, n, len(victims))
		}
	}
}

func TestBudgetShrinksForSeveral(t *testing.T) {
	a, b := testPod("a", "n1", 1), testPod("b", "n1", 1)
	s := newStage(t, a, b, testBudget("b", 1, nil))
	s.evictor.budgets.spend(&Preemption{Handle: s, Victims: []Victim{{Pod: a}}})
	s.preempt("n1", Victim{Pod: b, Node: "n1"})
	if s.evictor.wg.Wait(); len(s.deleted()) != 0 {
		t.Errorf("want the budget left to the other preemption, got %v deleted", s.deleted())
	}
}

// An eviction without a check is no secret, and a smaller one after it can't trust the budgets
// before their controller has counted.
func TestUncheckedEviction(t *testing.T) {
	a, b, budget := testPod("a", "n1", 1), testPod("b", "n1", 1), testBudget("b", 1, nil)
	budget.Spec.Selector.MatchExpressions = []metav1.LabelSelectorRequirement{{Key: "k", Operator: metav1.LabelSelectorOpNotIn, Values: make([]string, MaxComparisons/2)}}
	s, list := newStage(t, a, b), []*policyv1.PodDisruptionBudget{budget}
	if err := s.informers.Policy().V1().PodDisruptionBudgets().Informer().GetStore().Add(budget); err != nil {
		t.Fatal(err)
	}
	unchecked := func() bool {
		one := []Victim{{Pod: testPod("c", "n1", 1)}}
		s.evictor.Budget(nil, list, one)
		if one[0].Uncounted != one[0].Unchecked {
			t.Errorf("want it unchecked only until the controller has counted, got %+v", one[0])
		}
		return one[0].Unchecked
	}
	if unchecked() {
		t.Fatal("want one victim checked")
	}
	two := []Victim{{Pod: a, Node: "n1"}, {Pod: b, Node: "n1"}}
	s.evictor.Budget(nil, list, two)
	s.preempt("n1", two...)
	if event := <-s.recorder.Events; !strings.Contains(event, "possibly in violation of a PodDisruptionBudget") {
		t.Errorf("want the event to say so, got %q", event)
	}
	s.until("the preemptor", func() bool { return len(s.activated) == 1 })
	if !unchecked() {
		t.Error("want the budget unknown after the evictions")
	}
	spent := s.evictor.budgets.spent["default"]
	spent.unchecked = spent.unchecked.Add(-uncountedTime)
	if s.evictor.budgets.spent["default"] = spent; unchecked() {
		t.Error("want the budget checked again later")
	}
}

// A victim in line doesn't remember any number of budgets. Those that it forgets aren't spent a second time.
func TestManyBudgetsOfOneVictim(t *testing.T) {
	s := newStage(t)
	var list []*policyv1.PodDisruptionBudget
	for i := range MaxTakes + 2 {
		b := testBudget(fmt.Sprint(i), 100, map[string]string{})
		if err := s.informers.Policy().V1().PodDisruptionBudgets().Informer().GetStore().Add(b); err != nil {
			t.Fatal(err)
		}
		list = append(list, b)
		p, next := &Preemption{Handle: s, Victims: gangOn("n1", 1, nil)}, gangOn("n2", 1, nil)
		if s.evictor.Budget(nil, list, p.Victims); p.Victims[0].Unchecked != (len(list) > MaxTakes) {
			t.Errorf("%d budgets: want a victim unchecked with over %d, got %t", len(list), MaxTakes, p.Victims[0].Unchecked)
		}
		s.evictor.budgets.spend(p)
		s.evictor.Budget(nil, list[:1], next)
		if kept, want := len(p.Victims[0].takes), len(list) > MaxTakes; kept > MaxTakes || next[0].Unchecked != want {
			t.Errorf("%d budgets: want at most %d kept and unchecked %t, got %d and %t", len(list), MaxTakes, want, kept, next[0].Unchecked)
		}
		s.evictor.budgets.settle(p, p.Victims[0], false)
	}
	if spent := s.evictor.budgets.spent["default"]; spent.unknown != 0 || len(spent.promised) > 0 {
		t.Errorf("want nothing left, got %+v", spent)
	}
}
