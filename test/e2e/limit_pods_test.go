// SPDX-License-Identifier: Apache-2.0

package e2e

import (
	"fmt"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
)

// podLimits are those of the chart. add gives a pod one more entry.
var podLimits = map[string]struct {
	most, first int // first are those of a bare pod
	add         func(p *corev1.Pod, name string)
}{
	"labels": {most: 64, add: func(p *corev1.Pod, name string) { metav1.SetMetaDataLabel(&p.ObjectMeta, name, "") }},
	"containers and init containers": {most: 64, first: 1, add: func(p *corev1.Pod, name string) {
		p.Spec.InitContainers = append(p.Spec.InitContainers, corev1.Container{Name: name, Image: "x"})
	}},
	"resource requests": {most: 256, add: func(p *corev1.Pod, name string) { // the API server makes requests of limits
		p.Spec.Containers[0].Resources.Limits[corev1.ResourceName("example.com/"+name)] = resource.MustParse("1")
	}},
	"ports": {most: 256, add: func(p *corev1.Pod, _ string) {
		c := &p.Spec.Containers[0]
		c.Ports = append(c.Ports, corev1.ContainerPort{ContainerPort: int32(len(c.Ports) + 1)})
	}},
	"volumes": {most: 128, add: func(p *corev1.Pod, name string) { p.Spec.Volumes = append(p.Spec.Volumes, corev1.Volume{Name: name}) }},
	"pod affinity terms and spread constraints": {most: 32, add: func(p *corev1.Pod, name string) {
		term := corev1.PodAffinityTerm{TopologyKey: name}
		switch a := p.Spec.Affinity; {
		case a == nil:
			p.Spec.Affinity = &corev1.Affinity{PodAffinity: &corev1.PodAffinity{RequiredDuringSchedulingIgnoredDuringExecution: []corev1.PodAffinityTerm{term}}}
		case a.PodAntiAffinity == nil:
			a.PodAntiAffinity = &corev1.PodAntiAffinity{PreferredDuringSchedulingIgnoredDuringExecution: []corev1.WeightedPodAffinityTerm{{Weight: 1, PodAffinityTerm: term}}}
		default:
			p.Spec.TopologySpreadConstraints = append(p.Spec.TopologySpreadConstraints, corev1.TopologySpreadConstraint{MaxSkew: 1, TopologyKey: name, WhenUnsatisfiable: corev1.DoNotSchedule})
		}
	}},
}

// A namespace with the label takes pods up to each limit. Pods that were too large before can still be changed.
func TestLimitPods(t *testing.T) {
	w := newWorld(t)
	w.install(map[string]any{"limitPods": map[string]any{"enabled": true}})
	pods := cluster.Client.CoreV1().Pods(w.name)
	create := func(name, kind string, over int, dryRun ...string) error {
		p := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: name}, Spec: corev1.PodSpec{
			SchedulerName: w.name, AutomountServiceAccountToken: new(false),
			Containers: []corev1.Container{{Name: "main", Image: "x", Resources: corev1.ResourceRequirements{Limits: corev1.ResourceList{}}}},
		}}
		for limit, i := podLimits[kind], 0; limit.first+i < limit.most+over; i++ {
			limit.add(p, fmt.Sprint("x", i))
		}
		_, err := pods.Create(w.ctx, p, metav1.CreateOptions{DryRun: dryRun})
		return err
	}
	labelled := func(key, value string) []byte {
		return fmt.Appendf(nil, `{"metadata":{"labels":{%q:%q}}}`, key, value)
	}
	limited := func(is bool) {
		_, err := cluster.Client.CoreV1().Namespaces().Patch(w.ctx, w.name, types.MergePatchType, labelled("berth.dev/limit-pods", fmt.Sprint(is)), metav1.PatchOptions{})
		w.check(err)
		w.until("the label to count", func() bool { return (create("new", "labels", 1, metav1.DryRunAll) != nil) == is })
	}
	w.check(create("labels", "labels", 1))
	w.check(create("volumes", "volumes", 1))
	limited(true)
	for kind, limit := range podLimits {
		w.check(create("new", kind, 0, metav1.DryRunAll))
		want := fmt.Sprintf("want at most %d %s, got %d", limit.most, kind, limit.most+1)
		if err := create("new", kind, 1, metav1.DryRunAll); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("want %q, got %v", want, err)
		}
	}
	for _, c := range []struct {
		pod, label string
		allowed    bool
	}{{"labels", "x0", true}, {"labels", "another", false}, {"volumes", "another", true}} {
		if _, err := pods.Patch(w.ctx, c.pod, types.MergePatchType, labelled(c.label, "new"), metav1.PatchOptions{}); (err == nil) != c.allowed {
			t.Errorf("label %s of the pod with many %s: want it allowed %t, got %v", c.label, c.pod, c.allowed, err)
		}
	}
	limited(false)
}
