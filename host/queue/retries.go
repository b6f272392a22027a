// SPDX-License-Identifier: Apache-2.0

package queue

import (
	"sync"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/berth-scheduler/berth/host/pace"
)

// A pod that a fault gates is tried again after retryBase, then after twice as
// long each time, at most retryMax.
const (
	retryBase = time.Second
	retryMax  = time.Minute
)

// Retries counts how often in a row faults kept a pod waiting. It is safe for concurrent
// use.
type Retries struct {
	mu   sync.Mutex
	Rows map[types.UID]int
}

// Next is how long to wait before the pod is tried again.
func (r *Retries) Next(uid types.UID) time.Duration {
	return pace.Backoff(retryBase, retryMax, r.count(uid))
}

// count adds one time, and returns how many there were before.
func (r *Retries) count(uid types.UID) int {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.Rows == nil {
		r.Rows = map[types.UID]int{}
	}
	n := r.Rows[uid]
	r.Rows[uid] = n + 1
	return n
}

// Forget begins anew. It says whether there was anything to forget.
func (r *Retries) Forget(uid types.UID) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	_, ok := r.Rows[uid]
	delete(r.Rows, uid)
	return ok
}

// Passed begins anew for a pod that is no longer gated for a fault: nothing has to wake it.
func (d *Desk) Passed(r *Retries, uid types.UID) {
	if r.Forget(uid) {
		d.Waker.CancelLater(uid)
	}
}

// doubtBase is the time until a pod is tried again after an unsettled rejection. It doubles each time, until
// the queue is quicker by itself.
const doubtBase = 10 * time.Second

// Doubt is called after a lone pod has found no node, with the policy of run.Cycle.Unsettled. One namespace can unsettle
// the rejections of all pods, so they take turns.
func (d *Desk) Doubt(pod *v1.Pod, policy string) {
	if policy == "" {
		d.doubts.Forget(pod.UID)
		return
	}
	if wait := pace.Backoff(doubtBase, longestSpaced, d.doubts.count(pod.UID)); wait < longestSpaced {
		named := &v1.Pod{Namespace: pod.Namespace, UID: pod.UID} // the timer may outlast the pod
		time.AfterFunc(wait, func() { d.Waker.wakeInTurn(policy, []*v1.Pod{named}) })
	}
}

// maxExcused is how many failed attempts in a row don't count against a pod if other namespaces cause them. These may have the same owner.
const maxExcused = 4

// Excuse is called after each failed attempt, and says whether it is one of these.
func (d *Desk) Excuse(uid types.UID, foreign bool) bool {
	if !foreign {
		d.excuses.Forget(uid)
	}
	return foreign && d.excuses.count(uid) < maxExcused
}

// ForgetRetries is for a pod that is bound or gone.
func (d *Desk) ForgetRetries(uid types.UID) {
	d.Retries.Forget(uid)
	d.doubts.Forget(uid)
	d.excuses.Forget(uid)
}
