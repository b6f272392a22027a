// SPDX-License-Identifier: Apache-2.0

package store

import (
	"context"
	"sync"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/kubernetes"
	corev1 "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/tools/events"
	"k8s.io/client-go/util/workqueue"
)

// Defaults of Options.
const (
	DefaultNamespace  = "berth-state"
	DefaultStatusName = "berth-status"
	DefaultOwner      = "berth-scheduler"
)

const (
	// statusInterval bounds how often the status document is written.
	statusInterval = 250 * time.Millisecond
	// statusResync is how often the status document is looked at, so that what
	// others did to it doesn't last.
	statusResync = 30 * time.Second
	// requestTimeout bounds one request. Nobody waits for it but later ones.
	requestTimeout = 15 * time.Second
	// Bounds of the back-off after a request that failed.
	minBackoff = 200 * time.Millisecond
	maxBackoff = 30 * time.Second
	// Of the workers, only readers may read a module again. Its registry can hang, and
	// the status document and other policies' revocations must not wait for that.
	readers = 2
	workers = readers + 1
)

// Options are the settings of a Store. Client is required.
type Options struct {
	Client kubernetes.Interface
	// Resources writes the status of policies that are custom resources; nil writes none.
	Resources dynamic.Interface
	// Namespace is where state is kept.
	Namespace string
	// StatusName is the name of the status document.
	StatusName string
	// Owner tells schedulers apart that share a namespace: each sees only its
	// own copies. It must stay the same over restarts, and on all replicas.
	Owner string
	// Recorder writes Events; nil writes none.
	Recorder events.EventRecorder
	// OnCopy, if set, is told how saving the copy of a key ended: nil, or an error that
	// isn't tried again. It is called by Run.
	OnCopy func(key string, err error)
}

// Store keeps what outlives a process. Its methods may be called by any
// goroutine.
type Store struct {
	options Options
	client  corev1.ConfigMapInterface
	queue   workqueue.TypedRateLimitingInterface[task]
	errors  errorLog

	mu      sync.Mutex
	leading bool
	// holding and heldSince: see Hold.
	holding   bool
	heldSince time.Time
	// copies that are not written yet.
	pending map[string]pendingCopy
	// kept are the copies that were written last, for restore.
	kept map[string]pendingCopy
	// rest says that some copy is in several ConfigMaps.
	rest bool
	// live are the sources that exist, nil before Prune.
	live map[string]types.UID
	// generation counts changes of pending.
	generation uint64
	// reading is the number of readers at work; parked are the tasks that wait for one.
	reading int
	parked  map[task]struct{}

	status map[string]statusEntry
	// deleted are names that must not be in the document any more.
	deleted map[string]bool
	// nameless are names that can't be in it, and were logged.
	nameless map[string]bool
	// reported is what the custom resources say, by the policies' names.
	reported map[string]reported
	// statusKnown says that announced tells what the last leader said, so
	// that Events can be written without repeating it.
	statusKnown bool
	announced   map[string]string
	// written is the status document as last read or written, nil if that
	// isn't known.
	written   *v1.ConfigMap
	writtenAt time.Time
	// existed says that there has been a status document.
	existed bool
}

// lockedStore is a Store from lock until its mu is unlocked.
type lockedStore struct{ *Store }

func (s *Store) lock() lockedStore {
	s.mu.Lock()
	return lockedStore{s}
}

// task is something to write. Equal tasks are coalesced.
type task struct {
	kind taskKind
	key  string // of writeCopy; the policy's name of writeConditions
}

type taskKind string

const (
	writeStatus     taskKind = "write status"
	writeConditions taskKind = "write conditions"
	writeCopy       taskKind = "write last working copy"
	pruneCopies     taskKind = "prune last working copies"
)

// New returns a Store that writes nothing before Run and SetLeading.
func New(o Options) *Store {
	if o.Namespace == "" {
		o.Namespace = DefaultNamespace
	}
	if o.StatusName == "" {
		o.StatusName = DefaultStatusName
	}
	if o.Owner == "" {
		o.Owner = DefaultOwner
	}
	return &Store{
		options: o,
		client:  o.Client.CoreV1().ConfigMaps(o.Namespace),
		queue: workqueue.NewTypedRateLimitingQueue(
			workqueue.NewTypedItemExponentialFailureRateLimiter[task](minBackoff, maxBackoff)),
		errors:    errorLog{failing: map[taskKind]map[string]bool{}},
		pending:   map[string]pendingCopy{},
		parked:    map[task]struct{}{},
		kept:      map[string]pendingCopy{},
		status:    map[string]statusEntry{},
		deleted:   map[string]bool{},
		nameless:  map[string]bool{},
		reported:  map[string]reported{},
		announced: map[string]string{},
	}
}

// Run writes what is wanted until ctx ends. It is called once.
func (s *Store) Run(ctx context.Context) {
	var wg sync.WaitGroup
	for range workers {
		wg.Go(func() { s.work(ctx) })
	}
	resync := time.NewTicker(statusResync)
	defer resync.Stop()
	for ctx.Err() == nil {
		select {
		case <-resync.C:
			s.resync()
		case <-ctx.Done():
		}
	}
	s.queue.ShutDown()
	wg.Wait()
}

// resync reads the status document again and writes it if it isn't what it
// should be.
func (s *Store) resync() {
	l := s.lock()
	defer s.mu.Unlock()
	s.written = nil
	l.statusChanged()
}

// SetLeading says whether this process is the one that writes. On becoming it,
// everything that differs from what is wanted here is written again.
func (s *Store) SetLeading(leading bool) {
	l := s.lock()
	defer s.mu.Unlock()
	if s.leading == leading {
		return
	}
	s.leading = leading
	s.written, s.statusKnown = nil, false
	if !leading {
		return
	}
	s.queue.Add(task{kind: writeStatus})
	l.queueCopies()
	clear(s.reported)
	for name := range s.status {
		l.conditionsChanged(name)
	}
}

// Hold is for a process that leads before it knows what it has missed. Until Hold(false), no copy is
// pruned, and Save and RetireIf wait if their documents were seen before now.
func (s *Store) Hold(holding bool) {
	l := s.lock()
	defer s.mu.Unlock()
	s.holding, s.heldSince = holding, time.Now()
	l.queueCopies()
}

func (s lockedStore) holds(key string) bool {
	p := s.pending[key]
	return s.holding && (p.asks() && !p.seen.After(s.heldSince) || p.copy != nil && !p.copy.Seen.After(s.heldSince))
}

func (s lockedStore) queueCopies() {
	if s.live != nil {
		s.queue.Add(task{kind: pruneCopies})
	}
	for key := range s.pending {
		s.queue.Add(task{writeCopy, key})
	}
}

func (s *Store) work(ctx context.Context) {
	for {
		t, shutdown := s.queue.Get()
		if shutdown {
			return
		}
		s.do(ctx, t)
		s.queue.Done(t)
	}
}

func (s *Store) do(ctx context.Context, t task) {
	l := s.lock()
	waits := !s.leading || t.kind == pruneCopies && s.holding || t.kind == writeCopy && l.holds(t.key)
	reads := !waits && t.kind == writeCopy && s.pending[t.key].light()
	if reads && s.reading == readers {
		s.parked[t] = struct{}{}
		s.mu.Unlock()
		return
	}
	if reads {
		s.reading++
		defer s.endReading()
	}
	s.mu.Unlock()
	if waits {
		s.queue.Forget(t) // SetLeading or Hold adds it again
		return
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	var err error
	switch t.kind {
	case writeStatus:
		err = s.writeStatus(ctx)
	case writeConditions:
		err = s.writeConditions(ctx, t.key)
	case writeCopy:
		err = s.writeCopy(ctx, t.key)
	case pruneCopies:
		err = s.pruneCopies(ctx)
	}
	s.errors.report(ctx, t, err)
	if err != nil && !permanent(err) {
		s.queue.AddRateLimited(t)
		return
	}
	s.queue.Forget(t)
}

func (s *Store) endReading() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.reading--
	for t := range s.parked {
		s.queue.Add(t)
	}
	clear(s.parked)
}
