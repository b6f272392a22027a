// SPDX-License-Identifier: Apache-2.0

package queue

import (
	"slices"

	v1 "k8s.io/api/core/v1"
	"k8s.io/kubernetes/pkg/scheduler/framework"

	"github.com/berth-scheduler/berth/host/run"
)

// For each event the queue goes through all pods that wait, under its lock. That takes 2 µs for each, and 7 µs for
// one that moves, whatever the hints do. So it passes over the pods that wait for policies alone, if these are more
// than MaxMoved, and the policies have a hearing about them. [measured: queue_lock_ms]
//
// They are found by the address of the queue's pod: by UID it takes four times as long.

// queued is the queue's entry of a pod that only policies rejected; nil for a pod that a policy gates.
type queued *framework.QueuedPodInfo

// Queued notes the entry with which a pod goes back to the queue, and whether only policies rejected it.
func (r *rejections) Queued(info *framework.QueuedPodInfo, alone bool) {
	x := r.records.Lock()
	defer r.records.Unlock()
	rec := x.pods[info.Pod.UID]
	if x.free(rec); alone && rec != nil && len(rec.by) > 0 {
		rec.alone, x.alone[info.Pod] = info.Pod, info
	}
}

// Updated notes that the queue has another version of a pod.
func (r *rejections) Updated(pod *v1.Pod) {
	x := r.records.Lock()
	defer r.records.Unlock()
	if rec := x.pods[pod.UID]; rec != nil && rec.alone != nil {
		info := x.alone[rec.alone]
		delete(x.alone, rec.alone)
		rec.pod, rec.alone, x.alone[pod] = pod, pod, info
	}
}

// Alone says whether a pod of the queue waits for policies and for no other plugin. The queue's lock must be held: its
// entry says whether a plugin has gated it since.
func (r *rejections) Alone(pod *v1.Pod) bool {
	info, alone := r.records.RLock().alone[pod]
	r.records.RUnlock()
	return alone && (info == nil || info.GatingPlugin == "")
}

// CountAlone is how many pods may wait for policies alone.
func (r *rejections) CountAlone() int {
	defer r.records.RUnlock()
	return len(r.records.RLock().alone)
}

// HearOfAll is Hear for pods that the queue has passed over, and isn't called under its lock. None moves at once.
func (d *Desk) HearOfAll(pods []*v1.Pod, name string, before, after any, interests func(*run.Version) bool) {
	var last []*run.Entry
	entries := map[*run.Entry]bool{}
	for _, pod := range pods {
		if by := d.Rejections.By(pod.UID); !slices.Equal(by, last) {
			for _, e := range by {
				entries[e] = true
			}
			last = by
		}
	}
	x := d.Hearings.docket.Lock()
	defer d.Hearings.docket.Unlock()
	for e := range entries {
		if e.Version != nil && interests(e.Version) {
			x.summon(d, e.Name, name, before, after).invite(&audience{pods})
		}
	}
}
