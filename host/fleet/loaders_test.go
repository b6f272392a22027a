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
