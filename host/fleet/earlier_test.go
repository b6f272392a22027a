// SPDX-License-Identifier: Apache-2.0

package fleet

import (
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
	"weak"

	"k8s.io/apimachinery/pkg/types"
	"k8s.io/klog/v2"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/framework"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/guest"
	"github.com/berth-scheduler/berth/host/hosttest"
	"github.com/berth-scheduler/berth/host/module"
	"github.com/berth-scheduler/berth/host/run"
	"github.com/berth-scheduler/berth/host/run/runtest"
	"github.com/berth-scheduler/berth/host/world"
)

// inPreBind is a framework with a pod that waits for its volume.
type inPreBind struct {
	hosttest.Handle
	fwk.PodInPreBind
	cancelled atomic.Bool
}

func (p *inPreBind) GetPodInPreBind(types.UID) fwk.PodInPreBind { return p }
func (p *inPreBind) CancelPod(string) bool                      { return !p.cancelled.Swap(true) }

const evicts = "permissions: [{action: evict}]"

// preBinding has a pod in PreBind with a version that may evict. after lets time pass, and checks what became of both.
func preBinding(t *testing.T) (m *Manager, v *run.Version, after func(d time.Duration, cancelled, stopped bool)) {
	v, handle := runtest.Version(t, "p", evicts, abi.PreBind), &inPreBind{}
	v.Desc.Intents = []string{abi.IntentEvict}
	m = &Manager{Ctx: t.Context(), Cycles: &run.Cycles{}, Handle: handle}
	m.Cycles.Init(v.World, nil, func(*run.Cycle) {})
	m.Cycles.Swap(run.NewActiveSet(1, []*run.Entry{runtest.Entry(v)}))
	cs := m.Cycles.Begin(framework.NewCycleState(), "berth", hosttest.Pod("p"), hosttest.Nodes("n"))
	t.Cleanup(cs.End)
	cs.Reserved.Store(true)
	return m, v, func(d time.Duration, cancelled, stopped bool) {
		t.Helper()
		synctest.Sleep(d)
		asks := world.Asking{World: v.World, Client: &v.Client}
		if err := asks.CarryOut(&guest.Result{Intents: []guest.Intent{{Kind: abi.IntentEvict}}}); (err != nil) != stopped || handle.cancelled.Load() != cancelled {
			t.Errorf("want cancelled %t and stopped %t, got %t and %v", cancelled, stopped, handle.cancelled.Load(), err)
		}
	}
}

func TestDeletedLosesRights(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, v, after := preBinding(t)
		m.change(func(*policies) effects {
			return effects{removed: "p", standing: &standing{earlier: []weak.Pointer[run.Version]{weak.Make(v)}}}
		})
		after(LongestGrace-time.Second, false, false)
		after(time.Second, false, true)
		after(shortPreBind, true, true)
	})
}

// The name of a deleted or renamed policy may be given to another one.
func TestOrphans(t *testing.T) {
	for name, c := range map[string]struct {
		effects
		stores, off bool
	}{
		"updated":   {effects{standing: &standing{name: "p"}}, true, false},
		"suspended": {effects{standing: &standing{name: "p", off: true}}, true, true},
		"renamed":   {effects{standing: &standing{name: "q"}}, false, true},
		"deleted":   {effects{standing: &standing{name: "p"}, removed: "p"}, false, true},
	} {
		m, _ := testManager(t, klog.Logger{})
		v := testVersion(t, "p", "")
		v.Desc.Intents = []string{abi.IntentState}
		c.standing.earlier = []weak.Pointer[run.Version]{weak.Make(v)}
		m.change(func(*policies) effects { return c.effects })
		asks := world.Asking{World: v.World, Client: &v.Client}
		err := asks.CarryOut(&guest.Result{Intents: []guest.Intent{{Kind: abi.IntentState, Value: hosttest.Value(t, map[string]any{"key": "k", "value": "v"})}}})
		if stored, _ := v.World.State.Put("p", "k", nil, 0, time.Now(), 0); err != nil || stored != c.stores || v.Off() != c.off {
			t.Errorf("%s: want stored %t and off %t, got %t, %t and %v", name, c.stores, c.off, stored, v.Off(), err)
		}
	}
}

func TestExcluded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, v, after := preBinding(t)
		v.Rules.Store(hosttest.Policy(t, "p", evicts))
		m.exclude(v)
		after(time.Hour, false, false)
		v.Rules.Store(hosttest.Policy(t, "p", evicts+"\nmodule: {digest: sha256:"+strings.Repeat("0", 64)+"}"))
		m.exclude(v)
		after(shortPreBind-recallEvery, false, false)
		after(recallEvery, true, false)
		after(LongestGrace-shortPreBind, true, true)
	})
}

// Evictions go on when no attempt holds their version any more.
func TestReleasedLosesRights(t *testing.T) {
	pinned := hosttest.Policy(t, "p", evicts+"\nmodule: {digest: sha256:"+strings.Repeat("0", 64)+"}")
	for name, e := range map[string]effects{
		"deleted":  {standing: &standing{}, removed: "p"},
		"excluded": {standing: &standing{rules: pinned}},
	} {
		synctest.Test(t, func(t *testing.T) {
			m, _ := testManager(t, klog.Logger{})
			defer m.queue.ShutDown()
			v := testVersion(t, "p", evicts)
			v.Release()
			e.standing.earlier = []weak.Pointer[run.Version]{weak.Make(v)}
			m.change(func(*policies) effects { return e })
			if time.Sleep(LongestGrace + time.Second); v.MayDo(abi.IntentEvict) == nil {
				t.Errorf("%s: want no right to evict", name)
			}
		})
	}
}

func TestRemains(t *testing.T) {
	modules := map[rune]*module.Module{'a': {}, 'b': {}, 'c': {}, 'd': {}}
	for _, c := range []struct {
		modules, want string // the newest first
		instances     int
		code          uint64
	}{
		{"abcda", "abcd", 1, MaxEarlierCode / 3},
		{"abcd", "abc", 1, MaxEarlierCode / 2},
		{"ab", "a", 1, 2 * MaxEarlierCode},
		{"aabb", "aabb", 1, MaxEarlierCode},
		{"aa", "a", 2 * MaxEarlier, 0},
	} {
		kept, got := remains{}, ""
		for _, m := range c.modules {
			if kept.fit(c.instances, modules[m], c.code) {
				got += string(m)
			}
		}
		if got != c.want {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}
