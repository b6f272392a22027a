// SPDX-License-Identifier: Apache-2.0

package conformance

import (
	"fmt"
	"maps"
	"strings"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/dynamic"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/metrics"
)

// excesses are what a pod may have too much of: all that the API server takes in
// 1.5 MB.
var excesses = []struct {
	name string
	of   func(p *v1.Pod)
}{
	{"labels", func(p *v1.Pod) { p.Labels = numbered("l", 118_000) }},
	{"annotations", func(p *v1.Pod) { p.Annotations = numbered("a", 30_000) }},
	{"containers", func(p *v1.Pod) {
		for i := range 8000 {
			p.Spec.Containers = append(p.Spec.Containers, v1.Container{Name: fmt.Sprint("c", i), Resources: v1.ResourceRequirements{Limits: v1.ResourceList{"cpu": resource.MustParse("1m")}}})
		}
	}},
	{"resources", func(p *v1.Pod) {
		requests := v1.ResourceList{}
		for i := range 20_000 {
			requests[v1.ResourceName(fmt.Sprint("example.com/r", i))] = resource.MustParse("1")
		}
		p.Spec.Containers = []v1.Container{{Name: "c", Resources: v1.ResourceRequirements{Requests: requests, Limits: requests}}}
	}},
	{"host ports", func(p *v1.Pod) {
		c := v1.Container{Name: "c"}
		for i := range 20_000 {
			c.Ports = append(c.Ports, v1.ContainerPort{HostPort: int32(i + 1), HostIP: fmt.Sprintf("10.%d.%d.1", i/250, i%250)})
		}
		p.Spec.Containers = []v1.Container{c}
	}},
	{"affinity terms", func(p *v1.Pod) {
		a := &v1.PodAntiAffinity{}
		for i := range 8000 {
			a.PreferredDuringSchedulingIgnoredDuringExecution = append(a.PreferredDuringSchedulingIgnoredDuringExecution, v1.WeightedPodAffinityTerm{
				Weight: 1, PodAffinityTerm: v1.PodAffinityTerm{TopologyKey: fmt.Sprint("k", i), LabelSelector: &metav1.LabelSelector{MatchLabels: map[string]string{"a": fmt.Sprint(i)}}},
			})
		}
		p.Spec.Affinity = &v1.Affinity{PodAntiAffinity: a}
	}},
	{"owners", func(p *v1.Pod) { // the API server doesn't bound their texts
		long := strings.Repeat("x", 700_000)
		p.OwnerReferences = []metav1.OwnerReference{{APIVersion: "v1", Kind: "K" + long, Name: long, UID: "u"}}
	}},
	{"claims", func(p *v1.Pod) {
		for i := range 8000 {
			claim := &v1.PersistentVolumeClaimVolumeSource{ClaimName: strings.Repeat("x", 100) + fmt.Sprint(i)}
			p.Spec.Volumes = append(p.Spec.Volumes, v1.Volume{Name: fmt.Sprint("v", i), PersistentVolumeClaim: claim})
		}
	}},
}

// odds is a resource that the policy witness reads.
var odds = schema.GroupVersionResource{Group: "example.com", Version: "v1", Resource: "odds"}

// odd is an object of it, with a long text.
func odd(namespace, name string, text string) *unstructured.Unstructured {
	return &unstructured.Unstructured{Object: map[string]any{
		"apiVersion": "example.com/v1", "kind": "Odd", "metadata": map[string]any{"namespace": namespace, "name": name}, "spec": text,
	}}
}

// burdens are what else there may be too much of. Those that hide the node n1 have its data
// not fit: the policy rejects it then.
var burdens = []struct {
	name  string
	row   string // of docs/failures.md begins so
	of    func(w *World, objects dynamic.Interface)
	hides bool
}{
	{"declared objects", "One namespace has many or large objects", func(w *World, objects dynamic.Interface) {
		incomplete := metrics.Limits.WithLabelValues(w.Named("victim"), metrics.LimitRead)
		before, long := counter(w, incomplete), strings.Repeat("x", 1_400_000)
		for i := range 50 {
			if _, err := objects.Resource(odds).Namespace("tenant").Create(w.ctx, odd("tenant", fmt.Sprint("o", i), long), metav1.CreateOptions{}); err != nil {
				w.Fatal(err)
			}
		}
		w.Eventually("the policy reads some of them", func() bool {
			w.Evaluate(pod("p").Namespace("victim").Obj())
			return counter(w, incomplete) > before
		})
	}, false},
	{"pods that wait for approval", "Very many pods wait", func(w *World, _ dynamic.Interface) {
		for i := range 1100 {
			run := w.newRun("victim", fmt.Sprintf("waits-%0240d", i))
			run.pod.Annotations = nil
			run.at(abi.PreFilter)
			if got := run.at(abi.Permit); !strings.HasPrefix(got, "Wait: ") {
				w.Fatalf("want a pod that waits, got %q", got)
			}
		}
	}, false},
	{"strings", "A pod on a node has", func(w *World, _ dynamic.Interface) { // more than a policy's table holds
		for i := range 900 {
			p := pod(fmt.Sprint("s-", i)).Namespace("tenant").Node("n2").Obj()
			p.Labels = map[string]string{}
			for j := range 64 {
				p.Labels[fmt.Sprintf("%d-%d-%s", i, j, strings.Repeat("k", 300))] = ""
			}
			w.AddPods(p)
		}
	}, false},
	{"labels and annotations of a node", "The labels, annotations or pods of a node", func(w *World, _ dynamic.Interface) {
		changed := node("n1", "a", 4)
		maps.Copy(changed.Labels, numbered("l", 80_000))
		changed.Annotations = numbered("a", 43_000)
		w.UpdateNode(node("n1", "a", 4), changed)
	}, true},
	{"pods on a node", "The labels, annotations or pods of a node", func(w *World, _ dynamic.Interface) { // more than any may run
		w.UpdateNode(node("n1", "a", 4), node("n1", "a", 4))
		labels := numbered("l", 64)
		for i := range 1800 {
			p := pod(fmt.Sprint("many-", i)).Namespace("many").Node("n1").Obj()
			p.Labels = labels
			w.AddPods(p)
		}
	}, true},
}

func numbered(prefix string, n int) map[string]string {
	m := make(map[string]string, n)
	for i := range n {
		m[fmt.Sprintf("%s%05x", prefix, i)] = ""
	}
	return m
}
