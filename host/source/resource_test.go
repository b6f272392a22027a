// SPDX-License-Identifier: Apache-2.0

package source

import (
	"context"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/discovery"
	dynamicfake "k8s.io/client-go/dynamic/fake"
	clienttesting "k8s.io/client-go/testing"
	"k8s.io/klog/v2/ktesting"

	"github.com/berth-scheduler/berth/host/policy"
)

// resource is a custom resource with a spec.module and a weight.
func resource(name, version string, generation, weight int64) *unstructured.Unstructured {
	u := &unstructured.Unstructured{Object: map[string]any{"spec": map[string]any{
		"weight": weight, "module": map[string]any{"configMap": map[string]any{"name": "m"}},
	}}}
	u.SetGroupVersionKind(policy.Resource.GroupVersion().WithKind(policy.Kind))
	u.SetNamespace("ns")
	u.SetName(name)
	u.SetUID("uid-1")
	u.SetResourceVersion(version)
	u.SetGeneration(generation)
	return u
}

// kinds is an API server that begins to serve the custom resource when it is told to.
type kinds struct {
	discovery.ServerResourcesInterface
	mu     sync.Mutex
	served bool
}

func (k *kinds) ServerResourcesForGroupVersion(version string) (*metav1.APIResourceList, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if !k.served || version != policy.APIVersion {
		return nil, apierrors.NewNotFound(schema.GroupResource{}, version)
	}
	return &metav1.APIResourceList{APIResources: []metav1.APIResource{{Name: policy.Resource.Resource}}}, nil
}

// Without the kind there are no policies, and nobody waits for them. With it they come, and
// a new status is no news.
func TestResources(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client := dynamicfake.NewSimpleDynamicClientWithCustomListKinds(runtime.NewScheme(),
			map[schema.GroupVersionResource]string{policy.Resource: policy.Kind + "List"}, resource("p", "1", 1, 7))
		w := watch.NewRaceFreeFake()
		client.PrependWatchReactor("*", func(clienttesting.Action) (bool, watch.Interface, error) { return true, w, nil })
		server := &kinds{}
		s := NewResources(client, server, "ns")
		_, ctx := ktesting.NewTestContext(t)
		ctx, cancel := context.WithCancel(ctx)
		sink := &calls{t: t, c: make(chan call, 10)}
		done := make(chan error, 1)
		go func() { done <- s.Run(ctx, sink) }()
		if err := s.WaitForSync(ctx); err != nil || len(sink.c) > 0 {
			t.Fatalf("want no policies, got %d, %v", len(sink.c), err)
		}
		server.mu.Lock()
		server.served = true
		server.mu.Unlock()

		const key = "schedulerpolicy/ns/p"
		d := sink.wantSet(key)
		if d.Err != nil || d.Policy.Weight != 7 || d.Generation != 1 || !d.Away() || d.Ref.Kind != policy.Kind || d.Ref.APIVersion != policy.APIVersion {
			t.Errorf("want the policy, whose module is away, got %+v", d)
		}
		w.Modify(resource("p", "2", 1, 7)) // its status
		w.Modify(resource("p", "3", 2, 8))
		if d := sink.wantSet(key); d.Generation != 2 || d.Policy.Weight != 8 {
			t.Errorf("want the second generation, got %+v", d)
		}
		off := resource("p", "4", 2, 8)
		off.SetLabels(map[string]string{LabelSuspend: ""})
		w.Modify(off)
		if d := sink.wantSet(key); !d.Suspend {
			t.Error("want the label to count")
		}
		wrong := resource("p", "5", 3, 101)
		w.Modify(wrong)
		if d := sink.wantSet(key); d.Err == nil || !strings.HasPrefix(d.Err.Error(), "spec.weight: want 0 to 100, got 101") || d.Away() {
			t.Errorf("want what is wrong, got %v", d.Err)
		}
		w.Delete(wrong)
		sink.wantDelete(key)
		cancel()
		if err := <-done; err != nil {
			t.Errorf("Run: %v", err)
		}
		w.Stop()
	})
}
