// SPDX-License-Identifier: Apache-2.0

package fleet

import (
	"context"
	"fmt"
	"sync"

	"github.com/berth-scheduler/berth/host/guest"
	"github.com/berth-scheduler/berth/host/intern"
	"github.com/berth-scheduler/berth/host/metrics"
	"github.com/berth-scheduler/berth/host/module"
	"github.com/berth-scheduler/berth/host/policy"
	"github.com/berth-scheduler/berth/host/run"
)

// attempt says which version of a policy is loaded: the newest, or the last working one.
// They are tried in turns, and neither may end the other's first list.
type attempt struct {
	key    string
	stored bool
}

// build makes a version: load, describe, and what module.Admit asks. Nothing of it is
// on the scheduling path. It takes place within a loader's turn.
func (m *Manager) build(ctx context.Context, a attempt, wasm []byte, digest string, p *policy.Policy) (*run.Version, error) {
	shared, err := m.Mods.get(ctx, wasm, digest, p)
	if err != nil {
		return nil, err
	}
	for _, w := range shared.Module.Warnings {
		m.Logger.Info("Policy warning", "policy", p.Name, "source", a.key, "warning", w)
	}
	var v *run.Version
	err = module.Admit(shared.Desc, p, func(config []byte) (*guest.Instance, *intern.Table, error) {
		v = m.newVersion(a.key, shared, p, config)
		if err := m.provide(ctx, a, v, shared); err != nil {
			return nil, nil, err
		}
		return v.First(ctx)
	})
	if err == nil && v.UsesAside() { // the first call would make it under the queue's lock
		err = v.Aside.Warm()
	}
	if err != nil {
		if v != nil {
			v.Close()
			v.LetGo()
		}
		m.Mods.put(shared)
		return nil, err
	}
	v.World.Count(ctx, &v.Client)
	m.open.Begin()
	m.countLive(p.Name, 1)
	m.Awake.Add(v)
	m.Awake.RestIdle(m.Cycles.Running.Needed())
	return v, nil
}

// newVersion makes a version without an instance.
func (m *Manager) newVersion(key string, shared *SharedModule, p *policy.Policy, config []byte) *run.Version {
	var v *run.Version
	v = run.NewVersion(m.worldOf(p), m, run.Loaded{
		Key: key, Policy: p, Module: shared.Module, Desc: shared.Desc, Config: config, Stamp: m.stamps.Add(1),
		Memo: m.Args.MemoBytes(), Instances: m.Args.InstanceCount(),
		Log:  m.saysTo(p.Name),
		Lost: sync.OnceFunc(func() { go m.lost(v, shared) }), // a version's lock is held
		Close: func() {
			defer m.open.End()
			m.Awake.Remove(v)
			if m.countLive(p.Name, -1) == 0 {
				go m.change(func(all *policies) effects { return all.ended(p.Name) }) // a policy that was removed before its last cycles ended
			}
			v.World.Uncount(&v.Client)
			m.Mods.put(shared)
		},
	})
	return v
}

// lost loads a policy anew whose code was given back, and isn't on disk any more:
// somebody tidied the folder.
func (m *Manager) lost(v *run.Version, shared *SharedModule) {
	m.Mods.forget(shared)
	if m.change(func(p *policies) effects { return p.lost(v) }).load != nil {
		m.Logger.Info("Policy is loaded anew: its compiled code is gone", "policy", v.Name, "source", v.Key)
	}
}

// describeVersion names a version in messages.
func describeVersion(v *run.Version) string {
	if v.Desc.Version == "" {
		return v.Module.Digest
	}
	return fmt.Sprintf("%s (%s)", v.Desc.Version, v.Module.Digest)
}

// countLive counts the versions of a policy, of which it returns the number. A policy without any
// leaves no series behind, also when its last cycle ends after it was removed.
func (m *Manager) countLive(policy string, delta int) int {
	live := *m.live.Lock()
	defer m.live.Unlock()
	if live[policy] += delta; live[policy] != 0 {
		metrics.LiveVersions.WithLabelValues(policy).Set(float64(live[policy]))
		return live[policy]
	}
	delete(live, policy)
	metrics.LiveVersions.DeleteLabelValues(policy)
	return 0
}
