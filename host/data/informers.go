// SPDX-License-Identifier: Apache-2.0

package data

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"sync"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/tools/cache"
	"k8s.io/klog/v2"

	"github.com/berth-scheduler/berth/abi"
)

// firstList is how long a version waits for the first list of what it reads.
const firstList = 10 * time.Second

// lookAgain is how often a resource that can't be watched any more is tried, and room for incomplete objects is looked for.
const lookAgain = 10 * time.Second

// Informers watch declared resources for the versions that hold them. They are
// safe for concurrent use.
type Informers struct {
	ctx    context.Context
	client dynamic.Interface               // nil: nothing can be watched
	shared informers.SharedInformerFactory // the scheduler's; may be nil
	logger klog.Logger
	again  time.Duration // lookAgain
	most   int           // MaxBytes

	mu   sync.Mutex
	sets sets
}

// sets are those that somebody holds.
type sets map[setKey]*set

// NewInformers makes Informers, which end with ctx.
func NewInformers(ctx context.Context, client dynamic.Interface, shared informers.SharedInformerFactory) *Informers {
	return &Informers{ctx: ctx, client: client, shared: shared, logger: klog.FromContext(ctx), again: lookAgain, most: MaxBytes, sets: map[setKey]*set{}}
}

// Lease is a version's hold on what it declared.
type Lease struct {
	in   *Informers
	sets map[string]*set // by resource as declared
	once sync.Once
}

// Acquire holds resources and waits until their first lists are complete. The
// error is an *Unready for what may change without the policy, which the caller
// releases. Later changes are told to change until the lease is released.
func (in *Informers) Acquire(ctx context.Context, resources []abi.Resource, change Change) (_ *Lease, err error) {
	l := &Lease{in: in, sets: map[string]*set{}}
	defer func() {
		if slow, ok := errors.AsType[*Unready](err); ok && errors.Is(err, context.DeadlineExceeded) {
			slow.listing = l
		} else if err != nil {
			l.Release()
		}
	}()
	for _, r := range resources {
		s, err := in.use(r)
		if err != nil {
			return nil, err
		}
		l.sets[r.Name] = s
	}
	ctx, cancel := context.WithTimeout(ctx, firstList)
	defer cancel()
	for _, r := range resources {
		s := l.sets[r.Name]
		select {
		case <-s.ready:
		case <-s.failed:
			return nil, s.failure
		case <-ctx.Done():
			return nil, s.unlisted(ctx.Err())
		}
	}
	for _, s := range l.sets {
		s.mu.Lock()
		s.watchers[l] = change
		s.mu.Unlock()
	}
	return l, nil
}

// Release gives the resources back. What nobody holds is watched no longer.
func (l *Lease) Release() {
	l.once.Do(func() {
		for _, s := range l.sets {
			s.mu.Lock()
			delete(s.watchers, l)
			delete(s.tell, l)
			s.mu.Unlock()
			l.in.drop(s)
		}
	})
}

// OnTrouble has tell called when Trouble changes, until the lease is released, in
// any goroutine and without locks.
func (l *Lease) OnTrouble(tell func()) {
	for _, s := range l.sets {
		s.mu.Lock()
		s.tell[l] = tell
		s.mu.Unlock()
	}
}

// Trouble is, in one line, what can't be watched any more though it was, and why:
// a right was taken away, the resource isn't served now, or its lists keep failing. The objects stay as
// they were. It is "" if there is nothing to say, as of a nil Lease.
func (l *Lease) Trouble() string {
	if l == nil {
		return ""
	}
	var said []string
	for _, s := range l.sets {
		s.mu.RLock()
		if s.lost != "" {
			said = append(said, s.lost)
		}
		s.mu.RUnlock()
	}
	slices.Sort(said)
	return strings.Join(said, "; ")
}

// Has says whether the lease holds a resource.
func (l *Lease) Has(resource string) bool { return l.sets[resource] != nil }

// Get finds an object of a resource; nil if there is none.
func (l *Lease) Get(resource, namespace, name string) *Object {
	if s := l.sets[resource]; s != nil {
		return s.get(namespace, name)
	}
	return nil
}

// List is the objects of a resource in a namespace, or in all with "", by namespace and
// name. It must not be changed.
func (l *Lease) List(resource, namespace string) []*Object {
	if s := l.sets[resource]; s != nil {
		return s.list(namespace)
	}
	return nil
}

// ParseResource reads "group/version/resource", or "version/resource" of the
// core group.
func ParseResource(name string) (schema.GroupVersionResource, error) {
	parts := strings.Split(name, "/")
	if len(parts) == 2 {
		parts = append([]string{""}, parts...)
	}
	if len(parts) != 3 || parts[1] == "" || parts[2] == "" {
		return schema.GroupVersionResource{}, fmt.Errorf("resource %q: want group/version/resource, or version/resource of the core group", name)
	}
	return schema.GroupVersionResource{Group: parts[0], Version: parts[1], Resource: parts[2]}, nil
}

// use finds or starts the set of a resource.
func (in *Informers) use(r abi.Resource) (*set, error) {
	gvr, err := ParseResource(r.Name)
	if err != nil {
		return nil, err
	}
	selector, err := labels.Parse(r.Selector)
	if err != nil {
		return nil, fmt.Errorf("resource %s: selector: %w", r.Name, err)
	}
	fields, err := ParseFields(r.Fields)
	if err != nil {
		return nil, fmt.Errorf("resource %s: %w", r.Name, err)
	}
	if in.client == nil && sharedInformers[r.Name] == nil {
		return nil, fmt.Errorf("resource %s: want a connection to the API server, got none", r.Name)
	}
	key := setKey{r.Name, selector.String(), fmt.Sprintf("%q", slices.Sorted(slices.Values(r.Fields)))}
	in.mu.Lock()
	defer in.mu.Unlock()
	if s := in.sets[key]; s != nil {
		select {
		case <-s.failed: // its users are about to give it back
		default:
			s.users++
			return s, nil
		}
	}
	ctx, cancel := context.WithCancel(in.ctx)
	s := &set{
		key: key, gvr: gvr, selector: selector, fields: fields, room: newRoom(in.most), logger: in.logger, stop: cancel, users: 1,
		ready: make(chan struct{}), failed: make(chan struct{}),
		objects: map[types.NamespacedName]*Object{}, watchers: map[*Lease]Change{}, tell: map[*Lease]func(){},
	}
	in.sets[key] = s
	go in.feed(ctx, s)
	return s, nil
}

// drop takes one holder from a set. The last ends it.
func (in *Informers) drop(s *set) {
	in.mu.Lock()
	defer in.mu.Unlock()
	if s.users--; s.users == 0 {
		in.sets.end(s)
	}
}

// end stops a set that nobody holds.
func (x sets) end(s *set) {
	s.stop()
	if x[s.key] == s {
		delete(x, s.key)
	}
	s.mu.Lock()
	s.closed, s.objects, s.sorted = true, nil, nil
	s.mu.Unlock()
}

// trial selects nothing.
const trial = "berth.dev/trial,!berth.dev/trial"

// feed keeps a set up to date until ctx ends.
func (in *Informers) feed(ctx context.Context, s *set) {
	if informer := in.schedulers(ctx, s.key.resource); informer != nil {
		reg, err := informer.AddEventHandler(s.events(informer.GetStore()))
		if err != nil {
			s.fail(err)
			return
		}
		await(ctx, reg, s)
		<-ctx.Done()
		_ = informer.RemoveEventHandler(reg)
		return
	}
	if in.client == nil {
		s.fail(errors.New("no connection to the API server"))
		return
	}
	// A list that works says nothing about the watch, so that is tried first.
	if err := in.try(ctx, s); err != nil && lasting(err) {
		s.fail(err)
		return
	}
	informer := in.own(s)
	var stuckAt string // the informer's version at the last error
	var stuckSince time.Time
	_ = informer.SetWatchErrorHandlerWithContext(func(_ context.Context, r *cache.Reflector, err error) {
		at := r.LastSyncResourceVersion()
		if at != stuckAt || stuckSince.IsZero() {
			stuckAt, stuckSince = at, time.Now()
		}
		if s.trouble(err, time.Since(stuckSince) > in.again) {
			// A watch of nothing shows that a refusal is over. Other errors may be about one object.
			go in.find(ctx, s, func() bool { return lasting(err) || r.LastSyncResourceVersion() != at })
		}
	})
	reg, err := informer.AddEventHandler(s.events(informer.GetStore()))
	if err != nil {
		s.fail(err)
		return
	}
	go await(ctx, reg, s)
	go in.restore(ctx, s, informer.GetStore())
	informer.RunWithContext(ctx)
}

// own is a new informer for a set. Built-in kinds stay in their Go types: [measured] it can take
// five seconds to convert one object, for which those of all other namespaces would wait.
func (in *Informers) own(s *set) cache.SharedIndexInformer {
	selected := func(o *metav1.ListOptions) { o.LabelSelector = s.key.selector }
	if c, ok := in.client.(client); ok {
		if builtIn, err := informers.NewSharedInformerFactoryWithOptions(c.typed, 0, informers.WithTweakListOptions(selected)).ForResource(s.gvr); err == nil {
			_ = builtIn.Informer().SetTransform(s.transform()) // it hasn't started
			return builtIn.Informer()
		}
	}
	return NewCustomInformer(in.client, s.gvr, metav1.NamespaceAll, s.key.selector, s.transform())
}

// try asks for a watch of nothing.
func (in *Informers) try(ctx context.Context, s *set) error {
	seconds := int64(1)
	w, err := in.client.Resource(s.gvr).Watch(ctx, metav1.ListOptions{LabelSelector: trial, TimeoutSeconds: &seconds})
	if err == nil {
		w.Stop()
	}
	return err
}

// find waits until a set that was lost can be watched again. The informer tries
// by itself, but doesn't tell.
func (in *Informers) find(ctx context.Context, s *set, mayBeBack func() bool) {
	tick := time.NewTicker(in.again)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		if mayBeBack() && in.try(ctx, s) == nil {
			s.setLost("")
			return
		}
	}
}

// await closes ready when the set holds the first list.
func await(ctx context.Context, reg cache.ResourceEventHandlerRegistration, s *set) {
	select {
	case <-ctx.Done():
	case <-reg.HasSyncedChecker().Done():
		close(s.ready)
	}
}

// transform makes of an object what the informer keeps. It may be given its own result.
func (s *set) transform() cache.TransformFunc {
	trim := s.trimmer()
	return func(obj any) (any, error) { return s.room.fit(trim(obj.(runtime.Object))), nil }
}

// trimmer leaves the declared fields of objects.
func (s *set) trimmer() func(runtime.Object) runtime.Object {
	trimmed := s.fields.and("metadata", "resourceVersion").and(incomplete) // the informer compares the version
	return func(obj runtime.Object) runtime.Object {
		kept := typed(obj)
		kept.(metav1.Object).SetManagedFields(nil)
		if u, ok := kept.(*unstructured.Unstructured); ok {
			u.Object = trimmed.trim(u.Object)
		} else {
			trimTyped(trimmed.root, reflect.ValueOf(kept))
		}
		return kept
	}
}
