// SPDX-License-Identifier: Apache-2.0

package world

import (
	"testing"

	"github.com/google/go-cmp/cmp"
	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	internalcache "k8s.io/kubernetes/pkg/scheduler/backend/cache"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/evictor"
	"github.com/berth-scheduler/berth/host/hosttest"
)

func TestVictims(t *testing.T) {
	amounts := func(cpu, other string) v1.ResourceList {
		return v1.ResourceList{"cpu": resource.MustParse(cpu), v1.ResourceName(other): resource.MustParse("1")}
	}
	pod := func(namespace, name string, requests v1.ResourceList) *v1.Pod {
		p := hosttest.PodOn("n", namespace, name, nil)
		p.UID, p.Spec.Containers = types.UID(name), []v1.Container{{Resources: v1.ResourceRequirements{Requests: requests}}}
		return p
	}
	usual := amounts("1", "example.com/gpu")
	placed := []*v1.Pod{pod("a", "small", usual), pod("a", "huge", amounts("1M", "example.com/made-up")), pod("a", "ending", usual), pod("b", "own", usual)}
	placed[2].DeletionTimestamp = new(metav1.Now())
	node := &v1.Node{Name: "n", Status: v1.NodeStatus{Allocatable: amounts("4", "example.com/gpu")}}
	r := readWorld(t)
	r.World.Handle = &hosttest.Handle{Snapshot: internalcache.NewSnapshot(append(placed, pod("a", "stays", usual)), []*v1.Node{node})}
	p := &evictor.Preemption{Policy: r.Client.Name, Pods: []*v1.Pod{r.Pod}}
	for _, v := range append(placed, pod("a", "gone", usual)) {
		p.Victims = append(p.Victims, evictor.Victim{Pod: v, Node: "n"})
	}
	r.World.Leaving.Begin(p)

	if _, code := r.treeOf(t, abi.ReadVictims, "a"); code != abi.ReadRefused {
		t.Errorf("pre_filter: want the read refused, got %d", code)
	}
	r.Point = abi.PostFilter
	got, _ := r.treeOf(t, abi.ReadVictims, "a")
	want := map[string]any{"pods": map[string]any{"small": "n", "huge": "n"}, "requests": map[string]any{"cpu": int64(5000), "example.com/gpu": int64(1), "pods": int64(2)}}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("want (-), got (+):\n%s", diff)
	}
	if _, code := r.treeOf(t, abi.ReadVictims, r.Pod.Namespace); code != abi.ReadAbsent {
		t.Errorf("want none of the preemptor's own namespace, got %d", code)
	}
}
