// SPDX-License-Identifier: Apache-2.0

package view

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/google/go-cmp/cmp"
	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	resourcehelper "k8s.io/component-helpers/resource"
	"k8s.io/kubernetes/pkg/scheduler/framework"
)

func randomContainers(r *rand.Rand, prefix string, n int) (containers []v1.Container, statuses []v1.ContainerStatus) {
	list := func() v1.ResourceList {
		l := v1.ResourceList{}
		for _, name := range []v1.ResourceName{"cpu", "memory", "ephemeral-storage", "hugepages-2Mi", "a.b/c", "a.b/d"} {
			if r.IntN(2) == 0 {
				l[name] = *resource.NewQuantity(r.Int64N(3)<<r.IntN(30), resource.DecimalSI)
			}
		}
		return l
	}
	for i := range n {
		c := v1.Container{Name: fmt.Sprint(prefix, i), Resources: v1.ResourceRequirements{Requests: list(), Limits: list()}}
		if r.IntN(2) == 0 {
			c.RestartPolicy = new(v1.ContainerRestartPolicyAlways)
		}
		s := v1.ContainerStatus{Name: c.Name, Resources: c.Resources.DeepCopy(), AllocatedResources: c.Resources.Requests.DeepCopy()}
		s.Resources.Requests[v1.ResourceCPU] = list()[v1.ResourceCPU] // it is being resized
		containers, statuses = append(containers, c), append(statuses, s)
	}
	return containers, statuses
}

// Pods with many sidecars have the totals that Kubernetes counts.
func TestFoldedSidecars(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for i := range 90 {
		pod := &v1.Pod{}
		pod.Spec.InitContainers, pod.Status.InitContainerStatuses = randomContainers(r, "init", 50)
		pod.Spec.Containers, pod.Status.ContainerStatuses = randomContainers(r, "main", 3)
		switch i % 3 {
		case 0:
			pod.Status = v1.PodStatus{}
		case 1:
			pod.Status.Conditions = []v1.PodCondition{{Type: v1.PodResizePending, Reason: v1.PodReasonInfeasible}}
		}
		before := pod.DeepCopy()
		want := []any{true, (&framework.PodInfo{Pod: before}).CalculateResource(), resourcehelper.PodLimits(before, resourcehelper.PodResourcesOptions{UseStatusResources: true}), before}
		if diff := cmp.Diff(want, []any{slowSidecars(pod), totalOf(pod, 0), podLimits(pod), pod}); diff != "" {
			t.Fatalf("pod %d (-want +got):\n%s", i, diff)
		}
	}
}

// The work grows with the size of the pod, not with its square.
func TestManySidecars(t *testing.T) {
	bytes := func(n int) uint64 {
		pod := &v1.Pod{Spec: v1.PodSpec{InitContainers: make([]v1.Container, n), Containers: make([]v1.Container, 1)}}
		pod.Spec.InitContainers[0] = v1.Container{RestartPolicy: new(v1.ContainerRestartPolicyAlways), Resources: bulky("p", n).Spec.Containers[0].Resources}
		return allocated(func() { totalOf(pod, 0); podLimits(pod) })
	}
	if few, many := bytes(100), bytes(800); many > 16*few {
		t.Errorf("want about 8 times %d bytes allocated, got %d", few, many)
	}
}
