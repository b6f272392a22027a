// SPDX-License-Identifier: Apache-2.0

package run

import (
	"fmt"
	"math"
	"runtime"
	"strings"
	"testing"
	"time"
	"weak"

	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/framework"

	"github.com/berth-scheduler/berth/host/hosttest"
)

// A namespace that fills its share of each new table of strings seldom costs others their known
// answers, and doesn't keep them from a new table when they need one.
func TestEpochs(t *testing.T) {
	x := newCluster(t, settings{nodes: 1, wasm: purePools, fit: true, fields: "limits: {memory: 32Mi}"})
	v, now := x.versions[0], hosttest.Now
	x.host.world.Clock = func() time.Time { return now }
	long := strings.Repeat("x", 4000)
	for _, c := range []struct {
		name             string
		later            time.Duration
		fills, schedules string
		rounds, want     int
	}{
		{"its pods are on nodes", 0, "evil", "victim", 4, 1},
		{"a minute later", time.Minute, "evil", "victim", 4, 1},
		{"its pods are scheduled", 0, "evil", "evil", 20, 16},
		{"another namespace needs room", 0, "victim", "victim", 2, 2},
		{"the cluster needs room", 0, "", "evil", 2, 2},
		{"a third one needs room", 0, "third", "third", 1, 1},
		{"others use the new table", 0, "third", "victim", 1, 0},
		{"the third one again, which isolates it", 0, "third", "third", 4, 1},
	} {
		now = now.Add(c.later)
		pod, before := hosttest.ClusterPod("a", "a"), v.own.gen
		pod.Namespace = c.schedules
		for range c.rounds {
			table := v.views.table()
			for room := true; room; {
				_, room = table.IDOf(c.fills, fmt.Sprint(table.Len(), long))
			}
			for range minEpoch + 1 {
				x.mustSchedule(pod, 1, 1)
			}
		}
		if got := int(v.own.gen - before); got != c.want {
			t.Errorf("%s: want %d new tables, got %d", c.name, c.want, got)
		}
	}
}

// A crowded table is also left if few pods come, and all their answers are known.
func TestEpochOnQuietNodes(t *testing.T) {
	x := newCluster(t, settings{nodes: 1, wasm: purePools, fit: true, memo: 8, fields: "limits: {memory: 32Mi}"})
	v, now, long := x.versions[0], hosttest.Now, strings.Repeat("x", 4000)
	x.host.world.Clock, x.host.world.Sampling = func() time.Time { return now }, 0
	table := v.views.table()
	for room := true; room; {
		_, room = table.IDOf("evil", fmt.Sprint(table.Len(), long))
	}
	for _, want := range []bool{false, false, true} {
		if x.mustSchedule(hosttest.ClusterPod("a", "a"), 1, 1); (v.views.table() != table) != want {
			t.Errorf("after %v: want a new table %t, got %t", now.Sub(hosttest.Now), want, !want)
		}
		now = now.Add(epochEvery / 2)
	}
}

// Pods that wait while another namespace crowds the table keep their counts of pods.
func TestFormerCountsPods(t *testing.T) {
	var x views
	x.begin([]string{"pod.counts/namespace,app,zone"})
	if got := x.part().records.counts; len(got) != 1 {
		t.Errorf("want the declared count, got %v", got)
	}
}

// A namespace that lacks room because of others isn't isolated for it.
func TestCrowdedByOthers(t *testing.T) {
	crowdedBy(t, 12, math.MaxInt)
	crowdedBy(t, 1, math.MaxInt)
	crowdedBy(t, 100, 1) // it has most, but little
}

// crowdedBy has others and then the namespace add some strings, in turns, until none has room.
func crowdedBy(t *testing.T, owners, each int) {
	x := newCluster(t, settings{nodes: 1, wasm: purePools, fit: true, fields: "limits: {memory: 32Mi}"})
	v, pod, long := x.versions[0], hosttest.ClusterPod("a", "a"), strings.Repeat("x", 1000)
	other := hosttest.ClusterPod("a", "other")
	other.Namespace = "other"
	for range 3 {
		x.mustSchedule(other, 1, 1)
		table := v.views.table()
		add := func(owner string, n int) {
			for room := true; room && n > 0; n-- {
				_, room = table.IDOf(owner, fmt.Sprint(table.Len(), long))
			}
		}
		add(pod.Namespace, 2)
		for before := 0; before < table.Len(); {
			before = table.Len()
			for i := range owners {
				add(fmt.Sprint("evil-", i), each)
			}
			add(pod.Namespace, each)
		}
		for range minEpoch + 1 {
			x.mustSchedule(pod, 1, 1)
		}
	}
	if v.isolation.has(pod.Namespace, x.host.world.Clock()) {
		t.Errorf("%d owners: want the namespace not isolated", owners)
	}
}

// A cycle that begins a new table has its row from the old one. An audit of that pod's record with
// the new strings would take the policy for impure.
func TestAuditOverEpoch(t *testing.T) {
	const nodes = 20
	x := newCluster(t, settings{nodes: nodes, wasm: purePools, fit: true, memo: 8, fields: "limits: {memory: 32Mi}"})
	v := x.versions[0]
	table, long := v.views.table(), strings.Repeat("x", 4000)
	for !table.CrowdedFor("") {
		table.ID(fmt.Sprint(table.Len(), long))
	}
	v.own.age, x.host.world.Sampling = minEpoch, 64 // each answer is a sample
	x.mustSchedule(hosttest.ClusterPod("a", "a"), nodes, 1)
	x.host.world.Closing.Wait()
	if why := v.memo.whyOff(); why != "" || v.views.table() == table {
		t.Errorf("want a new table, and the answers kept, got %q", why)
	}
}

// Thousands of pods may wait for approval, or be simulated in a group. None keeps a table of strings,
// or answers that the answer cache has dropped.
func TestReservedKeepsNoAnswers(t *testing.T) {
	group := framework.NewCycleState()
	for name, state := range map[string]func() fwk.CycleState{
		"waiting":   func() fwk.CycleState { return framework.NewCycleState() },
		"simulated": func() fwk.CycleState { return groupState(group) },
	} {
		t.Run(name, func(t *testing.T) {
			x := newCluster(t, settings{nodes: 1, wasm: purePools, fit: true, memo: 8})
			v, pod, node := x.versions[0], hosttest.ClusterPod("a", "a"), x.nodes[0]
			renew := func() {
				s := v.lock()
				defer s.unlock()
				if err := s.newInstance(t.Context()); err != nil {
					t.Fatal(err)
				}
				v.memo.rest()
				x.host.cycles.joints.forget()
			}
			renew()                   // the version's very first table stays
			x.host.world.Sampling = 0 // an audit would keep its table for a while
			waiting := state()
			if _, err := x.scheduleIn(waiting, pod, 1, 1); err != nil {
				t.Fatal(err)
			}
			verdicts, table := weak.Make(StateOf(waiting).Policies[0].known.verdicts), weak.Make(v.views.table())
			joint := weak.Make(StateOf(waiting).joint)
			if joint.Value() == nil && name == "waiting" {
				t.Fatal("want a joint before Reserve, got none")
			}
			if s := x.plugin.Reserve(t.Context(), waiting, pod, node.Node().Name); !s.IsSuccess() {
				t.Fatal(s)
			}
			renew()
			if _, err := x.scheduleIn(state(), pod, 1, 1); err != nil {
				t.Fatal(err)
			}
			runtime.GC()
			if verdicts.Value() != nil || table.Value() != nil || joint.Value() != nil {
				t.Errorf("want nothing kept, got verdicts %t, strings %t, joint %t", verdicts.Value() != nil, table.Value() != nil, joint.Value() != nil)
			}
			node.Node().Labels = nil
			if got := x.plugin.Filter(t.Context(), waiting, pod, node.Snapshot()); !strings.Contains(got.Message(), "another pool") {
				t.Errorf("want Filter to work still, got %v", got)
			}
		})
	}
}
