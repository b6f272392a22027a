// SPDX-License-Identifier: Apache-2.0

package run

import (
	"maps"
	"testing"
	"time"

	"github.com/berth-scheduler/berth/host/hosttest"
)

// A namespace that crashes a policy again and again costs others their known answers once.
func TestIsolation(t *testing.T) {
	const nodes = 50
	x := newCluster(t, settings{nodes: nodes, wasm: purePools, memo: 8, fields: "config: {remembers: crash}"})
	v, now := x.versions[0], hosttest.Now
	x.host.world.Clock = func() time.Time { return now }
	v.own.restarts.Most, v.isolated.restarts.Most = time.Hour, time.Hour // on a busy machine, too
	victim, good := hosttest.ClusterPod("a", "victim"), hosttest.ClusterPod("a", "good")
	good.Namespace = "evil"
	bad := good.DeepCopy()
	bad.Spec.Priority = new(int32(-1))
	crash := func() { _, _ = x.schedule(bad, 1, 1) }
	known := func() outcome {
		x.mustSchedule(victim, nodes, 1)
		return x.mustSchedule(victim, nodes, 1)
	}

	if crash(); v.isolation.has("evil", now) {
		t.Error("want no isolation where nobody else used the instance")
	}
	known()
	crash()
	want := known()
	inst, calls := v.own.inst, v.own.inst.Calls()
	for range 3 {
		now = now.Add(isolationTime / 2)
		crash()
		if got := x.mustSchedule(good, nodes, 4); !maps.Equal(got, want) {
			t.Errorf("want the same answers in isolation, got %v, not %v", got, want)
		}
		if known(); v.own.inst != inst || inst.Calls() != calls {
			t.Fatal("want the answers of others still known, got the policy asked again")
		}
	}
	hosttest.AddPod(t, x.nodes[0], "large", "16")
	if got := x.mustSchedule(good, nodes, 1); maps.Equal(got, want) || !maps.Equal(got, known()) {
		t.Errorf("want a changed node seen in isolation, got %v", got)
	}
	now = now.Add(isolationTime)
	if x.mustSchedule(good, nodes, 1); v.isolated.inst != nil {
		t.Error("want the second instance given back after the isolation")
	}
}
