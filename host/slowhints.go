// SPDX-License-Identifier: Apache-2.0

package host

import (
	"reflect"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/klog/v2"
	fwk "k8s.io/kube-scheduler/framework"
	upstream "k8s.io/kubernetes/pkg/scheduler/backend/queue"
	pluginnames "k8s.io/kubernetes/pkg/scheduler/framework/plugins/names"

	"github.com/berth-scheduler/berth/host/run"
	"github.com/berth-scheduler/berth/host/view"
)

// listReaders have hints that read the lists of a pending pod, or of a pod that was changed or deleted. They do so under
// the queue's lock, for each pending pod and event. No attempt is slow, so nobody gives way.
var listReaders = sets.New(
	pluginnames.DynamicResources, pluginnames.InterPodAffinity, pluginnames.NodeAffinity, pluginnames.NodeDeclaredFeatures,
	pluginnames.NodePorts, pluginnames.NodeResourcesFit, pluginnames.NodeVolumeLimits, pluginnames.PodTopologySpread,
	pluginnames.TaintToleration, pluginnames.VolumeBinding, pluginnames.VolumeRestrictions, pluginnames.VolumeZone,
)

// boundHints has the pending pod tried instead, if these lists are long. TestCorrections fails if the private field is renamed.
func boundHints(q upstream.SchedulingQueue, cycles *run.Cycles) {
	for _, profile := range valueOf[upstream.QueueingHintMapPerProfile](fieldOf(reflect.ValueOf(q), "queueingHintMap")) {
		for _, hints := range profile {
			for _, h := range hints {
				if listReaders.Has(h.PluginName) {
					h.QueueingHintFn = unlessSlow(h.QueueingHintFn, cycles)
				}
			}
		}
	}
}

func unlessSlow(hint fwk.QueueingHintFn, cycles *run.Cycles) fwk.QueueingHintFn {
	return func(logger klog.Logger, pod *v1.Pod, before, after any) (fwk.QueueingHint, error) {
		old, _ := before.(*v1.Pod)
		if cycles.HasPolicies() && (view.SlowInHints(pod) || old != nil && view.SlowInHints(old)) {
			return fwk.Queue, nil
		}
		return hint(logger, pod, before, after)
	}
}
