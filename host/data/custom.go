// SPDX-License-Identifier: Apache-2.0

package data

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/tools/cache"
)

// smallPage is how many objects are decoded at once. Each can take over 30 MB until it is trimmed.
const smallPage = 10

// NewCustomInformer is a dynamic informer that no single object can hold up. keep is its transform.
//
// An informer begins with a stream, which is a watch that first sends all objects. An API server that is built
// with Go 1.27 ends each watch at an object of the greatest depth that it takes, and a plain informer would ask for
// new streams for ever. Only a list gets past such an object.
func NewCustomInformer(client dynamic.Interface, resource schema.GroupVersionResource, namespace, selector string, keep cache.TransformFunc) cache.SharedIndexInformer {
	source := &customSource{api: client.Resource(resource).Namespace(namespace), selector: selector, keep: keep}
	both := &cache.ListWatch{ListWithContextFunc: source.list, WatchFuncWithContext: source.watch}
	informer := cache.NewSharedIndexInformerWithOptions(cache.ToListWatcherWithWatchListSemantics(both, client), &unstructured.Unstructured{},
		cache.SharedIndexInformerOptions{ObjectDescription: resource.String()})
	_ = informer.SetTransform(keep) // it hasn't started
	return informer
}

// customSource lists and watches a custom resource for an informer.
type customSource struct {
	api      dynamic.ResourceInterface
	selector string
	keep     cache.TransformFunc

	streams atomic.Bool // the server has them
	last    atomic.Pointer[watched]
}

// watched is a watch that began.
type watched struct {
	stream  bool
	version string
	at      time.Time
	tries   int // in a row, from this version
}

// A watch is stuck if so many in a row end this soon without an event. A single one can be a lost connection.
const (
	stuckWatches = 3
	shortWatch   = 20 * time.Second
)

func (c *customSource) watch(ctx context.Context, o metav1.ListOptions) (watch.Interface, error) {
	stream := o.SendInitialEvents != nil && *o.SendInitialEvents
	tries := 0
	switch last := c.last.Swap(nil); {
	case last == nil || last.stream != stream:
	case stream:
		return nil, errors.New("the last stream has ended") // so the informer lists
	case last.version == o.ResourceVersion && time.Since(last.at) < shortWatch:
		tries = last.tries
	}
	if tries == stuckWatches { // the informer notices this by itself only if a watch takes less than a second
		return nil, fmt.Errorf("want events, got %d watches that ended without one", tries)
	}
	o.LabelSelector = c.selector
	w, err := c.api.Watch(ctx, o)
	if err == nil && (stream || c.streams.Load()) {
		c.streams.Store(true)
		c.last.Store(&watched{stream, o.ResourceVersion, time.Now(), tries + 1})
	}
	return w, err
}

// list takes about as little memory as the stream that it replaces.
func (c *customSource) list(ctx context.Context, o metav1.ListOptions) (runtime.Object, error) {
	if o.LabelSelector = c.selector; !c.streams.Load() {
		return c.api.List(ctx, o)
	}
	var all *unstructured.UnstructuredList // has the version of the first page, so that the watch misses no change
	for o = (metav1.ListOptions{LabelSelector: c.selector, Limit: smallPage}); ; {
		page, err := c.api.List(ctx, o)
		if expired, ok := errors.AsType[*apierrors.StatusError](err); ok && all != nil && apierrors.IsResourceExpired(err) && expired.ErrStatus.Continue != "" {
			o.Continue = expired.ErrStatus.Continue // goes on with newer objects. A new list would take too long again
			continue
		}
		if err != nil {
			return nil, err
		}
		if all == nil {
			all = &unstructured.UnstructuredList{}
			all.SetResourceVersion(page.GetResourceVersion())
		}
		for i := range page.Items {
			kept, err := c.keep(&page.Items[i])
			if err != nil {
				return nil, err
			}
			all.Items = append(all.Items, *kept.(*unstructured.Unstructured))
		}
		if o.Continue = page.GetContinue(); o.Continue == "" {
			return all, nil
		}
	}
}
