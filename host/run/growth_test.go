// SPDX-License-Identifier: Apache-2.0

package run

import (
	"fmt"
	"testing"

	"github.com/google/go-cmp/cmp"
	v1 "k8s.io/api/core/v1"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/framework"

	"github.com/berth-scheduler/berth/host/hosttest"
)

// touched is a node that counts how often the host looks at it.
type touched struct {
	*framework.NodeInfo
	count *int
}

func (n touched) Node() *v1.Node {
	*n.count++
	return n.NodeInfo.Node()
}

func (n touched) GetGeneration() int64 {
	*n.count++
	return n.NodeInfo.GetGeneration()
}

// work is what a cycle takes: numbers that don't depend on the machine.
type work struct {
	Touches int    // looks at nodes
	Views   uint64 // records made anew
	Bytes   uint64 // of views, copied into the guest
	Calls   int    // of the guest
	Fuel    uint64 // of those
}

// workOf measures a cycle that looks at so many nodes after so many of them have
// changed, in a cluster in which all is known.
func workOf(t *testing.T, s settings, look, changes int) work {
	t.Helper()
	x := newCluster(t, s)
	count := 0
	for i, ni := range x.nodes {
		x.nodes[i] = touched{ni.(*framework.NodeInfo), &count}
	}
	pod := hosttest.ClusterPod("a", "a")
	x.mustSchedule(pod, len(x.nodes), 1) // every view is made, every node answered for
	x.start = 0
	x.mustSchedule(pod, look, 1)
	for i := range changes {
		hosttest.AddPod(t, x.nodes[i*look/changes], fmt.Sprint("new-", i), "1")
	}
	v := x.versions[0]
	before := work{Views: v.views.records.versions.Newest(), Bytes: v.views.records.copiedBytes, Fuel: v.own.inst.SpentFuel(), Calls: v.own.inst.Calls()}
	count, x.start = 0, 0
	x.mustSchedule(pod, look, 1)
	return work{count, v.views.records.versions.Newest() - before.Views, v.views.records.copiedBytes - before.Bytes, v.own.inst.Calls() - before.Calls, v.own.inst.SpentFuel() - before.Fuel}
}

// What a cycle takes grows with what changed and with the nodes that are looked
// at, not with the cluster: counts of operations, bytes, guest calls and fuel.
func TestGrowth(t *testing.T) {
	const look = 120
	for name, c := range map[string]struct {
		settings
		known bool // what didn't change costs no call
	}{
		"memo":     {settings{wasm: purePools, memo: 8}, true},
		"no memo":  {settings{wasm: purePools}, false},
		"not pure": {settings{wasm: impurePools, memo: 8}, false},
	} {
		t.Run(name, func(t *testing.T) {
			at := func(nodes, look, changes int) work {
				s := c.settings
				s.nodes = nodes
				return workOf(t, s, look, changes)
			}
			by := map[int]work{}
			for _, changes := range []int{0, 1, 8} {
				small := at(200, look, changes)
				by[changes] = small
				for _, nodes := range []int{800, 3200} {
					got := at(nodes, look, changes)
					// A larger guest heap may cost a few units; a walk over the nodes would
					// cost thousands.
					if near(got.Fuel, small.Fuel) {
						got.Fuel = small.Fuel
					}
					if diff := cmp.Diff(small, got); diff != "" {
						t.Errorf("%d changes: -200 nodes +%d nodes\n%s", changes, nodes, diff)
					}
				}
				if small.Views != uint64(changes) {
					t.Errorf("want a view made for each of %d changes, got %d", changes, small.Views)
				}
			}
			if by[0].Bytes != 0 || by[8].Bytes != 8*by[1].Bytes {
				t.Errorf("want bytes to grow with changes, got %+v", by)
			}
			if c.known && (by[0].Calls != 0 || by[0].Fuel != 0 || by[8].Calls > 8*by[1].Calls || by[8].Fuel > 8*by[1].Fuel) {
				t.Errorf("want guest calls only for changes, got %+v", by)
			}
			if !c.known && by[8].Calls != by[0].Calls {
				t.Errorf("want as many guest calls whatever changed, got %+v", by)
			}
			few, many := by[1], at(800, 4*look, 1)
			if many.Touches > 5*few.Touches || many.Fuel > 5*few.Fuel {
				t.Errorf("want four times the work for four times the nodes looked at, got %+v and %+v", few, many)
			}
		})
	}
}

// near says whether two numbers are within a hundredth.
func near(a, b uint64) bool { return a <= b+b/100 && b <= a+a/100 }

var _ fwk.NodeInfo = touched{}
