// SPDX-License-Identifier: Apache-2.0

package data

import (
	"bytes"

	apimeta "k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/scheme"

	"github.com/berth-scheduler/berth/host/view"
)

// Object is one object as policies see it, for a view.Writer. It is never changed.
type Object struct {
	view.Object
	Resource string // as declared, if the object is of a watched set
	meta     metav1.Object
}

// NewObject wraps an object, which must not be changed any more.
func NewObject(obj runtime.Object, fields Fields) (*Object, error) {
	m, err := apimeta.Accessor(obj)
	if err != nil {
		return nil, err
	}
	o := &Object{Object: view.Object{Value: obj, Keep: fields.root}, meta: m}
	if IsIncomplete(obj) {
		o.Keep = nil
	}
	if _, ok := obj.(*unstructured.Unstructured); !ok {
		// Informers' typed objects don't hold their kind.
		if kinds, _, err := scheme.Scheme.ObjectKinds(obj); err == nil && len(kinds) > 0 {
			o.APIVersion, o.Kind = kinds[0].GroupVersion().String(), kinds[0].Kind
		}
	}
	return o, nil
}

// Meta is the object's metadata. It must not be changed.
func (o *Object) Meta() metav1.Object { return o.meta }

// same says whether two objects look the same to a policy. Those that are too large
// for a record never do.
func (o *Object) same(other *Object) bool {
	a, err := view.ValueOf(o.Object)
	if err != nil {
		return false
	}
	b, err := view.ValueOf(other.Object)
	return err == nil && bytes.Equal(a, b)
}

// typed is a whole object of a built-in kind in its Go type, in which quantities have numbers. Any other stays as it is.
func typed(u *unstructured.Unstructured) runtime.Object {
	obj, err := scheme.Scheme.New(u.GroupVersionKind())
	if err != nil || IsIncomplete(u) {
		return u
	}
	if err := runtime.DefaultUnstructuredConverter.FromUnstructured(u.Object, obj); err != nil {
		return u
	}
	return obj
}
