// SPDX-License-Identifier: Apache-2.0

package hold

import (
	"maps"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/duration"

	"github.com/berth-scheduler/berth/host/clip"
	"github.com/berth-scheduler/berth/host/world"
)

// noticeAfter is how long a pod waits in Permit until an Event says so: most waits are
// over sooner.
const noticeAfter = 2 * time.Second

// noticeAgain is when a pod is looked at again for which there was no room.
const noticeAgain = 10 * time.Second

// tellWaiting writes an Event about a pod that waits in Permit: for which policies, why,
// and how long at most. If there is no room for the Event, its time
// comes later. The API server's client adds up those of one pod's later attempts.
func (h *Holds) tellWaiting(w *Waiting) {
	if !h.scheduler.Leads() {
		return
	}
	pod := w.cycle.Pod
	reasons, latest := h.reasons(w)
	if len(reasons) == 0 {
		return
	}
	note := func() string {
		end := ", at most " + duration.HumanDuration(latest)
		return clip.Join(reasons, "; ", world.MaxNote-len(end)) + end
	}
	if !h.world.Tell(pod, v1.EventTypeNormal, world.WaitReason, note) {
		time.AfterFunc(noticeAgain, func() { h.tellWaiting(w) })
	}
}

// reasons are why a pod still waits, by policy, and after which time it waits no longer.
func (h *Holds) reasons(w *Waiting) (list []string, latest time.Duration) {
	t := h.table.Lock()
	defer h.table.Unlock()
	if t.closed || w.settled != nil || t.pods[w.cycle.Pod.UID] != w {
		return nil, 0
	}
	for _, policy := range slices.Sorted(maps.Keys(w.by)) {
		x := w.by[policy]
		list = append(list, world.OfOnePolicy(x.reason))
		if latest == 0 || x.timeout < latest {
			latest = x.timeout
		}
	}
	return list, latest
}
