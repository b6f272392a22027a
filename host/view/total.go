// SPDX-License-Identifier: Apache-2.0

package view

import (
	v1 "k8s.io/api/core/v1"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/framework"
	schedutil "k8s.io/kubernetes/pkg/scheduler/util"
)

// totalOf is what a pod requests, as PodInfo.CalculateResource has it. That makes
// a dozen maps, 10 µs a pod that is scheduled; most pods need none of what it can
// do.
func totalOf(pod *v1.Pod) fwk.PodResource {
	if total, ok := plainTotal(pod); ok {
		return total
	}
	return (&framework.PodInfo{Pod: Tamed(pod)}).CalculateResource()
}

// plainTotal adds up the containers' requests, and is false for a pod that asks
// for more than that sum, for more than cpu, memory and ephemeral storage, or for
// what isn't a whole number of its unit.
func plainTotal(pod *v1.Pod) (fwk.PodResource, bool) {
	const maxContainers = 64 // what exact stands
	spec, status := &pod.Spec, &pod.Status
	if len(spec.InitContainers) > 0 || len(spec.Overhead) > 0 || spec.Resources != nil || len(spec.Containers) > maxContainers ||
		status.Resources != nil || len(status.ContainerStatuses)+len(status.InitContainerStatuses)+len(status.NodeAllocatableResourceClaimStatuses) > 0 {
		return fwk.PodResource{}, false
	}
	sum := &framework.Resource{}
	total := fwk.PodResource{Resource: sum}
	for i := range spec.Containers {
		least := [2]int64{schedutil.DefaultMilliCPURequest, schedutil.DefaultMemoryRequest}
		for name, q := range spec.Containers[i].Resources.Requests {
			v, ok := exact(name, &q)
			if !ok {
				return fwk.PodResource{}, false
			}
			switch name {
			case v1.ResourceCPU:
				sum.MilliCPU += v
				least[0] = v
			case v1.ResourceMemory:
				sum.Memory += v
				least[1] = v
			case v1.ResourceEphemeralStorage:
				sum.EphemeralStorage += v
			default:
				return fwk.PodResource{}, false
			}
		}
		total.Non0CPU += least[0]
		total.Non0Mem += least[1]
	}
	return total, true
}
