// SPDX-License-Identifier: Apache-2.0

package fleet

import (
	"slices"
	"strings"
	"testing"

	"k8s.io/klog/v2"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/run"
	"github.com/berth-scheduler/berth/host/run/runtest"
	"github.com/berth-scheduler/berth/host/source"
	"github.com/berth-scheduler/berth/host/store"
)

// A policy whose sort keys nobody asks for says so in its status.
func TestKeysSaid(t *testing.T) {
	first, second, off := testVersion(t, "first", "", abi.QueueKey), testVersion(t, "second", "order: 200", abi.QueueKey), testVersion(t, "off", "order: 1", abi.QueueKey)
	e := entryOf(off)
	e.Suspend = true
	m, scheduler := testManager(t, klog.Logger{}, entryOf(first), entryOf(second), e)
	without := "queue_key: not called: BerthQueueSort doesn't order the scheduler's queue"
	for _, enabled := range []bool{false, true} {
		scheduler.orders = enabled
		for v, want := range map[*run.Version]string{
			first: "", second: "queue_key: not called: policy first orders the queue", testVersion(t, "other", "", abi.Filter): "",
		} {
			if !enabled && v.Points[abi.QueueKey] {
				want = without
			}
			s := &standing{name: v.Name, current: v, doc: &source.Document{Name: v.Name, Policy: v.Policy}, shown: store.Status{Message: "before"}}
			got := m.Status(s).Message
			if want = strings.TrimSuffix("before; "+want, "; "); got != want {
				t.Errorf("enabled %t, %s: want %q, got %q", enabled, v.Name, want, got)
			}
		}
	}
	scheduler.unmatched = []string{"batch"}
	if got := m.keysSaid(first); !strings.Contains(got, "may always come first: batch") {
		t.Errorf("want a warning about the pods of another profile, got %q", got)
	}
}

// A policy that the scheduler's configuration keeps from being asked says so.
func TestNotAsked(t *testing.T) {
	m, scheduler := testManager(t, klog.Logger{})
	scheduler.unasked = "matches no profile"
	v := testVersion(t, "p", "")
	s := &standing{name: v.Name, current: v, doc: &source.Document{Name: v.Name, Policy: v.Policy}, shown: store.Status{State: store.Active}}
	for never, want := range map[bool]string{false: "", true: store.NotAsked} {
		scheduler.never = never
		if got := m.Status(s); got.Reason != want || got.Message != scheduler.unasked {
			t.Errorf("never asked %t: want reason %q and why, got %q, %q", never, want, got.Reason, got.Message)
		}
	}
}

// A patch of reserve is lost in a profile without preBind.
func TestPatchNeedsPreBind(t *testing.T) {
	m, scheduler := testManager(t, klog.Logger{})
	scheduler.noPreBind = true
	for action, want := range map[string]string{abi.IntentEvent: "", abi.IntentPatch: "pre_bind: not called"} {
		v := testVersion(t, "p", "", abi.Reserve)
		v.Desc.Intents = []string{action}
		if got := m.Status(&standing{current: v, doc: &source.Document{Policy: v.Policy}}).Message; got != want {
			t.Errorf("%s: want %q, got %q", action, want, got)
		}
	}
}

type reports struct {
	runtest.Nobody
	count int
}

func (r *reports) Report(*run.Version) { r.count++ }

// A policy whose match fits no pod says so, until the first one comes.
func TestNoPodYet(t *testing.T) {
	v, r, awake := testVersion(t, "p", "match: {namespaces: [nope]}"), &reports{}, run.Awake{}
	v.Keeper = r
	awake.Add(v)
	for i, want := range []struct {
		asked   bool
		remarks []string
		reports int
	}{
		{false, []string{run.NoPodYet}, 1},
		{false, []string{run.NoPodYet}, 1},
		{true, nil, 2},
		{false, nil, 2},
	} {
		if want.asked {
			v.Rouse()
		}
		awake.Round()
		if _, got := v.Remarks(false); !slices.Equal(got, want.remarks) || r.count != want.reports {
			t.Errorf("round %d: want %v, got %v after %d reports", i, want, got, r.count)
		}
	}
}
