// SPDX-License-Identifier: Apache-2.0

package evictor

// calls is how many victims are evicted at once for the pods of one namespace. With one line for
// all, everybody would wait behind a tenant that preempts thousands of its own pods.
const calls = 16

// lane is what the preemptions of a namespace share while they evict.
type lane struct {
	slots chan struct{}
	users int
}

// enter returns the slots of a namespace, which are kept until leave is called.
func (e *Evictor) enter(namespace string) (slots chan struct{}, leave func()) {
	e.mu.Lock()
	defer e.mu.Unlock()
	l := e.lanes[namespace]
	if l == nil {
		l = &lane{slots: make(chan struct{}, calls)}
		e.lanes[namespace] = l
	}
	l.users++
	return l.slots, func() {
		e.mu.Lock()
		defer e.mu.Unlock()
		if l.users--; l.users == 0 {
			delete(e.lanes, namespace)
		}
	}
}
