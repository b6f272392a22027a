// SPDX-License-Identifier: Apache-2.0

package source

import (
	"context"
	"maps"
	"sync"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/resourceversion"
	"k8s.io/klog/v2"
)

// news tells a sink what is newer than what it was told before: a watch and a list
// tell of the same objects, each at its own pace. It is safe for concurrent use.
type news struct {
	kind   kind
	sink   Sink
	logger klog.Logger

	mu   sync.Mutex // also orders the sink's calls
	told memory
}

// memory is the last that the sink heard of each key.
type memory map[string]told

// told is what the sink heard of a key.
type told struct {
	uid     types.UID
	version string // resource version
	content string
	gone    bool
	at      time.Time
}

// remembered is how long a key that is gone is known: by then the watch has told all
// that it had to tell of it.
const remembered = time.Hour

// newer says whether a resource version is past another one. What can't be compared
// is taken for newer.
func newer(version, than string) bool {
	c, err := resourceversion.CompareResourceVersion(version, than)
	return err != nil || c > 0
}

// set tells of an object.
func (n *news) set(obj metav1.Object) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.setLocked(obj)
}

func (n *news) setLocked(obj metav1.Object) {
	key := objectKey(n.kind.name, obj)
	t, known := n.told[key]
	if known && !newer(obj.GetResourceVersion(), t.version) {
		return
	}
	next := told{uid: obj.GetUID(), version: obj.GetResourceVersion()}
	if n.kind.content != nil {
		next.content = n.kind.content(obj)
	}
	n.told.note(key, next)
	switch {
	case !known || t.gone:
	case t.uid != next.uid:
		n.sink.Delete(key)
	case n.kind.content != nil && t.content == next.content:
		return
	}
	d := n.kind.document(obj)
	name := obj.GetName()
	d.Again = func(ctx context.Context) (Document, error) {
		obj, err := n.kind.get(ctx, name)
		if err != nil {
			return Document{}, err
		}
		return n.kind.document(obj), nil
	}
	n.logger.V(2).Info("Policy found", "key", key, "resourceVersion", next.version, "digest", d.ModuleDigest, "err", d.Err)
	n.sink.Set(d)
}

// delete tells that an object is gone; another one of the same name may be there.
func (n *news) delete(obj metav1.Object) {
	n.mu.Lock()
	defer n.mu.Unlock()
	key := objectKey(n.kind.name, obj)
	t, known := n.told[key]
	if known && (t.gone || t.uid != obj.GetUID()) {
		return
	}
	if c, err := resourceversion.CompareResourceVersion(t.version, obj.GetResourceVersion()); err == nil && c > 0 {
		return // a list has seen it since, so only its label may have been off: see recheck
	}
	t.uid, t.version, t.gone = obj.GetUID(), obj.GetResourceVersion(), true
	n.told.note(key, t)
	n.logger.V(2).Info("Policy deleted", "key", key)
	n.sink.Delete(key)
}

// beyond says whether the sink has an object that isn't among these.
func (n *news) beyond(objects []any) bool {
	has := map[types.UID]bool{}
	for _, obj := range objects {
		has[obj.(metav1.Object).GetUID()] = true
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, t := range n.told {
		if !t.gone && !has[t.uid] {
			return true
		}
	}
	return false
}

// list tells what is other than in a whole list of a resource version.
func (n *news) list(objects []metav1.Object, version string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	there := make(map[string]bool, len(objects))
	for _, obj := range objects {
		there[objectKey(n.kind.name, obj)] = true
		n.setLocked(obj)
	}
	for key, t := range n.told {
		if there[key] || t.gone || newer(t.version, version) {
			continue
		}
		n.told.note(key, told{uid: t.uid, version: version, gone: true})
		n.logger.V(2).Info("Policy not listed any more", "key", key)
		n.sink.Delete(key)
	}
}

// note keeps what was told, and forgets keys that have been gone for long.
func (m *memory) note(key string, t told) {
	if *m == nil {
		*m = memory{}
	}
	t.at = time.Now()
	(*m)[key] = t
	if t.gone {
		maps.DeleteFunc(*m, func(_ string, other told) bool { return other.gone && t.at.Sub(other.at) > remembered })
	}
}
