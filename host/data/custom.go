// SPDX-License-Identifier: Apache-2.0

package data

import (
	"context"
	"encoding/json"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	utiljson "k8s.io/apimachinery/pkg/util/json"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/kubernetes/scheme"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"
)

// smallPage is how many objects are fetched at once. Each can be 3 MB of JSON, and 100 MB when it is decoded.
const smallPage = 10

// NewCustomInformer is a dynamic informer that no single object can hold up. keep is its transform.
//
// An informer begins with a stream, which is a watch that first sends all objects. An API server that is built
// with Go 1.27 ends each watch at an object of the greatest depth that it takes, and a plain informer would ask for
// new streams for ever. Only a list gets past such an object.
func NewCustomInformer(server dynamic.Interface, resource schema.GroupVersionResource, namespace, selector string, keep cache.TransformFunc) cache.SharedIndexInformer {
	source := &customSource{api: server.Resource(resource).Namespace(namespace), selector: selector, keep: keep}
	if c, ok := server.(client); ok {
		source.request = func() *rest.Request { return c.get(resource, namespace) }
	}
	both := &cache.ListWatch{ListWithContextFunc: source.list, WatchFuncWithContext: source.watch}
	informer := cache.NewSharedIndexInformerWithOptions(cache.ToListWatcherWithWatchListSemantics(both, server), &unstructured.Unstructured{},
		cache.SharedIndexInformerOptions{ObjectDescription: resource.String()})
	_ = informer.SetTransform(keep) // it hasn't started
	return informer
}

// customSource lists and watches a custom resource for an informer.
type customSource struct {
	api      dynamic.ResourceInterface
	selector string
	keep     cache.TransformFunc
	request  func() *rest.Request // for a list that isn't decoded; nil unless the client is NewClient's

	last atomic.Pointer[watched]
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
	if err == nil {
		c.last.Store(&watched{stream, o.ResourceVersion, time.Now(), tries + 1})
	}
	return w, err
}

// page is a part of a list.
type page struct {
	metav1.TypeMeta
	Metadata metav1.ListMeta  `json:"metadata"`
	Items    []jsontext.Value `json:"items"`
}

// list decodes and trims one object at a time, as a stream does.
func (c *customSource) list(ctx context.Context, o metav1.ListOptions) (runtime.Object, error) {
	if o.LabelSelector = c.selector; c.request == nil {
		return c.api.List(ctx, o)
	}
	all := &metav1.List{}
	for o = (metav1.ListOptions{LabelSelector: c.selector, Limit: smallPage}); ; {
		p, err := c.page(ctx, o)
		if expired, ok := errors.AsType[*apierrors.StatusError](err); ok && apierrors.IsResourceExpired(err) && expired.ErrStatus.Continue != "" {
			o.Continue = expired.ErrStatus.Continue // goes on with newer objects. A new list would take too long again
			continue
		}
		if err != nil {
			return nil, err
		}
		if o.Continue == "" { // the watch begins at the first page, so that it misses no change
			all.SetResourceVersion(p.Metadata.ResourceVersion)
		}
		for _, text := range p.Items {
			item := &unstructured.Unstructured{}
			if err := utiljson.Unmarshal(text, &item.Object); err != nil {
				return nil, err
			}
			if item.GetKind() == "" { // only custom resources have it in lists
				item.SetAPIVersion(p.APIVersion)
				item.SetKind(strings.TrimSuffix(p.Kind, "List"))
			}
			kept, err := c.keep(item)
			if err != nil {
				return nil, err
			}
			all.Items = append(all.Items, runtime.RawExtension{Object: kept.(runtime.Object)})
		}
		if o.Continue = p.Metadata.Continue; o.Continue == "" {
			return all, nil
		}
	}
}

func (c *customSource) page(ctx context.Context, o metav1.ListOptions) (p page, err error) {
	answer := c.request().SetHeader("Accept", runtime.ContentTypeJSON).VersionedParams(&o, scheme.ParameterCodec).Do(ctx)
	if err := answer.Error(); err != nil { // has the server's whole status, unlike Raw's
		return p, err
	}
	text, _ := answer.Raw()
	err = json.Unmarshal(text, &p)
	return p, err
}
