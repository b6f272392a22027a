// SPDX-License-Identifier: Apache-2.0

package simulator

import (
	"context"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/dynamic/dynamicinformer"
	"k8s.io/client-go/tools/cache"
)

// A policy reads objects of any kind, of Kubernetes' own kinds, too.
func TestClients(t *testing.T) {
	object := func(version, kind string) *unstructured.Unstructured {
		return &unstructured.Unstructured{Object: map[string]any{
			"apiVersion": version, "kind": kind, "metadata": map[string]any{"namespace": "ops", "name": "x"},
		}}
	}
	if _, _, err := Clients([]*unstructured.Unstructured{object("v1", "Status")}); err == nil {
		t.Error("want an error for a kind that no cluster stores")
	}
	typed, client, err := Clients([]*unstructured.Unstructured{object("v1", "ConfigMap"), object("example.com/v1", "Quota")})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := typed.CoreV1().ConfigMaps("ops").Get(t.Context(), "x", metav1.GetOptions{}); err != nil {
		t.Error(err)
	}
	for _, r := range []schema.GroupVersionResource{{Version: "v1", Resource: "configmaps"}, {Group: "example.com", Version: "v1", Resource: "quotas"}} {
		informer := dynamicinformer.NewFilteredDynamicInformer(client, r, metav1.NamespaceAll, 0, cache.Indexers{}, nil).Informer()
		go informer.RunWithContext(t.Context())
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
		synced := cache.WaitForCacheSync(ctx.Done(), informer.HasSynced)
		cancel()
		if !synced || len(informer.GetStore().List()) != 1 {
			t.Errorf("%s: want its object, got %v", r.Resource, informer.GetStore().ListKeys())
		}
	}
}
