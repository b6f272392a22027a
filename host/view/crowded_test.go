// SPDX-License-Identifier: Apache-2.0

package view

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"strings"
	"testing"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/kubernetes/pkg/scheduler/framework"
	st "k8s.io/kubernetes/pkg/scheduler/testing"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/intern"
)

// A node has a record, however exactly a section fills it before others follow.
func TestFullToTheBrim(t *testing.T) {
	e := NewEncoder(intern.New(1<<20, 1<<10), []string{"node.annotations", "node.pods", "node.pvcs"})
	text := strings.Repeat("x", MaxRecordBytes)
	for less := 0; less < 2*spareBytes; less += 8 {
		ni := framework.NewNodeInfo()
		ni.SetNode(&v1.Node{ObjectMeta: metav1.ObjectMeta{Name: "n", Annotations: map[string]string{"a": text[less:]}}})
		if _, err := e.Node(nil, ni); err != nil {
			t.Fatalf("%d bytes less: %v", less, err)
		}
	}
}

// A tenant who fills a section of a node hides nothing of others, and leaves nothing large behind.
func TestCrowdedSections(t *testing.T) {
	pod := func(namespace string, n int) *v1.Pod {
		p := st.MakePod().Namespace(namespace).Name(namespace)
		var ports []v1.ContainerPort
		for i := range n {
			p.PVC(fmt.Sprint("claim-", i))
			ports = append(ports, v1.ContainerPort{HostPort: int32(1 + i)})
		}
		return p.ContainerPort(ports).PodAntiAffinityExists("app", "zone", st.PodAntiAffinityWithRequiredReq).Obj()
	}
	alone, crowded := framework.NewNodeInfo(pod("victim", 1)), framework.NewNodeInfo(pod("victim", 1), pod("evil", 20_000))
	for range 12_000 {
		crowded.AddPod(pod("evil", 0))
	}
	alone.SetNode(&v1.Node{})
	crowded.SetNode(&v1.Node{})
	for index := range weights {
		name := abi.NodeSections[index].Name
		e := NewEncoder(intern.New(1<<20, 1<<16), []string{name, "pod.labels"})
		want, _ := e.Node(nil, alone)
		got, err := e.Node(nil, crowded)
		if err != nil || Incomplete(got) != 1<<index || !bytes.Equal(got[abi.RecordTable:], want[abi.RecordTable:]) {
			t.Errorf("%s: want the victim's %d bytes, marked incomplete, got %d, %v", name, len(want), len(got), err)
		}
		large := st.MakePod()
		for i := range 5000 {
			large.Label(fmt.Sprint(i), "")
		}
		if _, err := e.Pod(nil, large.Obj()); err != nil || cap(e.pairs) > 1000 {
			t.Errorf("want no large buffer kept, got one of %d, %v", cap(e.pairs), err)
		}
	}
}

// Made-up resources don't hide what a pod takes of its node, nor made-up addresses the ports of others.
func TestMadeUpNames(t *testing.T) {
	requests := map[v1.ResourceName]string{"cpu": "77", "example.com/gpu": "1234"}
	node := st.MakeNode().Capacity(requests).Obj()
	for i := range MaxPodResources {
		requests[v1.ResourceName(fmt.Sprint("example.com/", i))] = "0"
	}
	table := intern.New(1<<20, 1<<10)
	for i := range 1 << 10 {
		table.IDOf(ofPorts, fmt.Sprint(i))
	}
	ni := framework.NewNodeInfo(st.MakePod().Req(requests).Obj(), st.MakePod().HostPort(80).Obj())
	ni.SetNode(node)
	got, err := NewEncoder(table, []string{"node.pods", "node.ports"}).Node(nil, ni)
	if err != nil || Incomplete(got) != 0 {
		t.Fatalf("want all sections, got %v", err)
	}
	for _, want := range []uint64{77_000, 1234} {
		if !bytes.Contains(got, binary.LittleEndian.AppendUint64(nil, want)) {
			t.Errorf("want the request of %d shown", want)
		}
	}
}
