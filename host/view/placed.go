// SPDX-License-Identifier: Apache-2.0

package view

import (
	"runtime"
	"slices"
	"sync"
	"weak"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/util"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/intern"
)

// A pod on a node is shown again and again, also in the attempts of other tenants. So its lists are read only once.
var (
	placedTotal  = oncePerPod(func(pod *v1.Pod) fwk.PodResource { return totalOf(pod, 0) })
	placedLimits = oncePerPod(podLimits)
	placedPorts  = oncePerPod(util.GetHostPorts)
	ownerOfMany  = oncePerPod(func(pod *v1.Pod) *metav1.OwnerReference { return metav1.GetControllerOfNoCopy(pod) })
	placedClaims = oncePerPod(func(pod *v1.Pod) (names []string) {
		for name := range framework.PodPVCKeys(pod) {
			if len(name) <= abi.MaxNamePartBytes { // others can't exist
				names = append(names, intern.UTF8(name))
			}
		}
		return names
	})
)

var needsOfPods perPod[fwk.Resource]

// fewNeeds is a pod's total without zeros, of which a pod that fits can have any number. It is nil if
// more than MaxPodResources remain.
func fewNeeds(pod *v1.Pod, total fwk.Resource) fwk.Resource {
	if len(total.GetScalarResources()) <= MaxPodResources {
		return total
	}
	return needsOfPods.get(pod, func(*v1.Pod) fwk.Resource {
		needs := &framework.Resource{MilliCPU: total.GetMilliCPU(), Memory: total.GetMemory(), EphemeralStorage: total.GetEphemeralStorage()}
		for name, n := range total.GetScalarResources() {
			if n == 0 {
				continue
			}
			if needs.SetScalar(name, n); len(needs.ScalarResources) > MaxPodResources {
				return nil
			}
		}
		return needs
	})
}

// placedOwner is a pod's controller. A look at the usual single owner costs less than small.
func placedOwner(pod *v1.Pod) *metav1.OwnerReference {
	if len(pod.OwnerReferences) > 1 {
		return ownerOfMany(pod)
	}
	return metav1.GetControllerOfNoCopy(pod)
}

// longOwner says whether an owner can't exist. The API server takes any length.
func longOwner(o *metav1.OwnerReference) bool {
	return max(shownBytes(o.Kind), shownBytes(o.Name), shownBytes(string(o.UID))) > abi.MaxNameBytes
}

// shownBytes is the length of a text in a record, where the repair of its UTF-8 can lengthen it. A text that
// is too long for every limit of placed pods isn't read.
func shownBytes(text string) int {
	if len(text) > abi.MaxPodNoteBytes {
		return len(text)
	}
	return len(intern.UTF8(text))
}

// oncePerPod keeps the results for pods that aren't small.
func oncePerPod[T any](read func(*v1.Pod) T) func(*v1.Pod) T {
	var results perPod[T]
	return func(pod *v1.Pod) T {
		if small(pod) {
			return read(pod)
		}
		return results.get(pod, read)
	}
}

// perPod keeps a result for as long as its pod lives. It must not point to the pod.
type perPod[T any] struct{ results sync.Map } // by a weak pointer

func (p *perPod[T]) get(pod *v1.Pod, read func(*v1.Pod) T) T {
	key := weak.Make(pod)
	result, known := p.results.Load(key)
	if !known {
		if result, known = p.results.LoadOrStore(key, sync.OnceValue(func() T { return read(pod) })); !known {
			runtime.AddCleanup(pod, p.results.Delete, any(key))
		}
	}
	return result.(func() T)()
}

// small says whether a pod's containers, volumes and owners are read in microseconds.
func small(pod *v1.Pod) bool {
	const manyContainers, manyEntries = 4, 64
	spec := &pod.Spec
	return len(spec.Containers)+len(spec.InitContainers) < manyContainers &&
		containerEntries(spec, manyEntries)+len(spec.Volumes)+len(pod.OwnerReferences) < manyEntries &&
		!slices.ContainsFunc(spec.Volumes, func(v v1.Volume) bool { return v.PersistentVolumeClaim.Size() > abi.MaxNamePartBytes })
}

// Placed is a pod for Sketch. Its terms of affinity aren't parsed.
func Placed(pod *v1.Pod) fwk.PodInfo { return &placed{framework.PodInfo{Pod: pod}, placedTotal(pod)} }

type placed struct {
	framework.PodInfo
	total fwk.PodResource
}

func (p *placed) CalculateResource() fwk.PodResource { return p.total }

// Sketch is a node with some pods, good only for its record: pods can't be added to it. Its cost doesn't depend on their size: a
// whole NodeInfo would copy each of their ports, claims and made-up resources.
func Sketch(node *v1.Node, images map[string]*fwk.ImageStateSummary, pods []fwk.PodInfo) *framework.NodeInfo {
	ni := framework.NewNodeInfo()
	ni.SetNode(node)
	ni.ImageStates, ni.Pods, ni.UsedPorts = images, pods, nil // see usedPorts
	for _, p := range pods {
		total := p.CalculateResource()
		ni.NonZeroRequested.MilliCPU += total.Non0CPU
		ni.NonZeroRequested.Memory += total.Non0Mem
		ni.Requested.MilliCPU += total.Resource.GetMilliCPU()
		ni.Requested.Memory += total.Resource.GetMemory()
		ni.Requested.EphemeralStorage += total.Resource.GetEphemeralStorage()
		amounts := total.Resource.GetScalarResources()
		names := ni.Allocatable.ScalarResources
		if needs := fewNeeds(p.GetPod(), total.Resource); needs != nil {
			names = needs.GetScalarResources()
		}
		for name := range names {
			ni.Requested.AddScalar(name, amounts[name])
		}
	}
	return ni
}

// WithPods is a Sketch of a node with some of its pods.
func WithPods(ni fwk.NodeInfo, keep func(*v1.Pod) bool) *framework.NodeInfo {
	return Sketch(ni.Node(), ni.GetImageStates(), slices.DeleteFunc(slices.Clone(ni.GetPods()), func(p fwk.PodInfo) bool { return !keep(p.GetPod()) }))
}
