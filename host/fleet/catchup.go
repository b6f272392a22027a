// SPDX-License-Identifier: Apache-2.0

package fleet

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"k8s.io/apimachinery/pkg/util/wait"

	"github.com/berth-scheduler/berth/host/policy"
	"github.com/berth-scheduler/berth/host/run"
	"github.com/berth-scheduler/berth/host/source"
	"github.com/berth-scheduler/berth/host/store"
)

const (
	// catchUpRetry is the time between two tries to ask a source or the store.
	catchUpRetry = 200 * time.Millisecond
	// lateRetry is that time once this process leads, and the limit of such a try.
	lateRetry = 10 * time.Second
	// catchUpPoll is the time between two looks at what isn't decided on yet.
	catchUpPoll = 10 * time.Millisecond
)

// CatchUp brings the policies up to what their sources have now. It returns when each that decides is
// Active or Failed, or when ctx ends: then those known so far decide, as they do before the
// start gate is open.
func (m *Manager) CatchUp(ctx context.Context) {
	if m.Scheduler.Waits() {
		return // pods wait for the first list
	}
	begun := time.Now()
	if err := m.catchUp(ctx); err != nil {
		m.Logger.Error(err, "Policies may be behind those of the leader before", "waited", time.Since(begun))
		return
	}
	m.Logger.Info("Policies are up to date", "waited", time.Since(begun))
}

func (m *Manager) catchUp(ctx context.Context) error {
	follow := m.follower()
	var last error
	if err := wait.PollUntilContextCancel(ctx, catchUpRetry, true, func(ctx context.Context) (bool, error) {
		last = follow(ctx)
		return last == nil, nil
	}); err != nil {
		m.followLater(follow)
		return errors.Join(err, last)
	}
	m.adoptCopies(ctx)
	return m.awaitLoads(ctx, decides)
}

// follower gives a function that reads what this process may have missed while another one was the leader.
// Once the sources have answered, further calls ask only the store.
func (m *Manager) follower() func(context.Context) error {
	listed := false
	return func(ctx context.Context) error {
		*m.copies.Lock() = nil
		m.copies.Unlock()
		if listed {
			return m.followCopies(ctx)
		}
		for _, s := range m.sources {
			if err := s.CatchUp(ctx); err != nil {
				return err
			}
		}
		if m.store == nil {
			return nil
		}
		listed = true
		m.prune()
		m.policies.Lock().doubtLoads()
		m.policies.Unlock()
		return m.followCopies(ctx)
	}
}

// doubtLoads is for policies whose policy.yaml can't be read. What is being loaded for them may have been
// revoked, and comes too late for followCopies.
func (p *policies) doubtLoads() {
	newest := p.newest()
	for key := range p.loading {
		p.doubted[key] = newest[key] != nil && newest[key].Policy == nil
	}
}

// followLater goes on trying while this process leads. Without a store, the watches are enough.
func (m *Manager) followLater(follow func(context.Context) error) {
	if m.store == nil || m.Ctx.Err() != nil {
		return
	}
	try := func(ctx context.Context) (bool, error) {
		ctx, stop := context.WithTimeout(ctx, lateRetry)
		defer stop()
		if err := follow(ctx); err != nil {
			m.Logger.Error(err, "Policies may be behind those of the leader before")
			return false, nil
		}
		m.adoptCopies(ctx)
		if err := m.AwaitAll(m.Ctx); err != nil { // they may replace what is held
			return false, err
		}
		m.store.Hold(false)
		m.Logger.Info("Policies have caught up with those of the leader before")
		return true, nil
	}
	m.store.Hold(true)
	m.wg.Go(func() { _ = wait.PollUntilContextCancel(m.Ctx, lateRetry, false, try) })
}

// adoptCopies has policies without a version loaded again, if the last leader may have stored one.
func (m *Manager) adoptCopies(ctx context.Context) {
	if m.store == nil {
		return
	}
	var keys []string
	for key, s := range m.policies.RLock().known {
		if s.current == nil {
			keys = append(keys, key)
		}
	}
	m.policies.RUnlock()
	for _, key := range keys {
		if stored, err := m.store.Has(ctx, key); stored || err != nil {
			m.change(func(p *policies) effects { return p.reload(key) })
		}
	}
}

// reload has a policy loaded again, and waited for.
func (p *policies) reload(key string) effects {
	e := p.again(func(other string, _ *source.Document) bool { return other == key })
	if len(e.load) > 0 {
		p.unsettled[key] = struct{}{}
	}
	return e
}

// followCopies is for policies whose policy.yaml can't be read. This process may have missed one before it that
// took rights back. If the last leader stored something else than what runs here, they are loaded as after a restart.
func (m *Manager) followCopies(ctx context.Context) error {
	versions := m.policies.RLock().unreadable()
	m.policies.RUnlock()
	var errs []error
	for _, v := range versions {
		other, err := m.store.Contradicts(ctx, v.Key, v.Module.Digest, v.Policy)
		if errs = append(errs, err); other {
			m.store.Abandon(v.Key)
			m.change(func(p *policies) effects { return p.restarted(v) })
		}
	}
	return errors.Join(errs...)
}

// unreadable are the versions that decide although their newest policy.yaml can't be read.
func (p *policies) unreadable() (versions []*run.Version) {
	for key, d := range p.newest() {
		if s := p.known[key]; d != nil && d.Policy == nil && s != nil && s.current != nil {
			versions = append(versions, s.current)
		}
	}
	return versions
}

// restarted drops a version, and has its policy loaded again. The rules stay: nobody knows whether the copy is newer.
func (p *policies) restarted(v *run.Version) effects {
	s := p.of(v)
	if s == nil {
		return effects{}
	}
	s.current, s.narrow, s.quarantined = nil, nil, ""
	e := p.reload(s.key)
	e.standing, e.replaced, e.changed = s, v, []string{s.name}
	return e
}

// AwaitAll waits until each policy that isn't off is Active or Failed, also in mode Shadow.
func (m *Manager) AwaitAll(ctx context.Context) error { return m.awaitLoads(ctx, runs) }

func (m *Manager) awaitLoads(ctx context.Context, wanted choice) error {
	if err := wait.PollUntilContextCancel(ctx, catchUpPoll, true, func(context.Context) (bool, error) {
		return m.undecided(wanted) == 0, nil
	}); err != nil {
		return fmt.Errorf("%d policies are still loading: %w", m.undecided(wanted), err)
	}
	return nil
}

func (m *Manager) undecided(wanted choice) int {
	defer m.policies.RUnlock()
	return m.policies.RLock().undecided(wanted)
}

// undecided is how many wanted policies their sources told of that aren't Active or Failed yet.
func (p *policies) undecided(wanted choice) (n int) {
	for key := range p.unsettled {
		if !p.off && wanted(p, cmp.Or(p.pending[key], p.loading[key])) {
			n++
		}
	}
	return n
}

// choice selects policies by their newest documents. Nil is the news that one is gone.
type choice func(*policies, *source.Document) bool

// runs says whether a policy isn't off.
func runs(_ *policies, d *source.Document) bool {
	return d == nil || !d.Suspend && (d.Rules() == nil || !d.Rules().Suspend)
}

// decides says whether pods have to wait for a policy. In mode Shadow it can still have the name that another one needs.
func decides(p *policies, d *source.Document) bool {
	if !runs(p, d) {
		return false
	}
	if d == nil || d.Rules() == nil || d.Rules().Mode != policy.Shadow {
		return true
	}
	for key, s := range p.known {
		if key != d.Key && s.doc.Name == d.Name {
			return true
		}
	}
	return false
}

// Has reports whether a source has a policy of the name, in whatever state.
func (m *Manager) Has(name string) bool {
	defer m.policies.RUnlock()
	for _, s := range m.policies.RLock().known {
		if s.name == name {
			return true
		}
	}
	return false
}

// Failed are the policies that couldn't be loaded, by name, and why.
func (m *Manager) Failed() map[string]string {
	defer m.policies.RUnlock()
	p, failed := m.policies.RLock(), map[string]string{}
	for _, s := range p.known {
		if s.outcome.State != store.Active && !s.off && !p.off {
			failed[s.name] = s.outcome.message
		}
	}
	return failed
}
