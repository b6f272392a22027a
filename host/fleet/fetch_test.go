// SPDX-License-Identifier: Apache-2.0

package fleet

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/klog/v2"
	"k8s.io/klog/v2/ktesting"

	"github.com/berth-scheduler/berth/host/hosttest"
	"github.com/berth-scheduler/berth/host/metrics"
	"github.com/berth-scheduler/berth/host/policy"
	"github.com/berth-scheduler/berth/host/source"
	"github.com/berth-scheduler/berth/host/store"
)

// stuck is a place that answers when a fetch is given up.
type stuck struct{ asked chan string }

func (s stuck) Fetch(ctx context.Context, p *policy.Policy) ([]byte, error) {
	s.asked <- p.Module.ConfigMap.Name
	<-ctx.Done()
	return nil, fmt.Errorf("%w: %w", source.ErrUnread, ctx.Err())
}

// A place that doesn't answer holds up neither other policies nor a newer version of
// the same one. A ConfigMap that changes meanwhile is read again.
func TestFetchHoldsUpNobody(t *testing.T) {
	metrics.Register()
	ctx, cancel := context.WithCancel(t.Context())
	place := stuck{make(chan string, 1)}
	m, _ := testManager(t, klog.Logger{})
	m.Ctx, m.places = ctx, &places{configMaps: newPlace(place)}
	m.wg.Go(m.load)
	defer func() {
		cancel()
		m.queue.ShutDown()
		m.wg.Wait()
	}()
	failed := func(key, message string) {
		t.Helper()
		var got Report
		if err := wait.PollUntilContextTimeout(ctx, time.Millisecond, time.Minute, true, func(context.Context) (bool, error) {
			defer m.policies.RUnlock()
			if s := m.policies.RLock().known[key]; s != nil {
				got = s.outcome
			}
			return got == Report{store.Failed, message}, nil
		}); err != nil {
			t.Fatalf("%s: want it failed with %q, got %+v", key, message, got)
		}
	}
	away := func(configMap string) source.Document {
		return source.Document{Key: "away", Name: "away", Policy: hosttest.Policy(t, "away", "module: {configMap: {name: "+configMap+"}}")}
	}
	wantAsked := func(want string) {
		t.Helper()
		if got := <-place.asked; got != want {
			t.Errorf("want %s asked for, got %s", want, got)
		}
	}

	m.Set(away("first"))
	wantAsked("first")
	m.Set(source.Document{Key: "other", Name: "other", Err: errors.New("broken")})
	failed("other", "broken")

	m.moduleChanged("first")
	wantAsked("first")
	lender := source.FromConfigMap(&v1.ConfigMap{Namespace: "ns", Name: "first"}) // a policy itself
	m.Set(lender)
	wantAsked("first")
	m.Delete(lender.Key)
	wantAsked("first")
	m.moduleChanged("another")
	m.Set(away("second"))
	wantAsked("second")
	m.Set(source.Document{Key: "away", Name: "away", Err: errors.New("broken, too")})
	failed("away", "broken, too")
}

// A module is also fetched if its document replaces one that waits for a loader.
func TestFetchAfterWait(t *testing.T) {
	metrics.Register()
	synctest.Test(t, func(t *testing.T) {
		place := stuck{make(chan string, 1)}
		m, _ := testManager(t, klog.Logger{})
		defer m.queue.ShutDown()
		m.places = &places{configMaps: newPlace(place)}
		m.turns <- struct{}{}
		go m.load()
		m.Set(source.Document{Key: "p", Name: "p", Err: errors.New("broken")})
		synctest.Wait()
		m.Set(source.Document{Key: "p", Name: "p", Policy: hosttest.Policy(t, "p", "module: {configMap: {name: module}}")})
		<-m.turns
		if synctest.Wait(); len(place.asked) == 0 {
			t.Errorf("want the module asked for, got %+v", m.peek().known["p"].outcome)
		}
	})
}

type ready struct{}

func (ready) Fetch(context.Context, *policy.Policy) ([]byte, error) {
	return []byte("\x00asm\x01\x00\x00\x00"), nil
}

// A module that waits for a loader isn't loaded if policy.yaml changes meanwhile: that may take rights back.
func TestFetchedIsOvertaken(t *testing.T) {
	metrics.Register()
	synctest.Test(t, func(t *testing.T) {
		logger := ktesting.NewLogger(t, ktesting.NewConfig(ktesting.BufferLogs(true)))
		m, _ := testManager(t, logger) // which can't build
		defer m.queue.ShutDown()
		m.places = &places{configMaps: newPlace(ready{})}
		m.turns <- struct{}{}
		go m.load()
		m.Set(source.Document{Key: "p", Name: "p", Policy: hosttest.Policy(t, "p", "module: {configMap: {name: module}}")})
		synctest.Wait()
		m.Set(source.Document{Key: "p", Name: "p", Err: errors.New("broken")})
		<-m.turns
		synctest.Wait()
		if log := logger.GetSink().(ktesting.Underlier).GetBuffer().Data(); len(log) != 1 || log[0].Err.Error() != "broken" {
			t.Errorf("want only the second document loaded, got %v", log)
		}
	})
}

// What has a policy loaded again while a newer version of it is being loaded doesn't bring
// the older one back.
func TestAgainIsTheNewest(t *testing.T) {
	older, newer := &source.Document{Name: "older"}, &source.Document{Name: "newer"}
	p := newPolicies(false)
	p.loading["p"], p.known["p"] = newer, &standing{key: "p", doc: older}
	p.again(func(string, *source.Document) bool { return true })
	if got := p.pending["p"]; got == nil || got.Name != "newer" {
		t.Errorf("want the version that is being loaded, got %+v", got)
	}
}

// All pods wait for the first policies, so a registry that hangs doesn't get its time for each module.
func TestHangingAtStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		at, begun := newPlace(silent{}), time.Now()
		for range 100 {
			at.get(t.Context(), &source.Document{}, true)
		}
		if got := time.Since(begun); got > fetches*10*time.Second {
			t.Errorf("want 10s for each turn, got %s", got)
		}
		begun = time.Now()
		if at.get(t.Context(), &source.Document{}, false); time.Since(begun) != fetchTime {
			t.Errorf("want %s once pods are scheduled, got %s", fetchTime, time.Since(begun))
		}
	})
}

// silent is a place that never answers.
type silent struct{}

func (silent) Fetch(ctx context.Context, _ *policy.Policy) ([]byte, error) {
	<-ctx.Done()
	return nil, ctx.Err()
}
