// SPDX-License-Identifier: Apache-2.0

package view

import (
	"testing"

	"github.com/google/go-cmp/cmp"
	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
)

// Pods are tamed under the queue's lock and in the attempts of other tenants. What no policy is shown
// counts for no limit, so it must cost nothing.
func TestTamedCopiesLittle(t *testing.T) {
	allocations := func(variables int) float64 {
		c := v1.Container{Resources: v1.ResourceRequirements{Limits: v1.ResourceList{v1.ResourceMemory: resource.MustParse("1e99")}}}
		for range variables {
			c.Env = append(c.Env, v1.EnvVar{Name: "a", ValueFrom: &v1.EnvVarSource{FieldRef: &v1.ObjectFieldSelector{FieldPath: "metadata.uid"}}})
		}
		pod := &v1.Pod{Spec: v1.PodSpec{Containers: []v1.Container{c}}}
		return testing.AllocsPerRun(10, func() { placedLimits(pod) })
	}
	if want, got := 2*allocations(0), allocations(40_000); got > want {
		t.Errorf("want at most %v allocations, got %v", want, got)
	}
}

// The pod is the informer's.
func TestTamedLeavesPod(t *testing.T) {
	list := func() v1.ResourceList { return v1.ResourceList{v1.ResourceMemory: resource.MustParse("1e99")} }
	both := func() *v1.ResourceRequirements { return &v1.ResourceRequirements{Requests: list(), Limits: list()} }
	containers := func() []v1.Container { return []v1.Container{{Resources: *both()}} }
	statuses := func() []v1.ContainerStatus {
		return []v1.ContainerStatus{{Resources: both(), AllocatedResources: list()}, {}}
	}
	pod := &v1.Pod{
		Spec:   v1.PodSpec{Resources: both(), InitContainers: containers(), Containers: containers()},
		Status: v1.PodStatus{Resources: both(), AllocatedResources: list(), InitContainerStatuses: statuses(), ContainerStatuses: statuses()},
	}
	before := pod.DeepCopy()
	if tamed := Tamed(pod); Tamed(tamed) != tamed {
		t.Error("want no wild quantity left, got some")
	}
	if diff := cmp.Diff(before, pod); diff != "" {
		t.Errorf("pod (-want +got):\n%s", diff)
	}
}

// The scheduler counts this request as 4. A policy mustn't see less.
func TestWildRequestIsLarge(t *testing.T) {
	q := resource.MustParse("1298074214633706907132624082305028") // 2^110 + 4
	c := v1.Container{Resources: v1.ResourceRequirements{Requests: v1.ResourceList{v1.ResourceCPU: q, v1.ResourceMemory: q, "a.io/gpu": q, "a.io/seat": resource.MustParse("1")}}}
	total := totalOf(&v1.Pod{Spec: v1.PodSpec{Containers: []v1.Container{c}}}, wildTotal)
	r := total.Resource
	got := []int64{r.GetMilliCPU(), r.GetMemory(), total.Non0CPU, total.Non0Mem, r.GetScalarResources()["a.io/gpu"], r.GetScalarResources()["a.io/seat"]}
	if diff := cmp.Diff([]int64{wildTotal, wildTotal, wildTotal, wildTotal, wildTotal, 1}, got); diff != "" {
		t.Errorf("-want +got\n%s", diff)
	}
}

// The pod is the informer's, which others read.
func TestSumsLeavePodAlone(t *testing.T) {
	memory := func(amount string) v1.ResourceList { return v1.ResourceList{"memory": resource.MustParse(amount)} }
	pod := &v1.Pod{Spec: v1.PodSpec{Overhead: memory("1Ti"), Resources: &v1.ResourceRequirements{Requests: memory("100Ti"), Limits: memory("200Ti")}}}
	want := pod.DeepCopy()
	totalOf(pod, 0)
	PodRequests(pod)
	podLimits(pod)
	if diff := cmp.Diff(want, pod); diff != "" {
		t.Errorf("-want +got\n%s", diff)
	}
}
