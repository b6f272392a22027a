// SPDX-License-Identifier: Apache-2.0

package fleet

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"
	clienttesting "k8s.io/client-go/testing"
	"k8s.io/klog/v2"
	"k8s.io/klog/v2/ktesting"

	"github.com/berth-scheduler/berth/host/hosttest"
	"github.com/berth-scheduler/berth/host/metrics"
	"github.com/berth-scheduler/berth/host/run/runtest"
	"github.com/berth-scheduler/berth/host/source"
	"github.com/berth-scheduler/berth/host/store"
)

// late is a source that is asked to catch up.
type late struct {
	source.Source
	catchUp func() error
}

func (s late) CatchUp(context.Context) error { return s.catchUp() }

// Who catches up waits until what it is told then is decided on, and not longer
// than it may.
func TestCatchUp(t *testing.T) {
	metrics.Register()
	logger := ktesting.NewLogger(t, ktesting.NewConfig(ktesting.BufferLogs(true)))
	said := func() string { return logger.GetSink().(ktesting.Underlier).GetBuffer().String() }
	m, scheduler := testManager(t, logger)
	scheduler.waits = true
	defer m.queue.ShutDown()
	asked := 0
	m.sources = []source.Source{late{catchUp: func() error {
		if asked++; asked == 1 {
			return errors.New("told to fail")
		}
		m.Set(source.Document{Key: "p", Name: "p", Err: errors.New("broken")})
		return nil
	}}}
	m.CatchUp(t.Context())
	if asked > 0 {
		t.Error("want nobody asked before the start gate is open")
	}
	scheduler.waits = false

	over, cancel := context.WithCancel(t.Context())
	cancel()
	m.CatchUp(over)
	if text := said(); !strings.Contains(text, "Policies may be behind") || !strings.Contains(text, "told to fail") {
		t.Errorf("want it said why it gave up, got %q", text)
	}

	done := make(chan struct{})
	go func() {
		defer close(done)
		m.CatchUp(t.Context())
	}()
	key, _ := m.queue.Get() // the source was asked again
	select {
	case <-done:
		t.Error("want it to wait until the policy is decided on")
	default:
	}
	m.process(key)
	m.done(key)
	<-done
	if s := m.peek().known["p"]; s == nil || s.outcome.State != store.Failed {
		t.Errorf("want the policy decided on, got %+v", s)
	}
	if !strings.Contains(said(), "Policies are up to date") {
		t.Errorf("want it said, got %q", said())
	}

	asked = 1
	m.CatchUp(over) // nobody loads what it is told
	if !strings.Contains(said(), "1 policies are still loading") {
		t.Errorf("want it said what is missing, got %q", said())
	}
}

// standby is a manager with a store, and the store of the leader before it. Its reads fail for a while.
func standby(t *testing.T, outage time.Duration, led func(*store.Store)) (*Manager, *store.Store) {
	client, end := fake.NewClientset(), time.Now().Add(outage)
	leader := store.New(store.Options{Client: client})
	go leader.Run(t.Context())
	leader.SetLeading(true)
	led(leader)
	synctest.Wait()
	leader.SetLeading(false)
	client.PrependReactor("get", "configmaps", func(clienttesting.Action) (bool, runtime.Object, error) {
		return time.Now().Before(end), nil, errors.New("told to fail")
	})
	m, _ := testManager(t, klog.Logger{})
	t.Cleanup(m.queue.ShutDown)
	m.store = store.New(store.Options{Client: client})
	go m.store.Run(t.Context())
	return m, leader
}

// takeOver lets a manager catch up for a second, and lead for a while.
func takeOver(m *Manager) {
	go m.load()
	ctx, cancel := context.WithTimeout(m.Ctx, time.Second)
	defer cancel()
	m.CatchUp(ctx)
	m.SetLeading(true)
	time.Sleep(3 * lateRetry)
}

// A standby has missed a revocation, and can't ask at first. It learns of it as soon as it can, and doesn't undo it meanwhile.
func TestCatchUpLate(t *testing.T) {
	for _, outage := range []time.Duration{catchUpRetry, 2 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			v := testVersion(t, "p", "")
			m, leader := standby(t, outage, func(s *store.Store) {
				s.Save(store.Copy{Key: v.Key})
				synctest.Wait()
				s.Retire(v.Key)
			})
			m.peek().add(&source.Document{Key: v.Key, Name: "p", Err: errors.New("garbled")}).current = v
			m.peek().add(&source.Document{Key: "new", Name: "new", Err: errors.New("garbled")})
			m.store.Save(store.Copy{Key: v.Key})
			m.store.Save(store.Copy{Key: "new"})
			if takeOver(m); m.peek().known[v.Key].current != nil {
				t.Errorf("after %s: want the version dropped", outage)
			}
			for key, want := range map[string]bool{v.Key: false, "new": true} {
				if stored, err := leader.Has(t.Context(), key); stored != want || err != nil {
					t.Errorf("after %s: want %s stored: %t, got %t, %v", outage, key, want, stored, err)
				}
			}
		})
	}
}

// A standby is still loading the version whose revocation it has missed: from the source, or from the store.
func TestCatchUpWhileLoading(t *testing.T) {
	metrics.Register()
	for _, fromStore := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			v := testVersion(t, "p", "")
			m, _ := standby(t, 0, func(*store.Store) {})
			garbled := source.Document{Key: v.Key, Name: "p", Err: errors.New("garbled")}
			if m.Set(source.Document{Key: v.Key, Name: "p", Policy: v.Policy}); fromStore {
				m.Set(garbled)
			}
			key, _ := m.queue.Get()
			d, _ := m.peek().begin(key)
			s := m.peek().add(d)
			if !fromStore {
				m.Set(garbled)
			}
			takeOver(m)
			m.change(func(p *policies) effects { return p.loaded(d, v, d.Err) })
			m.done(key)
			if synctest.Wait(); s.current != nil || s.outcome.State != store.Failed {
				t.Errorf("from the store %t: want the policy loaded as after a restart, got %v, %+v", fromStore, s.current != nil, s.outcome)
			}
			if m.change(func(p *policies) effects { return p.loaded(d, v, d.Err) }); s.current != v {
				t.Errorf("from the store %t: want the next load to count", fromStore)
			}
		})
	}
}

// A standby has stopped a version, and couldn't load the next one. The leader could.
func TestAdoptCopies(t *testing.T) {
	metrics.Register()
	synctest.Test(t, func(t *testing.T) {
		v := testVersion(t, "p", "")
		m, leader := standby(t, 0, func(s *store.Store) { s.Save(store.Copy{Key: v.Key}) })
		s := m.peek().add(&source.Document{Key: v.Key, Name: "p", Err: errors.New("garbled")})
		m.peek().add(&source.Document{Key: "never stored", Name: "q", Err: errors.New("garbled")})
		m.note(&effects{standing: s, forbidden: true})
		if m.adoptCopies(t.Context()); m.queue.Len() != 1 || m.peek().pending[v.Key] == nil {
			t.Errorf("want only the stored policy loaded again, got %v", m.peek().pending)
		}
		m.note(&effects{standing: s, next: v, err: source.ErrUnread})
		takeOver(m)
		if stored, err := leader.Has(t.Context(), v.Key); !stored {
			t.Errorf("want the leader's copy not retired, got %v", err)
		}
	})
}

// A standby has its version from the store, and can't load the one that the leader has stored since.
func TestCopyOfLastLeader(t *testing.T) {
	metrics.Register()
	for name, c := range map[string]struct {
		next   string // the spec of a later policy.yaml
		err    error  // of its module
		stored string // the module that a restart finds
	}{
		"it is allowed":            {evicts + "\nweight: 2", errors.New("broken"), "leader's"},
		"it loses a permission":    {"weight: 2", errors.New("broken"), ""},
		"the update is taken back": {"", nil, "standby's"},
	} {
		synctest.Test(t, func(t *testing.T) {
			v, module := testVersion(t, "p", ""), []byte("leader's")
			m, leader := standby(t, 0, func(s *store.Store) {
				s.Save(store.Copy{Key: v.Key, Name: "p", PolicyYAML: []byte(head + "spec: {" + evicts + "}"), Module: module, ModuleDigest: source.Digest(module), Needs: evict})
			})
			s := m.peek().add(&source.Document{Key: v.Key, Name: "p", Policy: hosttest.Policy(t, "p", evicts), Err: source.ErrUnread})
			s.current, s.outcome.State = v, store.Outdated
			takeOver(m)

			module = []byte("standby's")
			v.Module.Digest = source.Digest(module)
			m.Set(source.Document{
				Key: v.Key, Name: "p", Ref: &v1.ObjectReference{}, Policy: hosttest.Policy(t, "p", c.next), PolicyYAML: []byte(head),
				Module: module, ModuleDigest: v.Module.Digest, Err: c.err,
			})
			synctest.Wait()
			var got string
			if stored, err := leader.Read(t.Context(), v.Key); err == nil && !stored.Retired {
				got = string(stored.Module)
			}
			if got != c.stored || s.current != v {
				t.Errorf("%s: want the module %q stored, got %q; the version still decides: %t", name, c.stored, got, s.current == v)
			}
		})
	}
}

// The stored copy may be older than what a standby has read.
func TestRestartedKeepsRules(t *testing.T) {
	p, v := newPolicies(false), runtest.Version(t, "p", "")
	s := p.add(&source.Document{Key: v.Key, Name: "p"})
	s.current, s.rules = v, v.Policy
	if e := p.restarted(v); e.replaced != v || len(e.load) != 1 || s.rules != v.Policy {
		t.Errorf("want the policy loaded again under its rules, got %+v and %v", e, s.rules)
	}
}
