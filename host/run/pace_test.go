// SPDX-License-Identifier: Apache-2.0

package run

import (
	"context"
	"fmt"
	"runtime"
	"slices"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/framework"

	"github.com/berth-scheduler/berth/host/hosttest"
)

// looked is how many nodes a cycle of the benchmarks asks for at Filter and again
// at Score: of 5,000 nodes the scheduler stops when so many have passed.
const looked = 500

// perPod is how fast the clock goes: what is kept for a time must not pile up.
const perPod = 5 * time.Millisecond

// bench is a cluster in which all nodes pass, so that a cycle asks for exactly
// looked nodes at both points.
type bench struct {
	*cluster
	pod      *v1.Pod
	feasible []fwk.NodeInfo
	scores   fwk.NodeScoreList
	cycles   int
}

func newBench(b *testing.B, s settings) *bench {
	if s.wasm == nil {
		s.wasm = purePools
	}
	s.fit = true
	x := &bench{cluster: newCluster(b, s), pod: hosttest.ClusterPod("bench", "bench")}
	x.scores = make(fwk.NodeScoreList, looked)
	x.host.world.Clock = func() time.Time { return hosttest.Now.Add(time.Duration(x.cycles) * perPod) }
	for range len(x.nodes)/looked + 1 { // the first round makes the views
		x.cycle(b)
	}
	grow()
	return x
}

// grow has the heap as large as it gets between two collections: a scheduler that has run for
// a while doesn't touch pages for the first time, which takes longer than a policy.
func grow() {
	var m runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&m)
	var garbage [][]byte
	for range m.HeapAlloc >> 16 {
		garbage = append(garbage, slices.Repeat([]byte{1}, 1<<16))
	}
	runtime.KeepAlive(garbage)
	runtime.GC()
}

// cycle is one pod's: every point of the serial cycle that the policies have.
func (x *bench) cycle(b *testing.B) {
	ctx, state := context.Background(), framework.NewCycleState()
	if _, s := x.plugin.PreFilter(ctx, state, x.pod, x.nodes); !s.IsSuccess() {
		b.Fatal(s)
	}
	x.feasible = x.feasible[:0]
	for i := range looked {
		ni := x.nodes[(x.start+i)%len(x.nodes)]
		if s := x.plugin.Filter(ctx, state, x.pod, ni); s != nil {
			b.Fatal(s)
		}
		x.feasible = append(x.feasible, ni)
	}
	x.start += looked
	if s := x.plugin.PreScore(ctx, state, x.pod, x.feasible); !s.IsSuccess() {
		b.Fatal(s)
	}
	for i, ni := range x.feasible {
		token, s := x.plugin.Score(ctx, state, x.pod, ni)
		if s != nil {
			b.Fatal(s)
		}
		x.scores[i] = fwk.NodeScore{Score: token}
	}
	if s := x.plugin.NormalizeScore(ctx, state, x.pod, x.scores); s != nil {
		b.Fatal(s)
	}
	x.cycles++
}

// change puts a pod on a node that the next cycle looks at, or takes it away.
func (x *bench) change(b *testing.B) {
	ni := x.nodes[(x.start+looked/2)%len(x.nodes)]
	if pods := ni.GetPods(); len(pods) > 2 {
		if err := ni.RemovePod(x.host.world.Logger, pods[len(pods)-1].GetPod()); err != nil {
			b.Fatal(err)
		}
		return
	}
	hosttest.AddPod(b, ni, "new", "1")
}

// BenchmarkCycle is the time of host and guest in a cycle that asks for 500 nodes
// at Filter and at Score, one of which has changed since the last cycle.
func BenchmarkCycle(b *testing.B) {
	for _, c := range []settings{
		{nodes: 5000, memo: 8}, {nodes: 15000, memo: 8}, {nodes: 5000}, {nodes: 5000, memo: 8, policies: 10},
	} {
		name := fmt.Sprintf("%d/memo", c.nodes)
		if c.memo == 0 {
			name = fmt.Sprintf("%d/none", c.nodes)
		}
		if c.policies > 0 {
			name += fmt.Sprint("/", c.policies)
		}
		b.Run(name, func(b *testing.B) {
			x := newBench(b, c)
			b.ReportAllocs()
			var times []time.Duration
			for b.Loop() {
				x.change(b)
				begin := time.Now()
				x.cycle(b)
				times = append(times, time.Since(begin))
			}
			slices.Sort(times)
			b.ReportMetric(float64(times[len(times)/2].Nanoseconds())/1000, "µs/cycle")
			b.ReportMetric(float64(times[len(times)/10].Nanoseconds())/1000, "p10-µs") // on a busy machine the better guess
		})
	}
}

// BenchmarkLookup is one node that is known: at Filter, and at Score.
func BenchmarkLookup(b *testing.B) {
	x := newBench(b, settings{nodes: 5000, memo: 8})
	ctx, state := context.Background(), framework.NewCycleState()
	if _, s := x.plugin.PreFilter(ctx, state, x.pod, x.nodes); !s.IsSuccess() {
		b.Fatal(s)
	}
	if s := x.plugin.PreScore(ctx, state, x.pod, x.nodes); !s.IsSuccess() {
		b.Fatal(s)
	}
	b.Run("filter", func(b *testing.B) {
		b.ReportAllocs()
		i := 0
		for b.Loop() {
			if s := x.plugin.Filter(ctx, state, x.pod, x.nodes[i%len(x.nodes)]); s != nil {
				b.Fatal(s)
			}
			i++
		}
	})
	b.Run("score", func(b *testing.B) {
		b.ReportAllocs()
		i := 0
		for b.Loop() {
			if _, s := x.plugin.Score(ctx, state, x.pod, x.nodes[i%len(x.nodes)]); s != nil {
				b.Fatal(s)
			}
			i++
		}
	})
}

// BenchmarkMemory is what each of ten policies takes that has answered for all of 5,000 nodes
// and 70 kinds of pods: the host's heap, and the guest's memory.
func BenchmarkMemory(b *testing.B) {
	for b.Loop() {
		heap := func() float64 {
			return float64(hosttest.LiveHeap())
		}
		const policies = 10
		one := newCluster(b, settings{nodes: 5000, wasm: purePools, memo: 8})
		fill(b, one, 70)
		before := heap()
		x := newCluster(b, settings{nodes: 0, wasm: purePools, memo: 8, policies: policies})
		x.nodes = one.nodes
		fill(b, x, 70)
		host := (heap() - before) / policies
		var guests float64
		for _, v := range x.versions {
			guests += float64(v.own.inst.MemoryBytes()) / policies
		}
		b.ReportMetric((host+guests)/(1<<20), "MiB/policy")
		b.ReportMetric(host/(1<<20), "host-MiB")
		b.ReportMetric(guests/(1<<20), "guest-MiB")
		b.ReportMetric(float64(x.versions[0].memo.kept.bytes)/(1<<20), "memo-MiB")
		runtime.KeepAlive(x)
		runtime.KeepAlive(one)
	}
}

// fill asks for all nodes for so many kinds of pods.
func fill(tb testing.TB, x *cluster, kinds int) {
	now := hosttest.Now
	x.host.world.Clock = func() time.Time { return now }
	for i := range kinds {
		now = now.Add(scoreSetLife) // a batch is long over
		if _, err := x.schedule(hosttest.ClusterPod(fmt.Sprint("kind-", i), "p"), len(x.nodes), 1); err != nil {
			tb.Fatal(err)
		}
	}
}
