// SPDX-License-Identifier: Apache-2.0

package host

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"runtime"
	"slices"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"
	v1 "k8s.io/api/core/v1"
	"k8s.io/klog/v2"
	fwk "k8s.io/kube-scheduler/framework"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/hosttest"
	"github.com/berth-scheduler/berth/host/run"
	"github.com/berth-scheduler/berth/host/run/runtest"
)

// holding is what there is while the queue is locked for one event, about a pod with as many
// labels as the API server takes. All of it may be changed at random.
type holding struct {
	How        int // of hows
	Policies   int // that turned each pod down
	Hint, Gate bool
	Ignore     bool // failurePolicy
	Labels     int  // of each pod that waits
	Tenants    int  // whose pods these are
	Moves      bool // another plugin's hint moves all pods, which were tried since the last event
}

// hows are what a policy does when it is asked.
var hows = []string{"", "gate panic", "gate loop", "gate memory", "gate error", "hint panic", "hint loop"}

func randomHolding(r *rand.Rand) holding {
	return holding{
		How: r.IntN(len(hows)), Policies: 1 << r.IntN(4), Hint: r.IntN(2) == 0, Gate: r.IntN(4) > 0,
		Ignore: r.IntN(2) == 0, Labels: []int{0, 10, run.HeavyEntries / 2, 2 * run.HeavyEntries}[r.IntN(4)], Moves: r.IntN(4) > 0,
		Tenants: []int{1, 100}[r.IntN(2)],
	}
}

// alike changes one thing.
func (h holding) alike(r *rand.Rand) holding {
	other := randomHolding(r)
	i := r.IntN(reflect.TypeFor[holding]().NumField())
	reflect.ValueOf(&h).Elem().Field(i).Set(reflect.ValueOf(other).Field(i))
	return h
}

// BenchmarkQueueLock searches for what makes Berth hold the queue's lock for longest, for one
// event while 5,000 pods wait that policies turned down. It is processor time, or the
// clock's where that says less, so that other load doesn't count.
func BenchmarkQueueLock(b *testing.B) {
	hosttest.TouchHeap(b)
	own := hosttest.Pod("own")
	own.Labels = manyLabels(118_000)
	const tries = 40
	for b.Loop() {
		r := rand.New(rand.NewPCG(1, 2))
		var worst time.Duration
		var at holding
		for i := range tries {
			h := randomHolding(r)
			if i > tries/3 {
				h = at.alike(r)
			}
			took := h.lock(b, own, 10)
			if t := took[len(took)*9/10]; t > worst {
				worst, at = t, h
				b.Logf("%.1f ms: %+v", t.Seconds()*1000, h)
			}
		}
		took := at.lock(b, own, 200)
		for name, i := range map[string]int{"p50-ms": len(took) / 2, "p99-ms": len(took) * 99 / 100, "max-ms": len(took) - 1} {
			b.ReportMetric(took[i].Seconds()*1000, name)
		}
	}
}

func manyLabels(n int) map[string]string {
	labels := make(map[string]string, n)
	for i := range n {
		labels[fmt.Sprintf("l%05x", i)] = ""
	}
	return labels
}

// lock is for how long the queue is locked for each of some events, in order of size.
func (h holding) lock(b *testing.B, own *v1.Pod, events int) []time.Duration {
	fields := "config: {how: '" + hows[h.How] + "'}\n"
	if h.Ignore {
		fields += "failurePolicy: Ignore\n"
	}
	x := newCluster(b, settings{wasm: queueingGuest, fields: fields, policies: h.Policies})
	defer x.close()
	queue := &sync.Mutex{}
	x.host.world.Handle = lockingHandle{queue: queue}
	entries := make([]*run.Entry, len(x.versions))
	for i, v := range x.versions {
		v.Points = [64]bool{abi.Filter: true, abi.QueueingHint: h.Hint, abi.PreEnqueue: h.Gate}
		v.Desc.Events = nil
		v.Reads["node.pods"] = true
		entries[i] = runtest.Entry(v)
	}
	x.host.gate.release()
	x.host.cycles.Active.Store(run.NewActiveSet(2, entries))
	labels := manyLabels(h.Labels)
	pods := make([]*v1.Pod, 5000)
	turnDown := func(pod *v1.Pod) {
		for _, e := range entries {
			x.host.desk.Rejections.Add(pod, e)
		}
	}
	for i := range pods {
		pods[i] = hosttest.ClusterPod("x", fmt.Sprint("p-", i))
		pods[i].Namespace, pods[i].Labels = fmt.Sprint("tenant-", i%h.Tenants), labels
		turnDown(pods[i])
	}
	hint := x.plugin.hint(eventTable[slices.IndexFunc(eventTable, func(r eventRow) bool { return r.name == "assigned_pod/label" })])
	took, before := make([]time.Duration, events), own
	for i := range took {
		after := new(*before)
		for i%5 == 0 && x.host.desk.PutOff(pods[0]) != nil { // some events find the queue at rest
			time.Sleep(20 * time.Millisecond)
		}
		if h.Moves {
			for _, pod := range pods {
				x.plugin.host.desk.BeginAttempt(pod)
				turnDown(pod)
			}
		}
		queue.Lock()
		runtime.LockOSThread()
		begun, began := threadTime(b), time.Now()
		for _, pod := range pods {
			said, err := hint(x.host.world.Logger, pod, before, after)
			if err != nil {
				b.Fatal(err)
			}
			if said == fwk.Queue || h.Moves {
				x.plugin.PreEnqueue(b.Context(), pod)
			}
		}
		took[i] = min(threadTime(b)-begun, time.Since(began))
		runtime.UnlockOSThread()
		queue.Unlock()
		before = after
	}
	slices.Sort(took)
	return took
}

// lockingHandle is a framework's handle that waits for the queue's lock, as Activate
// does.
type lockingHandle struct {
	fwk.Handle
	queue *sync.Mutex
}

func (h lockingHandle) Activate(klog.Logger, map[string]*v1.Pod) {
	h.queue.Lock()
	defer h.queue.Unlock()
}

// threadTime is the processor time that the thread has had. Other load doesn't count,
// but on a virtual machine it may have jumps.
func threadTime(b *testing.B) time.Duration {
	var t unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_THREAD_CPUTIME_ID, &t); err != nil {
		b.Fatal(err)
	}
	return time.Duration(t.Nano())
}
