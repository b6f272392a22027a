// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"fmt"
	"reflect"
	"slices"
	"sync"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	utilcache "k8s.io/apimachinery/pkg/util/cache"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/dynamic"
	corelisters "k8s.io/client-go/listers/core/v1"
	"k8s.io/client-go/tools/cache"
	"k8s.io/klog/v2"
	fwk "k8s.io/kube-scheduler/framework"
	frameworkruntime "k8s.io/kubernetes/pkg/scheduler/framework/runtime"

	"github.com/berth-scheduler/berth/host/args"
	"github.com/berth-scheduler/berth/host/data"
	"github.com/berth-scheduler/berth/host/engine"
	"github.com/berth-scheduler/berth/host/evictor"
	"github.com/berth-scheduler/berth/host/fleet"
	"github.com/berth-scheduler/berth/host/hold"
	"github.com/berth-scheduler/berth/host/locked"
	"github.com/berth-scheduler/berth/host/metrics"
	"github.com/berth-scheduler/berth/host/pace"
	"github.com/berth-scheduler/berth/host/policy"
	"github.com/berth-scheduler/berth/host/queue"
	"github.com/berth-scheduler/berth/host/run"
	"github.com/berth-scheduler/berth/host/shadow"
	"github.com/berth-scheduler/berth/host/source"
	"github.com/berth-scheduler/berth/host/world"
)

// Name is the name by which a scheduler configuration enables the plugin.
const Name = "Berth"

// Options are the settings of a process; everything else is in the plugin's
// arguments.
type Options struct {
	// SuspendAll starts with every policy off: they are loaded and reported as
	// Suspended, and decide nothing.
	SuspendAll bool
	// CacheDir keeps compiled modules for later processes. It must be the
	// owner's alone, since what is in it runs as native code. Empty is a
	// temporary one, which Close removes.
	CacheDir string
	// CacheBytes bounds what compiled modules take there, CompileTime and
	// CompileBytes what compiling one may take; see codecache.Options, also for
	// what 0 is.
	CacheBytes   int64
	CompileTime  time.Duration
	CompileBytes int64
	// CompileInProcess compiles without a child process, and so without bounds.
	CompileInProcess bool
	// PolicyBytes bounds the memory of all policies' instances together; 0 doesn't. See run.Memory.
	PolicyBytes int64
	// Engine is what runs modules, one of engine.Names. The default is wazero.
	Engine string
	// Dynamic is what declared resources and nodeMetrics are read with. The
	// default is made from the scheduler's own connection.
	Dynamic dynamic.Interface
	// OwnsClient says that only the scheduler uses its client. Namespaces then take turns at its limit on requests.
	OwnsClient bool
	// Instead are policies that take the place of those of the same names in the sources:
	// to see what they would decide.
	// They decide in mode Shadow, too.
	Instead []source.Document
	// Enforce has all policies in mode Shadow decide: to see what they would decide.
	Enforce bool
	// Offline keeps policies to the clients that the scheduler is given: no registry and no data
	// source is asked, and no file read.
	Offline bool
	// Evict is told whom policies evict to make room for a pod, in place of evicting them.
	Evict func([]*v1.Pod)
	// Clock is what policies are told the time from. The default is time.Now.
	Clock func() time.Time
	// UseEngine runs the modules in place of the engine that Engine names. The
	// host closes it.
	UseEngine engine.Engine
}

// Host is the state of one scheduler: its policies, the plugins of its profiles
// and what they share. Two in one process have nothing in common but metrics.
// Its methods may be called from any goroutine.
type Host struct {
	options Options
	world   world.World

	cycles     run.Cycles
	desk       queue.Desk
	gate       gate
	holds      hold.Holds
	commit     commit
	requests   requests
	evictor    *evictor.Evictor
	making     pace.Cohorts // that all policies took to make room; for the scheduling goroutine
	searches   sync.Map     // *pastSearches, by the UID of the pod
	keys       sortKeys
	places     places
	takeover   takeover
	largePods  largePods
	leftovers  leftovers
	recalls    recalls
	awake      run.Awake
	rousing    locked.Value[pace.Budget] // in seconds; see rouseBurst
	shadow     *shadow.Observer
	ungated    ungated
	deleted    locked.Value[[]types.UID]   // pods; see forgetAgain
	namespaces corelisters.NamespaceLister // nil without informers; set before the manager starts
	ended      *endings

	mu       sync.Mutex // start: guards what follows
	args     args.Args
	deadline time.Time // for the first policies
	plugins  []*Berth  // one a profile
	first    *Berth    // whose handle activates pods; nil before start
	profiles []string  // all of the scheduler's; nil before SetProfiles
	scales   map[string]run.Scales
	manager  *fleet.Manager
	leading  bool
}

// New returns the Host of one scheduler. It starts when the scheduler makes the
// first plugin.
func New(options Options) *Host {
	h := &Host{options: options, shadow: shadow.New(), scales: map[string]run.Scales{}}
	h.world.Open(around{h})
	if options.Clock != nil {
		h.world.Clock = options.Clock
	}
	h.awake.Memory.Limit = options.PolicyBytes
	h.world.Sampling = 64 - run.SamplingBits
	h.ungated = ungated{world: &h.world}
	h.ended = newEndings(&h.world, h.schedules)
	h.cycles.Init(&h.world, h.desk.TurnedDown, h.holds.Drop)
	h.desk.Open(&h.world, &h.cycles)
	h.holds.Open(Name, &h.world, &h.cycles, around{h})
	h.making.Shares = pace.Shares{Most: run.StepTime, Share: run.MakingShare}
	h.evictor = evictor.New(&h.world.Leaving, h.desk.Activate)
	h.places.resting, h.places.failures = utilcache.NewExpiring(), utilcache.NewExpiring()
	h.requests.cycles, h.requests.victims, h.requests.queued = &h.cycles, utilcache.NewExpiring(), utilcache.NewExpiring()
	return h
}

// Registry returns the factories of the host's plugins by name, for this
// scheduler alone.
func (h *Host) Registry() frameworkruntime.Registry {
	return frameworkruntime.Registry{Name: h.newPlugin, RemainderName: h.newRemainder, SortName: h.newQueueSort, PlacementName: h.newPlacement}
}

// newPlugin makes the plugin of a profile. The first starts the host: ctx ends
// it.
func (h *Host) newPlugin(ctx context.Context, obj runtime.Object, handle fwk.Handle) (fwk.Plugin, error) {
	given, err := args.Parse(obj)
	if err != nil {
		return nil, err
	}
	if h.options.Offline {
		given.PolicyDir, given.CredentialsDir, given.PullSecret = "", "", ""
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	b := &Berth{host: h, handle: handle, profile: handle.ProfileName()}
	h.plugins = append(h.plugins, b)
	if h.first != nil {
		if !reflect.DeepEqual(given, h.args) {
			return nil, fmt.Errorf("profile %q: arguments of plugin %s: want those of profile %q, since they concern the process", b.profile, Name, h.first.profile)
		}
		return b, nil
	}
	if err := h.shareRequests(handle); err != nil {
		return nil, err
	}
	metrics.Register()
	h.world.Offline = h.options.Offline
	h.args, h.first = given, b
	h.world.Handle, h.world.Logger = handle, klog.LoggerWithName(klog.FromContext(ctx), Name)
	if f := handle.SharedInformerFactory(); f != nil {
		h.namespaces = f.Core().V1().Namespaces().Lister()
	}
	h.shadow.Join(&h.world)
	o := fleet.Options{
		World: &h.world, Cycles: &h.cycles, Awake: &h.awake, Shadow: h.shadow, Scheduler: around{h}, Handle: handle, Args: given,
		Resources: h.options.Dynamic, Off: h.options.SuspendAll, Instead: h.options.Instead, Enforce: h.options.Enforce,
	}
	if c := handle.KubeConfig(); o.Resources == nil && c != nil {
		if o.Resources, err = data.NewClient(c); err != nil {
			return nil, fmt.Errorf("client for declared resources: %w", err)
		}
	}
	if o.Engine, err = h.options.compiler(h.world.Logger); err != nil {
		return nil, err
	}
	if h.manager, err = fleet.StartManager(ctx, o); err != nil {
		return nil, err
	}
	h.manager.SetLeading(h.leading)
	if f := handle.SharedInformerFactory(); f != nil {
		if _, err := f.Core().V1().Namespaces().Informer().AddEventHandler(cache.ResourceEventHandlerFuncs{
			AddFunc: func(obj any) { h.namespaceChanged(nil, obj) }, UpdateFunc: h.namespaceChanged,
		}); err != nil {
			return nil, fmt.Errorf("watch namespaces: %w", err)
		}
		if _, err := f.Core().V1().Pods().Informer().AddEventHandler(cache.ResourceEventHandlerFuncs{UpdateFunc: h.podChanged, DeleteFunc: h.podGone}); err != nil {
			return nil, fmt.Errorf("watch pods: %w", err)
		}
		if err := h.recalls.watchClaims(handle); err != nil {
			return nil, err
		}
		f.Policy().V1().PodDisruptionBudgets().Informer() // asked for before the factory starts
	}
	go h.desk.Waker.Run(ctx)
	go h.awake.Run(ctx, &h.cycles.Running)
	go h.ended.run(ctx)
	go h.forgetDeleted(ctx)
	h.deadline = time.Now().Add(h.args.StartDeadline())
	go h.gateDeadline(ctx, h.args.StartDeadline())
	return b, nil
}

// forgetAgain is after how long, at least, a deleted pod is forgotten a second time. The queue hears of pods by a
// handler of its own, and an attempt may be under way: both can note things of a pod that is gone.
const forgetAgain = time.Minute

// lastKnown is the object of an informer's event about a deletion.
func lastKnown(obj any) any {
	if t, ok := obj.(cache.DeletedFinalStateUnknown); ok {
		return t.Obj
	}
	return obj
}

// podGone forgets a deleted pod.
func (h *Host) podGone(obj any) {
	if pod, ok := lastKnown(obj).(*v1.Pod); ok {
		h.desk.Gone(pod)
		h.evictor.Gone(pod.UID)
		h.leftovers.gone(pod.UID)
		if _, missed := obj.(cache.DeletedFinalStateUnknown); (missed || pod.Spec.NodeName != "") && h.leftovers.has(pod.UID) {
			h.world.Handle.RejectWaitingPod(pod.UID) // the scheduler only frees its node, also if somebody else has bound it: it would keep its devices
		}
		h.forgetPod(pod.UID)
		deleted := h.deleted.Lock()
		*deleted = append(*deleted, pod.UID)
		h.deleted.Unlock()
		h.ended.gone(pod)
	}
}

// forgetDeleted forgets deleted pods a second time, until ctx ends.
func (h *Host) forgetDeleted(ctx context.Context) {
	var due []types.UID
	wait.UntilWithContext(ctx, func(context.Context) {
		for _, uid := range due {
			h.forgetPod(uid)
		}
		deleted := h.deleted.Lock()
		due, *deleted = *deleted, nil
		h.deleted.Unlock()
	}, forgetAgain)
}

// forgetPod drops all that is kept by a pod's UID and doesn't end by itself.
func (h *Host) forgetPod(uid types.UID) {
	h.searches.Delete(uid)
	h.desk.Rejections.Forget(uid)
	h.evictor.Forget(uid)
	h.keys.forget(uid)
	h.desk.ForgetRetries(uid)
	h.ungated.take(uid)
	h.desk.Questions.Forget(uid)
	h.desk.Waker.CancelLater(uid)
}

// podChanged forgets a pod that was replaced during a gap in the watch, and the sort key and searches of one that is bound.
// A new spec may end its wait.
func (h *Host) podChanged(before, after any) {
	old, _ := before.(*v1.Pod)
	pod, _ := after.(*v1.Pod)
	switch {
	case old == nil || pod == nil:
	case old.UID != pod.UID:
		h.podGone(old)
	case old.Spec.NodeName == "" && pod.Spec.NodeName != "":
		h.keys.forget(pod.UID)
		h.searches.Delete(pod.UID)
		h.desk.ForgetRetries(pod.UID)
		h.desk.Bound(pod)
	case old.Generation != pod.Generation:
		h.recalls.specChanged(pod)
	}
}

// SetLeading tells the host whether this process may write statuses, events
// and last-good copies. It starts without leave.
func (h *Host) SetLeading(leading bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.leading = leading
	if h.manager != nil {
		h.manager.SetLeading(leading)
	}
}

// leads says whether this process may write.
func (h *Host) leads() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.leading
}

// schedules says whether this process decides about a pod: it leads, and has the pod's profile.
func (h *Host) schedules(pod *v1.Pod) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.leading && slices.Contains(h.profiles, pod.Spec.SchedulerName)
}

// Close frees what the host holds: policies stop deciding, instances end. The
// scheduler must have stopped.
func (h *Host) Close() {
	h.world.Closed.Store(true)
	h.evictor.Close()
	h.holds.Close()
	h.cycles.End()
	h.world.Closing.Wait()
	h.mu.Lock()
	m := h.manager
	h.mu.Unlock()
	if m != nil {
		m.Close()
	}
}

// forgetRates drops all of a policy that is gone.
func (h *Host) forgetRates(policy string) {
	for _, r := range []*pace.Rates{&h.world.Events.OfPolicies, &h.desk.Early} {
		r.Forget(policy)
	}
	h.desk.Forget(policy)
}

// namespaceChanged tries the pods again for which the labels of their namespace, new or
// known from now on, change which policies decide.
func (h *Host) namespaceChanged(before, after any) {
	old, _ := before.(*v1.Namespace)
	ns, _ := after.(*v1.Namespace)
	set := h.cycles.Active.Load()
	if ns == nil || !set.SelectsNamespaces {
		return
	}
	concerned := slices.DeleteFunc(slices.Clone(set.Entries), func(e *run.Entry) bool {
		return !e.Policy.SelectsNamespaces() || old != nil && e.Policy.MatchesNamespace(run.LabelsOf(old)) == e.Policy.MatchesNamespace(run.LabelsOf(ns))
	})
	if len(concerned) == 0 {
		return
	}
	pending := h.desk.Pending(ns.Name)
	for _, e := range concerned {
		h.desk.TryAgain(e.Name, matchedBy(e.Policy, pending))
	}
	h.holds.Review(ns.Name)
}

// matchedBy are those of some pods that a policy matches if it selects their namespaces.
func matchedBy(p *policy.Policy, pods []*v1.Pod) []*v1.Pod {
	return slices.DeleteFunc(slices.Clone(pods), func(pod *v1.Pod) bool { return !p.Matches(pod.Spec.SchedulerName, pod, nil) })
}

// CatchUp brings the policies up to what their sources have now. A scheduler that
// becomes the leader calls it before its first cycle: its watch may be behind what
// the leader before it has decided by. It returns when each policy is Active or
// Failed, or when ctx ends: then those known so far decide, as they do before the
// start gate is open. Pods that are in the queue by then must pass pre_enqueue again.
func (h *Host) CatchUp(ctx context.Context) {
	h.mu.Lock()
	m := h.manager
	h.mu.Unlock()
	if m != nil {
		m.CatchUp(ctx)
	}
	h.takeover.due.Store(true)
}

// PolicyBytes is the memory that all policies' instances take now.
func (h *Host) PolicyBytes() int64 { return h.awake.Memory.Taken() }

// Observing are the policies in mode Shadow that match a pod.
func (h *Host) Observing(pod *v1.Pod) []string {
	return h.shadow.Watching(pod.Spec.SchedulerName, pod)
}

// Blocker is a policy that keeps a pod pending because none of its versions runs; "" if there is none.
func (h *Host) Blocker(pod *v1.Pod) string {
	for _, e := range h.cycles.Active.Load().Matching(nil, pod.Spec.SchedulerName, pod) {
		if e.Version == nil && e.Fail {
			return e.Name
		}
	}
	return ""
}

// Has reports whether there is a policy of the name, in whatever state. It is called after [Host.Decided].
func (h *Host) Has(policy string) bool {
	h.mu.Lock()
	m := h.manager
	h.mu.Unlock()
	return m.Has(policy)
}

// Decided waits until the policies of the sources' first lists are decided on, also in mode Shadow,
// or the start deadline is over, and returns why those that failed did, by name.
// The error is ctx's. It is called after the first plugin is made.
func (h *Host) Decided(ctx context.Context) (failed map[string]string, err error) {
	select {
	case <-h.gate.opened():
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	h.mu.Lock()
	m := h.manager
	limited, cancel := context.WithDeadline(ctx, h.deadline)
	h.mu.Unlock()
	defer cancel()
	_ = m.AwaitAll(limited) // those that are still loading count as failed
	return m.Failed(), ctx.Err()
}
