// SPDX-License-Identifier: Apache-2.0

package fleet

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/rest"
	"k8s.io/klog/v2"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/hosttest"
	"github.com/berth-scheduler/berth/host/metrics"
	"github.com/berth-scheduler/berth/host/policy"
	"github.com/berth-scheduler/berth/host/source"
)

// While a policy waits for a list that doesn't end, another one can be loaded.
func TestSlowListTakesNoTurn(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }))
	t.Cleanup(server.Close)
	m, _ := testManager(t, klog.Logger{})
	v := testVersion(t, "a", "permissions: [{resource: example.com/v1/things}]")
	v.Desc.Resources, v.World.Handle = []abi.Resource{{Name: "example.com/v1/things"}}, &hosttest.Handle{}
	v.World.Connect(t.Context(), dynamic.NewForConfigOrDie(&rest.Config{Host: server.URL}), "")

	m.peek().add(&source.Document{Key: v.Key})
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	m.turns <- struct{}{}
	go func() { // the other policy
		m.turns <- struct{}{}
		cancel()
		<-m.turns
	}()
	if err := m.provide(ctx, attempt{key: v.Key}, v, &SharedModule{Refs: 1}); !errors.Is(err, context.Canceled) || len(m.turns) != 1 {
		t.Errorf("want the wait ended by the other policy, and the turn taken again, got %v and %d turns", err, len(m.turns))
	}
}

// A module that is excluded while it is compiled, or while it waits for its list, isn't started.
func TestExcludedWhileLoading(t *testing.T) {
	for name, c := range map[string]struct {
		newer *source.Document
		early bool
	}{
		"a permission is taken back": {&source.Document{Policy: hosttest.Policy(t, "a", "")}, true},
		"the policy is deleted":      {nil, true},
		"during the list":            {&source.Document{Policy: hosttest.Policy(t, "a", "")}, false},
	} {
		m, _ := testManager(t, klog.Logger{})
		v := testVersion(t, "a", "permissions: [{resource: example.com/v1/things}]")
		m.peek().add(&source.Document{Key: v.Key, Name: "a", Policy: v.Policy})
		exclude := func() { m.change(func(p *policies) effects { return p.told(v.Key, c.newer, false) }) }
		var asked atomic.Bool
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			asked.Store(true)
			exclude()
			http.NotFound(w, r)
		}))
		t.Cleanup(server.Close)
		v.Desc.Resources, v.World.Handle = []abi.Resource{{Name: "example.com/v1/things"}}, &hosttest.Handle{}
		v.World.Connect(t.Context(), dynamic.NewForConfigOrDie(&rest.Config{Host: server.URL}), "")
		if m.turns <- struct{}{}; c.early {
			exclude()
		}
		if err := m.provide(t.Context(), attempt{key: v.Key}, v, &SharedModule{Refs: 1}); !errors.Is(err, errExcluded) || asked.Load() == c.early {
			t.Errorf("%s: want it excluded, got %v after a request: %t", name, err, asked.Load())
		}
		if !c.early && !v.Stopped() {
			t.Errorf("%s: want its rights ended at once", name)
		}
	}
}

func brokenIn(t *testing.T, mode, name string) source.Document {
	return source.Document{Key: mode, Name: name, Policy: hosttest.Policy(t, name, "mode: "+mode), Err: errors.New("broken")}
}

// Pods don't wait for a policy in mode Shadow, and it takes no loader while they wait for others.
func TestShadowLoadsLast(t *testing.T) {
	metrics.Register()
	synctest.Test(t, func(t *testing.T) {
		m, scheduler := testManager(t, klog.Logger{})
		defer m.queue.ShutDown()
		scheduler.waits, m.peek().unsynced = true, 1
		m.Set(brokenIn(t, "Shadow", "a"))
		m.Set(brokenIn(t, "Enforce", "b"))
		m.synced()
		go m.load()
		if synctest.Wait(); scheduler.waits || m.undecided(runs) != 1 {
			t.Fatalf("want pods let go with one policy left, got waiting %t and %d", scheduler.waits, m.undecided(runs))
		}
		if err := m.catchUp(t.Context()); err != nil || m.undecided(runs) != 1 {
			t.Errorf("want no leader to wait for it, got %v", err)
		}
		if err := m.AwaitAll(t.Context()); err != nil || m.undecided(runs) != 0 {
			t.Errorf("want it loaded at last, got %v", err)
		}
	})
}

// Whether the other policy gets the name is known only when both are loaded.
func TestShadowWithNamesake(t *testing.T) {
	m, scheduler := testManager(t, klog.Logger{})
	scheduler.waits, m.peek().unsynced = true, 1
	m.Set(brokenIn(t, "Shadow", "a"))
	if m.Set(brokenIn(t, "Enforce", "a")); m.undecided(decides) != 2 {
		t.Errorf("want pods to wait for both, got %d", m.undecided(decides))
	}
}

// A module that is away when its loader comes is looked for again, although the source says nothing.
func TestModuleAwayForAMoment(t *testing.T) {
	metrics.Register()
	synctest.Test(t, func(t *testing.T) {
		m, _ := testManager(t, klog.Logger{})
		defer m.queue.ShutDown()
		go m.load()
		looks := 0
		m.Set(source.Document{Key: "p", Name: "p", Policy: hosttest.Policy(t, "p", ""), ModuleDigest: source.Digest(nil), Seen: time.Now(),
			Again: func(context.Context) (source.Document, error) {
				looks++
				return source.Document{}, nil
			}})
		time.Sleep(firstReload)
		if synctest.Wait(); looks != 2 || m.peek().known["p"].tries != 1 || m.undecided(runs) != 0 {
			t.Errorf("want 2 looks, then a failure that is tried again, got %d and %+v", looks, m.peek().known["p"].outcome)
		}
	})
}

// The rest of policy.yaml holds if only its config can't be read.
func TestNoWaitWithUnreadableConfig(t *testing.T) {
	for field, want := range map[string]int{"mode: Shadow": 0, "suspend: true": 0, "mode: Enforce": 1} {
		m, scheduler := testManager(t, klog.Logger{})
		scheduler.waits, m.peek().unsynced = true, 1
		_, err := policy.Parse([]byte("apiVersion: berth.dev/v1alpha1\nkind: SchedulerPolicy\nspec:\n  " + field + "\n  config: {tag: yes}\n"))
		if m.Set(source.Document{Key: "p", Name: "p", Err: err}); err == nil || m.undecided(decides) != want {
			t.Errorf("%s: want pods to wait for %d policies, got %d after %v", field, want, m.undecided(decides), err)
		}
	}
}
