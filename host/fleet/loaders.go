// SPDX-License-Identifier: Apache-2.0

package fleet

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"time"

	"github.com/berth-scheduler/berth/host/data"
	"github.com/berth-scheduler/berth/host/run"
	"github.com/berth-scheduler/berth/host/source"
)

// loaders is how many policies are loaded at once: compiling takes the memory
// and the processor that scheduling needs.
const loaders = 2

// load starts a loader for each key, until the queue is closed. The queue never
// gives one key to two loaders.
func (m *Manager) load() {
	for {
		key, closed := m.queue.Get()
		if closed {
			return
		}
		if m.postpone(key) || m.fetch(key) {
			continue
		}
		m.turns <- struct{}{}
		m.wg.Go(func() {
			m.process(key)
			<-m.turns
			m.done(key)
		})
	}
}

const postponeFor = 100 * time.Millisecond

// postpone puts a policy back that decides nothing, while pods wait for those that do. It would take their loaders.
func (m *Manager) postpone(key string) bool {
	defer m.policies.RUnlock()
	if p := m.policies.RLock(); !m.Scheduler.Waits() || decides(p, p.pending[key]) {
		return false
	}
	m.queue.Done(key)
	time.AfterFunc(postponeFor, func() { m.queue.Add(key) })
	return true
}

// provide gets a version what it reads. That may take long, and tenants decide how long: other
// policies have the loader's turn meanwhile. A newer document may exclude the version before or during that.
func (m *Manager) provide(ctx context.Context, a attempt, v *run.Version, shared *SharedModule) (err error) {
	if err := m.supervise(v); err != nil {
		return err
	}
	defer func() { err = cmp.Or(m.supervise(v), err) }()
	if len(v.Desc.Resources) > 0 {
		<-m.turns
		defer func() { m.turns <- struct{}{} }()
	}
	err = v.World.Provide(ctx, &v.Client, func() { m.Report(v) })
	if unready, ok := errors.AsType[*data.Unready](err); ok {
		m.Mods.linger(a, shared, unready.Release)
	}
	return err
}

// manyLoads is after how many policies the memory that loading them took is given back
// to the system at once: it may be a gigabyte, which Go gives back over minutes.
const manyLoads = 16

// done gives a key back to the queue.
func (m *Manager) done(key string) {
	p := m.policies.Lock()
	loads := p.end(key)
	m.policies.Unlock()
	m.change(func(p *policies) effects { return p.withdrawn(key) })
	m.queue.Done(key)
	m.tryGate()
	if loads >= manyLoads {
		debug.FreeOSMemory()
	}
}

// process brings one policy to what its source last said.
func (m *Manager) process(key string) {
	p := m.policies.Lock()
	if d := p.pending[key]; d != nil && d.Away() { // it came while the loader waited, so the queue gives the key again
		m.policies.Unlock()
		return
	}
	doc, known := p.begin(key)
	m.policies.Unlock()
	switch {
	case doc != nil:
		m.apply(doc)
	case known: // else an earlier round did it
		m.change(func(p *policies) effects { return p.removed(key) })
	}
}

// apply loads what a document needs: a new version if there is something new and nothing
// wrong with it, else the last good one if nothing runs.
func (m *Manager) apply(d *source.Document) {
	m.change(func(p *policies) effects { return p.replaced(d) })
	p := m.policies.Lock()
	before, build, err := p.plan(d)
	m.policies.Unlock()
	for _, w := range d.Warnings {
		m.Logger.Info("Policy warning", "policy", d.Name, "source", d.Key, "warning", w)
	}
	var next *run.Version
	if build {
		var wasm []byte
		if wasm, err = d.ReadModule(m.Ctx); errors.Is(err, source.ErrChanged) {
			if m.putBack(d) {
				return
			}
			err = fmt.Errorf("%w: want digest %s, got another module or none", source.ErrUnread, d.ModuleDigest)
		}
		if err == nil {
			next, err = m.build(m.Ctx, attempt{key: d.Key}, wasm, d.ModuleDigest, d.Policy)
		}
	}
	if m.Ctx.Err() != nil {
		if next != nil {
			next.Release()
		}
		return // the scheduler's end is no fault of the policy
	}
	if err != nil && !errors.Is(err, errExcluded) && (before.current == nil || before.lost) {
		next, err = m.lastGood(d, before.lost && !before.retired, err)
	}
	goOn := func() {}
	if next != nil && before.current == nil {
		goOn = m.restoreQuarantine(d, next)
	}
	e := m.change(func(p *policies) effects { return p.loaded(d, next, err) })
	if e.next != next {
		next.Release() // another loader was quicker, or a newer document forbids it or may have
		return
	}
	goOn()
}

// putBack is for a document whose module has changed. Usually a newer one is on its way, but a source
// says nothing if the module comes back before it has looked. It is false the second time.
func (m *Manager) putBack(d *source.Document) bool {
	p := m.policies.Lock()
	defer m.policies.Unlock()
	if _, newer := p.pending[d.Key]; newer {
		return true
	}
	s := p.known[d.Key]
	if s.putBack.Equal(d.Seen) {
		return false
	}
	p.pending[d.Key], s.putBack = d, d.Seen
	time.AfterFunc(firstReload, func() { m.queue.Add(d.Key) })
	return true
}
