// SPDX-License-Identifier: Apache-2.0

package host

import (
	"maps"
	"slices"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/informers/core"
	coreinformers "k8s.io/client-go/informers/core/v1"
	corelisters "k8s.io/client-go/listers/core/v1"
	"k8s.io/component-helpers/resource"

	"github.com/berth-scheduler/berth/host/clip"
)

// kube-scheduler's /metrics/resources has two series for each resource of each pod, with the pod's schedulerName as a label.
// The API server doesn't check that name, and one that isn't UTF-8 is a panic that ends the process.
// [measured] For 1,000 pods with 255 resources, one request took 500 MiB.
const (
	maxReported     = 16  // resources of a pod
	maxReportedName = 253 // bytes
)

// CorrectResourceMetrics returns the informers for app.Run, which lists pods only for /metrics/resources.
func CorrectResourceMetrics(f informers.SharedInformerFactory) informers.SharedInformerFactory {
	return reportedFactory{f}
}

// These lead from the factory to the list of pods.
type (
	reportedFactory struct {
		informers.SharedInformerFactory
	}
	reportedGroup    struct{ core.Interface }
	reportedVersion  struct{ coreinformers.Interface }
	reportedInformer struct{ coreinformers.TypedPodInformer }
	reportedLister   struct{ corelisters.PodLister }
)

func (f reportedFactory) Core() core.Interface { return reportedGroup{f.SharedInformerFactory.Core()} }

func (g reportedGroup) V1() coreinformers.Interface { return reportedVersion{g.Interface.V1()} }

func (v reportedVersion) Pods() coreinformers.TypedPodInformer {
	return reportedInformer{v.Interface.Pods()}
}

func (i reportedInformer) Lister() corelisters.PodLister {
	return reportedLister{i.TypedPodInformer.Lister()}
}

func (l reportedLister) List(selector labels.Selector) ([]*v1.Pod, error) {
	pods, err := l.PodLister.List(selector)
	requests, limits := v1.ResourceList{}, v1.ResourceList{}
	for i, pod := range pods {
		requests = resource.PodRequests(pod, resource.PodResourcesOptions{Reuse: requests})
		limits = resource.PodLimits(pod, resource.PodResourcesOptions{Reuse: limits})
		name := clip.Printable(clip.Head(pod.Spec.SchedulerName, maxReportedName))
		if name == pod.Spec.SchedulerName && len(requests) <= maxReported && len(limits) <= maxReported {
			continue
		}
		pods[i] = &v1.Pod{Namespace: pod.Namespace, Name: pod.Name, Status: v1.PodStatus{Phase: pod.Status.Phase}, Spec: v1.PodSpec{
			SchedulerName: name, NodeName: pod.Spec.NodeName, Priority: pod.Spec.Priority,
			Containers: []v1.Container{{Resources: v1.ResourceRequirements{Requests: firstAmounts(requests), Limits: firstAmounts(limits)}}},
		}}
	}
	return pods, err
}

// firstAmounts are cpu and memory, and others by name. Those of 0 have no series, and don't count.
func firstAmounts(all v1.ResourceList) v1.ResourceList {
	some := v1.ResourceList{}
	for _, name := range append([]v1.ResourceName{v1.ResourceCPU, v1.ResourceMemory}, slices.Sorted(maps.Keys(all))...) {
		if q := all[name]; !q.IsZero() && len(some) < maxReported {
			some[name] = q
		}
	}
	return some
}
