// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"reflect"

	v1 "k8s.io/api/core/v1"
	fwk "k8s.io/kube-scheduler/framework"
	upstream "k8s.io/kubernetes/pkg/scheduler/backend/queue"
	pluginnames "k8s.io/kubernetes/pkg/scheduler/framework/plugins/names"

	"github.com/berth-scheduler/berth/host/run"
)

// maxGated is how many claims and scheduling gates of a pod kube-scheduler's plugins go through under the queue's lock.
// That takes a second for 20,000 claims from templates. PreFilter checks all claims, in the time of the pod's namespace.
const maxGated = 64

// gatesOf is a private field, by profile and plugin. TestCorrections fails if that is renamed.
func gatesOf(q upstream.SchedulingQueue) map[string]map[string]fwk.PreEnqueuePlugin {
	return valueOf[map[string]map[string]fwk.PreEnqueuePlugin](fieldOf(reflect.ValueOf(q), "preEnqueuePluginMap"))
}

// Ungate keeps a simulation's queue from asking policies about its pods. It would take the late answers
// that the simulation waits for. It is called before the informers start.
func Ungate(q upstream.SchedulingQueue) {
	for _, gates := range gatesOf(q) {
		delete(gates, Name)
		delete(gates, SortName)
	}
}

func boundGates(q upstream.SchedulingQueue, cycles *run.Cycles) {
	for _, gates := range gatesOf(q) {
		for _, name := range []string{pluginnames.DynamicResources, pluginnames.SchedulingGates} {
			if gates[name] != nil {
				gates[name] = briefGate{gates[name], cycles}
			}
		}
	}
}

type briefGate struct {
	fwk.PreEnqueuePlugin
	cycles *run.Cycles
}

func (g briefGate) PreEnqueue(ctx context.Context, pod *v1.Pod) *fwk.Status {
	claims, gates := pod.Spec.ResourceClaims, pod.Spec.SchedulingGates
	if max(len(claims), len(gates)) > maxGated && g.cycles.HasPolicies() {
		pod = new(*pod)
		pod.Spec.ResourceClaims, pod.Spec.SchedulingGates = claims[:min(len(claims), maxGated)], gates[:min(len(gates), maxGated)]
	}
	return g.PreEnqueuePlugin.PreEnqueue(ctx, pod)
}
