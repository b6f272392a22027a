// SPDX-License-Identifier: Apache-2.0

package pace

import (
	"sync"

	"k8s.io/client-go/util/flowcontrol"
)

// Rates bound how often something is done for each policy's sake, or for each
// namespace's: burst times at once, and perSecond in the long run. They outlive a
// policy's versions. They are safe for concurrent use.
type Rates struct {
	PerSecond float32
	Burst     int

	mu sync.Mutex
	by map[string]*rate
}

// maxRates is how many there may be before all begin anew: nobody tells of namespaces
// that are gone.
const maxRates = 10_000

type rate struct {
	tokens  flowcontrol.PassiveRateLimiter
	dropped int                            // since the last that was taken
	own     *Rates                         // of the namespaces that came too late
	parts   flowcontrol.PassiveRateLimiter // all of own
}

// OwnPart is the part of a policy's rate that each namespace has in addition, for when
// others have used up the policy's: a tenth. All namespaces together have as much as the policy.
const OwnPart = 10

// Take says whether it may be done once more, and how often it wasn't since it
// last was.
func (r *Rates) Take(policy string) (ok bool, dropped int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	x := r.by[policy]
	if x == nil {
		if r.by == nil || len(r.by) >= maxRates {
			r.by = map[string]*rate{}
		}
		x = &rate{tokens: flowcontrol.NewTokenBucketPassiveRateLimiter(r.PerSecond, r.Burst)}
		r.by[policy] = x
	}
	if !x.tokens.TryAccept() {
		x.dropped++
		return false, 0
	}
	dropped, x.dropped = x.dropped, 0
	return true, dropped
}

// TakeFor is Take for the sake of a pod of a namespace.
func (r *Rates) TakeFor(policy, namespace string) (ok bool, dropped int) {
	if ok, dropped = r.Take(policy); ok || namespace == "" {
		return ok, dropped
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	x := r.by[policy]
	if x == nil {
		return false, 0
	}
	if x.own == nil {
		x.own = &Rates{PerSecond: r.PerSecond / OwnPart, Burst: r.Burst / OwnPart}
		x.parts = flowcontrol.NewTokenBucketPassiveRateLimiter(r.PerSecond, r.Burst)
	}
	if ok, _ = x.own.Take(namespace); !ok || !x.parts.TryAccept() {
		return false, 0
	}
	x.dropped--
	return true, 0
}

// Forget drops a policy that is gone.
func (r *Rates) Forget(policy string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.by, policy)
}
