// SPDX-License-Identifier: Apache-2.0

package view

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"
)

// MaxSidecarProduct bounds a pod's init containers times the fixed resources of its sidecars. No pod within the
// defaults of limit-pods.yaml has more, and a node shows no resources of a pod that has.
const MaxSidecarProduct = 64 * 256

// foldedKey is the annotation of a pod that had more. The API server takes no such key, so nobody can forge it.
const foldedKey = "resources added up by Berth"

func folded(pod *v1.Pod) bool {
	return len(pod.Spec.InitContainers) > 0 && metav1.HasAnnotation(pod.ObjectMeta, foldedKey)
}

// Addable is Tamed for the scheduler's own copy of a pod, which is used for everything. So it changes only
// absurd pods, a wild quantity stays wild, and a pod with folded sidecars no longer Fits.
func Addable(pod *v1.Pod) *v1.Pod {
	pod = capped(pod, 1e99, 99) // the scheduler counts the last 64 bits, which are 0 from 1e64 on
	if slowSidecars(pod) && sidecarProduct(pod) > MaxSidecarProduct {
		pod = withOwnResources(pod)
		foldSidecars(pod)
		pod.Annotations = maps.Clone(pod.Annotations)
		metav1.SetMetaDataAnnotation(&pod.ObjectMeta, foldedKey, "")
	}
	return withShortAddresses(pod)
}

// MaxHostIP is the longest hostIP that the scheduler keeps. The API server takes any text, which each copy of the
// pod's node would read. A hash conflicts with the same ports as the text, and is still over maxAddress.
const MaxHostIP = 2 * maxAddress

func withShortAddresses(pod *v1.Pod) *v1.Pod {
	long := func(p v1.ContainerPort) bool { return len(p.HostIP) > MaxHostIP }
	hasLong := func(c v1.Container) bool { return slices.ContainsFunc(c.Ports, long) }
	if !slices.ContainsFunc(pod.Spec.InitContainers, hasLong) && !slices.ContainsFunc(pod.Spec.Containers, hasLong) {
		return pod
	}
	pod = pod.DeepCopy()
	for _, c := range slices.Concat(pod.Spec.InitContainers, pod.Spec.Containers) {
		for i, port := range c.Ports {
			if long(port) {
				c.Ports[i].HostIP = fmt.Sprintf("sha256:%x", sha256.Sum256([]byte(port.HostIP)))
			}
		}
	}
	return pod
}

// sidecarProduct goes by requests: the API server adds one for each limit.
func sidecarProduct(pod *v1.Pod) int {
	names := sets.New[v1.ResourceName]()
	for i := range pod.Spec.InitContainers {
		c := &pod.Spec.InitContainers[i]
		for name, q := range c.Resources.Requests {
			if sidecar(c) && fixed(name, q) {
				names.Insert(name)
			}
		}
	}
	return len(names) * len(pod.Spec.InitContainers)
}
