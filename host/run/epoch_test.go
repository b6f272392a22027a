// SPDX-License-Identifier: Apache-2.0

package run

import (
	"fmt"
	"strings"
	"testing"
	"time"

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
