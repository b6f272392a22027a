// SPDX-License-Identifier: Apache-2.0

package source

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/tools/cache"
	"k8s.io/klog/v2"
)

// Objects is the source of the policies that are objects of one kind in a namespace.
type Objects struct {
	kind     kind
	informer cache.SharedIndexInformer
	news     *news // set by Run
	firstList
	once sync.Once // closes firstList

	mu      sync.Mutex
	lastErr error // of the last request that failed
}

var _ Source = (*Objects)(nil)

// kind is what differs between the kinds of objects.
type kind struct {
	name     string                              // "ConfigMap"
	where    string                              // in messages: "configmaps in berth-system"
	served   func(context.Context) (bool, error) // nil if the API server always serves it
	list     func(context.Context) (objects []metav1.Object, resourceVersion string, err error)
	get      func(ctx context.Context, name string) (metav1.Object, error)
	document func(metav1.Object) Document
	// content changes when the document does. Nil says that each resource version has
	// another one.
	content func(metav1.Object) string
	// lighten takes from an object what nobody needs any more; nil takes nothing.
	lighten func(metav1.Object)
}

// servedPoll is how often the API server is asked for a kind that it doesn't serve yet.
const servedPoll = 5 * time.Second

func newObjects(k kind, informer cache.SharedIndexInformer) *Objects {
	return &Objects{kind: k, informer: informer, firstList: make(firstList)}
}

// Run watches until ctx ends. Objects that can't be listed are not an error: it
// tries again with back-off, and WaitForSync says why it waits.
func (s *Objects) Run(ctx context.Context, sink Sink) error {
	logger := klog.FromContext(ctx).WithValues("source", s.kind.where)
	if err := s.informer.SetWatchErrorHandlerWithContext(func(ctx context.Context, r *cache.Reflector, err error) {
		s.failed(err)
		cache.DefaultWatchErrorHandler(ctx, r, err)
	}); err != nil {
		return fmt.Errorf("watch %s: %w", s.kind.where, err)
	}
	s.news = &news{kind: s.kind, sink: sink, logger: logger}
	registration, err := s.informer.AddEventHandler(handler{s.news})
	if err != nil {
		return fmt.Errorf("watch %s: %w", s.kind.where, err)
	}
	if s.kind.served != nil && !s.awaitServed(ctx) {
		return nil
	}
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() {
		select {
		case <-registration.HasSyncedChecker().Done():
			logger.Info("Policies listed", "count", len(s.informer.GetStore().ListKeys()))
			s.listed()
			wait.UntilWithContext(ctx, s.recheck, recheckEvery)
		case <-ctx.Done():
		}
	})
	s.informer.RunWithContext(ctx)
	return nil
}

// awaitServed waits until the API server serves the kind, or until ctx ends. As long as
// it doesn't there are no such policies, and nobody need wait for them.
func (s *Objects) awaitServed(ctx context.Context) bool {
	return wait.PollUntilContextCancel(ctx, servedPoll, true, func(ctx context.Context) (bool, error) {
		served, err := s.kind.served(ctx)
		if s.failed(err); err == nil && !served {
			s.listed()
		}
		return served, nil
	}) == nil
}

func (s *Objects) listed() { s.once.Do(func() { close(s.firstList) }) }

func (s *Objects) failed(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.lastErr = err
}

// WaitForSync implements Source.
func (s *Objects) WaitForSync(ctx context.Context) error {
	err := s.wait(ctx)
	if err == nil {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.lastErr != nil {
		return fmt.Errorf("list %s: %w: %v", s.kind.where, err, s.lastErr)
	}
	return fmt.Errorf("list %s: %w", s.kind.where, err)
}

// CatchUp implements Source by a list, which the watch may be behind.
func (s *Objects) CatchUp(ctx context.Context) error {
	if err := s.WaitForSync(ctx); err != nil {
		return err
	}
	objects, version, err := s.kind.list(ctx)
	switch {
	case s.kind.served != nil && apierrors.IsNotFound(err):
		return nil
	case err != nil:
		return fmt.Errorf("list %s: %w", s.kind.where, err)
	}
	s.news.list(objects, version)
	return nil
}

const (
	recheckEvery = 10 * time.Second
	recheckTime  = time.Minute
)

// recheck follows objects that only CatchUp has seen. An informer that lists anew wouldn't tell of their deletion.
func (s *Objects) recheck(ctx context.Context) {
	if !s.news.beyond(s.informer.GetStore().List()) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, recheckTime)
	defer cancel()
	if err := s.CatchUp(ctx); err != nil {
		s.news.logger.Error(err, "A deleted policy may stay active")
	}
}

// handler turns the informer's calls, which come from one goroutine, into news. Nobody
// else reads what it lightens.
type handler struct{ news *news }

func (h handler) set(obj metav1.Object) {
	h.news.set(obj)
	h.lighten(obj)
}

func (h handler) lighten(obj metav1.Object) {
	if h.news.kind.lighten != nil {
		h.news.kind.lighten(obj)
	}
}

func (h handler) OnAdd(obj any, _ bool) {
	if o, ok := obj.(metav1.Object); ok {
		h.set(o)
	}
}

func (h handler) OnUpdate(before, after any) {
	old, ok := before.(metav1.Object)
	obj, ok2 := after.(metav1.Object)
	if !ok || !ok2 {
		return
	}
	// A relist shows a deletion and creation in one, and unchanged objects again.
	if old.GetUID() != obj.GetUID() {
		h.news.delete(old)
	} else if old.GetResourceVersion() != "" && old.GetResourceVersion() == obj.GetResourceVersion() {
		h.lighten(obj)
		return
	}
	h.set(obj)
}

func (h handler) OnDelete(obj any) {
	if gone, ok := obj.(cache.DeletedFinalStateUnknown); ok {
		obj = gone.Obj
	}
	if o, ok := obj.(metav1.Object); ok {
		h.news.delete(o)
	}
}

// objectKey is the Key of an object's document.
func objectKey(kind string, obj metav1.Object) string {
	return strings.ToLower(kind) + "/" + obj.GetNamespace() + "/" + obj.GetName()
}
