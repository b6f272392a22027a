// SPDX-License-Identifier: Apache-2.0

package host

import (
	"fmt"
	"strings"
	"testing"

	v1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/informers"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/apis/scheduling"
	internalcache "k8s.io/kubernetes/pkg/scheduler/backend/cache"
	"k8s.io/kubernetes/pkg/scheduler/framework"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/evictor"
	"github.com/berth-scheduler/berth/host/guest"
	"github.com/berth-scheduler/berth/host/hosttest"
	"github.com/berth-scheduler/berth/host/world"
)

type noFactory struct{ fwk.Handle }

func (noFactory) SharedInformerFactory() informers.SharedInformerFactory { return nil }

// Whom a policy may evict, and whom it may reclaim: each victim once, no more
// than fit an answer, and never what runs the cluster.
func TestVictims(t *testing.T) {
	var pods []*v1.Pod
	add := func(name string, priority int32) {
		p := hosttest.Pod(name)
		p.Spec.NodeName, p.Spec.Priority = "n0", &priority
		pods = append(pods, p)
	}
	add("low", 1)
	add("equal", 10)
	add("high", 1000)
	add("another tenant's", 10)
	pods[len(pods)-1].Namespace = "other"
	add("system", scheduling.SystemCriticalPriority)
	for i := range abi.MaxVictims + 1 {
		add(fmt.Sprint("many", i), 0)
	}
	nodes := internalcache.NewSnapshot(pods, []*v1.Node{{Name: "n0"}}).NodeInfos()
	intent := func(kind, node string, uids ...string) guest.Intent {
		var list []any
		for _, uid := range uids {
			list = append(list, map[string]any{"node": node, "uid": uid})
		}
		return guest.Intent{Kind: kind, Value: hosttest.Value(t, map[string]any{"pods": list})}
	}
	many := make([]string, abi.MaxVictims+1)
	for i := range many {
		many[i] = fmt.Sprint("many", i)
	}
	h, _, _ := testHost()
	for name, c := range map[string]struct {
		intents  []guest.Intent
		priority int32
		want     int    // victims
		refusal  string // part of it
		err      string
	}{
		"nobody":                   {priority: 10},
		"one":                      {[]guest.Intent{intent(abi.IntentEvict, "n0", "low")}, 10, 1, "", ""},
		"one, three times":         {[]guest.Intent{intent(abi.IntentEvict, "n0", "low", "low"), intent(abi.IntentEvict, "n0", "low")}, 10, 1, "", ""},
		"an equal":                 {[]guest.Intent{intent(abi.IntentEvict, "n0", "equal")}, 10, 0, "want a priority below 10, got 10", ""},
		"another tenant's":         {[]guest.Intent{intent(abi.IntentEvict, "n0", "another tenant's")}, 10, 0, "evict: a pod of another namespace: want a priority below 10", ""},
		"an equal, reclaimed":      {[]guest.Intent{intent(abi.IntentReclaim, "n0", "equal")}, 10, 1, "", ""},
		"a higher, reclaimed":      {[]guest.Intent{intent(abi.IntentReclaim, "n0", "high")}, 10, 1, "", ""},
		"of the system":            {[]guest.Intent{intent(abi.IntentEvict, "n0", "system")}, 10, 0, "want a priority below 10, got 2000000000", ""},
		"of the system, reclaimed": {[]guest.Intent{intent(abi.IntentReclaim, "n0", "system")}, 10, 0, "want a priority below 10, got 2000000000", ""},
		"by who is more":           {[]guest.Intent{intent(abi.IntentEvict, "n0", "system")}, scheduling.SystemCriticalPriority + 1000, 1, "", ""},
		"itself":                   {[]guest.Intent{intent(abi.IntentEvict, "n0", "preemptor")}, 10, 0, "", `want a pod that is on node "n0", got UID "preemptor"`},
		"nowhere":                  {[]guest.Intent{intent(abi.IntentEvict, "n1", "low")}, 10, 0, "", `want a pod that is on node "n1", got UID "low"`},
		"one good, one unknown":    {[]guest.Intent{intent(abi.IntentEvict, "n0", "low", "none")}, 10, 0, "", `got UID "none"`},
		"too many":                 {[]guest.Intent{intent(abi.IntentEvict, "n0", many...)}, 10, 0, "", "want at most 4096 pods, got more"},
		"another kind":             {[]guest.Intent{{Kind: abi.IntentActivate}}, 10, 0, "", ""},
	} {
		t.Run(name, func(t *testing.T) {
			p := &evictor.Preemption{Pods: []*v1.Pod{hosttest.Pod("preemptor")}, Priority: c.priority}
			list, r, err := victimsOf(h.evictor, noFactory{}, nodes, c.intents, p)
			refusal := r.why
			if len(list) != c.want || !strings.Contains(refusal, c.refusal) || (refusal == "") != (c.refusal == "") {
				t.Errorf("want %d victims and the refusal %q, got %d, %q", c.want, c.refusal, len(list), refusal)
			}
			if (err == nil) != (c.err == "") || err != nil && !strings.Contains(err.Error(), c.err) {
				t.Errorf("want the error %q, got %v", c.err, err)
			}
			if want := strings.HasSuffix(name, "reclaimed"); p.Reclaims != want {
				t.Errorf("want a loan taken back: %t, got %t", want, p.Reclaims)
			}
		})
	}
}

// A pod waits for a victim that is only known by its condition, unless it has turned to other borrowers since.
func TestEarlierVictim(t *testing.T) {
	for reclaims, want := range map[bool]int{false: 1, true: 0} {
		h, b, _ := testHost()
		pod, victim := hosttest.Pod("preemptor"), hosttest.Pod("victim")
		pod.Status.NominatedNodeName, victim.Spec.NodeName, victim.DeletionTimestamp = "n1", "n0", new(metav1.Now())
		victim.Status.Conditions = []v1.PodCondition{{
			Type: v1.DisruptionTarget, Status: v1.ConditionTrue, Reason: v1.PodReasonPreemptionByScheduler, Message: "for " + string(pod.UID),
		}}
		h.evictor.Close() // it only takes notes then
		h.evictor.Start(&evictor.Preemption{Handle: noFactory{}, Pods: []*v1.Pod{pod}, Reclaims: reclaims})
		nodes := internalcache.NewSnapshot([]*v1.Pod{victim}, []*v1.Node{{Name: "n0"}}).NodeInfos()
		q := &postFilter{Berth: b, pod: pod, nodes: nodes}
		if got := q.remaining(framework.NewNodeToStatus(nil, fwk.NewStatus(fwk.Unschedulable))); got != want {
			t.Errorf("reclaims %t: want %d victims to wait for, got %d", reclaims, want, got)
		}
	}
}

// Budgets that are too long to check protect like one that allows nothing: only if the policy respects budgets.
func TestUncheckedVictims(t *testing.T) {
	victim := hosttest.Pod("victim")
	victim.Spec.NodeName = "n0"
	nodes := internalcache.NewSnapshot([]*v1.Pod{victim}, []*v1.Node{{Name: "n0"}}).NodeInfos()
	budget := &policyv1.PodDisruptionBudget{Namespace: victim.Namespace, Name: "b"}
	budget.Spec.Selector = &metav1.LabelSelector{MatchExpressions: []metav1.LabelSelectorRequirement{
		{Key: "k", Operator: metav1.LabelSelectorOpIn, Values: make([]string, evictor.MaxComparisons)},
	}}
	handle := knowing()
	if err := handle.Factory.Policy().V1().PodDisruptionBudgets().Informer().GetStore().Add(budget); err != nil {
		t.Fatal(err)
	}
	h, _, _ := testHost()
	evict := func(mode string) ([]evictor.Victim, string, error) {
		value := hosttest.Value(t, map[string]any{"pdb": mode, "pods": []any{map[string]any{"node": "n0", "uid": string(victim.UID)}}})
		list, r, err := victimsOf(h.evictor, handle, nodes, []guest.Intent{{Kind: abi.IntentEvict, Value: value}}, &evictor.Preemption{Priority: 1})
		return list, r.why, err
	}
	if list, refusal, err := evict(respectBudgets); len(list) != 0 || !strings.Contains(refusal, "too long PodDisruptionBudgets to check") {
		t.Errorf("Respect: want a refusal that says why, got %d victims, %q, %v", len(list), refusal, err)
	}
	if list, refusal, err := evict(violateBudgets); len(list) != 1 || !list[0].Unchecked {
		t.Errorf("Violate: want the victim, marked unchecked, got %d victims, %q, %v", len(list), refusal, err)
	}
}

// nominating has pods nominated to every node, and counts how often it was asked.
type nominating struct {
	fwk.Handle
	asked int
}

func (h *nominating) NominatedPodsForNode(string) []fwk.PodInfo {
	h.asked++
	list := make([]fwk.PodInfo, 2*abi.MaxNominated)
	for i := range list {
		pod, priority := hosttest.Pod(fmt.Sprint("p", i)), int32(i)
		if pod.Spec.Priority = &priority; i == 0 {
			pod.Namespace = "least"
		}
		list[i], _ = framework.NewPodInfo(pod)
	}
	return list
}

// A policy is shown the most important pods, and the queue is asked once a cycle.
func TestNominated(t *testing.T) {
	handle, seen := &nominating{}, world.Nominations{}
	for range 3 {
		list := seen.Of(handle, "n1", "")
		first, _ := list[0].(map[string]any)
		if len(list) != abi.MaxNominated || first["priority"] != 2*abi.MaxNominated-1 || handle.asked != 1 {
			t.Fatalf("want %d pods from the most important on, from one question, got %d from %v on, asked %d times", abi.MaxNominated, len(list), first, handle.asked)
		}
		if least, none := seen.Of(handle, "n1", "least"), seen.Of(handle, "n1", "none"); len(least) != 1 || len(none) != 0 {
			t.Fatalf("want a namespace's pod whatever others have, and nothing else, got %v and %v", least, none)
		}
	}
}

func TestPermissionFor(t *testing.T) {
	c := &world.Client{}
	c.Rules.Store(hosttest.Policy(t, "p", "permissions: [{action: evict}]"))
	for action, want := range map[string]bool{abi.IntentEvict: true, abi.IntentReclaim: false} {
		if err := permissionFor(c, []guest.Intent{{Kind: abi.IntentEvent}, {Kind: action}})(); (err == nil) != want {
			t.Errorf("%s: want it permitted %t, got %v", action, want, err)
		}
	}
	for name, turnOff := range map[string]func(*world.Client){"suspended": func(c *world.Client) { c.Suspended.Store(true) }, "deleted": (*world.Client).Orphan} {
		c := &world.Client{}
		permitted := permissionFor(c, []guest.Intent{{Kind: abi.IntentEvict}})
		before := permitted()
		if turnOff(c); before != nil || permitted() == nil {
			t.Errorf("%s: want evictions to end with it, got %v before and %v after", name, before, permitted())
		}
	}
}
