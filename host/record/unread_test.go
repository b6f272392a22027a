// SPDX-License-Identifier: Apache-2.0

package record

import (
	"encoding/json"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
)

func TestUnread(t *testing.T) {
	c := v1.Container{Command: []string{"secret"}, Args: []string{"secret"}, Env: []v1.EnvVar{{Value: "secret"}}}
	p := &v1.Pod{
		Annotations: map[string]string{v1.LastAppliedConfigAnnotation: "secret", "other": "kept"},
		Spec: v1.PodSpec{
			Containers: []v1.Container{c}, InitContainers: []v1.Container{c},
			EphemeralContainers: []v1.EphemeralContainer{{EphemeralContainerCommon: v1.EphemeralContainerCommon(c)}},
		},
	}
	before := p.DeepCopy()
	fields, err := runtime.DefaultUnstructuredConverter.ToUnstructured(&appsv1.ReplicaSet{ObjectMeta: p.ObjectMeta, Spec: appsv1.ReplicaSetSpec{Template: v1.PodTemplateSpec{Spec: p.Spec}}})
	if err != nil {
		t.Fatal(err)
	}
	set := &unstructured.Unstructured{Object: fields}
	Trim(set)
	for _, o := range []Object{podObject(p), nodeObject(&v1.Node{ObjectMeta: p.ObjectMeta}), {Other: set}} {
		if text, err := json.Marshal(o); err != nil || strings.Contains(string(text), "secret") || !strings.Contains(string(text), "kept") {
			t.Errorf("want only the other annotation, got %s, %v", text, err)
		}
	}
	if p.String() != before.String() {
		t.Errorf("want the scheduler's pod unchanged, got %s", p)
	}
}
