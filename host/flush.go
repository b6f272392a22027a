// SPDX-License-Identifier: Apache-2.0

package host

import (
	"cmp"
	"reflect"
	"slices"
	"sync"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/klog/v2"
	"k8s.io/kubernetes/pkg/scheduler/backend/heap"
	upstream "k8s.io/kubernetes/pkg/scheduler/backend/queue"
	"k8s.io/kubernetes/pkg/scheduler/framework"

	"github.com/berth-scheduler/berth/host/queue"
)

// At each full second, the queue flushes the pods whose back-off has ended. Twice a minute it flushes those that no event
// has helped for five minutes. Each flush is one turn at its lock, however many pods are due. So if these are many,
// they are activated in batches just before, and the flush finds none. [measured: queue_lock_flush_ms]

// flushAhead is how long before each full second the early flush begins.
const flushAhead = 250 * time.Millisecond

// flushes finds the pods that are due. TestFlushes fails if the private fields are renamed.
type flushes struct {
	parked
	longestWait time.Duration
	closed      chan struct{}

	backoffLock sync.Locker // is locked after the queue
	backoffs    []*heap.Heap[framework.QueuedEntityInfo]
}

// flushesOf is nil for another kind of queue.
func flushesOf(q upstream.SchedulingQueue) *flushes {
	field := func(path ...string) reflect.Value { return fieldOf(reflect.ValueOf(q), path...) }
	if !field("backoffQ").IsValid() {
		return nil
	}
	backoff := field("backoffQ").Elem()
	f := &flushes{
		parked:      parkedIn(q),
		longestWait: valueOf[time.Duration](field("podMaxInUnschedulablePodsDuration")),
		closed:      valueOf[chan struct{}](field("stop")),
		backoffLock: valueOf[*sync.RWMutex](fieldOf(backoff, "lock").Addr()),
	}
	for _, name := range []string{"entityBackoffQ", "entityErrorBackoffQ"} {
		f.backoffs = append(f.backoffs, valueOf[*heap.Heap[framework.QueuedEntityInfo]](fieldOf(backoff, name)))
	}
	return f
}

// Run also starts the early flushes, which end with the queue.
func (q *boundedQueue) Run(logger klog.Logger) {
	q.SchedulingQueue.Run(logger)
	if q.flushes == nil {
		return
	}
	go func() {
		for {
			next := time.Now().Add(flushAhead).Truncate(time.Second).Add(time.Second)
			select {
			case <-q.flushes.closed:
				return
			case <-time.After(time.Until(next) - flushAhead):
				q.flushBefore(logger, next)
			}
		}
	}()
}

// flushBefore activates the pods that are due at a full second, unless they are few.
func (q *boundedQueue) flushBefore(logger klog.Logger, next time.Time) {
	if !q.way.cycles.HasPolicies() {
		return
	}
	due := lineUp(append(q.flushes.backedOff(next), q.flushes.leftOver(next)...))
	for i := range due {
		due[i].key = q.way.keys.ofPod(due[i].questions[0].pod)
	}
	slices.SortStableFunc(due, func(a, b candidate) int { return cmp.Compare(a.key, b.key) }) // the scheduler begins with the first batch
	change{}.moveHelped(due, func(question) bool { return true }, yielding(func(_ change, _ batch, pods []*v1.Pod) {
		named := make(map[string]*v1.Pod, len(pods))
		for _, pod := range pods {
			named[string(pod.UID)] = pod
		}
		q.SchedulingQueue.Activate(logger, named)
	}))
}

func (f *flushes) backedOff(next time.Time) []candidate {
	f.lock.Lock()
	defer f.lock.Unlock()
	f.backoffLock.Lock() // the scheduler takes pods with only this one
	defer f.backoffLock.Unlock()
	var due []framework.QueuedEntityInfo
	for _, h := range f.backoffs {
		for _, e := range h.List() {
			if e.GetBackoffExpiration().Before(next) {
				due = append(due, e)
			}
		}
	}
	return ifOver(queue.MaxMoved, due)
}

// leftOver marks the pods as the queue does. The queue's own flush can come at any time, so this looks one second further ahead.
func (f *flushes) leftOver(next time.Time) []candidate {
	f.lock.Lock()
	defer f.lock.Unlock()
	var due []framework.QueuedEntityInfo
	limit := next.Add(time.Second - f.longestWait)
	for _, e := range *f.unschedulable {
		if e.GetTimestamp().Before(limit) && e.GetFlushTimestamp().Before(limit) {
			due = append(due, e)
		}
	}
	many, now := ifOver(movedAtOnce, due), time.Now() // these pods pass the gates again
	for _, e := range due[:len(many)] {
		e.SetWasFlushedFromUnschedulable(true)
		e.SetFlushTimestamp(now)
	}
	return many
}

// ifOver is nil for up to so many pods. A group is named by one member, since Activate checks all for each.
func ifOver(few int, due []framework.QueuedEntityInfo) []candidate {
	pods := 0
	for _, e := range due {
		pods += e.Size()
	}
	if pods <= few {
		return nil
	}
	all, questions := make([]candidate, len(due)), make([]question, 0, len(due))
	first := func(p *framework.QueuedPodInfo) bool {
		questions = append(questions, question{p.Pod, anything})
		return false
	}
	for i, e := range due {
		e.ForEachPodInfo(first) // the queue keeps no group without pods
		all[i] = candidate{questions: questions[i : i+1], priority: e.GetPriority(), since: e.GetTimestamp().UnixNano(), size: e.Size()}
	}
	return all
}
