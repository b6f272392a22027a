// SPDX-License-Identifier: Apache-2.0

package conformance

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/sets"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/features"
	frameworkruntime "k8s.io/kubernetes/pkg/scheduler/framework/runtime"

	"github.com/berth-scheduler/berth/host"
)

// testCounts has the host's counts of pods by domain equal those that a Go plugin makes
// by hand, which looks at every pod of every node, and keep up with assumed pods.
func testCounts(t *testing.T, e Engine) {
	for seed := range uint64(4) {
		t.Run(fmt.Sprint("random cluster ", seed), func(t *testing.T) {
			s := Setting{Watch: true, Objects: randomZones(rand.New(rand.NewPCG(seed, 1)))}
			tw := twin{Policy{Name: "twin", Module: goGuest(t, racks)}, func(policy string) frameworkruntime.PluginFactory {
				return factory(&nativeRacks{policy})
			}}
			compare(t, e, s, tw, func(w *World) any {
				var all []any
				for _, group := range []string{"g0", "g1", "g2", "none"} {
					all = append(all, w.Evaluate(pod("of-"+group).Label("group", group).Obj()).Outcome())
				}
				all = append(all, w.Evaluate(pod("without").Obj()).Outcome())
				urgent := pod("urgent").Label("group", "g1").Priority(100).Obj()
				w.Publish(urgent)
				node, status := w.Filter(urgent, 0).Preempt()
				return append(all, node, describe(status), sets.List(w.evicted()))
			})
		})
	}
	// One pod of a group after the other goes to the emptiest zone. A count that comes
	// late would put two into the same.
	t.Run("assumed pods", func(t *testing.T) {
		w := e.NewWorld(t, Setting{Run: true, Objects: objects(node("a1", "a", 64), node("a2", "a", 64), node("b1", "b", 64), node("c1", "c", 64))})
		w.Load(Policy{Name: "racks", Module: goGuest(t, racks)})
		var pods []*v1.Pod
		for i := range 60 {
			pods = append(pods, pod(fmt.Sprint("p", i)).Label("group", "g").Obj())
		}
		w.evenly(pods, 20)
	})
	t.Run("pods that waited before the policy came", func(t *testing.T) {
		w := e.NewWorld(t, Setting{Run: true, Affinities: true, Objects: objects(node("a1", "a", 64), node("b1", "b", 64))})
		w.Load(binding(t, "default", "{permit: wait}", ""))
		pods := workers("default", "g", 1, 9)
		for _, p := range pods {
			p.Labels["group"], p.Spec.NodeSelector = "g", map[string]string{v1.LabelHostname: "a1"}
		}
		w.Waiting(pods[1:]...)
		w.Load(Policy{Name: "racks", Module: goGuest(t, racks)})
		w.Create(pods[0])
		w.Pending(pods[0], "the zone has more of the group")
	})
}

// testCountedGang has the pods of a group counted that were placed before in the same
// attempt, which the API server doesn't know yet.
func testCountedGang(t *testing.T, e Engine) {
	gates(t, features.GenericWorkload)
	nodes := objects(node("a1", "a", 64), node("a2", "a", 64), node("b1", "b", 64), node("c1", "c", 64))
	w := e.NewWorld(t, Setting{Run: true, Gang: true, Objects: append(nodes, gang("nine", 9)), First: []Policy{{Name: "racks", Module: goGuest(t, racks)}}})
	w.evenly(members("nine", 9), 3)
}

// evenly creates pods and wants as many of them in each zone.
func (w *World) evenly(pods []*v1.Pod, each int) {
	w.Helper()
	w.Create(pods...)
	zones := map[byte]int{}
	for _, p := range pods {
		w.Bound(p)
		zones[w.live(p).Spec.NodeName[0]]++
	}
	if !maps.Equal(zones, map[byte]int{'a': each, 'b': each, 'c': each}) {
		w.Errorf("want %d pods in each zone, got %v", each, zones)
	}
}

// randomZones is a cluster whose pods are of three groups and two namespaces. Some are
// being deleted, and some nodes are in no zone.
func randomZones(r *rand.Rand) (all []runtime.Object) {
	for i := range 20 {
		n := node(fmt.Sprintf("n%02d", i), string(rune('a'+r.IntN(4))), 64)
		if r.IntN(8) == 0 {
			delete(n.Labels, v1.LabelTopologyZone)
		}
		all = append(all, n)
		for j := range r.IntN(6) {
			p := pod(fmt.Sprintf("on-%d-%d", i, j)).Node(n.Name).Priority(int32(r.IntN(20))).Obj()
			p.Namespace = []string{"default", "default", "other"}[r.IntN(3)]
			p.Labels = map[string]string{"group": fmt.Sprint("g", r.IntN(3))}
			if r.IntN(6) == 0 {
				p.DeletionTimestamp, p.Finalizers = &metav1.Time{Time: metav1.Now().Time}, []string{"example.com/wait"}
			}
			all = append(all, p)
		}
	}
	return all
}

// nativeRacks is the guest racks as a Go plugin that counts by hand.
type nativeRacks struct{ policy string }

// zoneCounts are the group's pods by zone; of a pod without the label there are none.
type zoneCounts struct {
	of    *v1.Pod
	zones map[string]int64
}

func (c *zoneCounts) Clone() fwk.StateData { return &zoneCounts{c.of, maps.Clone(c.zones)} }

func (c *zoneCounts) add(p *v1.Pod, node *v1.Node, n int64) {
	zone, ok := node.Labels[v1.LabelTopologyZone]
	if !ok {
		return
	}
	if _, known := c.zones[zone]; !known {
		c.zones[zone] = 0
	}
	group, ok := c.of.Labels["group"]
	if ok && p != nil && p.DeletionTimestamp == nil && p.Namespace == c.of.Namespace && p.Labels["group"] == group {
		c.zones[zone] += n
	}
}

func (c *zoneCounts) limits() (fewest, most int64) {
	all := slices.Collect(maps.Values(c.zones))
	return slices.Min(all), slices.Max(all)
}

func zoneCountsOf(state fwk.CycleState) *zoneCounts {
	d, err := state.Read(countsKey)
	if err != nil {
		panic(err)
	}
	return d.(*zoneCounts)
}

func (n *nativeRacks) Name() string { return host.Name }

func (n *nativeRacks) PreFilter(_ context.Context, state fwk.CycleState, pod *v1.Pod, nodes []fwk.NodeInfo) (*fwk.PreFilterResult, *fwk.Status) {
	c := &zoneCounts{pod, map[string]int64{}}
	for _, ni := range nodes {
		c.add(nil, ni.Node(), 0)
		for _, p := range ni.GetPods() {
			c.add(p.GetPod(), ni.Node(), 1)
		}
	}
	state.Write(countsKey, c)
	return nil, nil
}

func (n *nativeRacks) PreFilterExtensions() fwk.PreFilterExtensions { return n }

func (n *nativeRacks) AddPod(_ context.Context, state fwk.CycleState, _ *v1.Pod, other fwk.PodInfo, ni fwk.NodeInfo) *fwk.Status {
	zoneCountsOf(state).add(other.GetPod(), ni.Node(), 1)
	return nil
}

func (n *nativeRacks) RemovePod(_ context.Context, state fwk.CycleState, _ *v1.Pod, other fwk.PodInfo, ni fwk.NodeInfo) *fwk.Status {
	zoneCountsOf(state).add(other.GetPod(), ni.Node(), -1)
	return nil
}

func (n *nativeRacks) Filter(_ context.Context, state fwk.CycleState, _ *v1.Pod, ni fwk.NodeInfo) *fwk.Status {
	c := zoneCountsOf(state)
	if fewest, _ := c.limits(); c.zones[ni.Node().Labels[v1.LabelTopologyZone]] > fewest {
		return fwk.NewStatus(fwk.Unschedulable, n.policy+": the zone has more of the group than others")
	}
	return nil
}

func (n *nativeRacks) Score(_ context.Context, state fwk.CycleState, _ *v1.Pod, ni fwk.NodeInfo) (int64, *fwk.Status) {
	c := zoneCountsOf(state)
	_, most := c.limits()
	return min(10*c.zones[ni.Node().Labels[v1.LabelTopologyZone]]+most, 100), nil
}

func (n *nativeRacks) ScoreExtensions() fwk.ScoreExtensions { return nil }
