// SPDX-License-Identifier: Apache-2.0

package world

import "sync"

// Tasks counts work that the scheduler's end waits for. A task may begin at any time, since
// Kubernetes' Scheduler.Run returns before its cycles and informers do: a sync.WaitGroup panics
// if one begins just as Wait wakes up. It is safe for concurrent use.
type Tasks struct {
	mu   sync.Mutex
	n    int
	idle chan struct{} // closed when n is 0 again
}

// Begin counts a task until End.
func (t *Tasks) Begin() {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.n++; t.n == 1 {
		t.idle = make(chan struct{})
	}
}

// End ends a task.
func (t *Tasks) End() {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.n--; t.n == 0 {
		close(t.idle)
	}
}

// Go runs a task in a goroutine.
func (t *Tasks) Go(task func()) {
	t.Begin()
	go func() {
		defer t.End()
		task()
	}()
}

// Idle is closed as soon as there is no task.
func (t *Tasks) Idle() <-chan struct{} {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.n == 0 {
		t.idle = make(chan struct{})
		close(t.idle)
	}
	return t.idle
}

// Wait waits until there is no task.
func (t *Tasks) Wait() { <-t.Idle() }
