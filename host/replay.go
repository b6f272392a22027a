// SPDX-License-Identifier: Apache-2.0

package host

import (
	"sync"
	"sync/atomic"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/klog/v2"
	fwk "k8s.io/kube-scheduler/framework"
	upstream "k8s.io/kubernetes/pkg/scheduler/backend/queue"

	"github.com/berth-scheduler/berth/host/locked"
)

// When a pod returns from its attempt, the queue replays the events that came meanwhile, under its lock. A tenant
// can have a slow attempt, many events and slow hints. Beyond these limits the pod is tried again. [measured: queue_lock_replay_ms]
const (
	replayedEvents = 1024
	replayTime     = 2 * time.Millisecond
	replayedHints  = 8 // are asked in any case: on a busy machine, the time can be over after one
)

// replays are those of one queue. They are safe for concurrent use.
type replays struct {
	events locked.Value[lateEvents]
	pods   sync.Map // a *replay for the UID of each pod that is returning
}

// lateEvents have come since the last attempt began. Pods of earlier attempts have at least as many.
type lateEvents struct {
	cycle int64
	count int
}

type replay struct {
	hints atomic.Int64
	begun atomic.Pointer[time.Time] // with the first hint, so that the wait for the lock doesn't count
}

// replaysOf wraps a queue's hints. TestReplay fails if the private field is renamed.
func replaysOf(q upstream.SchedulingQueue) *replays {
	r := &replays{events: locked.New(lateEvents{})}
	for _, h := range hintsOf(q) {
		hint := h.QueueingHintFn
		h.QueueingHintFn = func(logger klog.Logger, pod *v1.Pod, before, after any) (fwk.QueueingHint, error) {
			if p, ok := r.pods.Load(pod.UID); ok && p.(*replay).over() {
				return fwk.Queue, nil
			}
			return hint(logger, pod, before, after)
		}
	}
	return r
}

// over is called before each hint.
func (r *replay) over() bool {
	now := time.Now()
	r.begun.CompareAndSwap(nil, &now)
	return r.hints.Add(1) > replayedHints && now.Sub(*r.begun.Load()) > replayTime
}

// add counts events in one of the queue's cycles, and returns how many there were.
func (r *replays) add(cycle int64, events int) int {
	e := r.events.Lock()
	defer r.events.Unlock()
	if cycle > e.cycle {
		*e = lateEvents{cycle: cycle}
	}
	e.count += events
	return e.count
}
