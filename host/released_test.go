// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/klog/v2"
	fwk "k8s.io/kube-scheduler/framework"
	upstream "k8s.io/kubernetes/pkg/scheduler/backend/queue"
	"k8s.io/kubernetes/pkg/scheduler/framework"

	"github.com/berth-scheduler/berth/host/hosttest"
	"github.com/berth-scheduler/berth/host/locked"
)

// hearing is a queue that notes what its events are about.
type hearing struct {
	upstream.SchedulingQueue
	events locked.Value[[]fwk.EventResource]
}

func (q *hearing) MoveAllToActiveOrBackoffQueue(_ klog.Logger, event fwk.ClusterEvent, _, _ any, _ upstream.PreEnqueueCheck) {
	events := q.events.Lock()
	defer q.events.Unlock()
	*events = append(*events, event.Resource)
}

// Two pods lose their nodes at once.
func TestReleasedWakes(t *testing.T) {
	claims := []v1.PodResourceClaim{{}}
	requests := func(name v1.ResourceName, amount string) v1.PodSpec {
		return v1.PodSpec{InitContainers: []v1.Container{{Resources: v1.ResourceRequirements{Requests: v1.ResourceList{name: resource.MustParse(amount)}}}}}
	}
	volume := func(claim string) v1.PodSpec {
		return v1.PodSpec{Volumes: []v1.Volume{{PersistentVolumeClaim: &v1.PersistentVolumeClaimVolumeSource{ClaimName: claim}}}}
	}
	for name, c := range map[string]struct {
		spec     v1.PodSpec
		noPolicy bool
		want     []fwk.EventResource
	}{
		"nothing":           {},
		"claim":             {spec: v1.PodSpec{ResourceClaims: claims}, want: []fwk.EventResource{fwk.ResourceSlice}},
		"extended resource": {spec: requests("example.com/gpu", "1"), want: []fwk.EventResource{fwk.ResourceSlice}},
		"none of it":        {spec: requests("example.com/gpu", "0")},
		"no device class":   {spec: requests("example.com/other", "1")},
		"volume":            {spec: volume("unbound"), want: []fwk.EventResource{fwk.PersistentVolume}},
		"bound volume":      {spec: volume("bound")},
		"no policy":         {spec: v1.PodSpec{ResourceClaims: claims}, noPolicy: true},
	} {
		inBubble(t, name, func(t *testing.T) {
			l := newStreet(t, "aa")
			f, q := l.wrap(permitting{}), &hearing{SchedulingQueue: l.boundedQueue.SchedulingQueue}
			l.boundedQueue.SchedulingQueue, l.handle.DRA = q, hosttest.GPUClass{}
			bind := func(name, volume string) {
				claim := &v1.PersistentVolumeClaim{Namespace: "a", Name: name, Spec: v1.PersistentVolumeClaimSpec{VolumeName: volume}}
				l.must(l.handle.Factory.Core().V1().PersistentVolumeClaims().Informer().GetStore().Add(claim))
			}
			for _, pod := range l.pods {
				state, placed := framework.NewCycleState(), &v1.Pod{ObjectMeta: pod.ObjectMeta, Spec: c.spec}
				bind("bound", "v")
				bind("unbound", "")
				state.Write(premisesKey, findPremises(l.handle, placed, nil))
				bind("unbound", "chosen by its owner meanwhile")
				if !c.noPolicy {
					l.gates[Name].(*Berth).host.cycles.Begin(state, "berth", pod, nil)
				}
				f.RunPermitPlugins(t.Context(), state, pod, "n")
				f.RunReservePluginsUnreserve(t.Context(), state, placed, "n")
			}
			synctest.Sleep(releaseDelay)
			if got := *q.events.Lock(); !slices.Equal(got, c.want) || l.way.vacated.Load().recent() != (c.want != nil) {
				t.Errorf("want events about %v that count as vacated room, got %v and %v", c.want, got, l.way.vacated.Load())
			}
		})
	}
}

// unreserving is a framework in which another plugin follows Berth.
type unreserving struct {
	permitting
	berth *Berth
	other func()
}

func (u unreserving) RunReservePluginsUnreserve(ctx context.Context, state fwk.CycleState, pod *v1.Pod, node string) {
	u.berth.Unreserve(ctx, state, pod, node)
	u.other()
}

func TestPoliciesUnreserveLast(t *testing.T) {
	for name, permitted := range map[string]bool{"before Permit": false, "after Permit": true} {
		inBubble(t, name, func(t *testing.T) {
			l, state, last := newStreet(t, "a"), framework.NewCycleState(), false
			f, berth, pod := l.wrap(permitting{}), l.gates[Name].(*Berth), l.pods[0]
			cs := berth.host.cycles.Begin(state, "berth", pod, nil)
			f.Framework = unreserving{berth: berth, other: func() { last = !cs.Done.Load() }}
			if permitted {
				f.RunPermitPlugins(t.Context(), state, pod, "n")
			}
			if f.RunReservePluginsUnreserve(t.Context(), state, pod, "n"); last != permitted || !cs.Done.Load() {
				t.Errorf("want the cycle ended, after other plugins: %t; got %t and %t", permitted, cs.Done.Load(), last)
			}
		})
	}
}
