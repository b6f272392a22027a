// SPDX-License-Identifier: Apache-2.0

package main

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/berth-scheduler/berth/guest-sdk/berth"
	"github.com/berth-scheduler/berth/guest-sdk/berthtest"
)

var now = time.Unix(1_800_000_000, 0)

func newHost(t *testing.T) *berthtest.Host {
	t.Helper()
	h := berthtest.New(t, &policy, &gang{}, map[string]any{"timeoutSeconds": 30, "pauseSeconds": 3})
	h.SetNow(now)
	return h
}

// worker is a pod of a gang of that size which wants a core.
func worker(gang, name, size string) *berthtest.PodBuilder {
	return berthtest.Pod("default", name).Label("example.com/gang", gang).Label("example.com/gang-size", size).
		Request("cpu", 1000).Created(now)
}

// node has room for so many cores and pods.
func node(name string, cores int64, pods ...*berthtest.PodBuilder) *berthtest.NodeBuilder {
	return berthtest.Node(name).Allocatable("cpu", cores*1000).Allocatable("pods", 10).Pod(pods...)
}

func TestPreFilter(t *testing.T) {
	low := worker("other", "low", "2").Priority(-1)
	tests := []struct {
		name  string
		pod   *berthtest.PodBuilder
		kept  map[string]any
		nodes []*berthtest.NodeBuilder
		want  string
	}{
		{"room", worker("g", "a", "3"), nil, []*berthtest.NodeBuilder{node("n1", 2), node("n2", 1)}, "success"},
		{"not in a gang", berthtest.Pod("default", "x"), nil, nil, "skip"},
		{"placed already", worker("g", "a", "3"), nil, []*berthtest.NodeBuilder{node("n1", 2, worker("g", "b", "3"), worker("g", "c", "3")), node("n2", 1)}, "success"},
		{"of another namespace", worker("g", "a", "2"), nil, []*berthtest.NodeBuilder{node("n1", 2, berthtest.Pod("else", "b").Label("example.com/gang", "g").Request("cpu", 1000))}, "unschedulable_and_unresolvable: there is no room for the whole gang, even without pods of lower priority"},
		{"room without others", worker("g", "a", "2"), nil, []*berthtest.NodeBuilder{node("n1", 2, low)}, "unschedulable: there is no room for the whole gang"},
		{"nominated, and room is coming", worker("g", "a", "2").NominatedNode("n1"), nil, []*berthtest.NodeBuilder{node("n1", 2, low.Copy("ending").Deleted(now))}, "unschedulable: there is no room for the whole gang"},
		{"nominated, and none is coming", worker("g", "a", "2").NominatedNode("n1"), nil, []*berthtest.NodeBuilder{node("n1", 2, low)}, "success"},
		{"other nodes only", worker("g", "a", "1").NodeSelector("pool", "x"), nil, []*berthtest.NodeBuilder{node("n1", 2)}, "unschedulable_and_unresolvable: there is no room for the whole gang, even without pods of lower priority"},
		{"tainted", worker("g", "a", "1"), nil, []*berthtest.NodeBuilder{node("n1", 2).Taint("k", "v", "NoSchedule")}, "unschedulable_and_unresolvable: there is no room for the whole gang, even without pods of lower priority"},
		{"pausing", worker("g", "a", "1"), map[string]any{paused + "default/g": true}, []*berthtest.NodeBuilder{node("n1", 2)}, "unschedulable_and_unresolvable: the gang could not be placed as a whole a moment ago"},
		{"no size", berthtest.Pod("default", "x").Label("example.com/gang", "g"), nil, nil, "unschedulable_and_unresolvable: the gang's size is not a number above 0"},
		{"bad size", worker("g", "a", "many"), nil, nil, "unschedulable_and_unresolvable: the gang's size is not a number above 0"},
		{"size 0", worker("g", "a", "0"), nil, nil, "unschedulable_and_unresolvable: the gang's size is not a number above 0"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			h := newHost(t)
			for key, value := range test.kept {
				h.SetStored(key, value)
			}
			if got := h.Cycle(test.pod).PreFilter(test.nodes...).Verdict.String(); got != test.want {
				t.Errorf("want %q, got %q", test.want, got)
			}
		})
	}
}

// The size may come from the PodGroup that the pod names.
func TestPodGroup(t *testing.T) {
	h := newHost(t)
	h.SetGroup("default", "train", map[string]any{"spec": map[string]any{"schedulingPolicy": map[string]any{"gang": map[string]any{"minCount": 2}}}})
	pod := berthtest.Pod("default", "a").Group("train").Request("cpu", 1000)
	if got := h.Cycle(pod).PreFilter(node("n1", 2)).Code; got != berthtest.Success {
		t.Errorf("want room for 2, got %v", got)
	}
	if got := h.Cycle(pod).PreFilter(node("n1", 1)).Code; got != berthtest.UnschedulableAndUnresolvable {
		t.Errorf("want no room for 2, got %v", got)
	}
}

// Each pod needs its group's size. To read the group's lists for it would take long, or fail.
func TestLargePodGroup(t *testing.T) {
	h, uids := newHost(t), make([]string, 100_000)
	h.SetGroup("default", "train", map[string]any{
		"spec": map[string]any{"schedulingPolicy": map[string]any{"gang": map[string]any{"minCount": len(uids) + 1}}}, "all": uids, "assigned": uids,
	})
	pod := berthtest.Pod("default", "last").Group("train").Request("cpu", 1000)
	if got := h.Cycle(pod).PreFilter(node("n1", 1)).Verdict; got.Code != berthtest.Success {
		t.Errorf("want room for the last pod, got %v", got)
	}
}

// Placed pods wait until the gang's size is reached; then all go.
func TestPermit(t *testing.T) {
	h := newHost(t)
	var placed []*berthtest.PodBuilder
	place := func(name string) (berthtest.Verdict, time.Duration) {
		pod := worker("g", name, "3")
		c := h.Cycle(pod)
		n := node("n1", 4, placed...)
		if v := c.PreFilter(n).Verdict; v.Code != berthtest.Success {
			t.Fatalf("%s: %v", name, v)
		}
		placed = append(placed, pod)
		return c.Permit(n)
	}
	for _, name := range []string{"a", "b"} {
		v, timeout := place(name)
		if v.Code != berthtest.Wait || timeout != 30*time.Second {
			t.Errorf("%s: want it to wait 30 s, got %v, %v", name, v, timeout)
		}
	}
	if v, _ := place("c"); v.Code != berthtest.Success {
		t.Errorf("c: want it allowed, got %v", v)
	}
	if left := h.Waiting(); len(left) > 0 {
		t.Errorf("want all allowed, got %v", left)
	}
	if v, _ := place("d"); v.Code != berthtest.Success {
		t.Errorf("one more than the size: want it allowed, got %v", v)
	}
}

// When one pod loses its node, all do, and others go first for a while.
func TestUnreserve(t *testing.T) {
	h := newHost(t)
	var cycles []*berthtest.Cycle
	for _, name := range []string{"a", "b"} {
		c := h.Cycle(worker("g", name, "3"))
		c.PreFilter(node("n1", 4))
		c.Permit(node("n1", 4))
		cycles = append(cycles, c)
	}
	cycles[0].Unreserve(berthtest.Node("n1"))
	if left := h.Waiting(); len(left) > 0 {
		t.Errorf("want none left waiting, got %v", left)
	}
	if h.Stored(paused+"default/g") != true {
		t.Errorf("want a pause, got %v", h.Stored(paused+"default/g"))
	}
	h.SetNow(now.Add(4 * time.Second))
	if h.Stored(paused+"default/g") != nil {
		t.Error("want the pause over after 3 s")
	}
}

// Pods that can't be bound after their approval are placed again without a pause. A later wait can still end in one.
func TestFailureAfterApproval(t *testing.T) {
	h, at := newHost(t), now
	place := func(name string, others ...*berthtest.PodBuilder) *berthtest.Cycle {
		at = at.Add(time.Millisecond)
		h.SetNow(at)
		c, n := h.Cycle(worker("g", name, "2")), node("n1", 4, others...)
		c.PreFilter(n)
		c.Permit(n)
		return c
	}
	first, last := place("a"), place("b", worker("g", "a", "2"))
	first.Unreserve(node("n1", 4))
	if last.Unreserve(node("n1", 4)); h.Stored(paused+"default/g") != nil {
		t.Fatal("want no pause after the approval, got one")
	}
	if place("a").Unreserve(node("n1", 4)); h.Stored(paused+"default/g") == nil {
		t.Error("want a pause after the next wait, got none")
	}
}

// A gang can't avoid its pause by its name.
func TestLongestNames(t *testing.T) {
	h, n, namespace, group := newHost(t), node("n1", 4), strings.Repeat("n", 63), strings.Repeat("g", 253)
	h.SetGroup(namespace, group, map[string]any{})
	c := h.Cycle(berthtest.Pod(namespace, "a").Group(group).Label("example.com/gang-size", "2"))
	c.PreFilter(n)
	c.Permit(n)
	if c.Unreserve(n); h.Stored(paused+namespace+"/"+group) != true {
		t.Errorf("want a pause, got none; log: %q", h.Logs())
	}
}

// The scheduler undoes each simulation of a PodGroup, and may then try other nodes.
func TestSimulationIsNoGivingUp(t *testing.T) {
	for _, permitted := range []bool{false, true} {
		h, n := newHost(t), node("n1", 4)
		c := h.Cycle(worker("g", "a", "3").Group("g"))
		if c.PreFilter(n); permitted {
			c.Permit(n)
		}
		c.Unreserve(n)
		if pauses := h.Stored(paused+"default/g") != nil; pauses != permitted {
			t.Errorf("want a pause only after Permit, got %t with Permit %t", pauses, permitted)
		}
	}
}

// Victims of gangs take the rest of their gang along.
func TestPostFilter(t *testing.T) {
	h := newHost(t)
	low := func(gang, name string) *berthtest.PodBuilder { return worker(gang, name, "2").Priority(1) }
	nodes := []*berthtest.NodeBuilder{
		node("n1", 1, low("x", "x0")), node("n2", 1, low("x", "x1")),
		node("n3", 1, berthtest.Pod("default", "alone").Priority(5).Request("cpu", 1000)),
	}
	pod := worker("g", "a", "1").Priority(10)
	h.SetNodes(nodes...)
	c := h.Cycle(pod)
	c.PreFilter(nodes...)
	got := c.PostFilter(berthtest.Fits(pod), nodes...)
	slices.Sort(got.Victims)
	if diff := cmp.Diff([]string{"uid-default-x0", "uid-default-x1"}, got.Victims); diff != "" || got.Node != "n1" {
		t.Errorf("want both pods of the gang, for n1, got node %q (-want +got)\n%s", got.Node, diff)
	}

	// Nobody to evict: what the gang holds goes back.
	h = newHost(t)
	first := h.Cycle(worker("g", "b", "2"))
	first.PreFilter(node("n1", 2))
	first.Permit(node("n1", 2))
	pod = worker("g", "c", "2")
	c = h.Cycle(pod)
	c.PreFilter(node("n1", 2, worker("g", "b", "2")))
	full := node("n1", 1, worker("g", "b", "2"))
	h.SetNodes(full)
	if got := c.PostFilter(berthtest.Fits(pod), full); got.Code != berthtest.Unschedulable {
		t.Errorf("want no help, got %v", got)
	}
	if left := h.Waiting(); len(left) > 0 || h.Stored(paused+"default/g") != true {
		t.Errorf("want the gang's node back and a pause, got %v", left)
	}
}

// A pod takes free room before it evicts, unless a filter or a nominated pod keeps it from there.
func TestFreeNodeFirst(t *testing.T) {
	pod := worker("g", "a", "2").Priority(10)
	nodes := []*berthtest.NodeBuilder{node("full", 1, berthtest.Pod("else", "low").Request("cpu", 1000)), node("free", 1)}
	for taken, want := range map[bool]string{false: "free []", true: "full [uid-else-low]"} {
		c := newHost(t).Cycle(pod)
		c.PreFilter(nodes...)
		trials := 0
		got := c.PostFilter(func(n *berthtest.NodeBuilder) berthtest.Verdict {
			if trials++; taken && trials == 1 {
				return berthtest.Verdict{Code: berthtest.Unschedulable}
			}
			return berthtest.Fits(pod)(n)
		}, nodes...)
		if got := fmt.Sprint(got.Node, " ", got.Victims); got != want {
			t.Errorf("taken %t: want %s, got %s", taken, want, got)
		}
	}
}

// A pod on a free node begins its timeout when the other pods have had time to evict. It waits for no pod that ends by itself.
func TestGathers(t *testing.T) {
	for evicts, want := range map[bool]berthtest.Code{false: berthtest.Success, true: berthtest.Unschedulable} {
		h, pod, other := newHost(t), worker("g", "a", "2").Priority(10), worker("g", "b", "2").Priority(10)
		full, free := node("full", 1, berthtest.Pod("else", "low").Request("cpu", 1000).Deleted(now)), node("free", 1)
		nominate := func(pod *berthtest.PodBuilder, to *berthtest.NodeBuilder) {
			c := h.Cycle(pod)
			c.PreFilter(full, free)
			pod.NominatedNode(c.PostFilter(berthtest.Fits(pod), to).Node)
		}
		if evicts {
			nominate(other, full)
		}
		nominate(pod, free)
		if got := h.Cycle(pod).PreFilter(full, free).Code; got != berthtest.Unschedulable {
			t.Errorf("evicts %t: want no timeout at first, got %v", evicts, got)
		}
		h.SetNow(now.Add(3 * time.Second))
		c := h.Cycle(pod)
		if got := c.PreFilter(full, free).Code; got != want {
			t.Errorf("evicts %t: want %v, got %v", evicts, want, got)
		}
		if c.Unreserve(free); (h.Stored(rests+"default/g") != nil) != evicts {
			t.Errorf("evicts %t: want a rest only after evictions", evicts)
		}
	}
}

// A pod keeps the room that it has evicted for when the others give up. One that has given its node back pauses.
func TestNominatedGoesOn(t *testing.T) {
	pod := worker("g", "a", "1").Priority(10).NominatedNode("n1")
	full := node("n1", 1, berthtest.Pod("else", "ending").Request("cpu", 1000).Deleted(now))
	for keeps, want := range map[bool]string{
		true:  "unschedulable: there is no room for the whole gang",
		false: "unschedulable_and_unresolvable: the gang could not be placed as a whole a moment ago",
	} {
		h := newHost(t)
		h.SetStored(paused+"default/g", true)
		h.SetStored(rests+"default/g", true)
		if keeps {
			h.SetNominated("n1", pod)
		}
		if got := h.Cycle(pod).PreFilter(full).Verdict.String(); got != want {
			t.Errorf("nominated %t: want %q, got %q", keeps, want, got)
		}
	}
}

// A gang that keeps giving up evicts ever more rarely, also if it tries free room meanwhile.
func TestRests(t *testing.T) {
	h, pod := newHost(t), worker("g", "a", "1").Priority(10)
	full, free := node("n1", 1, berthtest.Pod("else", "low").Request("cpu", 1000)), node("n2", 1)
	var evicts []int
	for second := 0; second < 1000; second += 3 {
		h.SetNow(now.Add(time.Duration(second) * time.Second))
		c := h.Cycle(pod)
		if v := c.PreFilter(full, free).Verdict; v.Code != berthtest.Success {
			t.Fatalf("after %d s: want free room for the gang, got %v", second, v)
		}
		got := c.PostFilter(berthtest.Fits(pod), full) // a filter has rejected the free node
		if got.Node != "" {
			evicts = append(evicts, second)
		} else if alone := h.Cycle(pod).PreFilter(full).Verdict; got.Code != berthtest.UnschedulableAndUnresolvable || alone != got.Verdict {
			t.Fatalf("after %d s: want no other plugin to evict, got %v and %v", second, got.Verdict, alone)
		}
		c.Unreserve(free)
	}
	if diff := cmp.Diff([]int{0, 3, 9, 21, 45, 93, 189, 381, 681, 981}, evicts); diff != "" {
		t.Errorf("seconds with evictions (-want +got):\n%s", diff)
	}
	h.SetNow(now.Add(1010 * time.Second))
	c := h.Cycle(pod)
	c.PreFilter(free)
	c.Permit(free)
	if last := h.Stored(rested + "default/g"); last != nil || h.Stored(rests+"default/g") != nil {
		t.Errorf("want the rests forgotten when the gang starts, got %v", last)
	}
}

// The queue holds a gang's pods together, more important ones before.
func TestQueueKey(t *testing.T) {
	h := newHost(t)
	h.SetNow(time.Unix(300, 0))
	key := func(pod *berthtest.PodBuilder) int64 {
		if v := h.PreEnqueue(pod); v.Code != berthtest.Success {
			t.Fatal(v)
		}
		return h.QueueKey(pod)
	}
	first := key(worker("g", "a", "2").Created(time.Unix(100, 0)))
	other := key(berthtest.Pod("default", "x").Created(time.Unix(150, 0)))
	late := key(worker("g", "b", "2").Created(time.Unix(200, 0)))
	high := key(berthtest.Pod("default", "y").Created(time.Unix(300, 0)).Priority(1))
	if first != late || first >= other || high >= first {
		t.Errorf("want high < first = late < other, got %d, %d, %d, %d", high, first, late, other)
	}
	h.SetNow(time.Unix(410, 0))
	if a, b := key(worker("g", "a", "2")), key(worker("g", "b", "2")); a != b || a <= other {
		t.Errorf("want the gang together, and now behind a pod that still waits, got %d, %d, %d", a, b, other)
	}
}

// A gang of a thousand pods waits for the last one, which lets all of them go.
func TestLargeGang(t *testing.T) {
	h := newHost(t)
	const size = 1000
	var placed []*berthtest.PodBuilder
	for i := range size {
		pod := worker("g", "w"+strconv.Itoa(i), strconv.Itoa(size))
		there, want := []*berthtest.PodBuilder(nil), berthtest.Wait
		if i == size-1 {
			there, want = placed, berthtest.Success
		}
		c := h.Cycle(pod)
		if v := c.PreFilter(node("n1", size, there...).Allocatable("pods", size)).Verdict; v.Code != berthtest.Success {
			t.Fatalf("pod %d: %v", i, v)
		}
		if v, _ := c.Permit(node("n1", 1)); v.Code != want {
			t.Fatalf("pod %d: want %v, got %v", i, want, v)
		}
		placed = append(placed, pod)
	}
	if left := h.Waiting(); len(left) > 0 {
		t.Errorf("want all allowed, got %d left", len(left))
	}
}

// A gang keeps its nodes when another has just given up, but not again and again.
func TestOthersGiveUp(t *testing.T) {
	h := newHost(t)
	placed, pod := worker("g", "a", "2"), worker("g", "b", "2")
	full := node("n1", 1, placed)
	h.SetNodes(full)
	for _, start := range []time.Duration{0, 10 * time.Second} { // each try of the gang begins anew
		h.SetNow(now.Add(start))
		c := h.Cycle(placed)
		c.PreFilter(node("n1", 2))
		c.Permit(node("n1", 2))
		for i, want := range []int{1, 1, 0} {
			at := start + time.Duration(i)*time.Second/2
			h.SetNow(now.Add(at))
			h.Cycle(berthtest.Pod("evil", "x").Label("example.com/gang", at.String())).Unreserve(node("n2", 1))
			c = h.Cycle(pod)
			c.PreFilter(full)
			c.PostFilter(berthtest.Fits(pod), full)
			if got := h.Waiting(); len(got) != want {
				t.Fatalf("after %v: want %d waiting pods, got %v", at, want, got)
			}
		}
	}
}

// A gang that is too large to evict doesn't keep a pod from other nodes. Each victim is named once.
func TestTooManyVictims(t *testing.T) {
	nodes := []*berthtest.NodeBuilder{
		node("n1", 2, worker("huge", "h", "1")),
		node("n2", 2, worker("x", "x0", "3").Priority(1), worker("x", "x1", "3").Priority(1)),
		node("n3", 2, worker("y", "y0", "1").Priority(2)),
		node("rest", 1, worker("x", "x2", "3").Priority(1)),
	}
	for i := range berth.MaxVictims {
		nodes[3].Pod(worker("huge", strconv.Itoa(i), "1"))
	}
	pod := worker("g", "a", "1").Priority(10).Request("cpu", 2000)
	c := newHost(t).Cycle(pod)
	c.PreFilter(nodes...)
	got := c.PostFilter(berthtest.Fits(pod), nodes[:3]...)
	if diff := cmp.Diff([]string{"uid-default-x0", "uid-default-x1", "uid-default-x2"}, got.Victims); diff != "" {
		t.Errorf("want (-), got (+):\n%s", diff)
	}
}

// A gang goes as a whole, on however many nodes it is.
func TestWideVictim(t *testing.T) {
	h, pod := newHost(t), worker("g", "a", "1").Priority(10)
	var nodes []*berthtest.NodeBuilder
	for i := range 150 {
		nodes = append(nodes, node(fmt.Sprint("n", i), 1, worker("x", fmt.Sprint("x", i), "150").Priority(1)))
	}
	h.SetNodes(nodes...)
	c := h.Cycle(pod)
	c.PreFilter(nodes...)
	if got := c.PostFilter(berthtest.Fits(pod), nodes[0]); len(got.Victims) != len(nodes) {
		t.Errorf("want %d victims, got %d", len(nodes), len(got.Victims))
	}
}

// A tiny member of a higher priority doesn't turn the choice to the pods of others.
func TestNoShield(t *testing.T) {
	nodes := []*berthtest.NodeBuilder{
		node("n1", 1, berthtest.Pod("web", "honest").Request("cpu", 1000)),
		node("n2", 1, worker("x", "scavenger", "1").Priority(-100), worker("x", "shield", "1").Request("cpu", 0)),
	}
	if got, want := evict(newHost(t), worker("g", "a", "1").Priority(10), nodes...), "n2 [uid-default-scavenger uid-default-shield]"; got != want {
		t.Errorf("want %s, got %s", want, got)
	}
}

// The work for one node doesn't grow with the size of a victim's gang.
func TestWholeEnds(t *testing.T) {
	huge := job{name: 1}
	others := jobs{huge: make([]berth.Victim, 2*berth.MaxVictims)}
	if got := len(others.whole([]berth.Victim{{UID: "a"}}, map[string]job{"a": huge})); got != berth.MaxVictims+1 {
		t.Errorf("want %d victims, got %d", berth.MaxVictims+1, got)
	}
}

// A read that fails doesn't make a gang give up.
func TestFailedRead(t *testing.T) {
	for _, key := range []string{gaveUp, stuck + "default/g"} {
		h := newHost(t)
		placed, pod := worker("g", "a", "2"), worker("g", "b", "2")
		c := h.Cycle(placed)
		c.PreFilter(node("n1", 2))
		c.Permit(node("n1", 2))
		h.SetStored(gaveUp, "default/other")
		h.SetNotReady(key, true)
		full := node("n1", 1, placed)
		c = h.Cycle(pod)
		c.PreFilter(full)
		if got := c.PostFilter(berthtest.Fits(pod), full); got.Code != berthtest.Error || len(h.Waiting()) != 1 {
			t.Errorf("%s: want an error and a waiting pod, got %v and %v", key, got.Verdict, h.Waiting())
		}
	}
}

// With loans, a gang is tried if it would fit without the pods of other namespaces.
func TestLoans(t *testing.T) {
	h := berthtest.New(t, &policy, &gang{}, map[string]any{"loans": true})
	n := node("n1", 3, worker("other", "own", "1"), berthtest.Pod("else", "borrower").Priority(100).Request("cpu", 2000))
	for size, want := range map[string]berthtest.Code{"2": berthtest.Success, "3": berthtest.UnschedulableAndUnresolvable} {
		if got := h.Cycle(worker("g", "a", size)).PreFilter(n).Code; got != want {
			t.Errorf("size %s: want %v, got %v", size, want, got)
		}
	}
}

func TestNumber(t *testing.T) {
	for text, want := range map[string]int64{"": 0, "8": 8, "0100": 100, "2147483647": 1<<31 - 1, "2147483648": 0, "-1": 0, "+1": 0, "1e3": 0, "1_0": 0} {
		if got := number(text); got != want {
			t.Errorf("%q: want %d, got %d", text, want, got)
		}
	}
}
