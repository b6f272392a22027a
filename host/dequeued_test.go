// SPDX-License-Identifier: Apache-2.0

package host

import (
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	schedulingv1beta1 "k8s.io/api/scheduling/v1beta1"
	utilfeature "k8s.io/apiserver/pkg/util/feature"
	featuregatetesting "k8s.io/component-base/featuregate/testing"
	"k8s.io/klog/v2"
	"k8s.io/kubernetes/pkg/features"
	"k8s.io/kubernetes/pkg/scheduler/framework"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/hosttest"
	"github.com/berth-scheduler/berth/host/run"
	"github.com/berth-scheduler/berth/host/run/runtest"
)

// A group is tried once the member that gates it has left the queue, whenever the host hears of that.
func TestGatingMemberLeaves(t *testing.T) {
	featuregatetesting.SetFeatureGateDuringTest(t, utilfeature.DefaultFeatureGate, features.GenericWorkload, true)
	bound := func(h *Host, pod *v1.Pod) {
		now := pod.DeepCopy()
		now.Spec.NodeName = "n"
		h.podChanged(pod, now)
	}
	for name, c := range map[string]struct {
		hears func(*Host, *v1.Pod)
		lag   time.Duration // of the queue
	}{
		"bound":                 {bound, 0},
		"bound, a slow queue":   {bound, 5 * time.Second},
		"deleted":               {func(h *Host, pod *v1.Pod) { h.podGone(pod) }, 0},
		"deleted, a slow queue": {func(h *Host, pod *v1.Pod) { h.podGone(pod) }, 5 * time.Second},
	} {
		inBubble(t, name, func(t *testing.T) {
			v := runtest.Version(t, "p", "failurePolicy: Fail\nmatch: {podSelector: {matchLabels: {gated: 'true'}}}", abi.PreEnqueue)
			h, b, _ := testHost(runtest.Entry(v))
			h.gate.release()
			for range run.QuarantineAfter {
				v.Health.FaultAt(abi.PreEnqueue, hosttest.Now)
			}
			q := boundQueue(h, upstreamQueue(t.Context(), t, b, &QueueSort{host: h}))
			h.world.Handle = waking{knowing(), q}
			go h.desk.Waker.Run(t.Context())
			q.AddPodGroup(klog.Background(), &schedulingv1beta1.PodGroup{Namespace: "default", Name: "g"})
			gated, other := inGroup("gated", "g"), inGroup("other", "g")
			gated.Labels = map[string]string{"gated": "true"}
			for _, pod := range []*v1.Pod{gated, other} {
				pod.Spec.SchedulerName = "berth"
				q.Add(t.Context(), pod)
			}
			if got := len(q.UnschedulablePods()); got != 2 {
				t.Fatalf("want both pods gated, got %d", got)
			}
			q.MoveAllToActiveOrBackoffQueue(klog.Background(), framework.EventAssignedPodAdd, nil, gated, nil) // a binding begins with it
			c.hears(h, gated)
			time.Sleep(c.lag)
			q.Delete(klog.Background(), gated)
			if time.Sleep(time.Minute); len(q.PodsInActiveQ()) != 1 {
				t.Error("want the other pod tried")
			}
		})
	}
}
