// SPDX-License-Identifier: Apache-2.0

package evictor

import (
	"context"
	"sync"

	"github.com/berth-scheduler/berth/host/pace"
)

// calls is how many victims in one namespace are evicted at once for the pods of one namespace. With one line for
// all, everybody would wait behind a tenant that preempts thousands of its own pods, or is a victim with thousands.
const calls = 16

// crew is what the preemptions of a namespace share while they evict.
type crew struct {
	ctx      context.Context // of their requests
	lines    sync.Map        // slots, by the victims' namespace
	all      chan struct{}   // slots for all lines, so that a request is sent soon after its checks
	clearing chan struct{}   // one slot, or each would clear the same nominations
	users    int
}

// enter returns the crew of a namespace, which is kept until leave is called.
func (e *Evictor) enter(namespace string) (_ *crew, leave func()) {
	e.mu.Lock()
	defer e.mu.Unlock()
	l := e.crews[namespace]
	if l == nil {
		l = &crew{ctx: pace.InLane(e.ctx, namespace+" evicts"), all: make(chan struct{}, 2*calls), clearing: make(chan struct{}, 1)}
		e.crews[namespace] = l
	}
	l.users++
	return l, func() {
		e.mu.Lock()
		defer e.mu.Unlock()
		if l.users--; l.users == 0 {
			delete(e.crews, namespace)
		}
	}
}

func (c *crew) line(namespace string) chan struct{} {
	slots, _ := c.lines.LoadOrStore(namespace, make(chan struct{}, calls))
	return slots.(chan struct{})
}

// batch is the victims of a preemption in one namespace. They may be a gang, so all are in time if the first is.
type batch struct {
	crew          *crew
	line, dropped chan struct{}
	inTime        func() bool
	allowed       func(Victim) bool
}

// batch is dropped if it has no slot in its line when a choice ends.
func (c *crew) batch(choice context.Context, namespace string, allowed func(Victim) bool) *batch {
	b := &batch{crew: c, line: c.line(namespace), dropped: make(chan struct{}), allowed: allowed}
	b.inTime = sync.OnceValue(context.AfterFunc(choice, func() { close(b.dropped) }))
	return b
}

// inTurn removes a victim when it has its slots, if that is still allowed.
func (b *batch) inTurn(v Victim, remove func(context.Context) outcome) outcome {
	select {
	case b.line <- struct{}{}:
		defer func() { <-b.line }()
	case <-b.dropped:
	}
	if !b.inTime() {
		return outcome{how: dropped}
	}
	b.crew.all <- struct{}{}
	defer func() { <-b.crew.all }()
	if b.crew.ctx.Err() != nil || !b.allowed(v) {
		return outcome{how: dropped}
	}
	return remove(b.crew.ctx)
}
