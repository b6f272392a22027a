// SPDX-License-Identifier: Apache-2.0

package run

import (
	"sync/atomic"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/berth-scheduler/berth/host/locked"
	"github.com/berth-scheduler/berth/host/pace"
	"github.com/berth-scheduler/berth/host/world"
)

// bindingLine is where pods past Permit wait for a version's instance. A thousand may be allowed or rejected at once,
// and the scheduler itself would be the last in line. Namespaces get equal time.
//
// So do the line and the attempts, however long the calls of each are. If the line has waited for the instance, its
// pods hand it on for as long. If it has kept attempts waiting beyond that, it rests: see world.Delays.
type bindingLine struct {
	attempts atomic.Int32              // that wait for the instance
	wanted   atomic.Pointer[time.Time] // since when any do
	turns    locked.Value[bindingTurns]

	// The instance's lock guards what follows.
	served *v1.Pod // of the line, if one has the instance
	since  time.Time
	credit time.Duration // that is left of the line's wait
}

type bindingTurns struct {
	taken bool
	order pace.TimedLine[*waiter] // a victim is in it twice
	owed  time.Duration           // to attempts, and too little for a rest
	rests bool                    // before the next call
}

// waiter is a call in that line.
type waiter struct {
	called chan bool // says whether the instance comes with the turn; nil after that
}

// place is where a pod lines up. The line's lock guards it.
type place struct {
	party string
	last  *waiter
}

// PassPermit says that only the pod's own goroutine asks its policies from now on.
func (c *Cycle) PassPermit() {
	for _, cp := range c.Policies {
		cp.binding.Store(c.Pod)
	}
}

// PastPermit says whether PassPermit was called.
func (cs *CycleState) PastPermit() bool { return cs != nil && cs.Policies[0].binding.Load() != nil }

// lock waits for the version's instance. Pods that are being bound wait for each other first.
func (cp *CyclePolicy) lock() *session {
	l := &cp.bindings
	if pod := cp.binding.Load(); pod != nil {
		if handed := l.take(&cp.place, &cp.World.Delays); !handed {
			begun := time.Now()
			cp.Version.lock()
			l.since = time.Now()
			l.credit = l.since.Sub(begun)
		}
		l.served = pod
		return &cp.own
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
	if s.bindings.served == nil || !s.endTurn() {
		s.mu.Unlock()
	}
}

// endTurn settles the accounts of a pod of the line, and says whether the next one has got the instance.
func (s *session) endTurn() (handed bool) {
	l, now := &s.bindings, time.Now()
	took, owed := now.Sub(l.since), time.Duration(0)
	paid := min(took, l.credit)
	if wanted := l.wanted.Load(); wanted != nil && l.attempts.Load() > 0 {
		delay := max(min(took, now.Sub(*wanted)), 0)
		owed = min(delay, took-paid)
		s.World.Delays.Add(l.served, delay, owed)
	}
	s.countOff(took)
	l.served, l.since, l.credit = nil, now, l.credit-paid

	t := l.turns.Lock()
	defer l.turns.Unlock()
	t.order.Took(took)
	if t.owed += owed; t.owed >= world.ShortestDelay {
		t.owed, t.rests = 0, true
	}
	return t.callNext(l.credit > 0)
}

// take waits for the turn of a pod, and says whether it has got the instance with it.
func (l *bindingLine) take(p *place, delays *world.Delays) (handed bool) {
	t, called := l.turns.Lock(), make(chan bool, 1)
	p.last = &waiter{called}
	if t.order.Put(p.party, p.last); !t.taken {
		t.callNext(false)
	}
	l.turns.Unlock()
	if <-called {
		return true
	}
	t = l.turns.Lock()
	rests := t.rests
	t.rests = false
	if l.turns.Unlock(); rests {
		delays.Rest()
	}
	return false
}

// callNext says whether somebody has got the instance.
func (t *bindingTurns) callNext(handOn bool) (handed bool) {
	var w *waiter
	for w, t.taken = t.order.Take(); t.taken; w, t.taken = t.order.Take() {
		if w.called != nil {
			w.called <- handOn
			w.called = nil
			return handOn
		}
	}
	return false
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
	r.mu.Lock()
	defer r.mu.Unlock()
	for c := range r.of[victim] {
		if !c.Reserved.Load() {
			continue
		}
		for _, cp := range c.Policies {
			if cp.Version != nil {
				cp.bindings.move(&cp.place, preemptor+" preempts")
			}
		}
	}
}
