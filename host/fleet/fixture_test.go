// SPDX-License-Identifier: Apache-2.0

package fleet

import (
	"sync/atomic"
	"testing"
	"time"

	"k8s.io/client-go/util/workqueue"
	"k8s.io/klog/v2"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/hosttest"
	"github.com/berth-scheduler/berth/host/locked"
	"github.com/berth-scheduler/berth/host/module"
	"github.com/berth-scheduler/berth/host/pace"
	"github.com/berth-scheduler/berth/host/policy"
	"github.com/berth-scheduler/berth/host/run"
	"github.com/berth-scheduler/berth/host/shadow"
	"github.com/berth-scheduler/berth/host/world"
)

// calm is a scheduler that has nothing to do.
type calm struct {
	unmatched            []string
	waits, orders, never bool
	unasked              string
	noPreBind            bool
	swapped, tried       atomic.Value // the namespaces of the last Swapped and TryPending
}

func (c *calm) Waits() bool                               { return c.waits }
func (c *calm) Ready(string)                              { c.waits = false }
func (c *calm) Swapped(in string)                         { c.swapped.Store(in) }
func (c *calm) TryAgain(string, string)                   {}
func (c *calm) TryOutdated(string)                        {}
func (c *calm) TryPending(_ *policy.Policy, in string)    { c.tried.Store(in) }
func (c *calm) OrdersQueue() bool                         { return c.orders }
func (c *calm) Unmatched(*policy.Policy) []string         { return c.unmatched }
func (c *calm) Weights(*policy.Policy) map[string]float64 { return nil }
func (c *calm) Forget(string)                             {}

// testManager has no loaders, and policies that decide.
func testManager(t testing.TB, logger klog.Logger, entries ...*run.Entry) (*Manager, *calm) {
	w, c, s := &world.World{Logger: logger, Clock: func() time.Time { return hosttest.Now }}, &run.Cycles{}, &calm{}
	c.Init(w, nil, nil)
	c.Swap(run.NewActiveSet(1, entries))
	return &Manager{
		World: w, Cycles: c, Awake: &run.Awake{}, Shadow: shadow.New(), Scheduler: s, Handle: &hosttest.Handle{},
		Ctx: t.Context(), Logger: logger,
		faultLog: pace.Rates{PerSecond: LogsSecond, Burst: LogBurst},
		guestLog: pace.Rates{PerSecond: LogsSecond, Burst: LogBurst},
		queue:    workqueue.NewTyped[string](),
		turns:    make(chan struct{}, 1),
		policies: locked.New(newPolicies(false)),
	}, s
}

// peek is for tests in which nobody else has the manager.
func (m *Manager) peek() *policies {
	defer m.policies.Unlock()
	return m.policies.Lock()
}

// testVersion is a version without an instance.
func testVersion(t testing.TB, name, spec string, points ...abi.Point) *run.Version {
	t.Helper()
	x := run.Loaded{Key: "configmap/ns/" + name, Policy: hosttest.Policy(t, name, spec), Module: &module.Module{}, Desc: &abi.Description{}, Instances: 1, Log: func(string, uint32, string) {}, Close: func() {}}
	for _, p := range points {
		x.Desc.Points = append(x.Desc.Points, p.String())
	}
	m, _ := testManager(t, klog.Logger{})
	return run.NewVersion(m.World, m, x)
}

func entryOf(v *run.Version) *run.Entry {
	return &run.Entry{Name: v.Name, Order: v.Policy.Order, Policy: v.Policy, Version: v}
}

func (c *calm) Unasked(_ *policy.Policy, points [64]bool) (string, bool) {
	if c.noPreBind && points[abi.PreBind] {
		return "pre_bind: not called", false
	}
	return c.unasked, c.never
}
