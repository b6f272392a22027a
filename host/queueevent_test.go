// SPDX-License-Identifier: Apache-2.0

package host

import (
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/klog/v2"
	upstream "k8s.io/kubernetes/pkg/scheduler/backend/queue"
	"k8s.io/kubernetes/pkg/scheduler/framework"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/hosttest"
	"github.com/berth-scheduler/berth/host/run"
	"github.com/berth-scheduler/berth/host/run/runtest"
)

// BenchmarkQueueEvent times all that the deletion of a pod costs the handler of events, behind which new pods wait. In turns, 10,000 pods wait
// for a policy with a hint, or for a plugin's gate, which is the least that a pending pod costs in kube-scheduler.
func BenchmarkQueueEvent(b *testing.B) {
	x := newCluster(b, settings{wasm: queueingGuest, policies: 1})
	defer x.close()
	v, order := x.versions[0], &QueueSort{host: x.host, profile: "berth"}
	v.Points, v.Desc = [64]bool{abi.Filter: true, abi.QueueingHint: true}, new(*v.Desc)
	v.Desc.Events = []string{"assigned_pod/delete"}
	e := runtest.Entry(v)
	x.host.cycles.Active.Store(run.NewActiveSet(2, []*run.Entry{e}))
	x.host.gate.release()
	queues := [...]upstream.SchedulingQueue{
		eventsHave(boundQueue(x.host, upstreamQueue(b.Context(), b, x.plugin, order)), time.Hour),
		upstreamQueue(b.Context(), b, x.plugin, order, &claims{gates: true}),
	}
	for i := range 20_000 {
		pod := hosttest.ClusterPod("x", fmt.Sprint("p-", i))
		pod.Spec.SchedulerName = "berth"
		queues[i%2].Add(b.Context(), pod)
	}
	x.host.world.Handle = lockingHandle{knowing(queues[0].PodsInActiveQ()...), &sync.Mutex{}, queues[0]}
	var ratios []float64
	for b.Loop() {
		for range 300 {
			rejectQueued(b, queues[0], func(pod *v1.Pod) { x.host.desk.Rejections.Add(pod, e) })
			var took [len(queues)]time.Duration
			for i, q := range queues {
				gone, began := hosttest.Pod("gone"), time.Now()
				q.MoveAllToActiveOrBackoffQueue(klog.Background(), framework.EventAssignedPodUpdate, gone, gone, nil) // it begins to end
				q.MoveAllToActiveOrBackoffQueue(klog.Background(), framework.EventAssignedPodDelete, gone, nil, nil)
				took[i] = time.Since(began)
			}
			ratios = append(ratios, took[0].Seconds()/took[1].Seconds())
		}
	}
	slices.Sort(ratios)
	b.ReportMetric(ratios[len(ratios)/2], "ratio")
}
