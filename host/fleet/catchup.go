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
	for _, s := range m.sources {
		if err := persist(ctx, s.CatchUp); err != nil {
			return err
		}
	}
	err := persist(ctx, m.followCopies)
	return errors.Join(err, m.awaitLoads(ctx, decides))
}

// persist tries something until it works, or ctx ends.
func persist(ctx context.Context, try func(context.Context) error) error {
	var last error
	err := wait.PollUntilContextCancel(ctx, catchUpRetry, true, func(ctx context.Context) (bool, error) {
		last = try(ctx)
		return last == nil, nil
	})
	return errors.Join(err, last)
}

// followCopies is for policies whose policy.yaml can't be read. This process may have missed one before it that
// took rights back. If the last leader stored something else than what runs here, they are loaded as after a restart.
func (m *Manager) followCopies(ctx context.Context) error {
	if m.store == nil {
		return nil
	}
	versions := m.policies.RLock().unreadable()
	m.policies.RUnlock()
	var errs []error
	for _, v := range versions {
		other, err := m.store.Contradicts(ctx, v.Key, v.Module.Digest, v.Policy)
		if errs = append(errs, err); other || err != nil {
			m.store.Abandon(v.Key)
		}
		if other {
			*m.copies.Lock() = nil
			m.copies.Unlock()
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
	p.unsettled[s.key] = struct{}{}
	e := p.again(func(key string, _ *source.Document) bool { return key == s.key })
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
	return d == nil || !d.Suspend && (d.Policy == nil || !d.Policy.Suspend)
}

// decides says whether pods have to wait for a policy. In mode Shadow it can still have the name that another one needs.
func decides(p *policies, d *source.Document) bool {
	if !runs(p, d) {
		return false
	}
	if d == nil || d.Policy == nil || d.Policy.Mode != policy.Shadow {
		return true
	}
	for key, s := range p.known {
		if key != d.Key && s.doc.Name == d.Name {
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
