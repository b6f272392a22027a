// SPDX-License-Identifier: Apache-2.0

package view

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	fwk "k8s.io/kube-scheduler/framework"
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
		ni.SetNode(&v1.Node{Name: "n", Annotations: map[string]string{"a": text[less:]}})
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

// Made-up resources don't hide what a pod takes of its node.
func TestMadeUpNames(t *testing.T) {
	requests := map[v1.ResourceName]string{"cpu": "77", "example.com/gpu": "1234"}
	node := st.MakeNode().Capacity(requests).Obj()
	for i := range MaxPodResources {
		requests[v1.ResourceName(fmt.Sprint("example.com/", i))] = "0"
	}
	table := intern.New(1<<20, 1<<10)
	ni := framework.NewNodeInfo(st.MakePod().Req(requests).Obj())
	ni.SetNode(node)
	got, err := NewEncoder(table, []string{"node.pods"}).Node(nil, ni)
	if err != nil || Incomplete(got) != 0 {
		t.Fatalf("want all sections, got %v", err)
	}
	for _, want := range []uint64{77_000, 1234} {
		if !bytes.Contains(got, binary.LittleEndian.AppendUint64(nil, want)) {
			t.Errorf("want the request of %d shown", want)
		}
	}
}

// A namespace with too many host addresses hides its own ports only, also on a node that it shares.
func TestMadeUpAddresses(t *testing.T) {
	e := NewEncoder(intern.New(1<<20, 1<<10), []string{"node.ports"})
	pod := func(namespace, address string) *v1.Pod {
		return st.MakePod().Namespace(namespace).ContainerPort([]v1.ContainerPort{{HostIP: address, HostPort: 80}}).Obj()
	}
	record := func(pods ...*v1.Pod) []byte {
		ni := framework.NewNodeInfo(pods...)
		ni.SetNode(&v1.Node{})
		b, err := e.Node(nil, ni)
		if err != nil {
			t.Fatal(err)
		}
		return b
	}
	for i := range 1 << 10 {
		record(pod("evil", fmt.Sprint("fd00::", i)))
	}
	usual, own := pod("victim", ""), pod("victim", "10.0.0.1")
	shared := record(pod("evil", "10.0.0.1"), pod("evil", "10.0.0.2"), usual, own)
	alone := record(usual, own)
	if long := record(pod("other", strings.Repeat("x", maxAddress+1)), usual, own); !bytes.Equal(long, shared) {
		t.Errorf("a long address: want it left out as in %x, got %x", shared, long)
	}
	if Incomplete(alone) != 0 {
		t.Error("the victim's own node: want all ports, got it marked incomplete")
	}
	if Incomplete(shared) != 1<<abi.NodePorts || !bytes.Equal(shared[abi.RecordTable:], alone[abi.RecordTable:]) {
		t.Errorf("a shared node: want the ports of %x, marked incomplete, got %x", alone, shared)
	}
}

// Too many names of images hide only the names that have no room.
func TestMadeUpImages(t *testing.T) {
	e := NewEncoder(intern.New(1<<20, 1<<10), []string{"node.images"})
	record := func(names ...string) []byte {
		ni := framework.NewNodeInfo()
		ni.SetNode(&v1.Node{})
		for _, name := range names {
			ni.ImageStates[name] = &fwk.ImageStateSummary{Size: 1, NumNodes: 1}
		}
		b, err := e.Node(nil, ni)
		if err != nil {
			t.Fatal(err)
		}
		return b
	}
	for i := range 1 << 10 {
		record("victim", fmt.Sprint("evil:", i))
	}
	shared, alone := record("evil:new", "victim"), record("victim")
	if Incomplete(alone) != 0 {
		t.Error("the victim's own node: want all images, got it marked incomplete")
	}
	if Incomplete(shared) != 1<<abi.NodeImages || !bytes.Equal(shared[abi.RecordTable:], alone[abi.RecordTable:]) {
		t.Errorf("a shared node: want the images of %x, marked incomplete, got %x", alone, shared)
	}
}

// A tenant can size its pod to the byte. It is still shown in the attempts of others, which would else fail.
func TestOtherPodFullToTheBrim(t *testing.T) {
	var reads []string
	for _, s := range abi.PodSections[abi.PodOwners:abi.PodCounts] {
		reads = append(reads, s.Name)
	}
	e, text := NewEncoder(intern.New(1<<20, 1<<10), reads), strings.Repeat("x", MaxRecordBytes)
	for _, node := range []string{text[:63], text[:abi.MaxNameBytes]} {
		pod := st.MakePod().Namespace("evil").Name(text[:abi.MaxNameBytes]).UID(text[:36]).Node(node).NominatedNodeName(node).Obj()
		for less := 0; less < 2*spareBytes; less += 8 {
			pod.OwnerReferences = []metav1.OwnerReference{{Name: text[less:]}}
			if _, err := e.OtherPod(nil, Other{PodInfo: Placed(pod), On: nodeOf()}); err != nil {
				t.Errorf("node name of %d bytes, %d bytes less: %v", len(node), less, errors.Unwrap(err))
				break
			}
		}
	}
}

// Terms weigh what they take, so a section is neither too large nor given up in vain.
func TestTermBytes(t *testing.T) {
	for n := range 4 {
		names := strings.Split("abc"[:n], "")
		selector := &metav1.LabelSelector{MatchLabels: map[string]string{"a": "b"}, MatchExpressions: []metav1.LabelSelectorRequirement{{Values: names}}}
		pod := &v1.Pod{Spec: v1.PodSpec{Affinity: &v1.Affinity{PodAntiAffinity: &v1.PodAntiAffinity{
			RequiredDuringSchedulingIgnoredDuringExecution: []v1.PodAffinityTerm{{Namespaces: names}, {LabelSelector: selector, Namespaces: []string{"a"}, NamespaceSelector: selector}},
		}}}}
		size := func(pods ...*v1.Pod) int {
			ni := framework.NewNodeInfo(pods...)
			ni.SetNode(&v1.Node{})
			record, _ := NewEncoder(intern.New(1<<20, 1<<10), []string{"node.pod_affinity"}).Node(nil, ni)
			return len(record)
		}
		if want, got := size(pod)-size(), termBytes(pod); want != got {
			t.Errorf("%d names: want %d bytes, got %d", n, want, got)
		}
	}
}

// Each trial asks whether a pod's terms are shown, so long ones aren't counted to their end. The section says that it lacks them.
func TestLongTerms(t *testing.T) {
	const long = 2 * maxPodTerms
	selector := &metav1.LabelSelector{MatchExpressions: slices.Repeat([]metav1.LabelSelectorRequirement{{Values: []string{"a"}}}, long)}
	pod := &v1.Pod{Spec: v1.PodSpec{Affinity: &v1.Affinity{PodAffinity: &v1.PodAffinity{
		RequiredDuringSchedulingIgnoredDuringExecution: slices.Repeat([]v1.PodAffinityTerm{{LabelSelector: selector}}, long),
	}}}}
	if got := termEntries(pod.Spec.Affinity, maxPodTerms); got != 1+long {
		t.Errorf("want one term counted without its values, got %d entries", got)
	}
	ni := framework.NewNodeInfo(pod)
	ni.SetNode(&v1.Node{})
	record, err := NewEncoder(intern.New(1<<20, 1<<10), []string{"node.pod_affinity"}).Node(nil, ni)
	if err != nil || Incomplete(record) != 1<<abi.NodePodAffinity {
		t.Errorf("want the section incomplete, got %v", err)
	}
}

// Terms name their pods by place, so there are none of pods that are left out.
func TestTermsOfListedPods(t *testing.T) {
	ni := framework.NewNodeInfo()
	ni.SetNode(&v1.Node{})
	for _, step := range []struct {
		namespace  string
		pods, want int
	}{{"evil", 12_000, 0}, {"victim", 0, 1}, {"another", 12_000, 0}} {
		for range step.pods {
			ni.AddPod(st.MakePod().Namespace(step.namespace).Obj())
		}
		ni.AddPod(st.MakePod().Namespace(step.namespace).PodAntiAffinityExists("app", "zone", st.PodAntiAffinityWithRequiredReq).Obj())
		record, err := NewEncoder(intern.New(1<<20, 1<<10), []string{"node.pods", "node.pod_affinity"}).Node(nil, ni)
		if err != nil || Incomplete(record) != 1<<abi.NodePods {
			t.Fatalf("%s: want pods left out, got %v", step.namespace, err)
		}
		le := binary.LittleEndian
		terms := record[le.Uint32(record[abi.RecordTable+4*abi.NodePodAffinity:]):]
		if got := int(le.Uint32(terms[abi.ListCount:])); got != step.want || got > 0 && le.Uint32(terms[abi.ListEntries+abi.PodTermPod:]) != 0 {
			t.Errorf("%s: want %d terms, of the first pod, got %d", step.namespace, step.want, got)
		}
	}
}

// A name that isn't UTF-8 grows when it is written.
func TestClaimBytes(t *testing.T) {
	pod := st.MakePod().Namespace("a").PVC("\xff").Obj()
	if want, got := abi.NodePVCSize+len("a/\uFFFD"), weights[abi.NodePVCs](pod); got != want {
		t.Errorf("want %d bytes, got %d", want, got)
	}
}
