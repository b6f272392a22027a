// SPDX-License-Identifier: Apache-2.0

package host

import (
	"cmp"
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
	for i, pod := range pods {
		pods[i] = reportable(pod)
	}
	return pods, err
}

// reportable is the pod itself, or a small one within the limits. It cuts before it adds up: with sidecars that is slow.
func reportable(pod *v1.Pod) *v1.Pod {
	requested := map[v1.ResourceName]bool{}
	for _, r := range requirementsOf(&pod.Spec) {
		for _, list := range []v1.ResourceList{r.Limits, r.Requests} {
			for name := range list {
				q := r.Requests[name]
				requested[name] = requested[name] || !q.IsZero()
			}
		}
	}
	scheduler := clip.Printable(clip.Head(pod.Spec.SchedulerName, maxReportedName))
	if scheduler == pod.Spec.SchedulerName && len(requested) <= maxReported {
		return pod
	}
	rank := func(name v1.ResourceName) int { // a pod can have any number of limits for nothing
		switch {
		case name == v1.ResourceCPU || name == v1.ResourceMemory:
			return 0
		case requested[name]:
			return 1
		}
		return 2
	}
	names := slices.SortedFunc(maps.Keys(requested), func(a, b v1.ResourceName) int { return cmp.Or(rank(a)-rank(b), cmp.Compare(a, b)) })
	names = names[:min(len(names), maxReported)]

	pod = new(*pod)
	spec := &pod.Spec
	spec.InitContainers, spec.Containers = slices.Clone(spec.InitContainers), slices.Clone(spec.Containers)
	if spec.Resources != nil {
		spec.Resources = new(*spec.Resources)
	}
	for _, r := range requirementsOf(spec) {
		r.Requests, r.Limits = amountsOf(names, r.Requests), amountsOf(names, r.Limits)
	}
	sums := v1.ResourceRequirements{Requests: resource.PodRequests(pod, resource.PodResourcesOptions{}), Limits: resource.PodLimits(pod, resource.PodResourcesOptions{})}
	return &v1.Pod{Namespace: pod.Namespace, Name: pod.Name, Status: v1.PodStatus{Phase: pod.Status.Phase}, Spec: v1.PodSpec{
		SchedulerName: scheduler, NodeName: spec.NodeName, Priority: spec.Priority, Containers: []v1.Container{{Resources: sums}},
	}}
}

func requirementsOf(spec *v1.PodSpec) (all []*v1.ResourceRequirements) {
	for _, containers := range [][]v1.Container{spec.InitContainers, spec.Containers} {
		for i := range containers {
			all = append(all, &containers[i].Resources)
		}
	}
	if spec.Resources != nil {
		all = append(all, spec.Resources)
	}
	return all
}

func amountsOf(names []v1.ResourceName, all v1.ResourceList) v1.ResourceList {
	some := v1.ResourceList{}
	for _, name := range names {
		if q, ok := all[name]; ok {
			some[name] = q
		}
	}
	return some
}
