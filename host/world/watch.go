// SPDX-License-Identifier: Apache-2.0

package world

import (
	"sync/atomic"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/cache"
)

// watch is a handler that one of the scheduler's informers has only while it is needed.
type watch struct {
	handler atomic.Pointer[cache.ResourceEventHandlerRegistration]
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
	handler, err := informer().AddEventHandler(cache.ResourceEventHandlerFuncs{
		AddFunc: func(obj any) { seen(obj, false) },
		UpdateFunc: func(old, obj any) {
			if old.(metav1.Object).GetUID() != obj.(metav1.Object).GetUID() { // replaced during a gap in the watch
				seen(old, true)
			}
			seen(obj, false)
		},
		DeleteFunc: func(obj any) {
			if last, ok := obj.(cache.DeletedFinalStateUnknown); ok {
				obj = last.Obj
			}
			seen(obj, true)
		},
	})
	if err == nil {
		x.handler.Store(&handler)
	}
	return err
}

// synced says whether the watch is on, and has seen the informer's first list.
func (x *watch) synced() bool {
	handler := x.handler.Load()
	return handler != nil && (*handler).HasSynced()
}
