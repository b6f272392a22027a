// SPDX-License-Identifier: Apache-2.0

package data

import (
	"math"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/resourceversion"
	"k8s.io/client-go/tools/cache"

	"github.com/berth-scheduler/berth/host/locked"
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
type room struct{ locked.Value[ledger] }

// ledger is what a room has given away.
type ledger struct {
	most    int
	all     int
	by      map[string]int // namespace
	sizes   map[types.NamespacedName]taken
	lacking map[types.NamespacedName]int // the sizes for which there was no room
}

// taken is the size of an object in the last version that the informer took in, if only as deleted.
type taken struct {
	size    int // 0 if there was no room
	version string
}

func newRoom(most int) *room {
	return &room{locked.New(ledger{most: most, by: map[string]int{}, sizes: map[types.NamespacedName]taken{}, lacking: map[types.NamespacedName]int{}})}
}

func keyOf(o metav1.Object) types.NamespacedName {
	return types.NamespacedName{Namespace: o.GetNamespace(), Name: o.GetName()}
}

// fits says whether an object may have a new size.
func (r *ledger) fits(object types.NamespacedName, size int) bool {
	const times = 2
	last, reserve := r.sizes[object].size, r.most/reserveShare
	all, own := r.all-last+size, r.by[object.Namespace]-last+size
	return size <= last || // what it has stays writable
		own <= times*(r.most-all) ||
		own <= reserve && all <= r.most+reserves*reserve
}

// resize notes what an object takes now, 0 if it is gone. It is false if there is no room
// for so much.
func (r *ledger) resize(o metav1.Object, size int) bool {
	object, now := keyOf(o), taken{size: size, version: o.GetResourceVersion()}
	fits := r.fits(object, size)
	if delete(r.lacking, object); !fits {
		now.size, r.lacking[object] = 0, size
	}
	more := now.size - r.sizes[object].size
	r.all, r.by[object.Namespace], r.sizes[object] = r.all+more, r.by[object.Namespace]+more, now
	if size == 0 {
		delete(r.sizes, object)
	}
	if r.by[object.Namespace] == 0 {
		delete(r.by, object.Namespace)
	}
	return fits
}

// refused says whether an object had no room in this version, which is its last one.
func (r *ledger) refused(o metav1.Object) bool {
	return r.lacking[keyOf(o)] > 0 && r.sizes[keyOf(o)].version == o.GetResourceVersion()
}

// due says whether there is room now for an object that was refused.
func (r *ledger) due(object types.NamespacedName) bool {
	lacks := r.lacking[object]
	return lacks > 0 && r.fits(object, lacks)
}

// fit is an object as there is room for it. It may be given its own result, which says nothing about the object's size.
func (r *room) fit(obj runtime.Object) runtime.Object {
	m, size := obj.(metav1.Object), sizeOf(obj)
	l := r.Lock()
	defer r.Unlock()
	if last, known := l.sizes[keyOf(m)]; !known || last.version != m.GetResourceVersion() || !IsIncomplete(obj) {
		l.resize(m, size)
	}
	if l.refused(m) {
		return byName(kindOf(obj), m)
	}
	return obj
}

// free forgets a version that is gone, unless the object is back already: the set hears of changes later than fit.
func (r *room) free(o metav1.Object) {
	l := r.Lock()
	defer r.Unlock()
	if l.sizes[keyOf(o)].version == o.GetResourceVersion() {
		l.resize(o, 0)
	}
}

// sweep frees objects that only a broken list has shown, because no event says that they are gone. Such an object is
// missing from a store that has come past its version. There are none if the room counts no more objects than are held.
func (r *room) sweep(store cache.Store, held int) {
	l := r.Lock()
	defer r.Unlock()
	if len(l.sizes) <= held {
		return
	}
	reached := store.LastStoreSyncResourceVersion()
	for object, last := range l.sizes {
		if order, err := resourceversion.CompareResourceVersion(last.version, reached); err != nil || order > 0 {
			continue
		}
		if _, has, _ := store.GetByKey(cache.NamespacedNameAsObjectName(object).String()); !has {
			l.resize(&metav1.ObjectMeta{Namespace: object.Namespace, Name: object.Name}, 0)
		}
	}
}

// refit makes room for an object that was refused, unless the informer has taken in a later version.
func (r *room) refit(obj runtime.Object) bool {
	m, size := obj.(metav1.Object), sizeOf(obj)
	l := r.Lock()
	defer r.Unlock()
	return l.refused(m) && l.resize(m, size)
}

// awaited is the version of a refused object for which there is room now.
func (r *room) awaited(object types.NamespacedName) (version string, ok bool) {
	l := r.Lock()
	defer r.Unlock()
	return l.sizes[object].version, l.due(object)
}

// waiting are refused objects that would fit now, each by itself: at most so many of each namespace.
func (r *room) waiting(most int) (objects []types.NamespacedName) {
	l := r.Lock()
	defer r.Unlock()
	chosen := map[string]int{}
	for object := range l.lacking {
		if l.due(object) && chosen[object.Namespace] < most {
			chosen[object.Namespace]++
			objects = append(objects, object)
		}
	}
	return objects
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
