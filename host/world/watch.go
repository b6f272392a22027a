// SPDX-License-Identifier: Apache-2.0

package world

import (
	"sync"
	"sync/atomic"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/cache"
)

// watch is a handler that one of the scheduler's informers has only while it is needed.
type watch struct {
	handler atomic.Pointer[cache.ResourceEventHandlerRegistration]
	began   atomic.Pointer[time.Time] // is set before handler

	mu    sync.Mutex  // held while seen is called
	store cache.Store // of the informer
	seen  func(obj any, gone bool)
}

// set begins or ends the watch, for one caller at a time. It must not be called under a lock that
// seen takes: an informer that stops waits for its handlers, and takes or drops none until then.
func (x *watch) set(on bool, informer func() cache.SharedIndexInformer, seen func(obj any, gone bool)) error {
	if on == (x.handler.Load() != nil) {
		return nil
	}
	if !on {
		return informer().RemoveEventHandler(*x.handler.Swap(nil))
	}
	store := informer().GetStore()
	x.mu.Lock()
	x.store, x.seen = store, seen
	x.mu.Unlock()
	handler, err := informer().AddEventHandler(cache.ResourceEventHandlerFuncs{
		AddFunc:    x.follow,
		UpdateFunc: func(old, _ any) { x.follow(old) },
		DeleteFunc: func(obj any) {
			if last, ok := obj.(cache.DeletedFinalStateUnknown); ok {
				obj = last.Obj
			}
			x.follow(obj)
		},
	})
	if err == nil {
		x.began.Store(new(time.Now()))
		x.handler.Store(&handler)
	}
	return err
}

// follow reports an object as the informer has it by now, so that a late event can't undo catchUp.
func (x *watch) follow(obj any) {
	x.mu.Lock()
	defer x.mu.Unlock()
	now, exists, _ := x.store.Get(obj)
	if !exists || now.(metav1.Object).GetUID() != obj.(metav1.Object).GetUID() {
		x.seen(obj, true)
	}
	if exists {
		x.seen(now, false)
	}
}

// catchUp is follow for an event that another handler of the informer has got.
func (x *watch) catchUp(obj any) {
	if x.handler.Load() != nil {
		x.follow(obj)
	}
}

// synced says whether the watch is on, and has seen the informer's first list.
func (x *watch) synced() bool {
	handler := x.handler.Load()
	return handler != nil && (*handler).HasSynced()
}
