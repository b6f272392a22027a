// SPDX-License-Identifier: Apache-2.0

package queue

import (
	"context"
	"testing"
	"time"

	"github.com/berth-scheduler/berth/host/engine"
	"github.com/berth-scheduler/berth/host/guest"
	"github.com/berth-scheduler/berth/host/hosttest"
	"github.com/berth-scheduler/berth/host/intern"
	"github.com/berth-scheduler/berth/host/module"
	"github.com/berth-scheduler/berth/host/run"
	"github.com/berth-scheduler/berth/host/run/runtest"
	"github.com/berth-scheduler/berth/host/world"
)

// host is what a scheduler has for its queue.
type host struct {
	world  world.World
	cycles run.Cycles
	desk   Desk
}

// testHost has a clock that stands still.
func testHost(entries ...*run.Entry) (*host, *hosttest.Handle) {
	h, handle := &host{}, &hosttest.Handle{}
	h.world.Open(nil)
	h.world.Clock, h.world.Handle = func() time.Time { return hosttest.Now }, handle
	h.cycles.Init(&h.world, h.desk.TurnedDown, func(*run.Cycle) {})
	h.desk.Open(&h.world, &h.cycles)
	h.cycles.Active.Store(run.NewActiveSet(1, entries))
	return h, handle
}

// starts is an engine that counts the instances that it starts, each of which takes a time.
type starts struct {
	engine.Engine
	count int
	take  time.Duration
}

func (s *starts) Compile(ctx context.Context, wasm []byte, opts engine.CompileOptions) (engine.Module, error) {
	m, err := s.Engine.Compile(ctx, wasm, opts)
	return countedModule{m, s}, err
}

type countedModule struct {
	engine.Module
	starts *starts
}

func (m countedModule) Instantiate(ctx context.Context, opts engine.InstanceOptions) (engine.Instance, error) {
	m.starts.count++
	time.Sleep(m.starts.take)
	return m.Module.Instantiate(ctx, opts)
}

// runningVersion has an instance of a policy without queueing_hint.
func runningVersion(t *testing.T, w *world.World) (*run.Version, *starts) {
	t.Helper()
	wasm, err := hosttest.BuildGuest("../run/testdata/pools", "")
	if err != nil {
		t.Fatal(err)
	}
	x, started := runtest.Loaded(t, "pools", ""), &starts{Engine: engine.NewWazero()}
	if x.Module, err = module.Load(context.Background(), wasm, module.Options{Engine: started}); err != nil {
		t.Fatal(err)
	}
	if x.Desc, _, err = x.Module.Describe(context.Background()); err != nil {
		t.Fatal(err)
	}
	var v *run.Version
	err = module.Admit(x.Desc, x.Policy, func(config []byte) (*guest.Instance, *intern.Table, error) {
		x.Config = config
		v = run.NewVersion(w, runtest.Nobody{}, x)
		return v.First(context.Background())
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(v.Release)
	return v, started
}
