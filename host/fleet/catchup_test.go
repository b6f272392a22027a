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
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"
	clienttesting "k8s.io/client-go/testing"
	"k8s.io/klog/v2"
	"k8s.io/klog/v2/ktesting"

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

// A standby that has missed a revocation learns of it, even if its first request fails.
func TestCatchUpAsksStoreAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client, asked := fake.NewClientset(), 0
		client.PrependReactor("get", "configmaps", func(clienttesting.Action) (bool, runtime.Object, error) {
			if asked++; asked == 1 {
				return true, nil, errors.New("told to fail")
			}
			return true, &v1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Labels: map[string]string{"berth.dev/state": "retired"}}}, nil
		})
		m, _ := testManager(t, klog.Logger{})
		defer m.queue.ShutDown()
		m.store = store.New(store.Options{Client: client})
		go m.store.Run(t.Context())
		v := testVersion(t, "p", "")
		s := m.peek().add(&source.Document{Key: v.Key, Name: "p"})
		s.current = v
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if m.CatchUp(ctx); s.current != nil {
			t.Error("want the version dropped")
		}
	})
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
