// SPDX-License-Identifier: Apache-2.0

package run

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/framework"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/guest"
	"github.com/berth-scheduler/berth/host/hosttest"
)

// stopwatch holds the time in µs of each point of the cycles that it played.
type stopwatch struct {
	*bench
	look  int
	times map[string][]float64
}

// newStopwatch looks at 500 nodes a cycle, at all of them where there are fewer.
func newStopwatch(b *testing.B, s settings) *stopwatch {
	return &stopwatch{newBench(b, s), min(looked, s.nodes), map[string][]float64{}}
}

// play is bench.cycle with a look at the clock between the points.
func (w *stopwatch) play(b *testing.B) {
	ctx, state := context.Background(), framework.NewCycleState()
	begin := time.Now()
	first := begin
	lap := func(point string) {
		now := time.Now()
		w.times[point] = append(w.times[point], float64(now.Sub(begin).Nanoseconds())/1000)
		begin = now
	}
	if _, s := w.plugin.PreFilter(ctx, state, w.pod, w.nodes); !s.IsSuccess() {
		b.Fatal(s)
	}
	lap("PreFilter")
	w.feasible = w.feasible[:0]
	for i := range w.look {
		ni := w.nodes[(w.start+i)%len(w.nodes)]
		if s := w.plugin.Filter(ctx, state, w.pod, ni); s != nil {
			b.Fatal(s)
		}
		w.feasible = append(w.feasible, ni)
	}
	w.start += w.look
	lap("Filter")
	if s := w.plugin.PreScore(ctx, state, w.pod, w.feasible); !s.IsSuccess() {
		b.Fatal(s)
	}
	lap("PreScore")
	for i, ni := range w.feasible {
		token, s := w.plugin.Score(ctx, state, w.pod, ni)
		if s != nil {
			b.Fatal(s)
		}
		w.scores[i] = fwk.NodeScore{Score: token}
	}
	lap("Score")
	if s := w.plugin.NormalizeScore(ctx, state, w.pod, w.scores[:w.look]); s != nil {
		b.Fatal(s)
	}
	lap("NormalizeScore")
	begin = first
	lap("cycle")
	w.cycles++
}

// changes puts pods on so many of the nodes that the next cycle looks at, or
// takes them away.
func (w *stopwatch) changes(b *testing.B, n int) {
	for i := range n {
		ni := w.nodes[(w.start+i*w.look/n)%len(w.nodes)]
		if pods := ni.GetPods(); len(pods) > 2 {
			if err := ni.RemovePod(w.host.world.Logger, pods[len(pods)-1].GetPod()); err != nil {
				b.Fatal(err)
			}
			continue
		}
		hosttest.AddPod(b, ni, "new", "1")
	}
}

// label gives each node more labels.
func (w *stopwatch) label(b *testing.B, n int) {
	for _, ni := range w.nodes {
		node := ni.Node().DeepCopy()
		for i := range n {
			node.Labels[fmt.Sprint("example.com/more-", i)] = fmt.Sprint("value-", i)
		}
		ni.SetNode(node)
	}
	for range len(w.nodes)/w.look + 1 {
		w.cycle(b)
	}
}

// measure plays cycles with so many changes before each, and reports the medians.
func (w *stopwatch) measure(b *testing.B, changes int) {
	w.times = map[string][]float64{}
	for b.Loop() {
		w.changes(b, changes)
		w.play(b)
	}
	for point, times := range w.times {
		slices.Sort(times)
		b.ReportMetric(times[len(times)/2], point+"-µs")
	}
}

// BenchmarkSync is what it takes to have a guest know of a node that has changed:
// the node's record is made anew and written into the guest.
func BenchmarkSync(b *testing.B) {
	const changed = 50
	w := newStopwatch(b, settings{nodes: 5000, memo: 8})
	v := w.versions[0]
	var times []float64
	before := v.views.records.copiedBytes
	for b.Loop() {
		w.changes(b, changed)
		begin := time.Now()
		for i := range changed {
			ni := w.nodes[(w.start+i*w.look/changed)%len(w.nodes)]
			slot, _ := w.host.world.Index.SlotOf(ni)
			if _, _, err := v.views.resident(v.own.inst, slot, ni, 0, true); err != nil {
				b.Fatal(err)
			}
		}
		times = append(times, float64(time.Since(begin).Nanoseconds())/changed)
		w.start += w.look
		if err := v.own.inst.Call(&guest.Call{Point: abi.Filter}, &guest.Result{}); err != nil { // which lets go of the views
			b.Fatal(err)
		}
	}
	slices.Sort(times)
	b.ReportMetric(times[len(times)/2], "ns/view")
	b.ReportMetric(float64(v.views.records.copiedBytes-before)/float64(changed*len(times)), "bytes/view")
}

// BenchmarkParts is the time of host and guest in a cycle with one change, by point.
func BenchmarkParts(b *testing.B) {
	for _, nodes := range []int{100, 1000, 5000, 15000} {
		b.Run(fmt.Sprint(nodes), func(b *testing.B) {
			newStopwatch(b, settings{nodes: nodes, memo: 8}).measure(b, 1)
		})
	}
}

// BenchmarkGrowth is BenchmarkParts for 5,000 nodes with one thing that differs.
func BenchmarkGrowth(b *testing.B) {
	b.Run("changes", func(b *testing.B) {
		w := newStopwatch(b, settings{nodes: 5000, memo: 8})
		for _, n := range []int{0, 1, 10, 100} {
			b.Run(fmt.Sprint(n), func(b *testing.B) { w.measure(b, n) })
		}
		w.label(b, 80)
		b.Run("100-of-100-labels", func(b *testing.B) { w.measure(b, 100) })
	})
	for _, n := range []int{2, 10} {
		b.Run(fmt.Sprint("policies/", n), func(b *testing.B) {
			newStopwatch(b, settings{nodes: 5000, memo: 8, policies: n}).measure(b, 1)
		})
	}
	b.Run("none/kept", func(b *testing.B) {
		newStopwatch(b, settings{nodes: 5000}).measure(b, 1)
	})
}
