// SPDX-License-Identifier: Apache-2.0

package main

import (
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/berth-scheduler/berth/guest-sdk/berth"
	"github.com/berth-scheduler/berth/guest-sdk/berthtest"
)

const zoneKey = "topology.kubernetes.io/zone"

// loud is a pod that quiet must not share a zone with.
func loud(name string, priority int32) *berthtest.PodBuilder {
	return berthtest.Pod("default", name).Label("noise", "loud").Priority(priority).Request("cpu", 1000)
}

func quiet(priority int32) *berthtest.PodBuilder {
	return berthtest.Pod("default", "quiet").Priority(priority).Request("cpu", 1000).AvoidPods(zoneKey, map[string]string{"noise": "loud"})
}

func node(name, zone string, pods ...*berthtest.PodBuilder) *berthtest.NodeBuilder {
	return berthtest.Node(name).Label(zoneKey, zone).Allocatable("cpu", 4000).Pod(pods...)
}

// victims runs the policy; of a trial it is told whether the node has room. What
// rules say of whole zones is tried on a real scheduler, in test/e2e.
func victims(t *testing.T, config map[string]any, pod *berthtest.PodBuilder, nodes ...*berthtest.NodeBuilder) berthtest.PostFilterResult {
	t.Helper()
	h := berthtest.New(t, &policy, &crossNode{}, config)
	h.SetNodes(nodes...)
	c := h.Cycle(pod)
	c.PreFilter(nodes...)
	got := c.PostFilter(berthtest.Fits(pod), nodes...)
	slices.Sort(got.Victims)
	return got
}

// Pods of lower priority on the candidate itself are victims as ever.
func TestOneNode(t *testing.T) {
	pod := berthtest.Pod("default", "big").Priority(10).Request("cpu", 4000).AvoidPods(zoneKey, map[string]string{"noise": "loud"})
	got := victims(t, nil, pod, node("n1", "a", loud("x", 1), loud("y", 2)), node("n2", "b", loud("z", 20)))
	if diff := cmp.Diff([]string{"uid-default-x", "uid-default-y"}, got.Victims); diff != "" || got.Node != "n1" {
		t.Errorf("want both pods of n1, got node %q (-want +got)\n%s", got.Node, diff)
	}
}

// A pod keeps its nominated node, unless no eviction helps there.
func TestNominatedFirst(t *testing.T) {
	for nominated, want := range map[string]string{"": "n1", "n2": "n2", "n3": "n1", "gone": "n1"} {
		pod := quiet(10).Request("cpu", 4000).NominatedNode(nominated)
		got := victims(t, nil, pod, node("n1", "a", loud("x", 1)), node("n2", "b", loud("y", 2)), node("n3", "c", loud("z", 20)))
		if got.Node != want {
			t.Errorf("nominated to %q: want the node %s, got %q", nominated, want, got.Node)
		}
	}
}

// More victims than the budget has are none.
func TestBudget(t *testing.T) {
	pod := berthtest.Pod("default", "big").Priority(10).Request("cpu", 4000).AvoidPods(zoneKey, map[string]string{"noise": "loud"})
	got := victims(t, map[string]any{"maxVictims": 1}, pod, node("n1", "a", loud("x", 1), loud("y", 2)))
	if got.Code != berthtest.Unschedulable || len(got.Victims) > 0 {
		t.Errorf("want nothing within the budget, got %v, %v", got.Verdict, got.Victims)
	}
}

// Who is in the way in a zone, and who isn't.
func TestObstacles(t *testing.T) {
	h := berthtest.New(t, &policy, &crossNode{}, nil)
	tests := []struct {
		name string
		pod  *berthtest.PodBuilder
		want berthtest.Code
	}{
		{"anti-affinity", quiet(10), berthtest.Success},
		{"spread", berthtest.Pod("default", "p").Priority(10).Spread(1, zoneKey, "DoNotSchedule", map[string]string{"noise": "loud"}), berthtest.Success},
		{"spread that may be off", berthtest.Pod("default", "p").Priority(10).Spread(1, zoneKey, "ScheduleAnyway", map[string]string{"noise": "loud"}), berthtest.Skip},
		{"no rule", berthtest.Pod("default", "p").Priority(10), berthtest.Skip},
		{"never preempts", quiet(10).Copy("never").NeverPreempts(), berthtest.Skip},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			if got := h.Cycle(test.pod).PreFilter(node("n1", "a", loud("x", 1))).Code; got != test.want {
				t.Errorf("want %v, got %v", test.want, got)
			}
		})
	}
}

// untried evicts all pods that the policy would try for the node "empty".
type untried struct{ crossNode }

func (*untried) PostFilter(c *berth.PostFilterCycle, pod berth.Pod) (*berth.Nomination, *berth.Status) {
	o, _ := c.State[*obstacles]()
	empty, _ := c.Node("empty")
	return &berth.Nomination{Node: "empty", Victims: o.around(empty, pod)}, nil
}

// Of each zone only as many pods are kept as may be evicted: the least important, in whatever order they come.
func TestManyObstacles(t *testing.T) {
	pods := []*berthtest.PodBuilder{
		loud("high", 5), loud("new", 2).Started(time.Unix(2, 0)), loud("low", 1), loud("old", 2).Started(time.Unix(1, 0)), loud("starting", 2),
	}
	for range pods {
		pods = append(pods[1:], pods[0])
		nodes := []*berthtest.NodeBuilder{node("empty", "a"), node("n1", "a", pods...), node("n2", "b", loud("elsewhere", 0))}
		c := berthtest.New(t, &policy, &untried{}, map[string]any{"maxVictims": 3}).Cycle(quiet(10))
		c.PreFilter(nodes...)
		if diff := cmp.Diff([]string{"uid-default-new", "uid-default-starting", "uid-default-low"}, c.PostFilter(nil, nodes...).Victims); diff != "" {
			t.Errorf("want (-), got (+):\n%s", diff)
		}
	}
}

// Replacements of the victims stay out of the zone for as long as the pod is nominated.
func TestReplacements(t *testing.T) {
	of := func(owner string, p *berthtest.PodBuilder) *berthtest.PodBuilder {
		return p.Owner("apps/v1", "ReplicaSet", owner)
	}
	for name, c := range map[string]struct {
		pod       *berthtest.PodBuilder
		nominated bool
		want      []string // nil is all nodes
	}{
		"a replacement":      {of("web", loud("new", 1)), true, []string{"n3"}},
		"nomination is over": {of("web", loud("new", 1)), false, nil},
		"as important":       {of("web", loud("new", 10)), true, nil},
		"evicted for room":   {of("db", loud("new", 1)), true, nil},
		"another namespace":  {of("web", berthtest.Pod("other", "new")), true, nil},
	} {
		pod := berthtest.Pod("default", "big").Priority(10).Request("cpu", 4000).AvoidPods(zoneKey, map[string]string{"noise": "loud"})
		db := of("db", berthtest.Pod("default", "db").Request("cpu", 1000))
		nodes := []*berthtest.NodeBuilder{node("n1", "a", of("web", loud("x", 1)), db), node("n2", "a"), node("n3", "b")}
		h := berthtest.New(t, &policy, &crossNode{}, nil)
		first := h.Cycle(pod)
		first.PreFilter(nodes...)
		if first.PostFilter(berthtest.Fits(pod), nodes[0]); c.nominated {
			h.SetNominated("n1", pod)
		}
		if got := h.Cycle(c.pod).PreFilter(nodes...).Nodes; !slices.Equal(got, c.want) {
			t.Errorf("%s: want nodes %v, got %v", name, c.want, got)
		}
	}
}

// With a value for each of 100 victims, the policy would run out of fuel.
func TestOneValuePerController(t *testing.T) {
	web := func(name string) *berthtest.PodBuilder { return loud(name, 1).Owner("apps/v1", "ReplicaSet", "web") }
	pod := quiet(10).Request("cpu", 4000)
	h, n := berthtest.New(t, &policy, &crossNode{}, nil), node("n1", "a", web("x"), web("y"))
	c := h.Cycle(pod)
	c.PreFilter(n)
	c.PostFilter(berthtest.Fits(pod), n)
	if got := h.Actions(berth.ActionStore); len(got) != 1 {
		t.Errorf("want one stored value, got %v", got)
	}
}
