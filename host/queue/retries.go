// SPDX-License-Identifier: Apache-2.0

package queue

import (
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/berth-scheduler/berth/host/pace"
)

// A pod that a fault gates is tried again after retryBase, then after twice as
// long each time, at most retryMax.
const (
	retryBase = time.Second
	retryMax  = time.Minute
)

// Retries counts how often in a row faults gated a pod. It is safe for concurrent
// use.
type Retries struct {
	mu   sync.Mutex
	Rows map[types.UID]int
}

// Next is how long to wait before the pod is tried again.
func (r *Retries) Next(uid types.UID) time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.Rows == nil {
		r.Rows = map[types.UID]int{}
	}
	n := r.Rows[uid]
	r.Rows[uid] = n + 1
	return pace.Backoff(retryBase, retryMax, n)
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
