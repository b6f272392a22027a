// SPDX-License-Identifier: Apache-2.0

package fleet

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/berth-scheduler/berth/host/policy"
	"github.com/berth-scheduler/berth/host/source"
)

const (
	// fetchTime bounds how long it takes to get one module.
	fetchTime = time.Minute
	// startFetchTime is the bound while pods wait for the scheduler's first policies. After
	// it the last good version decides, and the module is fetched again.
	startFetchTime = 5 * time.Second
	// fetches is how many modules of one place are fetched, or wait for their turn to be
	// loaded, at once.
	fetches = 2
)

// places are where modules are that aren't beside their policy.yaml.
type places struct {
	configMaps place
	images     source.Fetcher

	mu         sync.Mutex
	registries map[string]place // by their hosts
}

// place is one of them. Modules of one place don't wait for those of a slower one.
type place struct {
	source.Fetcher
	turns chan struct{}
	hung  *atomic.Int32 // fetches in a row that ran out of time
}

func newPlace(f source.Fetcher) place {
	return place{f, make(chan struct{}, fetches), new(atomic.Int32)}
}

// get fetches a module. While all pods wait, a place that hangs gets less and less time for further modules.
func (at place) get(ctx context.Context, d *source.Document, podsWait bool) source.Document {
	limit := fetchTime
	if podsWait {
		limit = startFetchTime >> (at.hung.Load() / fetches)
	}
	ctx, stop := context.WithTimeout(ctx, limit)
	defer stop()
	fetched := d.Fetch(ctx, at)
	if errors.Is(ctx.Err(), context.DeadlineExceeded) {
		at.hung.Add(1)
	} else if fetched.Err == nil {
		at.hung.Store(0)
	}
	return fetched
}

func (m *Manager) newPlaces() (p *places, err error) {
	args := m.Args
	p = &places{
		configMaps: newPlace(nowhere{errors.New("spec.module.configMap: want policyNamespace in the plugin's arguments, got none")}),
		images:     &source.Images{Client: m.Handle.ClientSet(), Namespace: args.PolicyNamespace, PullSecret: args.PullSecret, PlainHTTP: args.PlainHTTPRegistries},
		registries: map[string]place{},
	}
	if m.World.Offline {
		p.images = nowhere{errors.New("spec.module.image: this run asks no registry")}
	}
	if ns := args.PolicyNamespace; ns != "" {
		p.configMaps.Fetcher, err = source.NewModuleMaps(m.Ctx, m.Handle.ClientSet(), ns, m.moduleChanged)
	}
	return p, err
}

// of is the place of a module that is Apart.
func (p *places) of(m *policy.Module) place {
	if m.Image == "" {
		return p.configMaps
	}
	host, _, _ := strings.Cut(m.Image, "/")
	p.mu.Lock()
	defer p.mu.Unlock()
	at, known := p.registries[host]
	if !known {
		at = newPlace(p.images)
		p.registries[host] = at
	}
	return at
}

// nowhere is a place that the scheduler's configuration leaves out.
type nowhere struct{ error }

func (n nowhere) Fetch(context.Context, *policy.Policy) ([]byte, error) { return nil, n.error }

// fetch gets the module of a policy that has it elsewhere, and then loads the policy. It
// does so in a goroutine of its own: a registry may be slow, and other policies need the
// loaders. It returns false if there is nothing to fetch.
func (m *Manager) fetch(key string) bool {
	p := m.policies.Lock()
	defer m.policies.Unlock()
	d := p.pending[key]
	if d == nil || !d.Away() {
		return false
	}
	ctx, cancel := context.WithCancel(m.Ctx)
	p.fetching[key] = cancel
	m.wg.Go(func() {
		defer cancel()
		defer m.done(key)
		at := m.places.of(&d.Policy.Module)
		leave := func() {}
		select {
		case at.turns <- struct{}{}:
			leave = sync.OnceFunc(func() { <-at.turns })
			defer leave()
		case <-ctx.Done():
		}
		fetched := at.get(ctx, d, m.Scheduler.Waits())
		select { // before the look at what is newest, which may take rights back meanwhile
		case m.turns <- struct{}{}:
			defer func() { <-m.turns }()
		case <-ctx.Done():
		}
		p := m.policies.Lock()
		delete(p.fetching, key)
		newest := p.pending[key] == d && ctx.Err() == nil
		if newest {
			p.begin(key)
			p.loading[key] = &fetched
		}
		m.policies.Unlock()
		if newest { // else the queue gives the key again
			leave() // the load may wait for a list
			m.apply(&fetched)
		}
	})
	return true
}

// moduleChanged has the policies loaded anew whose module is in a ConfigMap.
func (m *Manager) moduleChanged(configMap string) {
	from := func(_ string, d *source.Document) bool {
		return d.Away() && d.Policy.Module.ConfigMap != nil && slices.Contains(d.Policy.Module.ConfigMap.Names(), configMap)
	}
	m.change(func(p *policies) effects { return p.again(from) })
}

// sourceChanged is moduleChanged for the object of a policy, whose module others may use.
func (m *Manager) sourceChanged(key string) {
	if name, is := source.ConfigMapOf(key); is {
		m.moduleChanged(name)
	}
}
