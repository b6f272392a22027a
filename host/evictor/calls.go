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
	clearing    sync.Mutex      // or each would clear the same nominations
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
		l = &crew{namespace: namespace, ctx: pace.InLane(e.ctx, Lane(namespace)), own: make(chan struct{}, calls), others: make(chan struct{}, calls)}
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
