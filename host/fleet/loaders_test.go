// SPDX-License-Identifier: Apache-2.0

package fleet

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"testing"

	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/rest"
	"k8s.io/klog/v2"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/hosttest"
	"github.com/berth-scheduler/berth/host/metrics"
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

	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	m.turns <- struct{}{}
	go func() { // the other policy
		m.turns <- struct{}{}
		cancel()
		<-m.turns
	}()
	if err := m.provide(ctx, v); !errors.Is(err, context.Canceled) || len(m.turns) != 1 {
		t.Errorf("want the wait ended by the other policy, and the turn taken again, got %v and %d turns", err, len(m.turns))
	}
}

// Pods don't wait for a policy in mode Shadow, and it takes no loader while they wait for others.
func TestShadowLoadsLast(t *testing.T) {
	metrics.Register()
	m, scheduler := testManager(t, klog.Logger{})
	defer m.queue.ShutDown()
	scheduler.waits, m.peek().unsynced = true, 1
	for _, mode := range []string{"Shadow", "Enforce"} {
		m.Set(source.Document{Key: mode, Name: mode, Policy: hosttest.Policy(t, "p", "mode: "+mode), Err: errors.New("broken")})
	}
	m.synced()
	loadNext := func() string {
		for {
			if key, _ := m.queue.Get(); !m.postpone(key) {
				m.process(key)
				m.done(key)
				return key
			}
		}
	}
	if key := loadNext(); key != "Enforce" || scheduler.waits {
		t.Fatalf("want pods let go after Enforce, got %s loaded and waiting=%v", key, scheduler.waits)
	}
	over, cancel := context.WithCancel(t.Context())
	cancel()
	if leader, tool := m.catchUp(over), m.AwaitAll(over); leader != nil || tool == nil {
		t.Errorf("want only AwaitAll to wait for Shadow, got %v and %v", leader, tool)
	}
	if key := loadNext(); key != "Shadow" || m.AwaitAll(over) != nil {
		t.Errorf("want Shadow loaded at last, got %s", key)
	}
}
