// SPDX-License-Identifier: Apache-2.0

package view_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/intern"
	"github.com/berth-scheduler/berth/host/view"
)

// changing is a node that is encoded after each change of its pods.
type changing struct {
	*view.Encoder
	last   []byte
	stamps view.Stamps
}

func newChanging(table *intern.Table) *changing {
	return &changing{Encoder: view.NewEncoder(table, []string{"node.pods", "node.pod_affinity"})}
}

func (c *changing) with(t *testing.T, pods ...*v1.Pod) []byte {
	t.Helper()
	var err error
	if c.last, err = c.NodeAgain(nil, nodeInfo(&v1.Node{}, pods...), c.last, &c.stamps); err != nil {
		t.Fatal(err)
	}
	return c.last
}

func near(labels map[string]string) *v1.Affinity {
	term := v1.PodAffinityTerm{LabelSelector: &metav1.LabelSelector{MatchLabels: labels}}
	return &v1.Affinity{PodAffinity: &v1.PodAffinity{RequiredDuringSchedulingIgnoredDuringExecution: []v1.PodAffinityTerm{term}}}
}

// A pod's lists and terms are read once for each of its versions, also if they have no room. The test sees that by
// changing labels in place, which the scheduler never does.
func TestUnchangedPodsCopied(t *testing.T) {
	for name, room := range map[string]int{"shown": 1000, "no room": 40} {
		for version, same := range map[string]bool{"1": true, "2": false, "": false} {
			for _, terms := range []bool{false, true} {
				labels := numbered(view.MaxPodLabels)
				pod := &v1.Pod{Name: "p", Namespace: "a", UID: "1", ResourceVersion: "1", Labels: labels}
				if terms {
					pod.Labels, pod.Spec.Affinity = nil, near(labels)
				}
				node := newChanging(intern.New(1<<20, room))
				first := node.with(t, pod)
				if lacks := view.Incomplete(first) == 1<<abi.NodePodAffinity; lacks != (terms && name == "no room") {
					t.Errorf("%s, terms %t: want the section marked incomplete %t", name, terms, !lacks)
				}
				clear(labels)
				if pod.ResourceVersion = version; bytes.Equal(node.with(t, pod), first) != same {
					t.Errorf("%s, version %q, terms %t: want the same record %t", name, version, terms, same)
				}
			}
		}
	}
}

// Preemption shows a pod hundreds of times. Its lists are read once, also if they have no room.
func TestTriedPodsCopied(t *testing.T) {
	for name, room := range map[string]int{"shown": 1000, "no room": 40} {
		pod := &v1.Pod{Name: "p", Namespace: "a", Labels: numbered(view.MaxPodLabels)}
		enc, ni := newChanging(intern.New(1<<20, room)), nodeInfo(&v1.Node{}, pod)
		first, _ := enc.Trial(nil, ni)
		pod.Labels = nil
		if second, err := enc.Trial(nil, ni); err != nil || !bytes.Equal(first, second) {
			t.Errorf("%s: want the same record, got %v", name, err)
		}
	}
}

// Thousands of empty requests are gone through once, and not added up again.
func TestEmptyRequestsReadOnce(t *testing.T) {
	for _, n := range []int{30, 3000} {
		requests := v1.ResourceList{}
		for i := range n {
			requests[v1.ResourceName(fmt.Sprint("a.io/", i))] = resource.Quantity{}
		}
		pod := &v1.Pod{Spec: v1.PodSpec{Containers: []v1.Container{{Resources: v1.ResourceRequirements{Requests: requests}}}}}
		enc, ni := newChanging(newTable()), nodeInfo(&v1.Node{}, pod)
		var record []byte
		if allocs := testing.AllocsPerRun(10, func() { record, _ = enc.Node(record[:0], ni) }); allocs > 5 {
			t.Errorf("%d requests: want hardly any allocations, got %v", n, allocs)
		}
	}
}

// A tenant's pods have far more of a section than fits. They are left out before their strings are looked at.
func TestSectionsEndEarly(t *testing.T) {
	const pods = 100
	for index, fill := range map[uint32]func(spec *v1.PodSpec, i int){
		abi.NodePodAffinity: func(spec *v1.PodSpec, i int) {
			spec.Affinity = near(numbered(250))
		},
		abi.NodePorts: func(spec *v1.PodSpec, i int) {
			ports := slices.Repeat([]v1.ContainerPort{{HostIP: fmt.Sprint("of-", i), HostPort: 80}}, 1000)
			spec.Containers = []v1.Container{{Ports: ports}}
		},
	} {
		var list []*v1.Pod
		for i := range pods {
			list = append(list, &v1.Pod{Namespace: "evil"})
			fill(&list[i].Spec, i)
		}
		table, name := newTable(), abi.NodeSections[index].Name
		record, err := view.NewEncoder(table, []string{name}).Node(nil, nodeInfo(&v1.Node{}, list...))
		if err != nil || view.Incomplete(record) != 1<<index || table.Len() != newTable().Len() {
			t.Errorf("%s: want it incomplete, and no string added, got %d strings, %v", name, table.Len(), err)
		}
	}
}

// Pods come and go, and one namespace soon has no room for its strings. Copying must change nothing, least of all for others.
func TestAgainWithoutRoom(t *testing.T) {
	r, table := rand.New(rand.NewPCG(1, 2)), intern.New(1<<20, 400)
	node := newChanging(table)
	var pods []*v1.Pod
	for i := range 2000 {
		pod := &v1.Pod{Namespace: "honest", UID: types.UID(fmt.Sprint(i)), ResourceVersion: "1", Labels: map[string]string{"app": "x"}}
		name := fmt.Sprint("a.io/", i)
		switch r.IntN(8) {
		case 0:
			pod.Namespace, pod.Labels = "evil", map[string]string{name: ""}
		case 1:
			pod.Namespace, pod.OwnerReferences = "evil", []metav1.OwnerReference{{Kind: name, Controller: new(true)}}
		case 2:
			pod.Namespace = "evil"
			pod.Spec.Containers = []v1.Container{{Resources: v1.ResourceRequirements{Requests: v1.ResourceList{v1.ResourceName(name): resource.MustParse("1")}}}}
		case 3:
			pod.Namespace, pod.Spec.Affinity = "evil", near(map[string]string{name: ""})
		case 4:
			pod.Spec.Affinity = near(pod.Labels)
		}
		if pods = append(pods, pod); len(pods) > 8 {
			at := r.IntN(len(pods))
			pods = slices.Delete(pods, at, at+1)
		}
		newChanging(table).with(t, pod) // a resource's name can find room after the first try
		got := node.with(t, pods...)
		if want := newChanging(table).with(t, pods...); !bytes.Equal(got, want) || view.Misleads(got) {
			t.Fatalf("change %d: want the %d bytes of a new record with all pods, got %d", i, len(want), len(got))
		}
	}
}

// Pods that had no room aren't tried with each change of their node, but whenever some have left.
func TestStillCrowded(t *testing.T) {
	large := &v1.Pod{Namespace: "a", Labels: numbered(view.MaxPodLabels)}
	small := &v1.Pod{Namespace: "a"}
	node := newChanging(newTable())
	for _, step := range []struct {
		pod    *v1.Pod
		n      int
		hidden bool
	}{{large, 3000, true}, {small, 2990, true}, {large, 2900, true}, {small, 2890, true}, {small, 2860, false}, {small, 2900, false}} {
		if got := view.Misleads(node.with(t, slices.Repeat([]*v1.Pod{step.pod}, step.n)...)); got != step.hidden {
			t.Errorf("%d pods: want them left out %t", step.n, step.hidden)
		}
	}
}
