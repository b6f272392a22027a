// SPDX-License-Identifier: Apache-2.0

package data

import (
	"bytes"

	apimeta "k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/kubernetes/scheme"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/fuel"
	"github.com/berth-scheduler/berth/host/view"
)

// Object is one object as policies see it, for a view.Writer. It is never changed.
type Object struct {
	view.Object
	Resource  string // as declared, if the object is of a watched set
	meta      metav1.Object
	namespace string // searches compare it, and a custom resource would look it up in two maps
}

// NewObject wraps an object, which must not be changed any more.
func NewObject(obj runtime.Object, fields Fields) (*Object, error) {
	m, err := apimeta.Accessor(obj)
	if err != nil {
		return nil, err
	}
	o := &Object{Object: view.Object{Value: obj, Keep: fields.root}, meta: m, namespace: m.GetNamespace()}
	if IsIncomplete(obj) {
		o.Keep = nil
	}
	if _, ok := obj.(*unstructured.Unstructured); !ok {
		o.APIVersion, o.Kind = kindOf(obj).ToAPIVersionAndKind()
	}
	return o, nil
}

// Meta is the object's metadata. It must not be changed.
func (o *Object) Meta() metav1.Object { return o.meta }

// Namespace is the object's namespace.
func (o *Object) Namespace() string { return o.namespace }

// LabelsOf are an object's labels for a selector. GetLabels would copy all those of a custom resource.
func LabelsOf(o metav1.Object) labels.Labels {
	u, ok := o.(*unstructured.Unstructured)
	if !ok {
		return labels.Set(o.GetLabels())
	}
	meta, _ := u.Object["metadata"].(map[string]any)
	all, _ := meta["labels"].(map[string]any)
	return untypedLabels(all)
}

type untypedLabels map[string]any

func (l untypedLabels) Lookup(key string) (string, bool) {
	value, ok := l[key].(string)
	return value, ok
}

func (l untypedLabels) Has(key string) bool {
	_, ok := l.Lookup(key)
	return ok
}

func (l untypedLabels) Get(key string) string {
	value, _ := l.Lookup(key)
	return value
}

// MaxCompareWork is the fuel that it may take to compare two objects, for about half a millisecond. The
// changes of all other objects wait meanwhile.
const MaxCompareWork = 6_000_000

// same says whether two objects look the same to a policy. Those that take too long to compare never do.
func (o *Object) same(other *Object) bool {
	purse := fuel.NewPurse(MaxCompareWork)
	a, err := new(view.Writer).Write(o.Object, abi.MaxValueBytes, &purse)
	if err != nil {
		return false
	}
	b, err := new(view.Writer).Write(other.Object, abi.MaxValueBytes, &purse)
	return err == nil && bytes.Equal(a, b)
}

// kindOf is the kind of an object. Informers' typed objects don't hold theirs.
func kindOf(obj runtime.Object) schema.GroupVersionKind {
	if kinds, _, err := scheme.Scheme.ObjectKinds(obj); err == nil && len(kinds) > 0 {
		return kinds[0]
	}
	return schema.GroupVersionKind{}
}

// typed is an object of a built-in kind in its Go type, in which quantities have numbers. Only those from files lack it.
func typed(obj runtime.Object) runtime.Object {
	u, ok := obj.(*unstructured.Unstructured)
	if !ok || IsIncomplete(u) {
		return obj
	}
	obj, err := scheme.Scheme.New(u.GroupVersionKind())
	if err != nil || runtime.DefaultUnstructuredConverter.FromUnstructured(u.Object, obj) != nil {
		return u
	}
	return obj
}
