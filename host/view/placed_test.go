// SPDX-License-Identifier: Apache-2.0

package view

import (
	"bytes"
	"fmt"
	"runtime"
	"testing"
	"weak"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	fwk "k8s.io/kube-scheduler/framework"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/intern"
)

func allocated(work func()) uint64 {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	work()
	runtime.ReadMemStats(&after)
	return after.TotalAlloc - before.TotalAlloc
}

// bulky is a pod with so many ports, claims and resources, in a namespace of its own.
func bulky(name string, n int) *v1.Pod {
	list, pod := v1.ResourceList{}, &v1.Pod{Status: v1.PodStatus{QOSClass: v1.PodQOSBestEffort}}
	c := v1.Container{Resources: v1.ResourceRequirements{Requests: list, Limits: list}}
	for i := range n {
		list[v1.ResourceName(fmt.Sprint("a.b/", i))] = resource.MustParse("1")
		c.Ports = append(c.Ports, v1.ContainerPort{HostPort: int32(i + 1)})
		claim := &v1.PersistentVolumeClaimVolumeSource{ClaimName: fmt.Sprint(i)}
		pod.Spec.Volumes = append(pod.Spec.Volumes, v1.Volume{PersistentVolumeClaim: claim})
	}
	pod.Name, pod.Namespace, pod.Spec.Containers = name, name, []v1.Container{c}
	return pod
}

// Each pod that waits on a node has its own sketch of it, so large neighbours must not cost again each time.
func TestSketchOfLargePods(t *testing.T) {
	node := &v1.Node{Status: v1.NodeStatus{Allocatable: v1.ResourceList{"a.b/0": resource.MustParse("9")}}}
	a, b := bulky("a", 20_000), bulky("b", 20_000)
	e := NewEncoder(intern.New(intern.MaxBytes, intern.MaxCount), []string{"node.pods", "node.resources", "node.ports", "node.pvcs"})
	show := func() {
		ni := Sketch(node, nil, []fwk.PodInfo{Placed(a), Placed(b)})
		record, err := e.Node(nil, ni)
		if err != nil || Incomplete(record) != 1<<abi.NodePorts|1<<abi.NodePVCs || ni.Requested.ScalarResources["a.b/0"] != 2 {
			t.Fatalf("want what they take of the node, without ports and claims, got %v and %v", ni.Requested, err)
		}
	}
	if first, again := allocated(show), allocated(show); again > 64<<10 {
		t.Errorf("want little allocated after the first %d bytes, got %d", first, again)
	}
}

// The API server takes tens of thousands of owners. The change stands for a second look at them.
func TestOwnersReadOnce(t *testing.T) {
	pod := &v1.Pod{}
	pod.OwnerReferences = make([]metav1.OwnerReference, 30_000)
	e := NewEncoder(intern.New(intern.MaxBytes, intern.MaxCount), []string{"node.pods"})
	for range 2 {
		if record, err := e.Node(nil, nodeOf(pod)); err != nil || bytes.Contains(record, []byte("read again")) {
			t.Fatalf("want the owners read once, got them read again or %v", err)
		}
		pod.OwnerReferences[0] = metav1.OwnerReference{Name: "read again", Controller: new(true)}
	}
}

func TestPlacedKeepsNoPod(t *testing.T) {
	pod := bulky("a", 100)
	pod.OwnerReferences = []metav1.OwnerReference{{Controller: new(true)}}
	_, _, _, _, _ = placedTotal(pod), placedLimits(pod), placedPorts(pod), placedClaims(pod), placedOwner(pod)
	known := weak.Make(pod)
	if runtime.GC(); known.Value() != nil {
		t.Error("want the pod collected, got it kept")
	}
}

// Placed pods of many namespaces use up all shares of the strings. A pending pod can still be shown.
func TestPendingAmongManyNamespaces(t *testing.T) {
	e := NewEncoder(intern.New(1<<20, 1<<12), []string{"node.pods", "pod.labels"})
	pod := func(namespace, name, labels int) *v1.Pod {
		p := &v1.Pod{}
		p.Namespace, p.Labels = fmt.Sprint("namespace-", namespace), map[string]string{}
		for i := range labels {
			p.Labels[fmt.Sprint(namespace, name, i)] = ""
		}
		return p
	}
	for i := range 2 * intern.Rations * 50 {
		if _, err := e.Node(nil, nodeOf(pod(i/50, i, abi.MaxPodLabels))); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := e.Pod(nil, pod(0, -1, 4)); err != nil {
		t.Error(err)
	}
}
