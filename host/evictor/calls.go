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

// Lane is that of the requests that make room for the pods of a namespace.
func Lane(namespace string) string { return namespace + " evicts" }

// enter returns the crew of a namespace, which is kept until leave is called.
func (e *Evictor) enter(namespace string) (_ *crew, leave func()) {
	e.mu.Lock()
	defer e.mu.Unlock()
	l := e.crews[namespace]
	if l == nil {
		l = &crew{
			namespace: namespace, ctx: pace.InLane(e.ctx, Lane(namespace)),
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

// batch is the victims of a preemption in one namespace. They may be a gang, so once the first has a slot, all get one.
type batch struct {
	ctx     context.Context // of their requests
	slots   chan struct{}
	begin   func() bool
	dropped chan struct{}
}

// batch is dropped if it hasn't begun when a choice ends, or if its budgets have shrunk meanwhile.
func (c *crew) batch(choice context.Context, p *Preemption, namespace string) *batch {
	b := &batch{ctx: c.ctx, slots: c.others, dropped: make(chan struct{})}
	if namespace == c.namespace {
		b.slots = c.own
	}
	inTime := context.AfterFunc(choice, func() { close(b.dropped) })
	b.begin = sync.OnceValue(func() bool { return inTime() && stillAllowed(p, namespace) })
	return b
}

// inTurn removes a victim when a slot is free.
func (b *batch) inTurn(remove func(context.Context) outcome) outcome {
	select {
	case b.slots <- struct{}{}:
		defer func() { <-b.slots }()
		if b.begin() && b.ctx.Err() == nil {
			return remove(b.ctx)
		}
	case <-b.dropped:
	}
	return dropped
}
