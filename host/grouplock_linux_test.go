// SPDX-License-Identifier: Apache-2.0

package host

import (
	"slices"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	schedulingv1beta1 "k8s.io/api/scheduling/v1beta1"
	utilfeature "k8s.io/apiserver/pkg/util/feature"
	featuregatetesting "k8s.io/component-base/featuregate/testing"
	"k8s.io/klog/v2"
	"k8s.io/kubernetes/pkg/features"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/hosttest"
	"github.com/berth-scheduler/berth/host/metrics"
	"github.com/berth-scheduler/berth/host/run/runtest"
)

func (q *timedOwn) AddPodGroup(logger klog.Logger, group *schedulingv1beta1.PodGroup) {
	end := q.timed()
	defer end()
	q.SchedulingQueue.AddPodGroup(logger, group)
}

func (q *timedOwn) Activate(logger klog.Logger, pods map[string]*v1.Pod) {
	end := q.timed()
	defer end()
	q.SchedulingQueue.Activate(logger, pods)
}

// BenchmarkGroupLock creates a PodGroup after its 1,000 pods, and then deletes these. Berth and kube-scheduler take turns.
func BenchmarkGroupLock(b *testing.B) {
	featuregatetesting.SetFeatureGateDuringTest(b, utilfeature.DefaultFeatureGate, features.GenericWorkload, true)
	metrics.Register()
	hosttest.TouchHeap(b)
	play := func(h *Host) (created, longest, deleted float64) {
		s, timed := defaultScheduler(b, h)
		if h != nil {
			h.world.Handle = waking{knowing(), s.SchedulingQueue}
			h.gate.release()
			defer h.world.Closed.Store(true)
		}
		on := handlers{s.Cache, s.SchedulingQueue}
		group, pods := groupWithPods("a", 1000)
		on.addPods(pods...)
		timed.longest = 0
		begun := time.Now()
		on.addGroup(group)
		created, longest = time.Since(begun).Seconds(), timed.longest.Seconds()
		if got := len(s.SchedulingQueue.PodsInActiveQ()); got != len(pods) {
			b.Fatalf("want %d pods ready for an attempt, got %d", len(pods), got)
		}
		begun = time.Now()
		on.deletePods(pods...)
		return created, longest, time.Since(begun).Seconds()
	}
	for b.Loop() {
		figures := map[string][]float64{}
		for range 7 {
			h, _, _ := testHost(runtest.Entry(runtest.Version(b, "p", "", abi.Filter)))
			created, longest, deleted := play(h)
			nativeCreated, _, nativeDeleted := play(nil)
			for name, x := range map[string]float64{
				"ratio": created / nativeCreated, "members-ratio": deleted / nativeDeleted, "longest-ms": longest * 1000, "native-ms": nativeCreated * 1000,
			} {
				figures[name] = append(figures[name], x)
			}
		}
		for name, all := range figures {
			slices.Sort(all)
			b.ReportMetric(all[len(all)/2], name)
		}
	}
}
