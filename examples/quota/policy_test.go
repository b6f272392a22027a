// SPDX-License-Identifier: Apache-2.0

package main

import (
	"math"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/berth-scheduler/berth/guest-sdk/berthtest"
)

func newHost(t *testing.T, specs map[string]map[string]any) *berthtest.Host {
	t.Helper()
	return hostOf(t, newElastic(), specs)
}

func hostOf(t *testing.T, p *elastic, specs map[string]map[string]any) *berthtest.Host {
	t.Helper()
	h := berthtest.New(t, &policy, p, nil)
	for namespace, spec := range specs {
		h.SetObject(quotas, namespace, "quota", map[string]any{"metadata": map[string]any{"namespace": namespace, "name": "quota"}, "spec": spec})
	}
	return h
}

func spec(least, most string) map[string]any {
	s := map[string]any{}
	if least != "" {
		s["min"] = map[string]any{"cpu": least}
	}
	if most != "" {
		s["max"] = map[string]any{"cpu": most}
	}
	return s
}

// pod wants a core.
func pod(namespace, name string) *berthtest.PodBuilder {
	return berthtest.Pod(namespace, name).Request("cpu", 1000)
}

// pods are n pods of a namespace.
func pods(namespace string, n int) []*berthtest.PodBuilder {
	var list []*berthtest.PodBuilder
	for i := range n {
		list = append(list, pod(namespace, string(rune('a'+i))))
	}
	return list
}

func node(name string, groups ...[]*berthtest.PodBuilder) *berthtest.NodeBuilder {
	return berthtest.Node(name).Allocatable("cpu", 4000).Allocatable("pods", 100).Pod(slices.Concat(groups...)...)
}

func TestPreFilter(t *testing.T) {
	const (
		used = "unschedulable: the namespace's quota is used up"
		loan = "unschedulable: the namespace's minimum is used up, and no other leaves anything to borrow"
	)
	both := map[string]map[string]any{"red": spec("2", "3"), "blue": spec("2", "")}
	tests := []struct {
		name  string
		specs map[string]map[string]any
		nodes []*berthtest.NodeBuilder
		want  string
	}{
		{"within the minimum", both, []*berthtest.NodeBuilder{node("n", pods("red", 1))}, "success"},
		{"borrows", both, []*berthtest.NodeBuilder{node("n", pods("red", 1)), node("m", pods("red", 1))}, "success"},
		{"nothing to borrow", both, []*berthtest.NodeBuilder{node("n", pods("red", 2)), node("m", pods("blue", 2))}, loan},
		{"half of it", both, []*berthtest.NodeBuilder{node("n", pods("red", 2)), node("m", pods("blue", 1))}, "success"},
		{"maximum", both, []*berthtest.NodeBuilder{node("n", pods("red", 3))}, used},
		{"others have no quota", map[string]map[string]any{"red": spec("1", "")}, []*berthtest.NodeBuilder{node("n", pods("red", 1), pods("blue", 1))}, loan},
		{"huge minimums", map[string]map[string]any{"red": spec("0", ""), "blue": spec("9E", ""), "green": spec("2", "")}, []*berthtest.NodeBuilder{node("n")}, "success"},
		{"no quota", map[string]map[string]any{"blue": spec("1", "1")}, []*berthtest.NodeBuilder{node("n", pods("red", 4))}, "skip"},
		{"fractions", map[string]map[string]any{"red": spec("1500m", "")}, []*berthtest.NodeBuilder{node("n", pods("red", 1))}, loan},
		{"another resource", map[string]map[string]any{"red": {"max": map[string]any{"memory": "1Gi"}}}, []*berthtest.NodeBuilder{node("n", pods("red", 9))}, "success"},
		{"unreadable", map[string]map[string]any{"red": spec("much", "")}, nil, "unschedulable_and_unresolvable: the namespace's quota is too large or has an invalid amount"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			h := newHost(t, test.specs)
			if got := h.Cycle(pod("red", "new")).PreFilter(test.nodes...).Verdict.String(); got != test.want {
				t.Errorf("want %q, got %q", test.want, got)
			}
		})
	}
}

// A namespace whose quotas take so much room that they aren't shown gets nothing. Others do.
func TestQuotaNotShown(t *testing.T) {
	h := newHost(t, map[string]map[string]any{"blue": spec("2", "")})
	h.SetObject(quotas, "red", "", map[string]any{"metadata": map[string]any{"namespace": "red"}, "incomplete": true})
	for namespace, want := range map[string]berthtest.Code{"red": berthtest.UnschedulableAndUnresolvable, "blue": berthtest.Success} {
		if got := h.Cycle(pod(namespace, "new")).PreFilter(node("n")).Code; got != want {
			t.Errorf("%s: want %v, got %v", namespace, want, got)
		}
	}
}

// What preemption tries out counts, and leaves the cycle's own state alone.
func TestAddRemove(t *testing.T) {
	h := newHost(t, map[string]map[string]any{"red": spec("1", "2")})
	n := node("n", pods("red", 2))
	c := h.Cycle(pod("red", "new"))
	c.PreFilter(n)
	tried := c.Clone()
	tried.RemovePod(pod("red", "a"), n)
	tried.RemovePod(pod("red", "b"), n)
	if got := tried.Filter(n)[0].Code; got != berthtest.Success {
		t.Errorf("without two pods: want it to fit, got %v", got)
	}
	tried.AddPod(pod("red", "b"), n)
	if got := tried.Filter(n)[0].Reason; got != "the namespace's minimum is used up, and no other leaves anything to borrow" {
		t.Errorf("with one back: want nothing to borrow, got %q", got)
	}
	if got := c.Filter(n)[0].Reason; got != "the namespace's quota is used up" {
		t.Errorf("want the cycle's own state as it was, got %q", got)
	}
}

func TestPostFilter(t *testing.T) {
	specs := map[string]map[string]any{"red": spec("2", ""), "blue": spec("2", "")}
	high := func(list []*berthtest.PodBuilder) []*berthtest.PodBuilder {
		for _, p := range list {
			p.Priority(100)
		}
		return list
	}
	tests := []struct {
		name    string
		pod     *berthtest.PodBuilder
		node    *berthtest.NodeBuilder
		victims int
		any     bool
	}{
		{"takes back a loan", pod("red", "new"), node("n", pods("red", 1), high(pods("blue", 3))), 1, true},
		{"leaves others their minimum", pod("red", "new"), node("n", pods("red", 1), high(pods("blue", 2)), pods("green", 1)), 0, false},
		{"takes back only what it requests", berthtest.Pod("red", "new").Request("memory", 1), node("n").Allocatable("memory", 1).Pod(pod("blue", "a").Request("cpu", 3000).Request("memory", 1)), 0, false},
		{"borrower evicts its own", pod("red", "new").Priority(1), node("n", pods("red", 2), high(pods("blue", 2))), 1, false},
		{"borrower evicts no others", pod("red", "new").Priority(1), node("n", high(pods("red", 3)), pods("green", 1)), 0, false},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			h := newHost(t, specs)
			h.SetNodes(test.node)
			c := h.Cycle(test.pod)
			c.PreFilter(test.node)
			got := c.PostFilter(berthtest.Fits(test.pod), test.node)
			if len(got.Victims) != test.victims || got.AnyPriority != test.any {
				t.Errorf("want %d victims, of any priority %t, got %v, %t (%v)", test.victims, test.any, got.Victims, got.AnyPriority, got.Verdict)
			}
		})
	}
}

// Of several quotas in a namespace the first by name counts.
func TestTwoQuotas(t *testing.T) {
	h := newHost(t, nil)
	for name, most := range map[string]string{"b": "9", "a": "1"} {
		h.SetObject(quotas, "red", name, map[string]any{"metadata": map[string]any{"namespace": "red", "name": name}, "spec": map[string]any{"min": map[string]any{"cpu": "9"}, "max": map[string]any{"cpu": most}}})
	}
	if diff := cmp.Diff("unschedulable: the namespace's quota is used up", h.Cycle(pod("red", "new")).PreFilter(node("n", pods("red", 1))).Verdict.String()); diff != "" {
		t.Error(diff)
	}
}

// A quota that is too large stops only its own namespace.
func TestLargeQuota(t *testing.T) {
	many := map[string]any{}
	for i := range 100 {
		many[strconv.Itoa(i)] = "1"
	}
	for name, most := range map[string]map[string]any{"many keys": many, "long key": {strings.Repeat("x", 5000): "1"}} {
		h := newHost(t, map[string]map[string]any{"red": {"max": most}, "blue": spec("2", "")})
		for namespace, want := range map[string]berthtest.Code{"red": berthtest.UnschedulableAndUnresolvable, "blue": berthtest.Success} {
			if got := h.Cycle(pod(namespace, "new")).PreFilter(node("n")).Code; got != want {
				t.Errorf("%s, %s: want %v, got %v", name, namespace, want, got)
			}
		}
	}
}

// Ten nodes are compared, and the same loan can be taken back on each.
func TestManyChoices(t *testing.T) {
	var nodes []*berthtest.NodeBuilder
	for i := range 20 { // each is better than those before
		name := strconv.Itoa(i)
		nodes = append(nodes, node(name).Allocatable("cpu", 1000).Pod(pod("blue", name).Priority(int32(-i))))
	}
	owner := pod("red", "new")
	c := newHost(t, map[string]map[string]any{"red": spec("1", ""), "blue": spec("19", "")}).Cycle(owner)
	c.PreFilter(nodes...)
	if got := c.PostFilter(berthtest.Fits(owner), nodes...); got.Node != "9" {
		t.Errorf("want node 9, got %q (%v)", got.Node, got.Verdict)
	}
}

// Pods that name their node pass no check. They don't use up what others may borrow.
func TestPodsThatNameTheirNode(t *testing.T) {
	huge := pod("evil", "huge").Request("cpu", 1<<60)
	for most, n := range map[string]*berthtest.NodeBuilder{"": node("n").Pod(huge), "2": node("n", pods("evil", 20))} {
		h := newHost(t, map[string]map[string]any{"red": spec("0", ""), "blue": spec("2", ""), "evil": spec("1", most)})
		for namespace, want := range map[string]berthtest.Code{"red": berthtest.Success, "evil": berthtest.Unschedulable} {
			if got := h.Cycle(pod(namespace, "new")).PreFilter(n).Code; got != want {
				t.Errorf("max %q, %s: want %v, got %v", most, namespace, want, got)
			}
		}
	}
}

// Evicting a pod that is larger than its node leaves no more to borrow.
func TestRemoveHugePod(t *testing.T) {
	huge := pod("evil", "huge").Request("cpu", 1<<60)
	n := node("n").Pod(huge)
	c := newHost(t, map[string]map[string]any{"red": spec("0", ""), "evil": spec("0", "")}).Cycle(pod("red", "new"))
	c.PreFilter(n)
	c.RemovePod(huge, n)
	if got := c.Filter(n)[0].Code; got != berthtest.Unschedulable {
		t.Errorf("want nothing to borrow, got %v", got)
	}
}

// A namespace takes nothing back of a resource that its own quota doesn't name.
func TestNothingLent(t *testing.T) {
	h := newHost(t, map[string]map[string]any{"evil": spec("1", ""), "blue": {"min": map[string]any{"memory": "1"}}})
	n := node("n").Allocatable("memory", 2).Pod(berthtest.Pod("blue", "a").Priority(100).Request("memory", 2))
	taker := pod("evil", "new").Request("memory", 2)
	c := h.Cycle(taker)
	c.PreFilter(n)
	if got := c.PostFilter(berthtest.Fits(taker), n); len(got.Victims) > 0 {
		t.Errorf("want nobody evicted, got %v", got.Victims)
	}
}

// Requests that overflow don't bring a namespace back within its minimum, where it may evict others.
func TestOverflow(t *testing.T) {
	for _, request := range []int64{1 << 62, -1 << 40} {
		n := node("n", pods("evil", 2)).Pod(pod("evil", "x").Request("cpu", request), pod("evil", "y").Request("cpu", request))
		h := newHost(t, map[string]map[string]any{"evil": spec("1", "2"), "blue": spec("2", "")})
		if got := h.Cycle(pod("evil", "new")).PreFilter(n).Code; got != berthtest.Unschedulable {
			t.Errorf("%d: want the quota used up, got %v", request, got)
		}
	}
}

// Such a request closes a node for others. It gets none, and loses one that its pod has named.
func TestOverflowingLoan(t *testing.T) {
	h := newHost(t, map[string]map[string]any{"evil": spec("1", "2"), "blue": spec("2", "")})
	huge, taker := pod("evil", "huge").Request("cpu", -1<<63), pod("blue", "new")
	if got := h.Cycle(huge).PreFilter(node("n")); got.Code != berthtest.UnschedulableAndUnresolvable {
		t.Errorf("want the pod rejected, got %v", got)
	}
	n, c := node("n").Pod(huge), h.Cycle(taker)
	c.PreFilter(n)
	if got := c.PostFilter(berthtest.Fits(taker), n); len(got.Victims) != 1 {
		t.Errorf("want the pod evicted, got %+v", got)
	}
}

// A pod that is shown in part may lack requests that its node doesn't list. The scheduler's sum has them.
func TestIncompletePodCounts(t *testing.T) {
	const gpu = "example.com/gpu"
	most := map[string]any{gpu: "2"}
	h, cut := newHost(t, map[string]map[string]any{"evil": {"min": most, "max": most}}), pod("evil", "cut")
	for i := range 65 {
		cut.Label(strconv.Itoa(i), "")
	}
	h.SetAggregate(byNamespace, "evil", 1, map[string]int64{gpu: 2})
	for listed, want := range map[int64]berthtest.Code{0: berthtest.Unschedulable, 8: berthtest.Success} {
		if got := h.Cycle(pod("evil", "new").Request(gpu, 1)).PreFilter(node("n").Allocatable(gpu, listed).Pod(cut)); got.Code != want {
			t.Errorf("the node lists %d GPUs: want %v, got %v", listed, want, got)
		}
	}
}

// A loan is taken back once, whether its pod is seen terminating already or not. A minimum is claimed once.
func TestLoanTakenOnce(t *testing.T) {
	for _, test := range []struct {
		evil, blue string // minimums
		seen       bool
	}{{"10", "9", false}, {"10", "9", true}, {"1", "0", false}} {
		h, seen := newHost(t, map[string]map[string]any{"evil": spec(test.evil, ""), "blue": spec(test.blue, "")}), test.seen
		blue, evicted := pods("blue", 10), 0
		for i := range blue { // each pod of evil fits one node only
			var nodes []*berthtest.NodeBuilder
			for j, p := range blue {
				nodes = append(nodes, node(strconv.Itoa(j)).Allocatable("cpu", 1000).Pod(p))
			}
			taker := pod("evil", strconv.Itoa(i))
			c := h.Cycle(taker)
			c.PreFilter(nodes...)
			victims := c.PostFilter(berthtest.Fits(taker), nodes[i]).Victims
			c.End()
			if len(victims) > 0 {
				h.SetNominated(strconv.Itoa(i), taker)
				h.SetVictims(strconv.Itoa(i), blue[i])
			}
			if evicted += len(victims); seen && len(victims) > 0 {
				blue[i].Deleted(time.Unix(1, 0))
			}
		}
		if evicted != 1 {
			t.Errorf("%+v: want one pod evicted, got %d", test, evicted)
		}
	}
}

// While a loan is being taken back, only that victim can be chosen again. If its eviction is dropped, any pod can.
func TestLoanStaysTaken(t *testing.T) {
	blue := pods("blue", 2)
	n, m := node("n", blue[:1]).Allocatable("cpu", 1000), node("m", blue[1:]).Allocatable("cpu", 1000)
	for name, test := range map[string]struct {
		evicted []*berthtest.PodBuilder
		nodes   []*berthtest.NodeBuilder
		victims int
	}{
		"the same pod": {blue[:1], []*berthtest.NodeBuilder{n, m}, 1},
		"another pod":  {blue[:1], []*berthtest.NodeBuilder{m, n}, 0},
		"dropped":      {nil, []*berthtest.NodeBuilder{m, n}, 1},
	} {
		h := newHost(t, map[string]map[string]any{"evil": spec("10", ""), "blue": spec("1", "")})
		h.SetVictims("n", test.evicted...)
		if got := preempt(h, pod("evil", "second"), test.nodes...).Victims; len(got) != test.victims {
			t.Errorf("%s: want %d victims, got %v", name, test.victims, got)
		}
	}
}

// A second pod doesn't count on a victim whose eviction has failed. The two pods would keep each other waiting for it.
func TestVictimThatStays(t *testing.T) {
	h, blue := newHost(t, map[string]map[string]any{"red": spec("10", ""), "blue": spec("1", "")}), pods("blue", 2)
	h.SetVictims("n", blue[0])
	h.SetFailedEvictions(blue[0])
	n, m := node("n", blue[:1]).Allocatable("cpu", 1000), node("m", blue[1:]).Allocatable("cpu", 1000)
	if got := preempt(h, pod("red", "second"), n, m).Victims; len(got) > 0 {
		t.Errorf("want no victim while the eviction is tried again, got %v", got)
	}
}

// A pod that fits a node's free resources evicts no borrowers, whatever else keeps it from the node.
func TestTakesOnlyWhatItLacks(t *testing.T) {
	h := newHost(t, map[string]map[string]any{"evil": spec("1", "1"), "blue": spec("0", "")})
	for _, cpu := range []int64{64_000, 20_000} { // the second node lacks one core, not twenty
		n := node("n", pods("blue", 20)).Allocatable("cpu", cpu)
		c := h.Cycle(pod("evil", "new"))
		c.PreFilter(n)
		alone := berthtest.Fits(berthtest.Pod("evil", "new").Request("cpu", cpu)) // as with an anti-affinity to all pods
		if got := c.PostFilter(alone, n); len(got.Victims) > 0 {
			t.Errorf("%d millicores: want nobody evicted, got %d pods", cpu, len(got.Victims))
		}
		c.End()
	}
}

// A second pod can take something back on a node where the victim of the first is still there.
func TestTwoClaimsOnANode(t *testing.T) {
	h, blue := newHost(t, map[string]map[string]any{"red": spec("2", ""), "blue": spec("0", "")}), pods("blue", 4)
	for i, name := range []string{"first", "second"} {
		n := node("n", blue)
		c := h.Cycle(pod("red", name))
		c.PreFilter(n)
		withNominated := berthtest.Fits(berthtest.Pod("red", name).Request("cpu", int64(i+1)*1000))
		if got := c.PostFilter(withNominated, n); len(got.Victims) != i+1 {
			t.Errorf("%s: want %d victims, got %v", name, i+1, got.Victims)
		}
		h.SetNominated("n", pod("red", name))
		h.SetVictims("n", blue[3])
		c.End()
	}
}

// A namespace that borrows memory keeps the cores of its minimum.
func TestOtherResourceLent(t *testing.T) {
	h := newHost(t, map[string]map[string]any{
		"evil": {"min": map[string]any{"cpu": "4", "memory": "1Gi"}},
		"blue": {"min": map[string]any{"cpu": "100"}, "max": map[string]any{"memory": "100Gi"}},
	})
	blue := pods("blue", 4)
	for _, p := range blue {
		p.Priority(1000).Request("memory", 1<<20)
	}
	n := node("n", blue).Allocatable("memory", 64<<30)
	taker := berthtest.Pod("evil", "new").Request("cpu", 4000).Request("memory", 1)
	c := h.Cycle(taker)
	c.PreFilter(n)
	if got := c.PostFilter(berthtest.Fits(taker), n); len(got.Victims) > 0 {
		t.Errorf("want nobody evicted, got %d pods", len(got.Victims))
	}
}

func minimums(cpu, memory string) map[string]any {
	return map[string]any{"min": map[string]any{"cpu": cpu, "memory": memory}}
}

// The least important pod has a core of its minimum and a byte of a loan. It may not be evicted for its core, but others may.
func TestTinyLoan(t *testing.T) {
	h := newHost(t, map[string]map[string]any{"evil": minimums("2", "0"), "blue": minimums("0", "0"), "red": minimums("4", "1000")})
	tiny, blue := []*berthtest.PodBuilder{pod("evil", "x").Request("memory", 1).Priority(math.MinInt32)}, pods("blue", 3)
	for i, priority := range []int32{1, 1, 1000} {
		blue[i].Priority(priority).Request("memory", 500)
	}
	for _, n := range []*berthtest.NodeBuilder{node("n", tiny, blue), node("n", blue, tiny)} {
		got := preempt(h, pod("red", "new").Request("cpu", 2000).Request("memory", 500), n.Allocatable("memory", 1501))
		if want := []string{"uid-blue-a", "uid-blue-b"}; !slices.Equal(want, slices.Sorted(slices.Values(got.Victims))) {
			t.Errorf("want the victims %v, got %v (%v)", want, got.Victims, got.Verdict)
		}
	}
}

// The least important pod borrows only its place among the node's pods. Any other victim frees such a place, too.
func TestLoanOfOnePod(t *testing.T) {
	spec := func(cpu, pods string) map[string]any {
		return map[string]any{"min": map[string]any{"cpu": cpu, "pods": pods}}
	}
	h, blue := newHost(t, map[string]map[string]any{"evil": spec("1", "1"), "blue": spec("0", "100"), "red": spec("3", "100")}), pods("blue", 3)
	for _, p := range blue {
		p.Priority(1)
	}
	n := node("n", blue).Pod(pod("evil", "x"), berthtest.Pod("evil", "empty")).Allocatable("pods", 5)
	if got := preempt(h, pod("red", "new").Request("cpu", 2000), n); len(got.Victims) != 2 || slices.Contains(got.Victims, "uid-evil-x") {
		t.Errorf("want two pods of blue, got %v (%v)", got.Victims, got.Verdict)
	}
}

// Something other than resources keeps the pod off the node. A second search would only use up the budget for other nodes.
func TestNoFutileSearch(t *testing.T) {
	h, n := newHost(t, map[string]map[string]any{"blue": spec("0", ""), "red": spec("4", "")}), node("n", pods("blue", 4))
	questions := func(cpu int64) (asked int) {
		c := h.Cycle(pod("red", "new").Request("cpu", 3000))
		defer c.End()
		c.PreFilter(n)
		c.PostFilter(func(n *berthtest.NodeBuilder) berthtest.Verdict {
			asked++
			return berthtest.Fits(pod("red", "new").Request("cpu", cpu))(n)
		}, n)
		return asked
	}
	if blocked, plain := questions(4000), questions(3000); blocked > plain {
		t.Errorf("want at most %d questions, as for a node that helps, got %d", plain, blocked)
	}
}

// Blue borrows only memory, and green's pod frees all that is lacking. The second search doesn't take blue's cores.
func TestTinyLoansCostNoMinimum(t *testing.T) {
	h, blue := newHost(t, map[string]map[string]any{"evil": minimums("4", "1000"), "blue": minimums("3", "0"), "green": minimums("0", "1000")}), pods("blue", 3)
	for _, p := range blue {
		p.Request("memory", 1)
	}
	n := node("n", blue).Pod(pod("green", "g").Request("memory", 1000)).Allocatable("memory", 1003)
	if got := preempt(h, pod("evil", "new").Request("cpu", 4000).Request("memory", 1000), n).Victims; len(got) > 0 {
		t.Errorf("want nobody evicted, got %v", got)
	}
}

// Pods without requests fill a node. With pods in the quotas, their number is limited and can be taken back, once.
func TestNumberOfPods(t *testing.T) {
	h := newHost(t, map[string]map[string]any{
		"evil": {"min": map[string]any{"pods": "2"}, "max": map[string]any{"pods": "3"}},
		"red":  {"min": map[string]any{"cpu": "4", "pods": "4"}},
	})
	empty := []*berthtest.PodBuilder{berthtest.Pod("evil", "a"), berthtest.Pod("evil", "b"), berthtest.Pod("evil", "c")}
	n, m := node("n", empty[:1]).Allocatable("pods", 1), node("m", empty[1:]).Allocatable("pods", 2)
	c := h.Cycle(berthtest.Pod("evil", "new"))
	if got := c.PreFilter(n, m).Reason; got != "the namespace's quota is used up" {
		t.Errorf("want the quota used up, got %q", got)
	}
	c.End()
	if got := preempt(h, pod("red", "first"), n, m); len(got.Victims) != 1 {
		t.Errorf("want one victim, got %v (%v)", got.Victims, got.Verdict)
	}
	h.SetVictims("n", empty[0])
	h.SetFailedEvictions(empty[0]) // it is tried again
	if got := preempt(h, pod("red", "second"), m, n).Victims; len(got) > 0 {
		t.Errorf("want the minimum of pods kept, got the victims %v", got)
	}
}

// The node lacks a core and two places. Only cores are lent, but their borrowers also make up for the places.
func TestBorrowerFreesItsPlace(t *testing.T) {
	least := func(cpu string) map[string]any {
		return map[string]any{"min": map[string]any{"cpu": cpu, "pods": "100"}}
	}
	h := newHost(t, map[string]map[string]any{"evil": least("0"), "blue": least("2"), "red": least("4")})
	for places, want := range map[int64]int{4: 2, 3: 0} { // with three, blue would lose a core of its minimum
		n := node("n", pods("blue", 4)).Pod(berthtest.Pod("evil", "empty")).Allocatable("pods", places)
		if got := preempt(h, pod("red", "new"), n); len(got.Victims) != want || slices.Contains(got.Victims, "uid-evil-empty") {
			t.Errorf("%d places: want %d victims of blue, got %v (%v)", places, want, got.Victims, got.Verdict)
		}
	}
}

// A terminating borrower is enough, wherever it is among the node's pods.
func TestLeavingComesFirst(t *testing.T) {
	ending, running := pod("blue", "ending").Deleted(time.Unix(1, 0)), pod("blue", "running").Request("cpu", 2000).Priority(1)
	for _, list := range [][]*berthtest.PodBuilder{{ending, running}, {running, ending}} {
		h := newHost(t, map[string]map[string]any{"blue": spec("1", ""), "red": spec("2", "")})
		if got := preempt(h, pod("red", "new"), node("n", list).Allocatable("cpu", 3000)).Victims; !slices.Equal(got, []string{"uid-blue-ending"}) {
			t.Errorf("want only the terminating pod, got %v", got)
		}
	}
}

// What a terminating pod frees isn't lacking.
func TestLeavingFrees(t *testing.T) {
	h := newHost(t, map[string]map[string]any{"evil": spec("1", "1"), "evil2": spec("0", "1"), "blue": spec("0", "")})
	n := node("n", pods("blue", 20)).Allocatable("cpu", 64000).Pod(pod("evil2", "x").Request("cpu", 1000000).Deleted(time.Unix(1, 0)))
	c := h.Cycle(pod("evil", "new"))
	c.PreFilter(n)
	alone := berthtest.Fits(berthtest.Pod("evil", "new").Request("cpu", 64000))
	if got := c.PostFilter(alone, n); len(got.Victims) > 1 {
		t.Errorf("want no borrower evicted for an anti-affinity, got %d victims", len(got.Victims))
	}
}

// A namespace can't have so many claims that others run out of fuel. They end with their nominations.
func TestClaimsBounded(t *testing.T) {
	h, n := newHost(t, map[string]map[string]any{"evil": spec("1000", "")}), node("n", pods("evil", 4))
	var nominated []*berthtest.PodBuilder
	claims := func(name string) bool {
		taker := pod("evil", name).Priority(1)
		h.SetNominated("n", nominated...)
		nominated = append(nominated, taker)
		c := h.Cycle(taker)
		defer c.End()
		c.PreFilter(n)
		return c.PostFilter(berthtest.Fits(taker), n).AnyPriority
	}
	for i := range maxClaims + 1 {
		if got := claims(strconv.Itoa(i)); got != (i < maxClaims) {
			t.Fatalf("pod %d: want %d claims, got one: %t", i, maxClaims, got)
		}
	}
	if nominated = nil; !claims("later") {
		t.Error("want a claim when the others are over")
	}
}

// The scheduler's own preemption knows no minimums, so it isn't asked for a pod with a quota.
func TestNobodyElseEvicts(t *testing.T) {
	for _, test := range []struct {
		taker, placed string
		want          berthtest.Code
	}{
		{"evil", "blue", berthtest.UnschedulableAndUnresolvable},
		{"red", "blue", berthtest.UnschedulableAndUnresolvable},
		{"red", "without-quota", berthtest.Success},
		{"without-quota", "blue", berthtest.Unschedulable},
	} {
		taker, n := pod(test.taker, "new").Priority(1), node("n", pods(test.placed, 4))
		c := newHost(t, map[string]map[string]any{"evil": spec("0", ""), "red": spec("1", ""), "blue": spec("4", "")}).Cycle(taker)
		c.PreFilter(n)
		if got := c.PostFilter(berthtest.Fits(taker), n); got.Code != test.want || got.Final != (test.want == berthtest.Success) {
			t.Errorf("%+v: got %v, final %t", test, got.Verdict, got.Final)
		}
	}
}

// What was taken back isn't lent again before its owner is placed.
func TestClaimIsNotLent(t *testing.T) {
	h := newHost(t, map[string]map[string]any{"evil": spec("0", ""), "red": spec("4", ""), "blue": spec("0", "")})
	owner, full := pod("red", "owner"), node("n", pods("blue", 4))
	c := h.Cycle(owner)
	c.PreFilter(full)
	c.PostFilter(berthtest.Fits(owner), full)
	c.End()
	h.SetNominated("n", owner)
	for left, want := range map[int]berthtest.Code{3: berthtest.Unschedulable, 2: berthtest.Success} {
		if got := h.Cycle(pod("evil", "new").Priority(1)).PreFilter(node("n", pods("blue", left))).Code; got != want {
			t.Errorf("%d pods left: want %v, got %v", left, want, got)
		}
	}
	c, n := h.Cycle(pod("evil", "new")), node("n", pods("blue", 2))
	c.PreFilter(n)
	if c.AddPod(owner, n); c.Filter(n)[0].Code != berthtest.Success {
		t.Error("want the nominated owner counted once")
	}
}
