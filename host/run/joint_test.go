// SPDX-License-Identifier: Apache-2.0

package run

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"k8s.io/kubernetes/pkg/scheduler/framework"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/hosttest"
)

// jointOf begins a cycle, and says of how many nodes it knows all policies' answers.
func (x *cluster) jointOf(kind string) (j *joint, filtered, scored int) {
	x.tb.Helper()
	state := framework.NewCycleState()
	if _, s := x.plugin.PreFilter(context.Background(), state, hosttest.ClusterPod(kind, "p"), x.nodes); !s.IsSuccess() {
		x.tb.Fatal(s)
	}
	j = StateOf(state).joint
	for _, ni := range x.nodes {
		slot, _ := x.host.world.Index.SlotOf(ni)
		if _, known := j.from(slot, ni.GetGeneration()); known {
			filtered++
		}
		if j.scored(slot, ni.GetGeneration()) {
			scored++
		}
	}
	return j, filtered, scored
}

// What several policies said of a node is known together until one of them may say
// something else.
func TestJoint(t *testing.T) {
	x := newCluster(t, settings{nodes: 100, wasm: purePools, memo: 8, policies: 3})
	expect := func(when string, filtered, scored int) {
		t.Helper()
		if j, f, s := x.jointOf("a"); j == nil || f != filtered || s != scored {
			t.Errorf("%s: want %d and %d of 100 nodes known together, got %d and %d (joint: %t)", when, filtered, scored, f, s, j != nil)
		}
	}
	expect("at first", 0, 0)
	passed := 0
	for _, said := range x.mustSchedule(hosttest.ClusterPod("a", "a"), 100, 4) {
		if !strings.Contains(said, ":") {
			passed++
		}
	}
	if passed == 0 || passed == 100 {
		t.Fatalf("want some nodes rejected, got %d that passed", passed)
	}
	expect("after a pod", 100, passed)
	before := x.fuel()
	x.start = 0
	if x.mustSchedule(hosttest.ClusterPod("a", "b"), 100, 4); x.fuel() != before {
		t.Error("want no policy asked for what is known")
	}
	hosttest.AddPod(t, x.nodes[0], "new", "1")
	expect("after a node changed", 99, passed-1)

	x.load("another", "config: {remembers: nothing}")
	expect("with another policy", 0, 0)
	x.mustSchedule(hosttest.ClusterPod("a", "c"), 100, 4)
	expect("after its first pod", 100, passed)

	x.versions[1].memo.rest()
	expect("after a memo began anew", 0, 0)
	x.versions[1].memo.turnOff("it lied")
	x.mustSchedule(hosttest.ClusterPod("a", "d"), 100, 4)
	expect("without the answers that aren't kept any more", 100, 0)
}

// A policy whose answers aren't kept is asked about each node, in its turn, whatever the others
// are known to say.
func TestJointApart(t *testing.T) {
	x := newCluster(t, settings{nodes: 100, wasm: purePools, memo: 8, policies: 2})
	want := x.mustSchedule(hosttest.ClusterPod("a", "a"), 100, 1)
	var err error
	if x.guest, err = impurePools(); err != nil {
		t.Fatal(err)
	}
	x.load("a-first", "order: -1")
	x.load("last", "order: 1")
	for round := range 3 {
		x.start = 0
		got := x.mustSchedule(hosttest.ClusterPod("a", fmt.Sprint("b", round)), 100, 1)
		for node, said := range want {
			rejected := strings.Contains(said, ":")
			if rejected != strings.Contains(got[node], ":") || rejected && !strings.Contains(got[node], ": a-first: ") {
				t.Errorf("round %d, %s: want %q, but said by the first policy, got %q", round, node, said, got[node])
			}
		}
		for _, cp := range x.host.cycles.last.pair.Load().is.Policies {
			if asked, apart := cp.askedAt(abi.Filter).Load() > 0, cp.known.row == nil; asked != apart {
				t.Errorf("round %d: want %s asked: %t, got %t", round, cp.Name, apart, asked)
			}
		}
	}
}

// A kind of pods that comes all the time keeps what is known of it, whatever else comes.
func TestJointsBounded(t *testing.T) {
	x := newCluster(t, settings{nodes: 20, wasm: purePools, memo: 8, policies: 2})
	x.host.cycles.joints.limit = 1
	steady, _, _ := x.jointOf("steady")
	for i := range 2 * jointIdle {
		if j, _, _ := x.jointOf("other"); j != nil {
			t.Fatalf("cycle %d: want no room for another kind", i)
		}
		if j, _, _ := x.jointOf("steady"); j == nil || j != steady {
			t.Fatalf("cycle %d: want the first kind to keep what is known", i)
		}
	}
	for range jointIdle {
		x.jointOf("other")
	}
	if j, _, _ := x.jointOf("other"); j == nil {
		t.Error("want the room of a kind that comes no more")
	}
}
