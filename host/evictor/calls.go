// SPDX-License-Identifier: Apache-2.0

package evictor

import (
	"context"
	"sync"

	"github.com/berth-scheduler/berth/host/pace"
)

// calls is how many victims are evicted at once for the pods of one namespace. With one line for
// all, everybody would wait behind a tenant that preempts thousands of its own pods. Victims in other
// namespaces have as many in a second line: else the tenant could choose how long they seem to be safe.
const calls = 16

// crew is what the preemptions of a namespace share while they evict.
type crew struct {
	namespace   string
	ctx         context.Context // of their requests
	own, others chan struct{}   // slots
	clearing    chan struct{}   // one slot, or each would clear the same nominations
	users       int
}

// enter returns the crew of a namespace, which is kept until leave is called.
func (e *Evictor) enter(namespace string) (_ *crew, leave func()) {
	e.mu.Lock()
	defer e.mu.Unlock()
	l := e.crews[namespace]
	if l == nil {
		l = &crew{
			namespace: namespace, ctx: pace.InLane(e.ctx, namespace+" evicts"),
			own: make(chan struct{}, calls), others: make(chan struct{}, calls), clearing: make(chan struct{}, 1),
		}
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

// batch is the victims of a preemption in one line. Once the first has a slot, all get one: they may be
// a gang, and a part of them makes no room.
type batch struct {
	ctx     context.Context // of their requests
	slots   chan struct{}
	begin   func() bool
	dropped chan struct{}
}

// batch is dropped if it hasn't begun when a choice ends.
func (c *crew) batch(choice context.Context, slots chan struct{}) *batch {
	b := &batch{ctx: c.ctx, slots: slots, dropped: make(chan struct{})}
	b.begin = sync.OnceValue(context.AfterFunc(choice, func() { close(b.dropped) }))
	return b
}

// inTurn removes a victim when a slot is free, if it is still allowed then.
func (b *batch) inTurn(allowed func() bool, remove func(context.Context) outcome) outcome {
	select {
	case b.slots <- struct{}{}:
		defer func() { <-b.slots }()
		if b.begin() && b.ctx.Err() == nil && allowed() {
			return remove(b.ctx)
		}
	case <-b.dropped:
	}
	return outcome{how: dropped}
}
