// SPDX-License-Identifier: Apache-2.0

package view

import (
	"bytes"
	"fmt"
	"math"
	"runtime"
	"testing"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/klog/v2"
	"k8s.io/kubernetes/pkg/scheduler/framework"
	st "k8s.io/kubernetes/pkg/scheduler/testing"

	"github.com/berth-scheduler/berth/host/intern"
)

// limited is a pod whose limits aren't the plain sum of those of its containers.
func limited(name string, containers int, limit string) *v1.Pod {
	pod := st.MakePod().Name(name).UID(name).Namespace("tenant").Label("name", name).Obj()
	pod.Status.QOSClass = v1.PodQOSBurstable
	for i := range containers {
		c := v1.Container{Name: fmt.Sprint("c", i), Resources: v1.ResourceRequirements{
			Requests: v1.ResourceList{"cpu": resource.MustParse("1")},
			Limits:   v1.ResourceList{"cpu": resource.MustParse(limit), "memory": resource.MustParse(limit)},
		}}
		pod.Spec.Containers, limit = append(pod.Spec.Containers, c), "2"
	}
	pod.Spec.InitContainers = []v1.Container{{Name: "first"}}
	return pod
}

func nodeOf(pods ...*v1.Pod) *framework.NodeInfo {
	ni := framework.NewNodeInfo(pods...)
	ni.SetNode(st.MakeNode().Name("n").Obj())
	return ni
}

// A trial has the record that the node has, and adds up no pod's limits again.
func TestTrial(t *testing.T) {
	var pods []*v1.Pod
	for i := range 20 {
		pods = append(pods, limited(fmt.Sprint("p", i), i%3, fmt.Sprint(i+1)))
	}
	ni, e := nodeOf(pods...), NewEncoder(intern.New(intern.MaxBytes, intern.MaxCount), []string{"node.pods"})
	for _, pod := range pods {
		want, err := e.Node(nil, ni)
		var got []byte
		if allocs := testing.AllocsPerRun(10, func() { got, _ = e.Trial(got[:0], ni) }); err != nil || allocs > 0 || !bytes.Equal(got, want) {
			t.Fatalf("%d pods: want the same record without allocations, got %v of them, %v\n%x\n%x", len(ni.Pods), allocs, err, want, got)
		}
		if err := ni.RemovePod(klog.Logger{}, pod); err != nil {
			t.Fatal(err)
		}
	}
}

// A pod that trials remove again and again is encoded once, and kept no longer than they last.
func TestMovedPod(t *testing.T) {
	pod, e := Other{PodInfo: Placed(limited("p", 20, "2")), On: nodeOf()}, NewEncoder(intern.New(intern.MaxBytes, intern.MaxCount), []string{"pod.resources"})
	want, _ := e.OtherPod(nil, pod)
	got, err := e.Trial(nil, nodeOf())
	if allocs := testing.AllocsPerRun(10, func() { clear(got); got, _ = e.OtherPod(got[:0], pod) }); err != nil || allocs > 0 || !bytes.Equal(got, want) {
		t.Errorf("want the same record without allocations, got %v of them, %v\n%x\n%x", allocs, err, want, got)
	}
	e.EndTrials()
	if _, err := e.OtherPod(nil, pod); err != nil || len(e.moved) > 0 {
		t.Errorf("after the trials: want no pod kept, got %d, %v", len(e.moved), err)
	}
}

func TestPlacedLimits(t *testing.T) {
	pod := limited("p", 30, "2")
	var limits v1.ResourceList
	if allocs := testing.AllocsPerRun(10, func() { limits = placedLimits(pod) }); allocs > 0 || limits.Cpu().Value() != 60 {
		t.Errorf("want 60 processors, added up once, got %s after %v allocations", limits.Cpu(), allocs)
	}
}

// A number with millions of digits is never written out.
func TestWildQuantity(t *testing.T) {
	e := NewEncoder(intern.New(intern.MaxBytes, intern.MaxCount), []string{"node.pods", "pod.resources", "pod.containers"})
	for _, plain := range []bool{true, false} {
		pod := limited("p", 2, "1e6000000")
		pod.Status.ContainerStatuses = []v1.ContainerStatus{{Name: "c0", Resources: &pod.Spec.Containers[0].Resources}}
		if plain {
			pod.Spec.InitContainers, pod.Status.ContainerStatuses = nil, nil
		}
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		_, podErr := e.Pod(nil, pod)
		_, nodeErr := e.Node(nil, nodeOf(pod))
		runtime.ReadMemStats(&after)
		if n := after.TotalAlloc - before.TotalAlloc; podErr != nil || nodeErr != nil || n > 2<<20 {
			t.Errorf("want both records from less memory than the number takes, got %d bytes, %v, %v", n, podErr, nodeErr)
		}
		for name, q := range podLimits(pod) {
			if got := Unit(name, &q); got != math.MaxInt64 {
				t.Errorf("%s: want the largest limit, got %d", name, got)
			}
		}
	}
}
