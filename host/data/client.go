// SPDX-License-Identifier: Apache-2.0

package data

import (
	"context"
	"encoding/json"
	"net/http"
	"strings"

	apimeta "k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/kubernetes/scheme"
	"k8s.io/client-go/rest"

	"github.com/berth-scheduler/berth/host/fuel"
	"github.com/berth-scheduler/berth/host/unprintable"
	"github.com/berth-scheduler/berth/host/view"
)

// NewClient is a dynamic client whose lists and watches no single object can break. The API server
// takes objects that are nested too deeply for a JSON list, so objects end at maxDepth. Built-in kinds
// come as protobuf, because the API server itself ends JSON watches at their deepest objects.
func NewClient(config *rest.Config) (dynamic.Interface, error) {
	config = dynamic.ConfigFor(config)
	config.Wrap(func(next http.RoundTripper) http.RoundTripper { return shallowTransport{next} })
	custom, err := dynamic.NewForConfig(config)
	if err != nil {
		return nil, err
	}
	config.AcceptContentTypes = runtime.ContentTypeProtobuf + "," + runtime.ContentTypeJSON
	typed, err := kubernetes.NewForConfig(config)
	if err != nil {
		return nil, err
	}
	config.NegotiatedSerializer = untypedCodecs{scheme.Codecs.WithoutConversion()}
	builtIn, err := rest.UnversionedRESTClientFor(config)
	if err != nil {
		return nil, err
	}
	return client{builtIn: dynamic.New(builtIn), custom: custom, typed: typed}, nil
}

type client struct {
	builtIn, custom dynamic.Interface
	typed           kubernetes.Interface // for Informers
}

func (c client) Resource(gvr schema.GroupVersionResource) dynamic.NamespaceableResourceInterface {
	if isBuiltIn(gvr) {
		return c.builtIn.Resource(gvr)
	}
	return c.custom.Resource(gvr)
}

// listTyped lists a built-in resource in its Go type.
func (c client) listTyped(ctx context.Context, gvr schema.GroupVersionResource, namespace string, o metav1.ListOptions) (runtime.Object, error) {
	return c.get(gvr, namespace).VersionedParams(&o, scheme.ParameterCodec).Do(ctx).Get()
}

// get is a request for the objects of a resource.
func (c client) get(gvr schema.GroupVersionResource, namespace string) *rest.Request {
	root := "/apis"
	if gvr.Group == "" {
		root = "/api"
	}
	request := c.typed.CoreV1().RESTClient().Get().AbsPath(root, gvr.Group, gvr.Version) // it decodes all groups
	return request.NamespaceIfScoped(namespace, namespace != "").Resource(gvr.Resource)
}

// isBuiltIn says whether a resource has a Go type.
func isBuiltIn(gvr schema.GroupVersionResource) bool {
	for kind := range scheme.Scheme.KnownTypes(gvr.GroupVersion()) {
		if plural, _ := apimeta.UnsafeGuessKindToResource(gvr.GroupVersion().WithKind(kind)); plural == gvr {
			return true
		}
	}
	return false
}

// untypedCodecs decode built-in kinds to what a dynamic client returns, for berth record. Informers don't convert them.
type untypedCodecs struct{ runtime.NegotiatedSerializer }

func (untypedCodecs) DecoderToVersion(d runtime.Decoder, _ runtime.GroupVersioner) runtime.Decoder {
	return untypedDecoder{d}
}

type untypedDecoder struct{ typed runtime.Decoder }

func (d untypedDecoder) Decode(body []byte, defaults *schema.GroupVersionKind, into runtime.Object) (runtime.Object, *schema.GroupVersionKind, error) {
	obj, kind, err := d.typed.Decode(body, defaults, nil)
	if _, isStatus := obj.(*metav1.Status); err != nil || isStatus {
		return obj, kind, err
	}
	switch into := into.(type) {
	case *unstructured.UnstructuredList:
		return into, kind, untypeList(obj, *kind, into)
	case *unstructured.Unstructured:
		return into, kind, untype(obj, *kind, into)
	}
	u := new(unstructured.Unstructured) // for a watch
	return u, kind, untype(obj, *kind, u)
}

func untypeList(list runtime.Object, kind schema.GroupVersionKind, into *unstructured.UnstructuredList) error {
	m, err := apimeta.ListAccessor(list)
	if err != nil {
		return err
	}
	into.SetGroupVersionKind(kind)
	into.SetResourceVersion(m.GetResourceVersion())
	into.SetContinue(m.GetContinue())
	kind.Kind = strings.TrimSuffix(kind.Kind, "List")
	return apimeta.EachListItem(list, func(obj runtime.Object) error {
		into.Items = append(into.Items, unstructured.Unstructured{})
		return untype(obj, kind, &into.Items[len(into.Items)-1])
	})
}

// untype makes of an object what the API server would have sent as JSON. If that takes
// long or can't be read again, the object has only its name.
func untype(obj runtime.Object, kind schema.GroupVersionKind, into *unstructured.Unstructured) error {
	m, err := apimeta.Accessor(obj)
	if err != nil {
		return err
	}
	m.SetManagedFields(nil)
	obj.GetObjectKind().SetGroupVersionKind(kind)
	if !unprintable.In(obj) {
		if text, err := json.Marshal(obj); err == nil && fuel.Exponents(text) <= view.MaxTreeWork && into.UnmarshalJSON(new(cutter).cut(nil, text)) == nil {
			return nil
		}
	}
	*into = *byName(kind, m)
	return nil
}
