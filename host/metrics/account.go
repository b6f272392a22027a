// SPDX-License-Identifier: Apache-2.0

package metrics

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	fwk "k8s.io/kube-scheduler/framework"

	"github.com/berth-scheduler/berth/abi"
)

// Account is what a policy's calls have counted since the last scrape. The series of one call lie in
// a dozen places, which leave the processor's cache between two pods. [measured: policies_10_vs_1]
// It is safe for concurrent use.
type Account struct {
	// Encoded and Copied are for ViewsEncoded and ViewBytes.
	Encoded, Copied atomic.Uint64

	policy string
	mu     sync.Mutex
	gone   bool // what still comes isn't shown
	points [64]*entry
}

// entry is an account's part for one extension point.
type entry struct {
	fuel, hits, misses uint64
	verdicts           [abi.Pending + 1]uint64
	calls              int
	seconds            [64]float32 // of the calls
}

// accounts are by the policy's name.
var accounts sync.Map

// AccountOf is the account of all versions of a policy, until Forget.
func AccountOf(policy string) *Account {
	a, _ := accounts.LoadOrStore(policy, &Account{policy: policy})
	return a.(*Account)
}

func (a *Account) lock(p abi.Point) *entry {
	a.mu.Lock()
	if a.points[p] == nil {
		a.points[p] = &entry{}
	}
	return a.points[p]
}

// Called counts a call.
func (a *Account) Called(p abi.Point, took time.Duration, fuel uint64) {
	e := a.lock(p)
	defer a.mu.Unlock()
	e.fuel += fuel
	e.seconds[e.calls] = float32(took.Seconds())
	if e.calls++; e.calls == len(e.seconds) {
		e.settle(a, p)
	}
}

// Answered counts the verdicts of a call, by code. missed says that the answer cache should have had them.
func (a *Account) Answered(p abi.Point, verdicts *[abi.Pending + 1]uint64, missed bool) {
	e := a.lock(p)
	defer a.mu.Unlock()
	for code, n := range verdicts {
		if e.verdicts[code] += n; missed {
			e.misses += n
		}
	}
}

// LookedUp counts nodes that were known without a call.
func (a *Account) LookedUp(p abi.Point, nodes uint64) {
	a.lock(p).hits += nodes
	a.mu.Unlock()
}

// settle moves an entry into the series.
func (e *entry) settle(a *Account, p abi.Point) {
	if point := ExtensionPoint(p); !a.gone {
		Calls.WithLabelValues(a.policy, point).Add(float64(e.calls))
		Fuel.WithLabelValues(a.policy, point).Add(float64(e.fuel))
		histogram := CallSeconds.WithLabelValues(a.policy, point)
		for _, seconds := range e.seconds[:e.calls] {
			histogram.Observe(float64(seconds))
		}
		for code, n := range e.verdicts {
			if n > 0 {
				Verdicts.WithLabelValues(a.policy, point, fwk.Code(code).String()).Add(float64(n))
			}
		}
		if e.hits > 0 {
			CacheHits.WithLabelValues(a.policy, point).Add(float64(e.hits))
		}
		if e.misses > 0 {
			MemoMisses.WithLabelValues(a.policy, point).Add(float64(e.misses))
		}
	}
	*e = entry{}
}

// Settle brings the series up to date. A scrape does it by itself.
func (a *Account) Settle() {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.gone {
		return
	}
	ViewsEncoded.WithLabelValues(a.policy).Add(float64(a.Encoded.Swap(0)))
	ViewBytes.WithLabelValues(a.policy).Add(float64(a.Copied.Swap(0)))
	for p, e := range a.points {
		if e != nil && *e != (entry{}) {
			e.settle(a, abi.Point(p))
		}
	}
}

func closeAccount(policy string) {
	if found, ok := accounts.LoadAndDelete(policy); ok {
		a := found.(*Account)
		a.mu.Lock()
		defer a.mu.Unlock()
		a.gone = true
	}
}

// accounted is a metric that is counted in accounts.
type accounted struct{ vector }

// Collect implements prometheus.Collector.
func (m accounted) Collect(ch chan<- prometheus.Metric) {
	for _, a := range accounts.Range {
		a.(*Account).Settle()
	}
	m.vector.Collect(ch)
}
