// SPDX-License-Identifier: Apache-2.0

package metrics

import (
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	fwk "k8s.io/kube-scheduler/framework"

	"github.com/berth-scheduler/berth/abi"
)

// Account is what a version's calls have counted since the last scrape. The series of one call lie in
// a dozen places, which leave the processor's cache between two pods. [measured: policies_10_vs_1]
// It is safe for concurrent use.
type Account struct {
	Policy string

	mu              sync.Mutex
	listed          bool // in unsettled
	encoded, copied uint64
	points          [64]*entry
}

// entry is an account's part for one extension point.
type entry struct {
	fuel, hits, misses uint64
	verdicts           [abi.Pending + 1]uint64
	calls              int
	seconds            [64]float32 // of the calls
}

// unsettled are the accounts that have counted something, as keys.
var unsettled sync.Map

func (a *Account) lock() {
	if a.mu.Lock(); !a.listed {
		a.listed = true
		unsettled.Store(a, nil)
	}
}

func (a *Account) lockAt(p abi.Point) *entry {
	if a.lock(); a.points[p] == nil {
		a.points[p] = &entry{}
	}
	return a.points[p]
}

// Viewed counts views that changed, and bytes of views that were copied into an instance.
func (a *Account) Viewed(encoded, copied int) {
	a.lock()
	defer a.mu.Unlock()
	a.encoded, a.copied = a.encoded+uint64(encoded), a.copied+uint64(copied)
}

// Called counts a call.
func (a *Account) Called(p abi.Point, took time.Duration, fuel uint64) {
	e := a.lockAt(p)
	defer a.mu.Unlock()
	e.fuel += fuel
	e.seconds[e.calls] = float32(took.Seconds())
	if e.calls++; e.calls == len(e.seconds) {
		e.settle(a.Policy, p)
	}
}

// Answered counts the verdicts of a call, by code. missed says that the answer cache should have had them.
func (a *Account) Answered(p abi.Point, verdicts *[abi.Pending + 1]uint64, missed bool) {
	e := a.lockAt(p)
	defer a.mu.Unlock()
	for code, n := range verdicts {
		if e.verdicts[code] += n; missed {
			e.misses += n
		}
	}
}

// LookedUp counts nodes that were known without a call.
func (a *Account) LookedUp(p abi.Point, nodes uint64) {
	a.lockAt(p).hits += nodes
	a.mu.Unlock()
}

// settle moves an entry into the series.
func (e *entry) settle(policy string, p abi.Point) {
	point := ExtensionPoint(p)
	Calls.WithLabelValues(policy, point).Add(float64(e.calls))
	Fuel.WithLabelValues(policy, point).Add(float64(e.fuel))
	histogram := CallSeconds.WithLabelValues(policy, point)
	for _, seconds := range e.seconds[:e.calls] {
		histogram.Observe(float64(seconds))
	}
	for code, n := range e.verdicts {
		if n > 0 {
			Verdicts.WithLabelValues(policy, point, fwk.Code(code).String()).Add(float64(n))
		}
	}
	if e.hits > 0 {
		CacheHits.WithLabelValues(policy, point).Add(float64(e.hits))
	}
	if e.misses > 0 {
		MemoMisses.WithLabelValues(policy, point).Add(float64(e.misses))
	}
	*e = entry{}
}

// Settle brings the series up to date. It is the last thing to do with an account.
func (a *Account) Settle() {
	a.mu.Lock()
	defer a.mu.Unlock()
	if !a.listed {
		return
	}
	ViewsEncoded.WithLabelValues(a.Policy).Add(float64(a.encoded))
	ViewBytes.WithLabelValues(a.Policy).Add(float64(a.copied))
	for p, e := range a.points {
		if e != nil && *e != (entry{}) {
			e.settle(a.Policy, abi.Point(p))
		}
	}
	a.listed, a.encoded, a.copied = false, 0, 0
	unsettled.Delete(a)
}

// SettleAll settles all accounts, as a scrape does.
func SettleAll() {
	for a := range unsettled.Range {
		a.(*Account).Settle()
	}
}

// accounted is a metric that is counted in accounts.
type accounted struct{ vector }

// Collect implements prometheus.Collector.
func (m accounted) Collect(ch chan<- prometheus.Metric) {
	SettleAll()
	m.vector.Collect(ch)
}
