// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"fmt"
	"sync"
	"testing"

	"k8s.io/klog/v2"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/engine"
	"github.com/berth-scheduler/berth/host/guest"
	"github.com/berth-scheduler/berth/host/hosttest"
	"github.com/berth-scheduler/berth/host/intern"
	"github.com/berth-scheduler/berth/host/module"
	"github.com/berth-scheduler/berth/host/policy"
	"github.com/berth-scheduler/berth/host/run"
	"github.com/berth-scheduler/berth/host/run/runtest"
)

// guestModule is a policy's module, compiled.
type guestModule struct {
	module *module.Module
	desc   *abi.Description
}

// Policies that are compiled once.
var (
	impurePools = sync.OnceValues(func() (*guestModule, error) { return loadGuest("./run/testdata/pools", "") })
	purePools   = sync.OnceValues(func() (*guestModule, error) { return loadGuest("./run/testdata/pools", "-X main.pure=yes") })
	// queueingGuest gates pods and gives hints.
	queueingGuest = sync.OnceValues(func() (*guestModule, error) { return loadGuest("../test/conformance/guests/queueing", "") })
)

func loadGuest(pkg, flags string) (*guestModule, error) {
	wasm, err := hosttest.BuildGuest(pkg, flags)
	if err != nil {
		return nil, err
	}
	m, err := module.Load(context.Background(), wasm, module.Options{Engine: engine.NewWazero()})
	if err != nil {
		return nil, err
	}
	desc, _, err := m.Describe(context.Background())
	return &guestModule{m, desc}, err
}

// cluster is a host with a policy in real instances.
type cluster struct {
	host     *Host
	plugin   *Berth
	versions []*run.Version
}

// settings are of a cluster.
type settings struct {
	wasm   func() (*guestModule, error)
	fields string // of the spec in policy.yaml

	policies int // 0: one
}

func newCluster(tb testing.TB, s settings) *cluster {
	tb.Helper()
	g, err := s.wasm()
	if err != nil {
		tb.Fatal(err)
	}
	h, b, _ := testHost()
	h.world.Logger = klog.Logger{} // says nothing
	x := &cluster{host: h, plugin: b}
	tb.Cleanup(x.close)
	for i := range max(s.policies, 1) {
		x.versions = append(x.versions, x.load(tb, g, hosttest.Policy(tb, fmt.Sprint("pools-", i), s.fields)))
	}
	entries := make([]*run.Entry, len(x.versions))
	for i, v := range x.versions {
		entries[i] = runtest.Entry(v)
	}
	h.cycles.Swap(run.NewActiveSet(1, entries))
	return x
}

func (x *cluster) load(tb testing.TB, g *guestModule, p *policy.Policy) *run.Version {
	tb.Helper()
	var v *run.Version
	if err := module.Admit(g.desc, p, func(config []byte) (*guest.Instance, *intern.Table, error) {
		v = run.NewVersion(&x.host.world, runtest.Nobody{}, run.Loaded{Key: p.Name, Policy: p, Module: g.module, Desc: g.desc, Config: config, Memo: 1 << 20, Instances: 1, Log: func(string, uint32, string) {}, Close: func() {}})
		return v.First(context.Background())
	}); err != nil {
		tb.Fatal(err)
	}
	if v.UsesAside() {
		if err := v.Aside.Warm(); err != nil {
			tb.Fatal(err)
		}
	}
	return v
}

// close ends the host, once.
func (x *cluster) close() {
	if x.host.world.Closed.Swap(true) {
		return
	}
	x.host.world.Closing.Wait()
	x.host.Close()
	for _, v := range x.versions {
		v.Release()
	}
}
