// SPDX-License-Identifier: Apache-2.0

package run

import (
	"errors"
	"testing"

	"github.com/google/go-cmp/cmp"
	v1 "k8s.io/api/core/v1"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/framework"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/hosttest"
)

// A node that is cut off may look emptier than it is. Its placement gets the least, and changes no scale.
func TestPlacementOnCutOffNode(t *testing.T) {
	x := newCluster(t, settings{nodes: 3, wasm: placer, fields: "permissions: [{action: evict}]\nconfig: {most: true}\n"}) // 14, 12 and 10 CPUs are free
	small := hosttest.PodOn("n", "evil", "small", nil)
	small.Spec.Containers[0].Resources = v1.ResourceRequirements{}
	for range 50_000 {
		x.nodes[0].AddPodInfo(&framework.PodInfo{Pod: small})
	}
	state := framework.NewCycleState()
	cs := x.beginGroup(state, hosttest.Pod("p"))
	var scores []fwk.PlacementScore
	for _, ni := range x.nodes {
		p := &fwk.Placement{Name: ni.Node().Name}
		if s := cs.RankPlacement(x.plugin.handle, &fwk.PodGroupAssignments{Placement: p, ProposedAssignments: []fwk.ProposedAssignment{assigned{node: p.Name}}}); s != nil {
			t.Fatal(s)
		}
		scores = append(scores, fwk.PlacementScore{Placement: p})
	}
	m := MixPlacements(state, x.host.scales.Placements, scores)
	if m.Status != nil {
		t.Fatal(m.Status)
	}
	var got []int
	for _, score := range m.Scores {
		got = append(got, int(score))
	}
	if diff := cmp.Diff([]int{0, 100, 83}, got); diff != "" {
		t.Errorf("-want +got\n%s", diff)
	}
}

func TestRankTime(t *testing.T) {
	x := newCluster(t, settings{nodes: 1, wasm: placer, fields: "permissions: [{action: evict}]\n"})
	cs := x.beginGroup(framework.NewCycleState(), hosttest.Pod("p"))
	placement := &fwk.PodGroupAssignments{Placement: &fwk.Placement{Name: "a"}, ProposedAssignments: []fwk.ProposedAssignment{assigned{node: x.nodes[0].Node().Name}}}
	cs.Policies[0].inSession.ranked = GroupTime + MemberTime
	if s := cs.RankPlacement(x.plugin.handle, placement); s != nil {
		t.Fatalf("want time for one more set, got %v", s)
	}
	if s := cs.RankPlacement(x.plugin.handle, placement); s.IsSuccess() != x.versions[0].Ignores(abi.ScorePlacement, nil) || cs.Policies[0].failed.Load() == nil || cs.Policies[0].inSession.faults > 0 {
		t.Errorf("want the policy out of time without a fault, got %v", s)
	}
}

// assigned is a pod that would get a node.
type assigned struct {
	fwk.ProposedAssignment
	node string
}

func (a assigned) GetNodeName() string { return a.node }

func (h *snapshotHandle) Get(name string) (fwk.NodeInfo, error) {
	for _, ni := range h.list {
		if ni.Node().Name == name {
			return ni, nil
		}
	}
	return nil, errors.New("no such node")
}
