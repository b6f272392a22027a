// SPDX-License-Identifier: Apache-2.0

//go:build unix

package record

import (
	"fmt"
	"runtime/metrics"
	"slices"
	"syscall"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes/fake"
	"k8s.io/client-go/tools/events"
	"k8s.io/klog/v2"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler"
	"k8s.io/kubernetes/pkg/scheduler/backend/cache"
	"k8s.io/kubernetes/pkg/scheduler/framework"
	st "k8s.io/kubernetes/pkg/scheduler/testing"

	"github.com/berth-scheduler/berth/host/hosttest"
	"github.com/berth-scheduler/berth/host/run"
)

// cpuTime is the processor's time of the process.
func cpuTime() time.Duration {
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		panic(err)
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

func allocated() float64 {
	s := []metrics.Sample{{Name: "/gc/heap/allocs:bytes"}}
	metrics.Read(s)
	return float64(s[0].Value.Uint64())
}

func median(list []float64) float64 { return slices.Sorted(slices.Values(list))[len(list)/2] }

// pairs is how many pods are measured at least, each way.
const pairs = 400

// BenchmarkAttempt finds nodes for pods in a cluster of 5,000 nodes, with and without a record
// in turn, pod by pod: a shared machine's speed changes within a second. The median leaves out most
// of the garbage collector's work, so the garbage is reported, too.
// Binding and what else the scheduler does for a pod is left out of the comparison.
func BenchmarkAttempt(b *testing.B) {
	ctx := klog.NewContext(b.Context(), klog.Logger{})
	nodes := make([]*v1.Node, 5000)
	for i := range nodes {
		nodes[i] = node(fmt.Sprintf("node-%04d", i), "8").Label("zone", fmt.Sprint(i%3)).Obj()
	}
	client := fake.NewClientset()
	s, err := scheduler.New(ctx, client, scheduler.NewInformerFactory(client, 0, nil), nil,
		func(string) events.EventRecorderLogger { return &events.FakeRecorder{} }, scheduler.WithNodeInfoSnapshot(cache.NewSnapshot(nil, nodes)))
	if err != nil {
		b.Fatal(err)
	}
	r := New(ctx, DefaultBytes)
	plain := s.SchedulePod
	r.Watch(s)
	for name, p := range map[string]*st.PodWrapper{"fits": pod("fits", "1"), "pending": pod("pending", "9")} {
		b.Run(name, func(b *testing.B) {
			info, err := framework.NewPodInfo(p.Obj())
			if err != nil {
				b.Fatal(err)
			}
			var took [2][]float64 // without and with a record
			var bytes [2]float64
			for b.Loop() {
				for turn := range 2 * pairs {
					with, schedule := (turn+1)/2%2, plain
					if with == 1 {
						schedule = s.SchedulePod
					}
					before, begin := allocated(), cpuTime()
					_, _ = schedule(ctx, s.Profiles[v1.DefaultSchedulerName], framework.NewCycleState(), &framework.QueuedPodInfo{PodInfo: info})
					r.catchUp()
					took[with] = append(took[with], float64((cpuTime() - begin).Microseconds()))
					bytes[with] += allocated() - before
				}
			}
			for i, without := range took[0] {
				took[1][i] -= without
			}
			more, without := median(took[1]), median(took[0])
			b.ReportMetric(more, "µs/pod")
			b.ReportMetric(without, "without-µs/pod")
			b.ReportMetric(100*more/without, "percent")
			b.ReportMetric(100*(bytes[1]/bytes[0]-1), "garbage-percent")
		})
	}
	if lost := r.lost.Load(); lost > 0 {
		b.Errorf("want each attempt recorded, got %d lost", lost)
	}
}

// BenchmarkMemory is the memory of a full record.
func BenchmarkMemory(b *testing.B) {
	heap := func() float64 { return float64(hosttest.LiveHeap()) / (1 << 20) }
	for b.Loop() {
		before := heap()
		r := New(b.Context(), DefaultBytes)
		n := 0
		for full := false; !full; n++ {
			r.add(attemptOf(n))
			full = r.ring.Lock().size > DefaultBytes/1000*999
			r.ring.Unlock()
		}
		b.ReportMetric(heap()-before, "MiB")
		b.ReportMetric(float64(n), "attempts")
	}
}

var everywhere = func() (nodes []string) {
	for i := range 5000 {
		nodes = append(nodes, fmt.Sprintf("node-%04d", i))
	}
	return nodes
}()

// attemptOf is one of many pods in a cluster of 5,000 nodes. Every tenth fits nowhere.
func attemptOf(i int) *watched {
	w := &watched{policies: &run.PolicyScores{}, attempt: Attempt{
		Pod: fmt.Sprint("default/pod-", i), UID: types.UID(fmt.Sprint("0b4c3f0e-55b5-4d1f-8d6e-", i)), Nodes: 5000,
		Policies: []run.Deciding{{Policy: "team-pools"}, {Policy: "binpack"}},
	}}
	if i%10 == 0 {
		w.names, w.refusals.of = everywhere, make([]uint16, len(everywhere))
		said := []*fwk.Status{fwk.NewStatus(fwk.Unschedulable, "Insufficient cpu"), fwk.NewStatus(fwk.Unschedulable, "Too many pods")}
		for slot := range everywhere {
			w.refusals.note(uint32(slot), said[slot%2])
		}
		return w
	}
	w.attempt.Node = "node-0001"
	for j := range bestNodes {
		s := fwk.NodePluginScores{Name: fmt.Sprintf("node-%04d", j)}
		for _, plugin := range []string{"NodeResourcesFit", "TaintToleration", "NodeAffinity", "PodTopologySpread", "ImageLocality"} {
			s.Scores = append(s.Scores, fwk.PluginScore{Name: plugin, Score: 100})
		}
		w.best = append(w.best, placed{j, s})
	}
	return w
}
