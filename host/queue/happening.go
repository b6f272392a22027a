// SPDX-License-Identifier: Apache-2.0

package queue

import (
	"maps"
	"reflect"
	"slices"
	"sync"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/resourceversion"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/data"
	"github.com/berth-scheduler/berth/host/unprintable"
	"github.com/berth-scheduler/berth/host/view"
)

// An event shows an object without its labels or annotations if there are more than
// MaxEventEntries, and only its kind and metadata if it has more than MaxEventBytes:
// whoever may label a pod may send as many events with it as he likes.
const (
	MaxEventEntries = 1024
	MaxEventBytes   = 256 << 10
)

// maxUpdates is how many updates of one object a pod is asked about that was turned down
// between them; what more of them do isn't known.
const maxUpdates = 32

// happening is an event as queueing_hint is asked about it: its name, and the object
// before and after it. An object is a runtime.Object, a *data.Object or nil.
type happening struct {
	event         string
	before, after any
	size          int // of the two objects, see weigh
	arg           *argument

	// Of several updates of one object: a pod that was turned down between them knows
	// the object as it was then, which it may be no more though nothing has changed in all.
	at      uint64       // the first, by rejections.moment
	updates []*happening // each, if there are several
	more    bool         // than these
}

// argument is what queueing_hint gets. Hearings share it.
type argument struct {
	once  sync.Once
	bytes []byte
	err   error
}

// is says whether it is this event, about the very same objects.
func (x *happening) is(event string, before, after any) bool {
	return x.event == event && x.before == before && x.after == after
}

// whole is a copy without the single updates.
func (x *happening) whole() *happening {
	return &happening{event: x.event, before: x.before, after: x.after, size: x.size, arg: x.arg, at: x.at}
}

// steps are the single updates that are known. They never change, so hearings may share them.
func (x *happening) steps() []*happening {
	if x.single() {
		return []*happening{x.whole()}
	}
	return x.updates
}

func (x *happening) single() bool { return x.updates == nil && !x.more }

// help is what an event does for a pod that was turned down.
type help int

const (
	helpsNot help = iota
	mayHelp       // nobody knows
	helps
)

// best is the most that one of the events does for a pod.
func best(list []*happening, ask func(*happening) help) (most help) {
	for _, x := range list {
		if most = max(most, ask(x)); most == helps {
			break
		}
	}
	return most
}

// helps is what an event does for a pod that was turned down at a moment. ask is
// asked of a change of the object, of all updates together where that will do.
func (x *happening) helps(turnedDown uint64, ask func(*happening) help) help {
	switch {
	case x.single() || turnedDown < x.at:
		return ask(x)
	case x.more:
		return max(mayHelp, best(x.updates, ask))
	}
	return best(x.updates, ask)
}

// continues says whether two events are updates of one object.
func (x *happening) continues(y *happening) bool {
	from, to, before, after := metaOf(x.before), metaOf(x.after), metaOf(y.before), metaOf(y.after)
	return x.event == y.event && from != nil && to != nil && before != nil && after != nil &&
		to.GetUID() == after.GetUID() && to.GetName() == after.GetName() && to.GetNamespace() == after.GetNamespace()
}

// join makes two such updates one, from the oldest to the newest. The later one may have come
// first: what happened during a pod's attempt is repeated after it.
func (x *happening) join(y *happening) {
	x.size, x.at, x.arg = max(x.size, y.size), min(x.at, y.at), new(argument)
	if !older(metaOf(y.after), metaOf(x.after)) {
		x.after = y.after
	}
	if older(metaOf(y.before), metaOf(x.before)) {
		x.before = y.before
	}
}

// older says whether a is known to be an older state of an object than b.
func older(a, b metav1.Object) bool {
	order, err := resourceversion.CompareResourceVersion(a.GetResourceVersion(), b.GetResourceVersion())
	return err == nil && order < 0
}

// NamespaceOf is that of an event's object, "" if it has none.
func NamespaceOf(before, after any) string {
	for _, obj := range []any{after, before} {
		if m := metaOf(obj); m != nil {
			return m.GetNamespace()
		}
	}
	return ""
}

// metaOf is an object's metadata, nil if there is none.
func metaOf(obj any) metav1.Object {
	switch o := obj.(type) {
	case *data.Object:
		if o != nil {
			return o.Meta()
		}
	case metav1.Object:
		if !reflect.ValueOf(o).IsNil() {
			return o
		}
	}
	return nil
}

// encode is the argument of queueing_hint, made once.
func (x *happening) encode() ([]byte, error) {
	x.arg.once.Do(func() { x.arg.bytes, x.arg.err = x.write() })
	return x.arg.bytes, x.arg.err
}

func (x *happening) write() ([]byte, error) {
	tree := map[string]any{"event": x.event}
	var incomplete []any
	for _, side := range []struct {
		key string
		obj any
	}{{"old", x.before}, {"new", x.after}} {
		t, left, err := eventTree(side.obj)
		if err != nil { // too large, or too slow
			t, left = nameTree(metaOf(side.obj)), []string{"metadata", "spec", "status"}
		}
		tree[side.key] = t
		for _, part := range left {
			incomplete = append(incomplete, side.key+"."+part)
		}
	}
	if len(incomplete) > 0 {
		tree["incomplete"] = incomplete
	}
	arg, err := abi.EncodeValue(tree)
	if err != nil { // many small parts
		tree["old"], tree["new"], tree["incomplete"] = nameTree(metaOf(x.before)), nameTree(metaOf(x.after)), []any{"old", "new"}
		arg, err = abi.EncodeValue(tree)
	}
	return arg, err
}

// eventTree is an object as an event shows it, and the paths of what is left out.
func eventTree(obj any) (tree any, left []string, err error) {
	switch o := obj.(type) {
	case *data.Object:
		if o == nil {
			return nil, nil, nil
		}
		t, err := view.Tree(o.Object)
		if err != nil {
			return nil, nil, err
		}
		whole, _ := t.(map[string]any)
		return whole, slimTree(whole), nil
	case runtime.Object:
		if reflect.ValueOf(o).IsNil() {
			return nil, nil, nil
		}
		o, left = slim(o)
		tree, err = view.Tree(o)
		return tree, left, err
	}
	return obj, nil, nil
}

// slim is an object without what an event doesn't show of it. The object isn't
// changed.
func slim(obj runtime.Object) (runtime.Object, []string) {
	m, ok := obj.(metav1.Object)
	if _, raw := obj.(runtime.Unstructured); raw || !ok {
		return obj, nil
	}
	labels, annotations := len(m.GetLabels()) > MaxEventEntries, len(m.GetAnnotations()) > MaxEventEntries
	from := reflect.ValueOf(obj).Elem()
	to := reflect.New(from.Type())
	to.Elem().Set(from)
	m = to.Interface().(metav1.Object)
	var left []string
	if labels {
		m.SetLabels(nil)
		left = append(left, "metadata.labels")
	}
	if annotations {
		m.SetAnnotations(nil)
		left = append(left, "metadata.annotations")
	}
	m.SetManagedFields(nil) // never shown
	if overEventBytes(m.(runtime.Object)) {
		for field, part := range map[string]string{"Spec": "spec", "Status": "status"} {
			if f := to.Elem().FieldByName(field); f.IsValid() {
				f.SetZero()
				left = append(left, part)
			}
		}
	}
	return m.(runtime.Object), left
}

// overEventBytes measures a copy: Size writes to quantities, and others read the informer's object.
func overEventBytes(obj runtime.Object) bool {
	type sized interface{ Size() int }
	_, ok := obj.(sized)
	return ok && (unprintable.In(obj) || obj.DeepCopyObject().(sized).Size() > MaxEventBytes)
}

// slimTree is slim for an object of a declared resource. That has any shape, and only its declared fields count.
func slimTree(tree map[string]any) (left []string) {
	meta, _ := tree["metadata"].(map[string]any)
	for _, key := range []string{"labels", "annotations"} {
		if entries, _ := meta[key].(map[string]any); len(entries) > MaxEventEntries {
			delete(meta, key)
			left = append(left, "metadata."+key)
		}
	}
	if record, err := abi.EncodeValue(tree); err != nil || len(record) > MaxEventBytes {
		for _, key := range slices.Sorted(maps.Keys(tree)) {
			if key != "apiVersion" && key != "kind" && key != "metadata" {
				delete(tree, key)
				left = append(left, key)
			}
		}
	}
	return left[:min(len(left), MaxEventEntries)]
}

// nameTree is an object of which only the name is shown.
func nameTree(m metav1.Object) any {
	if m == nil {
		return nil
	}
	return map[string]any{"metadata": map[string]any{
		"name": m.GetName(), "namespace": m.GetNamespace(), "uid": string(m.GetUID()), "resourceVersion": m.GetResourceVersion(),
	}}
}
