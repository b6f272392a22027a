// SPDX-License-Identifier: Apache-2.0

package nodes

import (
	"slices"
	"strconv"
	"testing"

	"github.com/google/go-cmp/cmp"
	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/framework"
)

func infos(names ...string) []fwk.NodeInfo {
	list := make([]fwk.NodeInfo, len(names))
	for i, name := range names {
		ni := framework.NewNodeInfo()
		ni.SetNode(&v1.Node{Name: name})
		list[i] = ni
	}
	return list
}

// A node keeps its slot while it exists, wherever it stands; a slot is free for
// another node only after whoever asked has been told that it is gone.
func TestIndex(t *testing.T) {
	var x Index
	a, b, c, d := infos("a")[0], infos("b")[0], infos("c")[0], infos("d")[0]
	b2 := infos("b")[0] // another info of the same node
	for _, step := range []struct {
		name  string
		list  []fwk.NodeInfo
		gone  []uint32
		slots map[string]uint32
	}{
		{"first", []fwk.NodeInfo{a, b}, nil, map[string]uint32{"a": 0, "b": 1}},
		{"one more, another order", []fwk.NodeInfo{c, b, a}, nil, map[string]uint32{"a": 0, "b": 1, "c": 2}},
		{"replaced in one step", []fwk.NodeInfo{c, d, b}, []uint32{0}, map[string]uint32{"b": 1, "c": 2, "d": 3}},
		{"a slot used again", []fwk.NodeInfo{a, c, d, b2}, nil, map[string]uint32{"a": 0, "b": 1, "c": 2, "d": 3}},
		{"none", nil, []uint32{0, 1, 2, 3}, map[string]uint32{}},
		{"all again", []fwk.NodeInfo{a, b, c, d}, nil, nil},
	} {
		gone := x.Update(step.list)
		slices.Sort(gone)
		if diff := cmp.Diff(step.gone, gone); diff != "" {
			t.Errorf("%s: gone: -want +got\n%s", step.name, diff)
		}
		if diff := cmp.Diff(step.slots, x.slots); step.slots != nil && diff != "" {
			t.Errorf("%s: slots: -want +got\n%s", step.name, diff)
		}
		for i, ni := range step.list {
			slot, ok := x.SlotOf(ni)
			if !ok || x.at[i] != slot || x.pos[slot] != int32(i) || x.names[slot] != ni.Node().Name {
				t.Errorf("%s: node %s: got slot %d, %t", step.name, ni.Node().Name, slot, ok)
			}
			if _, ok := x.SlotOf(ni.Snapshot()); ok {
				t.Errorf("%s: want a modified copy told from node %s", step.name, ni.Node().Name)
			}
		}
	}
	if _, ok := x.SlotOf(infos("stranger")[0]); ok {
		t.Error("want a node that isn't listed unknown")
	}
	if gone := x.Update(x.list); gone != nil {
		t.Errorf("want nothing to do for the same list, got %v", gone)
	}
}

func TestPlaces(t *testing.T) {
	var x Index
	x.Update(infos("a", "b", "c", "d"))
	if diff := cmp.Diff([]int32{1, 3}, x.Places(sets.New("d", "b", "ghost"))); diff != "" {
		t.Errorf("-want +got\n%s", diff)
	}
	if got := x.Place(infos("ghost")[0]); got != -1 {
		t.Errorf("want no place for an unknown node, got %d", got)
	}
	if x.Places(nil) == nil {
		t.Error("want no places told from all")
	}
	many := make([]string, 129)
	for i := range many {
		many[i] = strconv.Itoa(i)
	}
	x.Update(infos(many...))
	if diff := cmp.Diff([]int32{0, 63, 64, 128}, x.Places(sets.New("128", "64", "63", "0"))); diff != "" {
		t.Errorf("-want +got\n%s", diff)
	}
}
