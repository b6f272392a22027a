// SPDX-License-Identifier: Apache-2.0

package world

import (
	"maps"
	"math"
	"math/bits"
	"slices"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/fuel"
)

// sum is what the pods of one value come to.
type sum struct {
	pods               int64
	offered, unoffered totals // see tally.offered

	// The part of them that is only simulated.
	simulatedPods int64
	simulated     totals
}

// maxUnoffered is how many resources a sum shows that nothing is known to offer, such as those of extenders. With more
// it shows none of them. Else a tenant could make up names until a sum is too expensive to read, also that of another team.
const maxUnoffered = 4

// totals are by resource. None is zero.
type totals struct {
	of   map[string]total
	peak int // of its length: a map never shrinks, and going through it takes as long as ever
}

func (t *totals) set(resource string, n total) {
	if t.of == nil {
		t.of = map[string]total{}
	}
	if t.of[resource] = n; n == (total{}) {
		delete(t.of, resource)
	}
	if t.peak = max(t.peak, len(t.of)); len(t.of) < t.peak/4 {
		t.of, t.peak = maps.Collect(maps.All(t.of)), len(t.of)
	}
}

// total is a sum of requests, of which any two may be as large as an int64 can be.
type total struct {
	high int64
	low  uint64
}

func (t total) add(n int64) total {
	low, carry := bits.Add64(t.low, uint64(n), 0)
	return total{t.high + n>>63 + int64(carry), low}
}

func (t total) minus(u total) total {
	low, borrow := bits.Sub64(t.low, u.low, 0)
	return total{t.high - u.high - int64(borrow), low}
}

// value is the total, or the largest int64.
func (t total) value() int64 {
	if t.high > 0 || t.low > math.MaxInt64 {
		return math.MaxInt64
	}
	return int64(t.low)
}

// readAggregate answers the read aggregate. A value that no pod has is a sum of
// nothing.
func readAggregate(r *Reading) readAnswer {
	name, a := r.part(0), &r.World.Aggregates
	if !slices.Contains(r.Client.Desc.Aggregates, name) {
		return refused
	}
	if name == "namespace" && !r.enter(r.part(1)) || name != "namespace" && !r.enterAny() { // tenants can make a sum long
		return tooLarge
	}
	a.mu.RLock()
	defer a.mu.RUnlock()
	if !a.pods.synced() {
		return notReady
	}
	requests := map[string]any{}
	var pods int64
	if s := a.tally.sums[name][r.part(1)]; s != nil {
		unoffered := s.unoffered.of
		if len(unoffered) > maxUnoffered {
			unoffered = nil
		}
		if err := r.pay(1, fuel.Entries(len(s.offered.of)+len(unoffered))); err != nil {
			return r.broken(err)
		}
		var hidden map[string]total
		// A simulation ends without an event, so a pod that was gated for it would stay gated. Unreserve may be a part of it.
		if pods = s.pods; r.Scene == nil && r.Point != abi.Unreserve {
			pods, hidden = pods-s.simulatedPods, s.simulated.of
		}
		for _, shown := range []map[string]total{s.offered.of, unoffered} {
			for resource, n := range shown {
				if n = n.minus(hidden[resource]); n != (total{}) {
					requests[resource] = n.value()
				}
			}
		}
	}
	return readAnswer{tree: map[string]any{"pods": pods, "requests": requests}}
}
