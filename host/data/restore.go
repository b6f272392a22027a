// SPDX-License-Identifier: Apache-2.0

package data

import (
	"cmp"
	"context"

	apimeta "k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/tools/cache"
)

// restoreEach is how many objects of one namespace are read before all others have had their turn.
const restoreEach = 16

// restore reads objects again that had no room, when there is some. A watch sends an object only when it
// changes, so a tenant who fills the room for a moment would else hide objects of others for good.
func (in *Informers) restore(ctx context.Context, s *set, store cache.Store) {
	failing := false
	wait.UntilWithContext(ctx, func(ctx context.Context) {
		s.room.sweep(store, s.len())
		for more := true; more; {
			var err error
			if more, err = in.restoreSome(ctx, s); err != nil && !failing && ctx.Err() == nil {
				s.logger.Error(err, "Read an incomplete object again", "resource", s.key.resource)
			}
			failing = err != nil
		}
	}, in.again)
}

// restoreSome gives each namespace a turn, and says whether an object has come back. The error is the first one.
func (in *Informers) restoreSome(ctx context.Context, s *set) (restored bool, failed error) {
	trim := s.trimmer()
	for _, object := range s.room.waiting(restoreEach) {
		version, ok := s.room.awaited(object)
		if !ok {
			continue
		}
		switch obj, err := in.read(ctx, s.gvr, object, version); {
		case err != nil:
			failed = cmp.Or(failed, err)
		case obj == nil: // if only a broken list has shown it, no event says that it is gone
			s.room.free(&metav1.ObjectMeta{Namespace: object.Namespace, Name: object.Name, ResourceVersion: version})
		case s.restore(trim(obj)):
			restored = true
		}
	}
	return restored, failed
}

// read is a version of an object, nil if it has changed or is gone. It is a list, because the scheduler
// need not have the right to get objects. Built-in kinds stay in their Go types, as in own.
func (in *Informers) read(ctx context.Context, gvr schema.GroupVersionResource, object types.NamespacedName, version string) (found runtime.Object, err error) {
	ctx, cancel := context.WithTimeout(ctx, firstList)
	defer cancel()
	one := metav1.ListOptions{FieldSelector: fields.OneTermEqualSelector("metadata.name", object.Name).String(), ResourceVersion: version}
	var list runtime.Object
	if c, ok := in.client.(client); ok && isBuiltIn(gvr) {
		list, err = c.listTyped(ctx, gvr, object.Namespace, one)
	} else {
		list, err = in.client.Resource(gvr).Namespace(object.Namespace).List(ctx, one)
	}
	if err != nil {
		return nil, err
	}
	err = apimeta.EachListItem(list, func(obj runtime.Object) error {
		if m := obj.(metav1.Object); keyOf(m) == object && m.GetResourceVersion() == version {
			found = obj
		}
		return nil
	})
	return found, err
}

// restore puts an object in the place of the incomplete one. Other versions are left to the informer.
func (s *set) restore(obj runtime.Object) bool {
	m := obj.(metav1.Object)
	l := s.lock()
	defer s.putting.Unlock()
	shown := s.get(m.GetNamespace(), m.GetName())
	if shown == nil || shown.meta.GetResourceVersion() != m.GetResourceVersion() || !s.room.refit(obj) {
		return false
	}
	l.put(obj, false)
	return true
}
