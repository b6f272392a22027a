// SPDX-License-Identifier: Apache-2.0

package view

import (
	"maps"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
)

// Kubernetes adds up all resources of a pod's sidecars again for each init container. With thousands
// of both, that takes minutes. maxSidecarSteps of it take less than a millisecond.
const maxSidecarSteps = 512

func slowSidecars(pod *v1.Pod) bool {
	names, steps := 0, 0
	for i := range pod.Spec.InitContainers {
		if c := &pod.Spec.InitContainers[i]; sidecar(c) {
			names += max(len(c.Resources.Requests), len(c.Resources.Limits))
		}
		steps += names
	}
	return steps > maxSidecarSteps && len(pod.Spec.Containers) > 0
}

// fixed says whether a resource has no default and can't be resized. The spec alone then gives its total.
func fixed(name v1.ResourceName, _ resource.Quantity) bool {
	return name != v1.ResourceCPU && name != v1.ResourceMemory
}

// foldSidecars gives the first container the pod's totals of fixed resources, and takes these from all others.
func foldSidecars(pod *v1.Pod) {
	requests := fixedTotals(&pod.Spec, func(c *v1.Container) v1.ResourceList { return c.Resources.Requests })
	limits := fixedTotals(&pod.Spec, func(c *v1.Container) v1.ResourceList { return c.Resources.Limits })
	for _, list := range containerLists(pod) {
		maps.DeleteFunc(list, fixed)
	}
	give := func(list *v1.ResourceList, totals v1.ResourceList) {
		own := *list
		*list = maps.Clone(totals)
		maps.Copy(*list, own)
	}
	first := &pod.Spec.Containers[0]
	give(&first.Resources.Requests, requests)
	give(&first.Resources.Limits, limits)
	for i := range pod.Status.ContainerStatuses { // after an infeasible resize, only the status counts
		if s := &pod.Status.ContainerStatuses[i]; s.Name == first.Name && s.Resources != nil {
			give(&s.Resources.Requests, requests)
			give(&s.Resources.Limits, limits)
			break
		}
	}
}

// fixedTotals is the most of each fixed resource that a pod's containers have at any time.
func fixedTotals(spec *v1.PodSpec, listOf func(*v1.Container) v1.ResourceList) v1.ResourceList {
	running, most := v1.ResourceList{}, v1.ResourceList{}
	start := func(c *v1.Container, stays bool) {
		for name, q := range listOf(c) {
			sum := q.DeepCopy()
			if sum.Add(running[name]); stays {
				running[name] = sum
			}
			if fixed(name, q) && sum.Cmp(most[name]) >= 0 {
				most[name] = sum
			}
		}
	}
	for i := range spec.InitContainers {
		start(&spec.InitContainers[i], sidecar(&spec.InitContainers[i]))
	}
	for i := range spec.Containers {
		start(&spec.Containers[i], true)
	}
	return most
}
