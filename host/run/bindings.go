// SPDX-License-Identifier: Apache-2.0

package run

import (
	"slices"
	"sync/atomic"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/berth-scheduler/berth/host/locked"
	"github.com/berth-scheduler/berth/host/pace"
)

// bindingLine is where pods past Permit wait for a version's instance. A thousand may be allowed or rejected at once,
// and the scheduler itself would be the last in line. Namespaces take turns.
//
// An attempt has thousands of calls, and one of these could come between any two. So the line rests for as long as
// it has kept attempts waiting.
type bindingLine struct {
	attempts atomic.Int32 // that wait for the instance
	turns    locked.Value[bindingTurns]
	served   time.Time // since when a pod of the line has the instance, whose lock guards this
}

type bindingTurns struct {
	taken bool
	order pace.Line[*waiter] // a victim is in it twice
	owed  time.Duration      // to attempts
}

// waiter is a call in that line.
type waiter struct {
	called chan struct{} // nil after that
}

// place is where a pod lines up. The line's lock guards it.
type place struct {
	party string
	last  *waiter
}

// shortestRest is what is worth a timer.
const shortestRest = time.Millisecond

// take waits for the turn of a pod.
func (l *bindingLine) take(p *place) {
	t := l.turns.Lock()
	if t.taken {
		called := make(chan struct{})
		p.last = &waiter{called}
		t.order.Put(p.party, p.last)
		l.turns.Unlock()
		<-called
		t = l.turns.Lock()
	}
	t.taken = true
	var rest time.Duration
	if t.owed >= shortestRest {
		rest, t.owed = t.owed, 0
	}
	l.turns.Unlock()
	time.Sleep(rest)
}

// leave says whether the instance has served a pod of the line until now, and how long attempts may have waited for that.
func (l *bindingLine) leave() (delay time.Duration, served bool) {
	if l.served.IsZero() {
		return 0, false
	}
	if l.attempts.Load() > 0 {
		delay = time.Since(l.served)
	}
	l.served = time.Time{}
	return delay, true
}

// give ends a turn that has kept attempts waiting for some time.
func (l *bindingLine) give(delay time.Duration) {
	t := l.turns.Lock()
	defer l.turns.Unlock()
	t.owed += delay
	for w, ok := t.order.Take(); ok; w, ok = t.order.Take() {
		if w.called != nil {
			close(w.called)
			w.called = nil
			return
		}
	}
	t.taken = false
}

// move has a pod take the turns of another party, also if it is in line already.
func (l *bindingLine) move(p *place, party string) {
	t := l.turns.Lock()
	defer l.turns.Unlock()
	if p.party = party; p.last != nil && p.last.called != nil {
		t.order.Put(party, p.last)
	}
}

// Hurry gives a victim that isn't bound yet the turns of its preemptor's namespace. It keeps its node until its policies have been called.
func (r *runningCycles) Hurry(victim types.UID, preemptor string) {
	all := r.all()
	i := slices.IndexFunc(all, func(c *Cycle) bool { return c.Pod.UID == victim && c.Reserved.Load() })
	if i < 0 {
		return
	}
	for _, cp := range all[i].Policies {
		if cp.Version != nil {
			cp.bindings.move(&cp.place, preemptor+" preempts")
		}
	}
}
