// SPDX-License-Identifier: Apache-2.0

package run

import (
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/berth-scheduler/berth/host/hosttest"
)

// A policy that has worked for such a pod answers for all nodes that have changed in one call at Filter,
// and in one at Score. It isn't shown those that a policy before it rejects.
func TestChangedNodesTogether(t *testing.T) {
	const nodes = 600
	s := settings{nodes: nodes, wasm: purePools, memo: 8, policies: 3}
	x, pod := newCluster(t, s), hosttest.ClusterPod("a", "a")
	before := x.mustSchedule(pod, nodes, 1)
	passed, rejected := 0, 0
	for i := 0; i < nodes; i += 23 {
		hosttest.AddPod(t, x.nodes[i], fmt.Sprint("new-", i), "1m")
		if strings.Contains(before[x.nodes[i].Node().Name], ":") {
			rejected++
		} else {
			passed++
		}
	}
	if passed < 2 || rejected < 2 {
		t.Fatalf("want changed nodes of both sorts, got %d that pass and %d that don't", passed, rejected)
	}
	type work struct{ Calls, Views int }
	done := func() (list []work) {
		for _, v := range x.versions {
			list = append(list, work{v.own.inst.Calls(), int(v.views.records.versions.Newest())})
		}
		return list
	}
	want := done()
	for i := range want {
		want[i].Calls += 2
		want[i].Views += passed
	}
	want[0].Views += rejected
	got := x.mustSchedule(pod, nodes, 1)
	if diff := cmp.Diff(want, done()); diff != "" {
		t.Errorf("-want +got\n%s", diff)
	}

	s.memo = 0
	fresh := newCluster(t, s)
	fresh.nodes = x.nodes
	if diff := cmp.Diff(fresh.mustSchedule(pod, nodes, 1), got); diff != "" {
		t.Errorf("-without kept answers +with them\n%s", diff)
	}
}

// A call is never about more nodes than the cycles before have come to: a policy that needs more than the
// fuel of a node for each would run out.
func TestChunksStayAsTheyWorked(t *testing.T) {
	const nodes = 1 + 2 + 4 + 8
	x, pod := newCluster(t, settings{nodes: nodes, wasm: purePools, memo: 8, fit: true}), hosttest.ClusterPod("a", "a")
	x.mustSchedule(pod, nodes, 1)
	for i, ni := range x.nodes {
		hosttest.AddPod(t, ni, fmt.Sprint("new-", i), "1m")
	}
	inst := x.versions[0].own.inst
	before := inst.Calls()
	if x.mustSchedule(pod, nodes, 1); inst.Calls() != before+4 {
		t.Errorf("want two calls at Filter and two at Score, got %d in all", inst.Calls()-before)
	}
}
