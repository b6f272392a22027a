// SPDX-License-Identifier: Apache-2.0

// Package simulator answers what the scheduler would decide about a pod, and why. It runs
// kube-scheduler's own algorithm with its own plugins, the scheduler's configuration and the
// policies, on objects that are only read. What Place places is on its node in this process only.
//
// Two runs give the same answer: all nodes are looked at, whatever the configuration says, and
// of the nodes with the highest score the first one by name is chosen, or one by a seed. Policies
// are told the time of the snapshot. Only large pods have a limit on their time: see Decision.Unfinished.
package simulator

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/dynamic/dynamicinformer"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/events"
	"k8s.io/klog/v2"
	"k8s.io/kubernetes/pkg/scheduler"
	"k8s.io/kubernetes/pkg/scheduler/apis/config"
	"k8s.io/kubernetes/pkg/scheduler/apis/config/scheme"
	"k8s.io/kubernetes/pkg/scheduler/backend/cache"

	"github.com/berth-scheduler/berth/host"
)

// Options say what decides, and about which cluster.
type Options struct {
	// Config is the scheduler's configuration: its profiles decide. See ParseConfig.
	Config *config.KubeSchedulerConfiguration
	// Client reads the cluster: an API server, or a fake one with the objects of a dump.
	// It is never asked to write.
	Client kubernetes.Interface
	// Dynamic reads what policies declare.
	Dynamic dynamic.Interface
	// Host is how policies are run. New sets Dynamic, Clock and Evict.
	Host host.Options
	// Seed chooses among the nodes with the highest score, where kube-scheduler takes any
	// of them. 0 takes the first by name.
	Seed uint64
	// Now is the time for policies, which stands still. The default is that of New. A replay
	// takes the times of its record.
	Now time.Time
	// Preempt has policies asked whom they would evict for a pod that fits no node.
	Preempt bool
}

// Simulator decides about pods of one cluster. It is for one goroutine.
type Simulator struct {
	cancel    context.CancelFunc
	host      *host.Host
	scheduler *scheduler.Scheduler
	objects   informers.SharedInformerFactory
	snapshot  *cache.Snapshot
	seed      uint64
	now       atomic.Pointer[time.Time]
	preempts  bool
	evicted   []string // by the last preemption
	patches   *patches
	known     known // of pods that are placed
	patience  patience
}

// ParseConfig reads a KubeSchedulerConfiguration as kube-scheduler does, defaults included.
func ParseConfig(text []byte) (*config.KubeSchedulerConfiguration, error) {
	obj, _, err := scheme.Codecs.UniversalDecoder().Decode(text, nil, nil)
	if err != nil {
		return nil, err
	}
	cfg, ok := obj.(*config.KubeSchedulerConfiguration)
	if !ok {
		return nil, fmt.Errorf("want a KubeSchedulerConfiguration, got %T", obj)
	}
	return cfg, nil
}

// New reads the cluster and loads the policies. A policy that can't run is treated as the
// scheduler treats it, by its failure policy.
func New(ctx context.Context, o Options) (_ *Simulator, err error) {
	s := &Simulator{snapshot: cache.NewEmptySnapshot(), seed: o.Seed, patches: &patches{Interface: o.Client}}
	s.patience = patience{each: largePodTime, extra: namespaceTime, used: map[string]time.Duration{}}
	if o.Now.IsZero() {
		o.Now = time.Now()
	}
	s.now.Store(&o.Now)
	o.Host.Dynamic, o.Host.Clock = o.Dynamic, func() time.Time { return *s.now.Load() }
	o.Host.Evict = s.noteEvicted
	s.host = host.New(o.Host)
	if s.preempts = o.Preempt; s.preempts {
		onlyPolicies(o.Config.Profiles)
	}
	ctx, s.cancel = context.WithCancel(klog.NewContext(ctx, klog.Logger{}))
	defer func() {
		if err != nil {
			s.Close()
		}
	}()
	objects := scheduler.NewInformerFactory(o.Client, 0, nil)
	s.objects = objects
	declared := dynamicinformer.NewDynamicSharedInformerFactory(o.Dynamic, 0)
	s.scheduler, err = scheduler.New(ctx, s.patches, objects, declared,
		func(string) events.EventRecorderLogger { return &events.FakeRecorder{} },
		scheduler.WithComponentConfigVersion(o.Config.APIVersion),
		scheduler.WithProfiles(o.Config.Profiles...),
		scheduler.WithExtenders(o.Config.Extenders...),
		scheduler.WithParallelism(1),
		scheduler.WithFrameworkOutOfTreeRegistry(s.host.Registry()),
		scheduler.WithNodeInfoSnapshot(s.snapshot))
	if err != nil {
		return nil, err
	}
	host.Correct(s.host, s.scheduler, int(o.Config.Parallelism))
	host.Ungate(s.scheduler.SchedulingQueue)
	if err := s.host.SetProfiles(o.Config.Profiles); err != nil {
		return nil, err
	}
	s.known.plugins = map[string]*config.Plugins{}
	for name, f := range s.scheduler.Profiles {
		s.known.plugins[name] = f.ListPlugins()
	}
	objects.Start(ctx.Done())
	declared.Start(ctx.Done())
	if err := synced(ctx, objects.WaitForCacheSync(ctx.Done())); err != nil {
		return nil, err
	}
	if err := synced(ctx, declared.WaitForCacheSync(ctx.Done())); err != nil {
		return nil, err
	}
	if err := s.scheduler.WaitForHandlersSync(ctx); err != nil {
		return nil, err
	}
	if s.uses(host.Name) {
		if _, err := s.host.Decided(ctx); err != nil {
			return nil, err
		}
	}
	return s, nil
}

// synced says which lists couldn't be read.
func synced[K comparable](ctx context.Context, lists map[K]bool) error {
	for what, ok := range lists {
		if !ok {
			return errors.Join(ctx.Err(), fmt.Errorf("list of %v: want it read, got no answer", what))
		}
	}
	return ctx.Err()
}

// uses says whether a profile has a plugin.
func (s *Simulator) uses(plugin string) bool {
	for _, plugins := range s.known.plugins {
		for _, p := range plugins.Filter.Enabled {
			if p.Name == plugin {
				return true
			}
		}
	}
	return false
}

// Close ends the policies and the watches.
func (s *Simulator) Close() {
	s.cancel()
	s.host.Close()
}

// Policies says why policies can't run, by name.
func (s *Simulator) Policies(ctx context.Context) (failed map[string]string, err error) {
	if !s.uses(host.Name) {
		return nil, nil
	}
	return s.host.Decided(ctx)
}

// Has reports whether there is a policy of the name, even one that can't run.
func (s *Simulator) Has(policy string) bool { return s.uses(host.Name) && s.host.Has(policy) }

// Blocker is a policy that can't run here, and keeps a pod pending for that; "" if there is none.
func (s *Simulator) Blocker(pod *v1.Pod) string { return s.host.Blocker(pod) }

// Observing are the policies in mode Shadow that match a pod. They decide nothing here, either.
func (s *Simulator) Observing(pod *v1.Pod) []string { return s.host.Observing(pod) }

// Pods are the pods of a namespace, or with "" of all, that the scheduler's profiles are for.
func (s *Simulator) Pods(namespace string) (pods []*v1.Pod, _ error) {
	all, err := s.objects.Core().V1().Pods().Lister().Pods(namespace).List(labels.Everything())
	if err != nil {
		return nil, err
	}
	for _, p := range all {
		if s.scheduler.Profiles[p.Spec.SchedulerName] != nil {
			pods = append(pods, p)
		}
	}
	return pods, nil
}

// gateTime is how long a policy may take to say whether a pod may enter the queue.
const gateTime = 10 * time.Second
