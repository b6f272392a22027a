// SPDX-License-Identifier: Apache-2.0

package world

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/klog/v2"
	"k8s.io/kubernetes/pkg/scheduler/framework"

	"github.com/berth-scheduler/berth/host/data"
	"github.com/berth-scheduler/berth/host/hosttest"
)

// Whatever comes and goes, the catalogue has the snapshot's pods in order. In a pod group's
// simulation nodes change and keep their generations.
func TestCatalogue(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	own := &ownResource{schedulerResource: schedulerResources["v1/pods"], selector: labels.Everything()}
	nodes := hosttest.Nodes("a", "b", "c", "d")
	var c catalogue
	simulated := false
	for step := range 500 {
		hidden := simulated // what it takes back is no change either
		simulated = r.IntN(3) == 0
		for i := range r.IntN(5) {
			ni := nodes[r.IntN(len(nodes))].(*framework.NodeInfo)
			before := ni.Generation
			if pods := ni.GetPods(); len(pods) > r.IntN(10) {
				if err := ni.RemovePod(klog.Logger{}, pods[r.IntN(len(pods))].GetPod()); err != nil {
					t.Fatal(err)
				}
			} else {
				pod := hosttest.PodOn(ni.Node().Name, fmt.Sprint("n", r.IntN(3)), fmt.Sprint("p", r.IntN(9)), nil)
				pod.UID = types.UID(fmt.Sprint(step, "-", i))
				ni.AddPod(pod)
			}
			if hidden || simulated {
				ni.Generation = before
			}
		}
		there := nodes[r.IntN(2) : 3+r.IntN(2)]
		c.follow(own, there, simulated)
		var want, got []string
		for _, ni := range there {
			for _, p := range ni.GetPods() {
				want = append(want, p.GetPod().Namespace+"/"+p.GetPod().Name)
			}
		}
		for _, o := range c.sorted {
			got = append(got, o.Meta().GetNamespace()+"/"+o.Meta().GetName())
		}
		if slices.Sort(want); !slices.Equal(want, got) {
			t.Fatalf("step %d: want %v, got %v", step, want, got)
		}
	}
}

// A catalogue stays for as long as it is read between two rounds.
func TestTidy(t *testing.T) {
	own := &ownResource{}
	c := &Client{own: map[string]*ownResource{"v1/pods": own}}
	*own.catalogue.Lock() = catalogue{nodes: map[string]*shelf{}}
	own.catalogue.Unlock()
	for round, want := range []bool{true, true, false} {
		if want {
			own.listed(&Reading{Scene: &Scene{}})
		}
		c.Tidy()
		if got := own.catalogue.Lock().nodes != nil; got != want {
			t.Errorf("round %d: want it kept %t, got %t", round, want, got)
		}
		own.catalogue.Unlock()
	}
}

// A change of one pod converts no other pod of its node.
func TestCatalogueKeepsEntries(t *testing.T) {
	own := &ownResource{schedulerResource: schedulerResources["v1/pods"], selector: labels.Everything()}
	nodes := hosttest.Nodes("a")
	var c catalogue
	add := func(name string) *data.Object {
		nodes[0].(*framework.NodeInfo).AddPod(hosttest.PodOn("a", "tenant", name, nil))
		c.follow(own, nodes, false)
		return c.sorted.Find("tenant", "first")
	}
	if before, after := add("first"), add("second"); before == nil || before != after {
		t.Errorf("want the same entry, got %p and %p", before, after)
	}
}
