// SPDX-License-Identifier: Apache-2.0

package data

import (
	"cmp"
	"maps"
	"slices"
	"sync"

	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/cache"
	"k8s.io/klog/v2"
)

// Change is called after an object of a declared resource changed; old or new is
// nil where there is none. For each resource, it is called for one change at a time,
// in their order, and may read the resource.
type Change func(resource string, old, new *Object)

// set holds the objects of one resource that match one selector, trimmed to one
// list of fields. It is safe for concurrent use.
type set struct {
	key      setKey
	gvr      schema.GroupVersionResource
	selector labels.Selector
	fields   Fields
	room     *room
	logger   klog.Logger

	users   int           // guarded by Informers.mu
	stop    func()        // ends the watch
	ready   chan struct{} // closed when the first list is complete
	failed  chan struct{} // closed when there won't be one: failure says why
	failure error

	putting sync.Mutex // keeps changes in order, and is taken before mu

	mu       sync.RWMutex // guards what follows
	closed   bool
	objects  map[types.NamespacedName]*Object
	sorted   Sorted
	lent     bool // a list that somebody has is a part of sorted
	watchers map[*Lease]Change
	err      string // of the last list or watch, said in the log
	lost     string // why it can't be watched any more, though it was; "" if it can
	tell     map[*Lease]func()
}

type setKey struct{ resource, selector, fields string }

// Get finds an object.
func (s *set) get(namespace, name string) *Object {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.objects[types.NamespacedName{Namespace: namespace, Name: name}]
}

func (s *set) len() int {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return len(s.objects)
}

// list is Lease.List.
func (s *set) list(namespace string) []*Object {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.lent = true
	return s.sorted.In(namespace)
}

// put takes an object as it is now, nil if it is gone, and tells the watchers
// unless it looks the same to them. Even then it replaces the old one, which may be much larger.
func (s *set) put(obj any, gone bool) {
	l := s.lock()
	defer s.putting.Unlock()
	l.put(obj, gone)
}

// lockedSet is a set that nobody else changes.
type lockedSet struct{ *set }

func (s *set) lock() *lockedSet {
	s.putting.Lock()
	return &lockedSet{s}
}

func (s *lockedSet) put(obj any, gone bool) {
	if t, ok := obj.(cache.DeletedFinalStateUnknown); ok {
		obj = t.Obj
	}
	r, ok := obj.(runtime.Object)
	if !ok {
		return
	}
	o, err := NewObject(r, s.fields)
	if err != nil {
		return
	}
	o.Resource = s.key.resource
	key := keyOf(o.meta)
	if gone {
		s.room.free(o.meta)
	}
	if gone || !Selects(s.selector, o.meta) {
		o = nil
	}
	old := s.get(key.Namespace, key.Name)
	if old == nil && o == nil {
		return
	}
	if old != nil && o != nil && IsIncomplete(r) && old.meta.GetResourceVersion() == o.meta.GetResourceVersion() {
		return // it may have been restored while a new list's event waited
	}
	s.mu.Lock()
	if s.closed {
		s.mu.Unlock()
		return
	}
	if o == nil {
		delete(s.objects, key)
	} else {
		s.objects[key] = o
	}
	if s.lent {
		s.sorted, s.lent = slices.Clone(s.sorted), false
	}
	i := s.sorted.placeOf(cmp.Or(o, old))
	switch {
	case old == nil:
		s.sorted = slices.Insert(s.sorted, i, o)
	case o == nil:
		s.sorted = slices.Delete(s.sorted, i, i+1)
	default:
		s.sorted[i] = o
	}
	watchers := slices.Collect(maps.Values(s.watchers))
	s.mu.Unlock()
	if old != nil && o != nil && old.same(o) { // without the lock: it takes long for large objects
		return
	}
	for _, tell := range watchers {
		tell(s.key.resource, old, o)
	}
}

// events feed the set from the informer of a store. An update is skipped if a newer one
// follows: the informer keeps all that the set hasn't taken, however many versions of one object they are.
func (s *set) events(store cache.Store) cache.ResourceEventHandler {
	return cache.ResourceEventHandlerFuncs{
		AddFunc: func(obj any) { s.put(obj, false) },
		UpdateFunc: func(_, obj any) {
			if newest, _, _ := store.Get(obj); newest == obj {
				s.put(obj, false)
			}
		},
		DeleteFunc: func(obj any) { s.put(obj, true) },
	}
}

// trouble notes an error of the list or the watch: before the first list it may
// be an answer for those who wait, after it the log says it once, and the users
// hear of one that lasts or keeps the informer stuck. It says whether they do for the first time.
func (s *set) trouble(err error, stuck bool) (lost bool) {
	select {
	case <-s.ready:
		lost = (lasting(err) || stuck) && s.setLost(unready(s.key.resource, s.gvr, err).Error())
	default:
		if lasting(err) {
			s.fail(err)
			return false
		}
	}
	text := said(err)
	s.mu.Lock()
	known := s.err == text
	s.err = text
	s.mu.Unlock()
	if !known {
		s.logger.Error(err, "Watch of a resource that policies read", "resource", s.key.resource)
	}
	return lost
}

// unlisted says that the wait for the first list has ended, with the list's last error if there is one.
func (s *set) unlisted(end error) error {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if s.err == "" {
		return unready(s.key.resource, s.gvr, end)
	}
	return &Unready{Resource: s.key.resource, cause: end, text: listFailed + s.err}
}

// setLost notes why the resource can't be watched any more, or with "" that it
// can, and tells the users if that is news. It says whether it could until now.
func (s *set) setLost(why string) bool {
	s.mu.Lock()
	before := s.lost
	s.lost = why
	if why == "" {
		s.err = ""
	}
	users := slices.Collect(maps.Values(s.tell))
	s.mu.Unlock()
	if before != why {
		for _, tell := range users {
			tell()
		}
	}
	return before == "" && why != ""
}

// fail ends the wait for the first list. The set isn't used any more.
func (s *set) fail(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.failure == nil {
		s.failure = unready(s.key.resource, s.gvr, err)
		close(s.failed)
	}
}
