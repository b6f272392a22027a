// SPDX-License-Identifier: Apache-2.0

package view

import (
	"math"

	v1 "k8s.io/api/core/v1"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/framework"
	schedutil "k8s.io/kubernetes/pkg/scheduler/util"
)

// totalOf is what a pod requests, as PodInfo.CalculateResource has it. That makes
// a dozen maps, 10 µs a pod that is scheduled; most pods need none of what it can
// do. ifWild stands for a sum with a wild request.
func totalOf(pod *v1.Pod, ifWild int64) fwk.PodResource {
	if total, ok := plainTotal(pod); ok {
		return total
	}
	tamed := Tamed(pod)
	total := (&framework.PodInfo{Pod: unshared(tamed)}).CalculateResource()
	if tamed != pod {
		showWild(&total, PodRequests(tamed), ifWild)
	}
	return total
}

// wildTotal stands for such a sum of the pod that is decided about. The scheduler counts its last 64 bits,
// which the pod's owner chooses. No node has so much, and a policy can still add up a thousand.
const wildTotal = 1 << 53

func showWild(total *fwk.PodResource, requests v1.ResourceList, as int64) {
	sum := total.Resource.(*framework.Resource)
	for name, q := range requests {
		switch {
		case Unit(name, &q) < math.MaxInt64:
		case name == v1.ResourceCPU:
			sum.MilliCPU, total.Non0CPU = as, as
		case name == v1.ResourceMemory:
			sum.Memory, total.Non0Mem = as, as
		case name == v1.ResourceEphemeralStorage:
			sum.EphemeralStorage = as
		case schedutil.IsScalarResourceName(name):
			sum.SetScalar(name, as)
		}
	}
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
