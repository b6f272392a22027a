// SPDX-License-Identifier: Apache-2.0

package fleet

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"k8s.io/klog/v2"
	"k8s.io/klog/v2/ktesting"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/guest"
	"github.com/berth-scheduler/berth/host/hosttest"
	"github.com/berth-scheduler/berth/host/run"
	"github.com/berth-scheduler/berth/host/run/runtest"
	"github.com/berth-scheduler/berth/host/source"
	"github.com/berth-scheduler/berth/host/store"
)

// A quarantine that was written down before the wall clock jumped ends in time.
func TestClockJump(t *testing.T) {
	v := testVersion(t, "p", "")
	v.Module.Digest = "sha256:1"
	now := time.Now()
	of := func(until time.Duration) *store.Quarantine {
		// As it is read: without the monotonic clock.
		return &store.Quarantine{ModuleDigest: "sha256:1", PolicyHash: v.Policy.Hash(), Times: 3, Until: now.Add(until).Round(0)}
	}
	for name, test := range map[string]struct {
		q    *store.Quarantine
		want time.Duration
	}{
		"as it was":              {of(time.Minute), time.Minute},
		"the clock was set back": {of(365 * 24 * time.Hour), run.QuarantineMax},
		"it is over":             {of(-time.Second), -time.Second},
		"of another module":      {&store.Quarantine{ModuleDigest: "sha256:2", PolicyHash: v.Policy.Hash(), Until: now.Add(time.Minute)}, 0},
		"of another policy.yaml": {&store.Quarantine{ModuleDigest: "sha256:1", PolicyHash: "x", Until: now.Add(time.Minute)}, 0},
	} {
		if got := remaining(test.q, v, now); got.Round(time.Millisecond) != test.want {
			t.Errorf("%s: want %v left, got %v", name, test.want, got)
		}
	}
	v.Health.Restore(3, now.Add(remaining(of(time.Hour), v, now)), "")
	if !v.Health.Quarantined(now.Add(run.QuarantineMax-time.Second)) || v.Health.Quarantined(now.Add(run.QuarantineMax)) {
		t.Errorf("want it over after %v", run.QuarantineMax)
	}
}

// messages keeps the message of each status that is reported.
type messages struct {
	runtest.Nobody
	m *Manager

	mu   sync.Mutex
	list []string
}

func (r *messages) Report(v *run.Version) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.list = append(r.list, store.Line(r.status(v).Message))
}

func (r *messages) status(v *run.Version) store.Status {
	return r.m.Status(&standing{current: v, doc: &source.Document{Policy: v.Policy}})
}

// after is the last message after some time, and how many there were.
func (r *messages) after(d time.Duration) (last string, count int) {
	synctest.Sleep(d)
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.list[len(r.list)-1], len(r.list)
}

var ends = regexp.MustCompile(` until \S+Z \(pod p\)`)

// failFor has a policy fail for pods of a namespace. With a large pod that is a matter of the namespace alone.
func failFor(v *run.Version, namespace string, large bool, times int) {
	pod := hosttest.PodOn("", namespace, "p", nil)
	for range times {
		v.FaultedAt(run.InCycles, &guest.Fault{Cause: guest.Trap, Point: abi.Filter, Large: large, Err: errors.New(strings.Repeat("x", abi.MaxReasonBytes))}, pod)
	}
}

// The status names the namespaces that have a quarantine of their own while it lasts. However
// many there are, it is short and seldom written.
func TestStatusOfOwnQuarantines(t *testing.T) {
	m, _ := testManager(t, klog.Logger{})
	v, r := testVersion(t, "p", "", abi.Filter), &messages{m: m}
	m.World.Clock, v.World, v.Keeper = time.Now, m.World, r
	synctest.Test(t, func(t *testing.T) {
		for _, pause := range []time.Duration{run.QuarantineBase, 0} { // the second lasts 20 seconds
			for i := range 100 {
				failFor(v, fmt.Sprintf("n%02d", i), true, run.QuarantineAfter)
				time.Sleep(time.Millisecond)
			}
			time.Sleep(pause)
		}
		const want = "quarantined for namespaces: n00, n01, n02, n03, n04, 95 more; last fault: "
		if got, _ := r.after(15 * time.Second); !strings.HasPrefix(ends.ReplaceAllString(got, ""), want) {
			t.Errorf("want %q first, got %.100q", want, got)
		}
		if got, count := r.after(time.Minute); strings.Contains(got, "quarantined") || count > 7 {
			t.Errorf("afterwards: want no quarantine after at most 7 reports, got %.100q after %d", got, count)
		}
	})
}

// Pauses follow each other while a pod that crashes the policy is pending. The status shows each one.
func TestStatusOfRenewedQuarantine(t *testing.T) {
	m, _ := testManager(t, klog.Logger{})
	v, r := testVersion(t, "p", "", abi.Filter), &messages{m: m}
	m.World.Clock, v.World, v.Keeper = time.Now, m.World, r
	synctest.Test(t, func(t *testing.T) {
		for pause := run.QuarantineBase; pause < run.QuarantineMax; pause *= 2 {
			failFor(v, "a", true, 1)
			synctest.Wait()
			failFor(v, "a", true, run.QuarantineAfter)
			end := time.Now().Add(pause)
			want := "quarantined for namespaces: a until " + end.UTC().Format(time.RFC3339) + " (pod p); last fault: "
			if got, _ := r.after(time.Second); !strings.HasPrefix(got, want) || r.status(v).QuarantinedNamespaces != 1 {
				t.Errorf("want one namespace and %q first, got %d and %.100q", want, r.status(v).QuarantinedNamespaces, got)
			}
			time.Sleep(time.Until(end) + 100*time.Millisecond)
		}
	})
}

// Status and log say for which namespaces a policy in the state Quarantined is out.
func TestScopeOfQuarantine(t *testing.T) {
	logger := ktesting.NewLogger(t, ktesting.NewConfig(ktesting.BufferLogs(true)))
	m, _ := testManager(t, logger)
	v, r := testVersion(t, "p", "", abi.Filter), &messages{m: m}
	v.Keeper = runtest.Nobody{}
	for _, c := range []struct {
		namespace string
		faults    int
		want      string
	}{
		{"c", run.QuarantineAfter, "quarantined for namespaces: c; "},
		{"a", 1, "quarantined for namespaces: a, c; "},
		{"", 1, "quarantined for all namespaces; "},
	} {
		failFor(v, c.namespace, false, c.faults)
		r.Report(v)
		if got := r.list[len(r.list)-1]; !strings.HasPrefix(ends.ReplaceAllString(got, ""), c.want) {
			t.Errorf("want %q first, got %.100q", c.want, got)
		}
	}
	m.awaitRelease(v, 0, "faults")
	if want, got := `Policy quarantined policy="p" scope="quarantined for all namespaces"`, logger.GetSink().(ktesting.Underlier).GetBuffer().String(); !strings.Contains(got, want) {
		t.Errorf("want %q in the log, got %q", want, got)
	}
}

// A policy with Ignore rejects no pod during its quarantine, but may be the only one that makes room.
func TestRoomAfterQuarantine(t *testing.T) {
	for point, want := range map[abi.Point]any{abi.Filter: nil, abi.PostFilter: "a"} {
		synctest.Test(t, func(t *testing.T) {
			m, scheduler := testManager(t, klog.Logger{})
			defer m.queue.ShutDown()
			m.Quarantine(testVersion(t, "p", "failurePolicy: Ignore", point), run.Quarantine{Namespace: "a", For: time.Second, Alone: true}, "")
			time.Sleep(2 * time.Second)
			if got := scheduler.tried.Load(); got != want {
				t.Errorf("%s: want namespace %v woken, got %v", point, want, got)
			}
		})
	}
}

// Pods that wait for a policy's approval follow its failure policy at once, and not when another tenant has them looked at.
func TestWaitsInOwnQuarantine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, scheduler := testManager(t, klog.Logger{})
		defer m.queue.ShutDown()
		m.Quarantine(testVersion(t, "p", "", abi.Permit), run.Quarantine{Namespace: "a", For: time.Second, Alone: true}, "")
		if synctest.Wait(); scheduler.swapped.Load() != "a" {
			t.Errorf("want the waiting pods of namespace a looked at, got %v", scheduler.swapped.Load())
		}
	})
}
