// SPDX-License-Identifier: Apache-2.0

package simulator

import (
	"fmt"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
)

func TestManyDeclaredObjects(t *testing.T) {
	objects := make([]*unstructured.Unstructured, 500)
	for i := range objects {
		objects[i] = &unstructured.Unstructured{Object: map[string]any{"apiVersion": "example.com/v1", "kind": "Quota", "metadata": map[string]any{"name": fmt.Sprint("q", i)}}}
	}
	client, err := dynamicClient(objects)
	if err != nil {
		t.Fatal(err)
	}
	quotas := client.Resource(schema.GroupVersionResource{Group: "example.com", Version: "v1", Resource: "quotas"})
	if _, err := quotas.Watch(t.Context(), metav1.ListOptions{}); err != nil {
		t.Error(err)
	}
	if list, err := quotas.List(t.Context(), metav1.ListOptions{}); err != nil || len(list.Items) != len(objects) {
		t.Errorf("want %d objects listed, got others: %v", len(objects), err)
	}
}
