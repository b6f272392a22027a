// SPDX-License-Identifier: Apache-2.0

package simulator

import (
	"strings"
	"sync"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/dynamic"
	dynamicfake "k8s.io/client-go/dynamic/fake"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/kubernetes/fake"
	clientscheme "k8s.io/client-go/kubernetes/scheme"
	clienttesting "k8s.io/client-go/testing"
	podutil "k8s.io/kubernetes/pkg/api/v1/pod"

	"github.com/berth-scheduler/berth/host/data"
)

// nodeMetrics is the kind of data.NodeMetricsResource, whose name nobody would guess.
var nodeMetrics = data.NodeMetricsResource.GroupVersion().WithKind("NodeMetrics")

// Clients stand for an API server that has some objects, as kubectl get … -o json prints
// them. Which resource an object belongs to is guessed from its kind. There are no objects of any
// other resource.
func Clients(objects []*unstructured.Unstructured) (kubernetes.Interface, dynamic.Interface, error) {
	known := fake.NewClientset()
	var declared []*unstructured.Unstructured // what policies may read
	for _, o := range objects {
		if gvk := o.GroupVersionKind(); clientscheme.Scheme.Recognizes(gvk) {
			obj, err := clientscheme.Scheme.New(gvk)
			if err != nil {
				return nil, nil, err
			}
			if err := runtime.DefaultUnstructuredConverter.FromUnstructured(o.Object, obj); err != nil {
				return nil, nil, &badObject{o, err}
			}
			if p, ok := obj.(*v1.Pod); ok && podutil.IsPodTerminal(p) { // the fake client ignores the scheduler's selector
				continue
			}
			if err := known.Tracker().Add(obj); err != nil {
				return nil, nil, &badObject{o, err}
			}
			if k := o.GetKind(); k == "Node" || k == "Pod" { // policies see the scheduler's own
				continue
			}
		}
		declared = append(declared, o)
	}
	client, err := dynamicClient(declared)
	return known, client, err
}

func dynamicClient(objects []*unstructured.Unstructured) (dynamic.Interface, error) {
	lists := map[schema.GroupVersionResource]string{}
	resource := func(o *unstructured.Unstructured) schema.GroupVersionResource {
		if o.GroupVersionKind() == nodeMetrics {
			return data.NodeMetricsResource
		}
		gvr, _ := meta.UnsafeGuessKindToResource(o.GroupVersionKind())
		return gvr
	}
	for _, o := range objects {
		lists[resource(o)] = o.GetKind() + "List"
	}
	client := FixedClient(lists)
	for _, o := range objects {
		if err := client.Tracker().Create(resource(o), o, o.GetNamespace()); err != nil {
			return nil, &badObject{o, err}
		}
	}
	return &anyResource{Interface: client, known: lists}, nil
}

// FixedClient is a client for objects that don't change, given the kinds of their lists. Its watches
// are silent: the fake client's own repeat all objects, and panic at more than 100.
func FixedClient(lists map[schema.GroupVersionResource]string) *dynamicfake.FakeDynamicClient {
	client := dynamicfake.NewSimpleDynamicClientWithCustomListKinds(runtime.NewScheme(), lists)
	client.PrependWatchReactor("*", func(clienttesting.Action) (bool, watch.Interface, error) { return true, watch.NewFake(), nil })
	return client
}

// anyResource has an empty list of each resource that isn't known. The fake client panics there.
type anyResource struct {
	dynamic.Interface
	known map[schema.GroupVersionResource]string

	mu    sync.Mutex
	empty map[schema.GroupVersionResource]dynamic.Interface
}

// IsWatchListSemanticsUnSupported has informers ask for a list first: the fake client sends no
// initial events to a watch.
func (c *anyResource) IsWatchListSemanticsUnSupported() bool { return true }

func (c *anyResource) Resource(gvr schema.GroupVersionResource) dynamic.NamespaceableResourceInterface {
	if _, ok := c.known[gvr]; ok {
		return c.Interface.Resource(gvr)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.empty[gvr] == nil {
		if c.empty == nil {
			c.empty = map[schema.GroupVersionResource]dynamic.Interface{}
		}
		c.empty[gvr] = FixedClient(map[schema.GroupVersionResource]string{gvr: "List"})
	}
	return c.empty[gvr].Resource(gvr)
}

type badObject struct {
	object *unstructured.Unstructured
	err    error
}

func (e *badObject) Unwrap() error { return e.err }
func (e *badObject) Error() string {
	return strings.ToLower(e.object.GetKind()) + " " + e.object.GetNamespace() + "/" + e.object.GetName() + ": " + e.err.Error()
}
