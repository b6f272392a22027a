// SPDX-License-Identifier: Apache-2.0

package queue

import (
	"slices"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/kubernetes/pkg/scheduler/framework"

	"github.com/berth-scheduler/berth/host/run"
)

// For each event the queue goes through all pods that wait, under its lock. That takes 2 µs for each, and 7 µs for
// one that moves, whatever the hints do. So it passes over pods that wait for policies alone, if these are more
// than MaxMoved, and the policies have a hearing about them. [measured: queue_lock_ms]

// MaxWalked is how many of these pods the queue still goes through, since others may overtake a pod that it passes
// over. Each namespace has an equal part. One that stays within it isn't passed over, however many pods others have.
const MaxWalked = 64

// loners are the pods that wait for policies alone.
type loners struct {
	pods   map[*v1.Pod]loner // as the queue has them: by UID it takes about three times as long
	counts map[string]*int   // by namespace
}

type loner struct {
	entry *framework.QueuedPodInfo // the queue's; nil if a policy gates the pod
	count *int                     // its namespace's
}

// put notes the pod of a record, if a policy has turned it down.
func (l *loners) put(rec *rejection, pod *v1.Pod, entry *framework.QueuedPodInfo) {
	if l.drop(rec); rec == nil || len(rec.by) == 0 {
		return
	}
	if l.pods == nil {
		l.pods, l.counts = map[*v1.Pod]loner{}, map[string]*int{}
	}
	count := l.counts[pod.Namespace]
	if count == nil {
		count = new(int)
		l.counts[pod.Namespace] = count
	}
	*count++
	rec.alone, l.pods[pod] = pod, loner{entry, count}
}

func (l *loners) drop(rec *rejection) {
	if rec == nil || rec.alone == nil {
		return
	}
	count := l.pods[rec.alone].count
	if *count--; *count == 0 {
		delete(l.counts, rec.alone.Namespace)
	}
	delete(l.pods, rec.alone)
	rec.alone = nil
}

// WaitsAlone notes that only policies keep a pod waiting: they rejected it, and it goes back to the queue
// with an entry, or without one they gate it. The queue passes over a group if it passes over each of its pods.
func (r *rejections) WaitsAlone(pod *v1.Pod, entry *framework.QueuedPodInfo) {
	x := r.records.Lock()
	defer r.records.Unlock()
	x.alone.put(x.pods[pod.UID], pod, entry)
}

// AttemptEnded notes that a pod doesn't wait, unless WaitsAlone follows.
func (r *rejections) AttemptEnded(uid types.UID) {
	x := r.records.Lock()
	defer r.records.Unlock()
	x.alone.drop(x.pods[uid])
}

// Updated notes that the queue has another version of a pod.
func (r *rejections) Updated(pod *v1.Pod) {
	x := r.records.Lock()
	defer r.records.Unlock()
	rec := x.pods[pod.UID]
	if rec == nil {
		return
	}
	if rec.pod = pod; rec.alone != nil {
		x.alone.put(rec, pod, x.alone.pods[rec.alone].entry)
	}
}

// Crowd are the pods that the queue passes over for one event. It is a copy, made outside the queue's lock: to look each
// pod up in the records would take their lock, and miss the processor's cache. [measured: queue_lock_ms]
// A pod that is tried or gated after the copy is made has seen what the event is about.
type Crowd map[*v1.Pod]*framework.QueuedPodInfo

// Crowd fills an empty one, if over MaxMoved pods wait for policies alone, or have moved and weren't tried since.
func (r *rejections) Crowd(c Crowd) {
	all := &r.records.RLock().alone
	defer r.records.RUnlock()
	if len(all.pods) <= MaxMoved {
		return
	}
	for pod, l := range all.pods {
		if *l.count*len(all.counts) > MaxWalked {
			c[pod] = l.entry
		}
	}
}

// Has needs the queue's lock: the entry says whether a plugin has gated the pod since.
func (c Crowd) Has(pod *v1.Pod) bool {
	entry, alone := c[pod]
	return alone && (entry == nil || entry.GatingPlugin == "")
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
	all := audienceOf(pods)
	x := d.Hearings.docket.Lock()
	defer d.Hearings.docket.Unlock()
	for e := range entries {
		if e.Version != nil && interests(e.Version) {
			x.summon(d, e.Name, name, before, after).invite(all)
		}
	}
}
