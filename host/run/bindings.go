// SPDX-License-Identifier: Apache-2.0

package run

import (
	"slices"
	"sync/atomic"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/berth-scheduler/berth/host/locked"
	"github.com/berth-scheduler/berth/host/pace"
)

// bindingLine is where pods past Permit wait for a version's instance. A thousand may be allowed or rejected at once,
// and the scheduler itself would be the last in line. Namespaces get equal time.
//
// An attempt has thousands of calls, and one of these could come between any two. So the line rests for as long as
// it has kept attempts waiting. That time counts as a slow attempt of the pod that was served: see world.Delays.
type bindingLine struct {
	attempts atomic.Int32              // that wait for the instance
	wanted   atomic.Pointer[time.Time] // since when any do
	turns    locked.Value[bindingTurns]

	// The instance's lock guards which of the line's pods has it, and since when.
	served *v1.Pod
	since  time.Time
}

type bindingTurns struct {
	taken bool
	order pace.TimedLine[*waiter] // a victim is in it twice
	owed  time.Duration           // to attempts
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

// PassPermit says that only the pod's own goroutine asks its policies from now on.
func (c *Cycle) PassPermit() {
	for _, cp := range c.Policies {
		cp.binding.Store(true)
	}
}

// lock waits for the version's instance. Pods that are being bound wait for each other first.
func (cp *CyclePolicy) lock(pod *v1.Pod) *session {
	l := &cp.bindings
	if cp.binding.Load() {
		l.take(&cp.place)
		s := cp.Version.lock()
		l.served, l.since = pod, time.Now()
		return s
	}
	if s := cp.tryLock(); s != nil {
		return s
	}
	if l.attempts.Add(1) == 1 {
		l.wanted.Store(new(time.Now()))
	}
	defer l.attempts.Add(-1)
	return cp.Version.lock()
}

func (s *session) unlock() {
	if l := &s.bindings; l.served != nil {
		took, delay := time.Since(l.since), time.Duration(0)
		if wanted := l.wanted.Load(); wanted != nil && l.attempts.Load() > 0 {
			delay = min(took, time.Since(*wanted))
		}
		if delay >= shortestRest {
			s.World.Delays.Add(l.served, delay)
		}
		l.served = nil
		defer l.give(took, delay)
	}
	s.mu.Unlock()
}

// take waits for the turn of a pod.
func (l *bindingLine) take(p *place) {
	t, called := l.turns.Lock(), make(chan struct{})
	p.last = &waiter{called}
	if t.order.Put(p.party, p.last); !t.taken {
		t.callNext()
	}
	l.turns.Unlock()
	<-called
	var rest time.Duration
	if t = l.turns.Lock(); t.owed >= shortestRest {
		rest, t.owed = t.owed, 0
	}
	l.turns.Unlock()
	time.Sleep(rest)
}

// give ends a turn that has kept attempts waiting for some of its time.
func (l *bindingLine) give(took, delay time.Duration) {
	t := l.turns.Lock()
	defer l.turns.Unlock()
	t.order.Took(took)
	t.owed += delay
	t.callNext()
}

func (t *bindingTurns) callNext() {
	var w *waiter
	for w, t.taken = t.order.Take(); t.taken; w, t.taken = t.order.Take() {
		if w.called != nil {
			close(w.called)
			w.called = nil
			return
		}
	}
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
