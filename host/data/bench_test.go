// SPDX-License-Identifier: Apache-2.0

package data

import (
	"fmt"
	"testing"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"

	"github.com/berth-scheduler/berth/host/fuel"
	"github.com/berth-scheduler/berth/host/view"
)

// A pod of ordinary size: what its record costs.
func BenchmarkPod(b *testing.B) {
	pod := &v1.Pod{Namespace: "default", Name: "web-7d9c6b5f4-x2x9z", UID: "8a6e0f5e-1d1f-4c52-9c0e-3a1b2c3d4e5f", Labels: map[string]string{"app": "web", "tier": "front", "pod-template-hash": "7d9c6b5f4"}}
	for i := range 2 {
		pod.Spec.Containers = append(pod.Spec.Containers, v1.Container{
			Name: fmt.Sprint("c", i), Image: "registry.example.com/team/app:1.2.3",
			Env:       []v1.EnvVar{{Name: "A", Value: "b"}, {Name: "C", Value: "d"}},
			Resources: v1.ResourceRequirements{Requests: v1.ResourceList{"cpu": resource.MustParse("250m"), "memory": resource.MustParse("1Gi")}},
		})
	}
	for i := range 3 {
		pod.Spec.Volumes = append(pod.Spec.Volumes, v1.Volume{Name: fmt.Sprint("v", i), EmptyDir: &v1.EmptyDirVolumeSource{}})
		pod.Status.Conditions = append(pod.Status.Conditions, v1.PodCondition{Type: "Ready", Status: "True"})
	}
	o, err := NewObject(pod, Fields{})
	if err != nil {
		b.Fatal(err)
	}
	var w view.Writer
	n, units := 0, int64(0)
	for b.Loop() {
		purse := fuel.NewPurse(1 << 40)
		record, err := w.Write(o.Object, 1<<20, &purse)
		if err != nil {
			b.Fatal(err)
		}
		n, units = len(record), purse.Spent()
	}
	b.ReportMetric(float64(n), "bytes")
	b.ReportMetric(float64(units), "fuel")
}
