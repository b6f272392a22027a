// SPDX-License-Identifier: Apache-2.0

package data

import (
	"math"
	"sync"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
)

// MaxBytes is what the objects of a declared resource may take of memory, roughly. An API
// server holds some gigabytes of them, and the scheduler would end without memory.
const MaxBytes = 128 << 20

// A few namespaces together can take nearly all of it. So a namespace can have Reserve all the same, while
// all objects are less than so many reserves beyond MaxBytes.
const (
	Reserve      = MaxBytes / reserveShare
	reserveShare = 512
	reserves     = 64
)

// incomplete is the key of an object that is kept by its name only.
const incomplete = "incomplete"

// room is the memory that the objects of a set take. Anybody may create some of them, so a
// namespace may take twice as much as it leaves free. It is safe for concurrent use.
type room struct {
	mu    sync.Mutex
	most  int
	all   int
	by    map[string]int // namespace
	sizes map[types.NamespacedName]taken
}

// taken is the size of an object in the last version that the informer took in, if only as deleted.
type taken struct {
	size    int
	version string
}

func newRoom(most int) *room {
	return &room{most: most, by: map[string]int{}, sizes: map[types.NamespacedName]taken{}}
}

// resize notes what an object takes now, 0 if it is gone. It is false if there is no room
// for so much.
func (r *room) resize(o metav1.Object, size int) bool {
	const times = 2
	r.mu.Lock()
	defer r.mu.Unlock()
	object := types.NamespacedName{Namespace: o.GetNamespace(), Name: o.GetName()}
	last := r.sizes[object]
	if size == 0 && last.version != o.GetResourceVersion() {
		return true // it is back already: the set hears of changes later than fit
	}
	others, own := r.all-last.size, r.by[object.Namespace]-last.size
	reserve := r.most / reserveShare
	fits := size <= last.size || // what it has stays writable
		own+size <= times*(r.most-others-size) ||
		own+size <= reserve && others+size <= r.most+reserves*reserve
	if !fits {
		size = 0
	}
	r.all, r.by[object.Namespace], r.sizes[object] = others+size, own+size, taken{size, o.GetResourceVersion()}
	if size == 0 {
		delete(r.sizes, object)
	}
	if own+size == 0 {
		delete(r.by, object.Namespace)
	}
	return fits
}

// fit is an object as there is room for it.
func (r *room) fit(obj runtime.Object) runtime.Object {
	if m := obj.(metav1.Object); !r.resize(m, sizeOf(obj)) {
		return byName(kindOf(obj), m)
	}
	return obj
}

// byName is an incomplete object.
func byName(kind schema.GroupVersionKind, o metav1.Object) *unstructured.Unstructured {
	return &unstructured.Unstructured{Object: map[string]any{
		"apiVersion": kind.GroupVersion().String(), "kind": kind.Kind, incomplete: true,
		"metadata": map[string]any{"name": o.GetName(), "namespace": o.GetNamespace(), "uid": string(o.GetUID()), "resourceVersion": o.GetResourceVersion()},
	}}
}

// IsIncomplete says whether an object is kept by its name only.
func IsIncomplete(obj any) bool {
	u, ok := obj.(*unstructured.Unstructured)
	return ok && u.Object[incomplete] == true
}

// Selects says whether a selector may match an object. An incomplete one has lost its labels.
func Selects(selector labels.Selector, o metav1.Object) bool {
	return selector.Matches(LabelsOf(o)) || IsIncomplete(o)
}

func sizeOf(obj any) int {
	bytes, _ := Weigh(obj, math.MaxInt)
	return bytes
}
