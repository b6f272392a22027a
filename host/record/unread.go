// SPDX-License-Identifier: Apache-2.0

package record

import (
	"maps"
	"slices"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

// unread are containers without what no scheduler reads, and what often has secrets.
func unread(containers []v1.Container) []v1.Container {
	containers = slices.Clone(containers)
	for i := range containers {
		c := &containers[i]
		c.Command, c.Args, c.Env, c.EnvFrom, c.LivenessProbe, c.ReadinessProbe, c.StartupProbe, c.Lifecycle = nil, nil, nil, nil, nil, nil, nil, nil
	}
	return containers
}

// withoutManifest leaves out the copy of the object that kubectl apply keeps.
func withoutManifest(annotations map[string]string) map[string]string {
	if _, ok := annotations[v1.LastAppliedConfigAnnotation]; ok {
		annotations = maps.Clone(annotations)
		delete(annotations, v1.LastAppliedConfigAnnotation)
	}
	return annotations
}

// Trim removes the same from an object that is neither a pod nor a node. Of a workload, schedulers read only the selector.
func Trim(o *unstructured.Unstructured) {
	o.SetManagedFields(nil)
	unstructured.RemoveNestedField(o.Object, "metadata", "annotations", v1.LastAppliedConfigAnnotation)
	unstructured.RemoveNestedField(o.Object, "spec", "template", "spec")
}
