// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"fmt"
	"reflect"

	v1 "k8s.io/api/core/v1"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
	corelisters "k8s.io/client-go/listers/core/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/events"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler"
	"k8s.io/kubernetes/pkg/scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/framework/plugins/defaultpreemption"
	"k8s.io/kubernetes/pkg/scheduler/framework/plugins/dynamicresources"
	"k8s.io/kubernetes/pkg/scheduler/framework/plugins/interpodaffinity"
	"k8s.io/kubernetes/pkg/scheduler/framework/plugins/nodeaffinity"
	"k8s.io/kubernetes/pkg/scheduler/framework/plugins/nodeports"
	"k8s.io/kubernetes/pkg/scheduler/framework/plugins/noderesources"
	"k8s.io/kubernetes/pkg/scheduler/framework/plugins/nodevolumelimits"
	"k8s.io/kubernetes/pkg/scheduler/framework/plugins/podtopologyspread"
	"k8s.io/kubernetes/pkg/scheduler/framework/plugins/volumebinding"
	"k8s.io/kubernetes/pkg/scheduler/framework/plugins/volumerestrictions"

	"github.com/berth-scheduler/berth/host/view"
)

// Correct corrects the errors of Kubernetes 1.37 with which one tenant can harm others. Most corrections apply only while
// there are policies: see docs/failures.md. It is called before the informers start. Wrap includes it.
// A simulation says how many times slower it is than the scheduler.
func Correct(h *Host, s *scheduler.Scheduler, slower int) {
	cycles, held, selectors := &h.cycles, newHeldVolumes(), &claimSelectors{}
	s.Cache = correctCache(s.Cache, cycles)
	boundHints(s.SchedulingQueue, cycles)
	boundGates(s.SchedulingQueue, cycles)
	for _, f := range s.Profiles {
		utilruntime.HandleError(f.SharedInformerFactory().Core().V1().Pods().Informer().SetTransform(addable))
		for _, p := range valueOf[map[string]fwk.Plugin](fieldOf(reflect.ValueOf(f), "pluginsMap")) {
			switch p := p.(type) {
			case *dynamicresources.DynamicResources:
				replacePlugin(f, correctDevices(p, cycles, selectors, slower))
			case *volumebinding.VolumeBinding:
				p.Binder = &volumeBinder{SchedulerVolumeBinder: p.Binder, cycles: cycles, held: held}
				replacePlugin(f, &quickClaims{p, cycles})
			case *volumerestrictions.VolumeRestrictions:
				replacePlugin(f, &ownNamespace{p, cycles})
			case *nodeports.NodePorts:
				replacePlugin(f, &quickPorts{p, cycles})
			case *nodevolumelimits.CSILimits:
				cutNames(p)
				wrapField(p, "translator", func(t nodevolumelimits.InTreeToCSITranslator) any { return shortDisks{t, cycles} })
				replacePlugin(f, tolerant(p, cycles, f.SharedInformerFactory().Core().V1()))
			case *defaultpreemption.DefaultPreemption:
				replacePlugin(f, correctPreemption(p, cycles, &h.largePods))
			case *nodeaffinity.NodeAffinity:
				replacePlugin(f, &briefAffinity{p, cycles})
			case *interpodaffinity.InterPodAffinity:
				replacePlugin(f, &fewTerms{p, cycles, f.SharedInformerFactory().Core().V1().Namespaces().Lister()})
			case *podtopologyspread.PodTopologySpread:
				replacePlugin(f, &quickSpread{p, cycles})
				if valueOf[corelisters.ServiceLister](fieldOf(reflect.ValueOf(p), "services")) != nil { // else nothing watches them
					utilruntime.HandleError(trimWorkloads(f.SharedInformerFactory()))
				}
			case *noderesources.Fit:
				replacePlugin(f, &validFit{p, cycles})
			case *noderesources.BalancedAllocation:
				replacePlugin(f, &validBalance{p, cycles})
			}
		}
	}
}

// CorrectEvents gives the broadcaster of all the scheduler's Events an eventSink until ctx ends. It is called before
// the broadcaster starts, with the config of its client. TestEventSeries fails if the private fields are renamed.
//
// The adapter's other broadcaster writes the Events of the leader election. It has all Events only if the discovery
// of events.k8s.io failed at the start, and keeps no labels of an answer.
func CorrectEvents(ctx context.Context, adapter events.EventBroadcasterAdapter, config *rest.Config) error {
	client, err := eventClient(config)
	if err != nil {
		return fmt.Errorf("client for events: %w", err)
	}
	wrapSink(adapter, func(events.EventSink) any { return newEventSink(ctx, client) })
	return nil
}

func wrapSink(adapter events.EventBroadcasterAdapter, wrap func(events.EventSink) any) {
	if b := valueOf[events.EventBroadcaster](fieldOf(reflect.ValueOf(adapter), "eventsv1Broadcaster")); b != nil {
		wrapField(b, "sink", wrap)
	}
}

// addable is for each pod that the scheduler hears of, also one that names its node. The scheduler adds up its requests
// under the locks of the cache and the queue. The first pods come before the policies are known.
func addable(object any) (any, error) {
	pod, ok := object.(*v1.Pod)
	if !ok {
		return object, nil
	}
	if pod.ManagedFields != nil { // as kube-scheduler's own transform does
		pod.ManagedFields = nil
	}
	return view.Addable(pod), nil
}

// replacePlugin has a plugin take the place of its namesake. It changes the framework's private lists, because
// preemption calls plugins past wrapped. testDevices, testVolumes and TestCorrections fail if these are renamed.
func replacePlugin(f framework.Framework, with fwk.Plugin) {
	replaceIn[fwk.PreFilterPlugin](f, "preFilterPlugins", with)
	replaceIn[fwk.FilterPlugin](f, "filterPlugins", with)
	replaceIn[fwk.PostFilterPlugin](f, "postFilterPlugins", with)
	replaceIn[fwk.PodGroupPostFilterPlugin](f, "podGroupPostFilterPlugins", with)
	replaceIn[fwk.PreScorePlugin](f, "preScorePlugins", with)
	replaceIn[fwk.ScorePlugin](f, "scorePlugins", with)
	replaceIn[fwk.PlacementScorePlugin](f, "placementScorePlugins", with)
	replaceIn[fwk.ReservePlugin](f, "reservePlugins", with)
	replaceIn[fwk.PreBindPlugin](f, "preBindPlugins", with)
}

func replaceIn[Point fwk.Plugin](f framework.Framework, list string, with fwk.Plugin) {
	plugins := valueOf[[]Point](fieldOf(reflect.ValueOf(f), list))
	for i, p := range plugins {
		if p.Name() == with.Name() {
			plugins[i] = with.(Point)
		}
	}
}
