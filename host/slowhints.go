// SPDX-License-Identifier: Apache-2.0

package host

import (
	"cmp"
	"reflect"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/klog/v2"
	fwk "k8s.io/kube-scheduler/framework"
	upstream "k8s.io/kubernetes/pkg/scheduler/backend/queue"
	pluginnames "k8s.io/kubernetes/pkg/scheduler/framework/plugins/names"

	"github.com/berth-scheduler/berth/host/locked"
	"github.com/berth-scheduler/berth/host/pace"
	"github.com/berth-scheduler/berth/host/run"
	"github.com/berth-scheduler/berth/host/view"
)

// The hints of kube-scheduler's plugins run for each pending pod and event, and new pods wait. No attempt is slow,
// so nobody gives way. [measured] One deletion of a pod with a long selector took 19 seconds for 200 pending pods.

// The hints about a namespace's pods have hintTime at once, and then hintShare of the time. That doesn't end
// a single call, so long pods are also recognized beforehand.
const (
	hintTime  = time.Second
	hintShare = 1.0 / 3
)

// hintReads is what a plugin's hints read of the pending pod, and of a pod that was changed or deleted.
type hintReads struct {
	own, changed, deleted view.Parts
	local                 bool // they return at once for a pod of another namespace
}

var readByHints = map[string]hintReads{
	pluginnames.DynamicResources:   {own: view.Lists},
	pluginnames.InterPodAffinity:   {own: view.RequiredTerms, deleted: view.RequiredTerms},
	pluginnames.NodeAffinity:       {own: view.Lists},
	pluginnames.NodePorts:          {own: view.Ports, deleted: view.Ports},
	pluginnames.NodeResourcesFit:   {own: view.Containers, changed: view.Containers},
	pluginnames.NodeVolumeLimits:   {own: view.Lists, deleted: view.Lists},
	pluginnames.PodTopologySpread:  {own: view.RequiredSpread, changed: view.Lists, local: true},
	pluginnames.TaintToleration:    {own: view.Lists},
	pluginnames.VolumeBinding:      {own: view.Lists},
	pluginnames.VolumeRestrictions: {own: view.Lists, deleted: view.Lists | view.Containers | view.AllTerms, local: true},
	pluginnames.VolumeZone:         {own: view.Lists},
}

// boundHints has the pending pod tried instead, if these parts are long or the time is used up. TestCorrections fails if the private field is renamed.
func boundHints(q upstream.SchedulingQueue, cycles *run.Cycles) {
	shares := locked.New(pace.Shares{Most: hintTime, Share: hintShare})
	for _, h := range hintsOf(q) {
		if h.PluginName != Name { // which only takes a note
			h.QueueingHintFn = readByHints[h.PluginName].unlessSlow(h.QueueingHintFn, cycles, &shares)
		}
	}
}

// hintsOf are those of all profiles and events, for the caller to wrap.
func hintsOf(q upstream.SchedulingQueue) (all []*upstream.QueueingHintFunction) {
	for _, profile := range valueOf[upstream.QueueingHintMapPerProfile](fieldOf(reflect.ValueOf(q), "queueingHintMap")) {
		for _, hints := range profile {
			all = append(all, hints...)
		}
	}
	return all
}

func (r hintReads) unlessSlow(hint fwk.QueueingHintFn, cycles *run.Cycles, shares *locked.Value[pace.Shares]) fwk.QueueingHintFn {
	return func(logger klog.Logger, pod *v1.Pod, before, after any) (fwk.QueueingHint, error) {
		if !cycles.HasPolicies() {
			return hint(logger, pod, before, after)
		}
		begun := time.Now()
		spent := shares.Lock().Wait(pod.Namespace, begun) > 0
		if shares.Unlock(); spent || r.slow(pod, before, after) {
			return fwk.Queue, nil
		}
		said, err := hint(logger, pod, before, after)
		shares.Lock().TookSince(pod.Namespace, begun)
		shares.Unlock()
		return said, err
	}
}

func (r hintReads) slow(pod *v1.Pod, before, after any) bool {
	old, _ := before.(*v1.Pod)
	now, _ := after.(*v1.Pod)
	if other := cmp.Or(old, now); r.local && other != nil && other.Namespace != pod.Namespace {
		return false
	}
	return r.own.LongIn(pod) || now != nil && r.changed.LongIn(old) || now == nil && r.deleted.LongIn(old)
}
