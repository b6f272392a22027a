// SPDX-License-Identifier: Apache-2.0

package view

import (
	"iter"
	"maps"
	"math"
	"reflect"
	"slices"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"

	"github.com/berth-scheduler/berth/host/unprintable"
)

// The API server takes a quantity such as 1e6000000. To add it to another, or to compare them, takes
// seconds. Views have 64 bits for it, so it is as good as any other above wildFrom.
const wildFrom = unprintable.MaxQuantity

// Wild says whether a quantity is so large.
func Wild(q *resource.Quantity) bool { return math.Abs(approximate(q)) > wildFrom }

// approximate is AsApproximateFloat64, which would copy a million digits.
func approximate(q *resource.Quantity) float64 {
	if hasDigits(q) && q.AsDec().UnscaledBig().BitLen() > 256 {
		return math.Inf(q.Sign())
	}
	return q.AsApproximateFloat64()
}

// hasDigits says whether a quantity is kept as a number of any length. No method says that without allocating.
func hasDigits(q *resource.Quantity) bool {
	return !reflect.ValueOf(q).Elem().Field(digitsField).IsZero()
}

// digitsField is where a quantity has its value if that doesn't fit 64 bits. TestMillionDigits checks it.
const digitsField = 1

// Tamed is a pod whose requests and limits can be added up quickly: the pod itself, or a copy
// that is good only for that.
func Tamed(pod *v1.Pod) *v1.Pod {
	tamed := capped(pod, wildFrom, 20)
	if slowSidecars(pod) {
		tamed = withOwnResources(tamed)
		foldSidecars(tamed)
	}
	return tamed
}

// capped is a pod with a power of ten in place of each larger quantity than most. It is the pod itself if there is none.
func capped(pod *v1.Pod, most float64, power resource.Scale) *v1.Pod {
	for range largerThan(most, pod) {
		pod = withOwnResources(pod)
		for list, name := range largerThan(most, pod) {
			q := resource.NewScaledQuantity(1, power)
			q.Format = resource.DecimalExponent // the default has no suffix for it, and prints 1
			list[name] = *q
		}
		break
	}
	return pod
}

// withOwnResources is a pod with copies of the lists that largerThan finds. A deep copy would take
// as long as the pod's author likes: no limit counts arguments or variables.
func withOwnResources(pod *v1.Pod) *v1.Pod {
	own := func(r *v1.ResourceRequirements) *v1.ResourceRequirements {
		if r == nil {
			return nil
		}
		return &v1.ResourceRequirements{Requests: maps.Clone(r.Requests), Limits: maps.Clone(r.Limits), Claims: r.Claims}
	}
	copied := *pod
	spec, status := &copied.Spec, &copied.Status
	spec.Resources, status.Resources, status.AllocatedResources = own(spec.Resources), own(status.Resources), maps.Clone(status.AllocatedResources)
	for _, containers := range []*[]v1.Container{&spec.InitContainers, &spec.Containers} {
		*containers = slices.Clone(*containers)
		for i := range *containers {
			c := &(*containers)[i]
			c.Resources = *own(&c.Resources)
		}
	}
	for _, statuses := range []*[]v1.ContainerStatus{&status.InitContainerStatuses, &status.ContainerStatuses} {
		*statuses = slices.Clone(*statuses)
		for i := range *statuses {
			s := &(*statuses)[i]
			s.Resources, s.AllocatedResources = own(s.Resources), maps.Clone(s.AllocatedResources)
		}
	}
	return &copied
}

func appendLists(lists []v1.ResourceList, r *v1.ResourceRequirements) []v1.ResourceList {
	if r == nil {
		return lists
	}
	return append(lists, r.Requests, r.Limits)
}

// containerLists are the requests and limits of a pod's containers, also where the kubelet repeats them.
func containerLists(pod *v1.Pod) (lists []v1.ResourceList) {
	for _, containers := range [][]v1.Container{pod.Spec.InitContainers, pod.Spec.Containers} {
		for i := range containers {
			lists = appendLists(lists, &containers[i].Resources)
		}
	}
	for _, statuses := range [][]v1.ContainerStatus{pod.Status.InitContainerStatuses, pod.Status.ContainerStatuses} {
		for i := range statuses {
			lists = append(appendLists(lists, statuses[i].Resources), statuses[i].AllocatedResources)
		}
	}
	return lists
}

// largerThan finds such requests and limits of a pod.
func largerThan(most float64, pod *v1.Pod) iter.Seq2[v1.ResourceList, v1.ResourceName] {
	lists := appendLists(containerLists(pod), pod.Spec.Resources)
	lists = append(appendLists(lists, pod.Status.Resources), pod.Status.AllocatedResources)
	return func(yield func(v1.ResourceList, v1.ResourceName) bool) {
		for _, list := range lists {
			for name, q := range list {
				if math.Abs(approximate(&q)) > most && !yield(list, name) {
					return
				}
			}
		}
	}
}
