// SPDX-License-Identifier: Apache-2.0

package run

import (
	"sync"
	"time"

	basemetrics "k8s.io/component-base/metrics"
	fwk "k8s.io/kube-scheduler/framework"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/guest"
	"github.com/berth-scheduler/berth/host/metrics"
)

// meters are a version's series of what calls count: finding one by its labels
// takes longer than filtering a node. It is safe for concurrent use.
type meters struct {
	name    string
	made    time.Time
	encoded basemetrics.CounterMetric
	bytes   basemetrics.CounterMetric
	memory  basemetrics.GaugeMetric // all versions of a policy add to it
	points  [64]pointMeters
}

// pointMeters are found when the point is first called: a series that is there
// is shown.
type pointMeters struct {
	once    sync.Once
	calls   basemetrics.CounterMetric
	fuel    basemetrics.CounterMetric
	seconds basemetrics.ObserverMetric
	known   lazyCounter
	unknown lazyCounter
	codes   [abi.Pending + 1]lazyCounter
}

type lazyCounter struct {
	once  sync.Once
	count basemetrics.CounterMetric
}

// add counts n, unless there is nothing to count. The series is found by find.
func (m *lazyCounter) add(n uint64, find func() basemetrics.CounterMetric) {
	if n == 0 {
		return
	}
	m.once.Do(func() { m.count = find() })
	m.count.Add(float64(n))
}

func newMeters(policy string) *meters {
	return &meters{
		name: policy, made: time.Now(), encoded: metrics.ViewsEncoded.WithLabelValues(policy), bytes: metrics.ViewBytes.WithLabelValues(policy),
		memory: metrics.GuestMemory.WithLabelValues(policy),
	}
}

func (m *meters) at(p abi.Point) *pointMeters {
	x := &m.points[p]
	x.once.Do(func() {
		point := metrics.ExtensionPoint(p)
		x.calls = metrics.Calls.WithLabelValues(m.name, point)
		x.fuel = metrics.Fuel.WithLabelValues(m.name, point)
		x.seconds = metrics.CallSeconds.WithLabelValues(m.name, point)
	})
	return x
}

// called counts a call.
func (m *meters) called(p abi.Point, took time.Duration, fuel uint64) {
	x := m.at(p)
	x.calls.Inc()
	x.seconds.Observe(took.Seconds())
	x.fuel.Add(float64(fuel))
}

// answered counts the verdicts of a call. memo says that there is one, which should
// have had them.
func (m *meters) answered(p abi.Point, list []guest.Verdict, memo bool) {
	var counts [abi.Pending + 1]uint64
	for i := range list {
		counts[list[i].Code]++
	}
	x := m.at(p)
	for code, n := range counts {
		x.codes[code].add(n, func() basemetrics.CounterMetric {
			return metrics.Verdicts.WithLabelValues(m.name, metrics.ExtensionPoint(p), fwk.Code(code).String())
		})
	}
	if memo && (p == abi.Filter || p == abi.Score) {
		x.unknown.add(uint64(len(list)), func() basemetrics.CounterMetric {
			return metrics.MemoMisses.WithLabelValues(m.name, metrics.ExtensionPoint(p))
		})
	}
}

// lookedUp counts nodes that were known without a call.
func (m *meters) lookedUp(p abi.Point, known uint64) {
	m.at(p).known.add(known, func() basemetrics.CounterMetric {
		return metrics.CacheHits.WithLabelValues(m.name, metrics.ExtensionPoint(p))
	})
}
