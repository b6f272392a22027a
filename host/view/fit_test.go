// SPDX-License-Identifier: Apache-2.0

package view_test

import (
	"fmt"
	"strings"
	"testing"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/abi/dump"
	"github.com/berth-scheduler/berth/host/intern"
	"github.com/berth-scheduler/berth/host/view"
)

func TestFits(t *testing.T) {
	terms := make([]v1.PodAffinityTerm, view.MaxEntries/50)
	for i := range terms {
		terms[i].LabelSelector = &metav1.LabelSelector{MatchLabels: numbered(50)}
	}
	for name, c := range map[string]struct {
		pod  *v1.Pod
		fits bool
	}{
		"ordinary":       {fullPod(t), true},
		"at the limit":   {&v1.Pod{Labels: numbered(view.MaxEntries)}, true},
		"labels":         {&v1.Pod{Labels: numbered(view.MaxEntries + 1)}, false},
		"in terms":       {&v1.Pod{Spec: v1.PodSpec{Affinity: &v1.Affinity{PodAffinity: &v1.PodAffinity{RequiredDuringSchedulingIgnoredDuringExecution: terms}}}}, false},
		"in containers":  {&v1.Pod{Spec: v1.PodSpec{Containers: []v1.Container{{Ports: make([]v1.ContainerPort, view.MaxEntries)}}}}, false},
		"in constraints": {&v1.Pod{Spec: v1.PodSpec{TopologySpreadConstraints: []v1.TopologySpreadConstraint{{MatchLabelKeys: make([]string, view.MaxEntries)}}}}, false},
	} {
		if err := view.Fits(c.pod); (err == nil) != c.fits {
			t.Errorf("%s: want fits %t, got %v", name, c.fits, err)
		}
	}
}

// sections are the entries of a record's sections by name, and the names of those that
// have no room.
func sections(t *testing.T, rec []byte, table *intern.Table, of []abi.Section) (lens map[string]int, incomplete []string) {
	t.Helper()
	r, err := dump.View(rec, table.Since(0))
	if err != nil {
		t.Fatal(err)
	}
	lens = map[string]int{}
	for _, s := range r.Sections {
		lens[s.Name] = len(s.Entries)
	}
	for _, s := range of {
		if view.Incomplete(rec)&(1<<s.Index) != 0 {
			incomplete = append(incomplete, s.Name)
		}
	}
	return lens, incomplete
}

// A node's record is never refused: what has no room is empty, and marked.
func TestIncompleteNode(t *testing.T) {
	long := strings.Repeat("x", view.MaxRecordBytes)
	many := make([]*v1.Pod, 20_000)
	for i := range many {
		many[i] = &v1.Pod{UID: types.UID(fmt.Sprint(i))}
	}
	for name, c := range map[string]struct {
		node     *v1.Node
		pods     []*v1.Pod
		table    *intern.Table
		want     string
		misleads bool
	}{
		"ordinary":         {node: fullNode(t).Node(), want: "[]"},
		"a long text":      {node: &v1.Node{}, pods: []*v1.Pod{{UID: types.UID(long)}}, want: "[node.pods]", misleads: true},
		"pods":             {node: &v1.Node{}, pods: many, want: "[node.pods]", misleads: true},
		"annotations":      {node: &v1.Node{Annotations: map[string]string{"a": long}}, want: "[node.annotations]", misleads: true},
		"no room for text": {node: fullNode(t).Node(), table: intern.New(1<<20, 3), want: "[node.labels node.annotations node.taints node.conditions node.resources node.images node.features]", misleads: true},
	} {
		t.Run(name, func(t *testing.T) {
			if c.table == nil {
				c.table = newTable()
			}
			enc, info := view.NewEncoder(c.table, allSections()), nodeInfo(c.node, c.pods...)
			var stamps view.Stamps
			rec, err := enc.NodeAgain(nil, info, nil, &stamps)
			if err != nil {
				t.Fatal(err)
			}
			_, incomplete := sections(t, rec, c.table, abi.NodeSections)
			if got := fmt.Sprint(incomplete); got != c.want || view.Misleads(rec) != c.misleads {
				t.Errorf("want %s, misleads %t, got %s, %t", c.want, c.misleads, got, view.Misleads(rec))
			}
			again, err := enc.NodeAgain(nil, info, rec, &stamps)
			if err != nil || string(again) != string(rec) {
				t.Errorf("want the same from the record before, got %d bytes, not %d: %v", len(again), len(rec), err)
			}
			fewer, err := enc.NodeAgain(nil, nodeInfo(c.node), rec, &stamps)
			if _, left := sections(t, fewer, c.table, abi.NodeSections); err != nil || strings.Contains(fmt.Sprint(left), "node.pods") {
				t.Errorf("want the pods' section whole when they are gone, got %v, %v", left, err)
			}
		})
	}
}

// What one pod has too much of is missing there, and nowhere else.
func TestIncompletePodOnNode(t *testing.T) {
	small := &v1.Pod{Name: "small", Namespace: "a", UID: "1", Labels: map[string]string{"app": "x"}}
	large := &v1.Pod{Name: "large", Namespace: "b", UID: "2", Labels: numbered(view.MaxPodLabels + 1)}
	table := newTable()
	rec, err := view.NewEncoder(table, []string{"node.pods"}).Node(nil, nodeInfo(&v1.Node{}, small, large))
	if err != nil {
		t.Fatal(err)
	}
	r, err := dump.View(rec, table.Since(0))
	if err != nil {
		t.Fatal(err)
	}
	text := fmt.Sprint(r.Sections[len(r.Sections)-1].Entries)
	if view.Incomplete(rec) != 0 || !strings.Contains(text, "app") || strings.Contains(text, "example.com/label") {
		t.Errorf("want the labels of one pod, got %s", text)
	}
}

// A pod can't hide behind its containers or empty requests what a device provides, which is none of its node's resources.
func TestDeviceOfIncompletePod(t *testing.T) {
	pod := &v1.Pod{Name: "p", Namespace: "a", UID: "1", Spec: v1.PodSpec{Containers: make([]v1.Container, 100)}}
	pod.Spec.Containers[0].Resources.Requests = v1.ResourceList{"example.com/gpu": resource.MustParse("8")}
	for i := range 2000 {
		pod.Spec.Containers[0].Resources.Requests[v1.ResourceName(fmt.Sprint("a.io/", i))] = resource.Quantity{}
	}
	table := newTable()
	rec, err := view.NewEncoder(table, []string{"node.pods"}).Node(nil, nodeInfo(&v1.Node{}, pod))
	if err != nil {
		t.Fatal(err)
	}
	r, err := dump.View(rec, table.Since(0))
	if err != nil {
		t.Fatal(err)
	}
	if text := fmt.Sprint(r.Sections[len(r.Sections)-1].Entries); !strings.Contains(text, "example.com/gpu") {
		t.Errorf("want its request, got %s", text)
	}
}

// Of another pod that is large, its name and priority are left.
func TestOtherPod(t *testing.T) {
	priority := int32(7)
	p := &v1.Pod{Name: "p", Namespace: "a", Labels: numbered(view.MaxEntries + 1), Spec: v1.PodSpec{Priority: &priority}}
	table := newTable()
	rec, err := view.NewEncoder(table, []string{"pod.labels", "pod.identity"}).OtherPod(nil, firstOf(nodeInfo(&v1.Node{}, p)))
	if err != nil {
		t.Fatal(err)
	}
	lens, incomplete := sections(t, rec, table, abi.PodSections)
	if fmt.Sprint(incomplete) != "[pod.labels]" || lens["pod.labels"] != 0 || lens["pod.identity"] != 1 {
		t.Errorf("want no labels, and to know that, got %v, %v", lens, incomplete)
	}
}
