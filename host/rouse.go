// SPDX-License-Identifier: Apache-2.0

package host

import (
	"cmp"
	"time"

	v1 "k8s.io/api/core/v1"

	"github.com/berth-scheduler/berth/host/run"
)

// A policy that rests takes some 10 ms to start, and 200 ms if it gave its code back. Only its own pods wait for that.
// PreEnqueue gates them, so that they return together. One that got past it, perhaps with other labels, is handed back by way.next.

// PreEnqueue may look for such policies for rouseBurst at once, and rouseShare of the time. It compares the pod with all
// policies: for 200, an event that moved 5,000 pods locked the queue for 280 ms. [measured: queue_lock_ms]
const (
	rouseBurst = time.Millisecond
	rouseShare = 0.02
)

// rouseInTime is rouse under the queue's lock. It finds nothing if there is no time left.
func (h *Host) rouseInTime(set *run.ActiveSet, profile string, pod *v1.Pod) *run.Entry {
	if len(set.Entries) == 0 {
		return nil
	}
	budget := h.rousing.Lock()
	defer h.rousing.Unlock()
	begun := time.Now()
	if budget.Spent(begun, rouseBurst.Seconds(), rouseShare) {
		return nil
	}
	first := h.rouse(set, profile, pod)
	budget.Used += min(time.Since(begun), rouseBurst).Seconds() // the thread may have been interrupted
	return first
}

// rouse has the policies start that match a pod and rest, and returns the first. It wakes the pod afterwards.
func (h *Host) rouse(set *run.ActiveSet, profile string, pod *v1.Pod) *run.Entry {
	var buf [8]*run.Entry
	var resting []*run.Version
	var first *run.Entry
	for _, e := range set.Matching(buf[:0], profile, pod) {
		if v := e.Version; v != nil && v.Resting.Load() && !v.OutFor(pod, h.world.Clock()) && v.Retain() {
			resting = append(resting, v)
			first = cmp.Or(first, e)
		}
	}
	if first == nil {
		return nil
	}
	h.world.Closing.Go(func() {
		for _, v := range resting {
			v.Rouse()
			v.Release()
		}
		h.desk.Wake(pod)
	})
	return first
}
