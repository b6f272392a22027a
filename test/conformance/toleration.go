// SPDX-License-Identifier: Apache-2.0

package conformance

import (
	"fmt"
	"slices"
	"testing"

	v1 "k8s.io/api/core/v1"
	schedulingv1 "k8s.io/api/scheduling/v1"
	dynamicfake "k8s.io/client-go/dynamic/fake"
	"k8s.io/client-go/kubernetes/scheme"

	"github.com/berth-scheduler/berth/host"
)

// testLargeTolerating has examples/preemption-toleration look for the class of a tenant's large pods.
// Each read of a whole one would take half of what fuel is left.
func testLargeTolerating(t *testing.T, e Engine) {
	const prefix = "preemption-toleration.scheduling.x-k8s.io/"
	classes := dynamicfake.NewSimpleDynamicClient(scheme.Scheme,
		&schedulingv1.PriorityClass{Value: 10, Name: "scratch"},
		&schedulingv1.PriorityClass{Value: 10, Name: "training", Annotations: map[string]string{
			prefix + "minimum-preemptable-priority": "1000", prefix + "toleration-seconds": "-1",
		}},
	)
	web := onNode("web", "n1", 10)
	web.Spec.PriorityClassName = "scratch"
	held := append(objects(node("n1", "a", 1)), web)
	for i := range 40 {
		p := labelled(fmt.Sprint("large-", i), "tenant", i%2*5000)
		p.Spec.NodeName, p.Spec.Priority, p.Spec.PriorityClassName = "n1", new(int32(10)), "scratch"
		p.Spec.Containers = []v1.Container{{Name: "c", Env: slices.Repeat([]v1.EnvVar{{Name: "a"}}, 15_000)}}
		held = append(held, p)
	}
	w := e.NewWorld(t, Setting{Run: true, Fit: true, Objects: held, Options: host.Options{Dynamic: classes}})
	name := w.Load(Policy{Name: "toleration", Module: goGuest(t, toleration), Fields: `limits: {fuel: {base: 50000000}}
permissions: [{resource: scheduling.k8s.io/v1/priorityclasses}, {resource: policy/v1/poddisruptionbudgets}, {resource: v1/pods}, {action: evict}]`})
	p := vip("victim")
	w.Create(p)
	w.Eventually("room is made, or the policy fails", func() bool { return w.evicted().Has("web") || w.faults(name, "post_filter", "fuel") > 0 })
	if n := w.faults(name, "post_filter", "fuel"); n > 0 {
		t.Errorf("want no fault, got %v", n)
	}
}
