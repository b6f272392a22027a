// SPDX-License-Identifier: Apache-2.0

// Package fleet has policies come and go: it makes versions of the documents that sources give,
// keeps the last good one, quarantines failing ones, and writes each policy's status.
package fleet

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/util/workqueue"
	"k8s.io/klog/v2"
	fwk "k8s.io/kube-scheduler/framework"

	"github.com/berth-scheduler/berth/host/args"
	"github.com/berth-scheduler/berth/host/engine"
	"github.com/berth-scheduler/berth/host/locked"
	"github.com/berth-scheduler/berth/host/metrics"
	"github.com/berth-scheduler/berth/host/pace"
	"github.com/berth-scheduler/berth/host/policy"
	"github.com/berth-scheduler/berth/host/run"
	"github.com/berth-scheduler/berth/host/shadow"
	"github.com/berth-scheduler/berth/host/source"
	"github.com/berth-scheduler/berth/host/store"
	"github.com/berth-scheduler/berth/host/world"
)

// Manager turns documents of the sources into the active set. It loads
// policies off the scheduling path; a cycle sees only the pointer to the set.
type Manager struct {
	Options

	Ctx     context.Context
	cancel  context.CancelFunc
	Logger  klog.Logger
	store   *store.Store // nil without a state namespace
	sources []source.Source
	places  *places
	Mods    moduleCache

	faultLog pace.Rates
	guestLog pace.Rates

	live  locked.Value[map[string]int] // versions that hold an instance, by policy
	queue workqueue.TypedInterface[string]
	turns chan struct{} // to load a policy
	wg    sync.WaitGroup
	open  world.Tasks // versions that need the engine

	stamps   atomic.Uint64 // number versions
	policies locked.Value[policies]
	copies   locked.Value[[]store.Copy] // stored copies as they were at the start or the takeover, without their modules; nil until they are read
}

// Options are what a fleet has from its scheduler.
type Options struct {
	World     *world.World
	Cycles    *run.Cycles // in which the policies decide
	Awake     *run.Awake
	Shadow    *shadow.Observer // of the policies that only seem to
	Scheduler Scheduler
	Handle    fwk.Handle
	Args      args.Args
	Engine    engine.Engine     // which the fleet closes
	Resources dynamic.Interface // nil: no connection to the API server
	Off       bool              // all policies are
	Instead   []source.Document // that take the place of those of the same names, and decide
	Enforce   bool              // policies in mode Shadow decide, too
}

// Scheduler is what the fleet needs from the one that its policies decide for.
type Scheduler interface {
	// Waits says whether pods wait for the first policies; Ready lets them go.
	Waits() bool
	Ready(why string)
	// Swapped is called when other policies decide than before, in a namespace or with "" in all.
	Swapped(namespace string)
	// TryAgain has the pods tried again that a policy of the name turned down: those of one
	// namespace, or all with "".
	TryAgain(policy, namespace string)
	// TryOutdated has the pods tried again that a policy turned down before it changed.
	TryOutdated(policy string)
	// TryPending has the pods tried again that have no node and that a policy may match, in a namespace or with "" in all.
	TryPending(p *policy.Policy, namespace string)
	// Unasked says why its configuration keeps a policy from being asked, at all or at some of
	// its points; never says at all.
	Unasked(p *policy.Policy, points [64]bool) (why string, never bool)
	// OrdersQueue says whether its queue is ordered by keys that a policy gives.
	OrdersQueue() bool
	// Unmatched are its profiles that a policy doesn't match.
	Unmatched(p *policy.Policy) []string
	// Weights is what a scoring policy's weight amounts to, by profile.
	Weights(p *policy.Policy) map[string]float64
	// Forget drops what is kept for a policy that is gone.
	Forget(policy string)
}

// listShare is the part of the start deadline for which loaders wait for the sources' first lists. Without
// that a refused copy could be loaded before the older policy of its name is known.
const listShare = 4

// StartManager starts the sources, the loaders and the store. ctx ends them.
func StartManager(ctx context.Context, o Options) (m *Manager, err error) {
	ctx, cancel := context.WithCancel(ctx)
	m = &Manager{
		Options: o, Ctx: ctx, cancel: cancel, Logger: o.World.Logger,
		faultLog: pace.Rates{PerSecond: LogsSecond, Burst: LogBurst},
		guestLog: pace.Rates{PerSecond: LogsSecond, Burst: LogBurst},
		queue:    workqueue.NewTyped[string](),
		turns:    make(chan struct{}, loaders),
		live:     locked.New(map[string]int{}),
		policies: locked.New(newPolicies(o.Off)),
	}
	m.Mods.engine, m.Mods.Check = o.Engine, o.Args.CheckSignature
	if m.places, err = m.newPlaces(); err != nil {
		cancel()
		return nil, err
	}
	handle, logged := o.Handle, klog.NewContext(ctx, m.Logger)
	o.World.Connect(logged, o.Resources, o.Args.CredentialsDir)
	o.Shadow.World.Connect(logged, o.Resources, o.Args.CredentialsDir)
	o.Shadow.Report = m.Report
	m.wg.Go(func() { o.Shadow.Run(ctx) })
	if o.Args.StateNamespace != "" {
		m.store = store.New(store.Options{
			Client:    handle.ClientSet(),
			Resources: o.Resources,
			Namespace: o.Args.StateNamespace,
			Recorder:  handle.EventRecorder(),
			OnCopy: func(key string, err error) {
				if err != nil {
					m.Logger.Error(err, "Keep last-good copy: a restart won't find this version", "source", key)
				}
			},
		})
		m.wg.Go(func() { m.store.Run(klog.NewContext(ctx, m.Logger)) })
	}
	if ns := o.Args.PolicyNamespace; ns != "" {
		m.sources = append(m.sources, source.NewConfigMaps(handle.ClientSet(), ns))
		if o.Resources != nil {
			m.sources = append(m.sources, source.NewResources(o.Resources, handle.ClientSet().Discovery(), ns))
		}
	}
	if dir := o.Args.PolicyDir; dir != "" {
		m.sources = append(m.sources, source.NewDirectory(dir))
	}
	if len(o.Instead) > 0 {
		m.sources = append(m.sources, source.NewFixed(o.Instead))
	}
	m.policies.Lock().unsynced = len(m.sources)
	m.policies.Unlock()
	lists, listed := context.WithTimeout(ctx, o.Args.StartDeadline()/listShare)
	m.wg.Go(func() {
		for _, s := range m.sources {
			_ = s.WaitForSync(lists) // the start gate reports it
		}
		listed()
		m.load()
	})
	for _, s := range m.sources {
		m.wg.Go(func() {
			if err := s.Run(klog.NewContext(ctx, m.Logger), m); err != nil {
				m.Logger.Error(err, "Source of policies ended")
				m.synced() // its policies will not come: don't hold pods for them
				listed()
			}
		})
		m.wg.Go(func() {
			if s.WaitForSync(ctx) == nil {
				m.synced()
			}
		})
	}
	if len(m.sources) == 0 {
		o.Scheduler.Ready("no source of policies")
	}
	return m, nil
}

// Set takes a document from a source.
func (m *Manager) Set(d source.Document) {
	if slices.ContainsFunc(m.Instead, func(x source.Document) bool { return x.Name == d.Name && x.Key != d.Key }) {
		return
	}
	if err := m.enforce(&d); err != nil {
		d.Err = err
	}
	m.boundCopy(&d, d.Rules())
	m.change(func(p *policies) effects { return p.told(d.Key, &d, m.Scheduler.Waits()) })
	m.sourceChanged(d.Key)
	m.tryGate() // it may turn off the policy that pods wait for
}

// Delete takes the news that a document is gone.
func (m *Manager) Delete(key string) {
	m.change(func(p *policies) effects { return p.told(key, nil, false) })
	m.change(func(p *policies) effects { return p.withdrawn(key) })
	m.sourceChanged(key)
}

// synced notes that one source has told its first list.
func (m *Manager) synced() {
	m.policies.Lock().unsynced--
	m.policies.Unlock()
	m.prune()
	m.tryGate()
}

// prune has the copies dropped whose sources are gone, once all are listed: a deletion that this process hasn't seen counts.
func (m *Manager) prune() {
	defer m.policies.RUnlock()
	if p := m.policies.RLock(); p.unsynced == 0 && m.store != nil {
		m.store.Prune(p.live())
	}
}

// tryGate opens the start gate when every policy of the first lists is decided on, or decides nothing.
func (m *Manager) tryGate() {
	if !m.Scheduler.Waits() {
		return
	}
	p := m.policies.RLock()
	ready := p.unsynced <= 0 && p.undecided(decides) == 0
	m.policies.RUnlock()
	if ready {
		m.Scheduler.Ready("policies are decided on")
	}
}

// publish makes the active set anew.
func (m *Manager) publish(p *policies) {
	active, shadows := p.entries()
	set, observed := run.NewActiveSet(m.stamps.Add(1), active), run.NewActiveSet(0, shadows)
	if f := m.Handle.SharedInformerFactory(); f != nil {
		set.Namespaces = f.Core().V1().Namespaces().Lister()
		observed.Namespaces = set.Namespaces
	}
	m.Shadow.Swap(observed)
	m.Cycles.Swap(set)
	m.Scheduler.Swapped("")
}

// forget drops what is reported under a name.
func (m *Manager) forget(name string) {
	if m.Ctx.Err() != nil {
		return // at the end of one scheduler another one in the process may use the name
	}
	if m.store != nil {
		m.store.DeleteStatus(name)
	}
	m.World.State.Drop(name)
	metrics.Forget(name)
	m.faultLog.Forget(name)
	m.guestLog.Forget(name)
	m.Scheduler.Forget(name)
}

// SetLeading starts or stops writing. A new leader writes what it knows.
func (m *Manager) SetLeading(leading bool) {
	if m.store != nil {
		m.store.SetLeading(leading)
	}
}

// lastCalls is how long Close waits for versions that are still in use. Kubernetes' Scheduler.Run
// returns while pods are still being queued, tried and bound.
const lastCalls = 10 * time.Second

// Close ends everything and waits for it, for versions up to lastCalls.
func (m *Manager) Close() {
	m.cancel()
	m.queue.ShutDown()
	m.wg.Wait()
	p := m.policies.Lock()
	known := p.known
	p.known = nil
	m.publish(p)
	m.policies.Unlock()
	for _, s := range known {
		if s.current != nil {
			s.current.Release()
		}
	}
	select {
	case <-m.open.Idle():
	case <-time.After(lastCalls):
		m.Logger.Error(nil, "Policies are still in use when the scheduler stops")
	}
	if err := m.Engine.Close(); err != nil {
		m.Logger.Error(err, "Close engine")
	}
}
