// SPDX-License-Identifier: Apache-2.0

package queue

import (
	"slices"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"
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
	serial uint64            // moves on with each change
}

type loner struct {
	entry *framework.QueuedPodInfo // the queue's; nil if a policy gates the pod
	count *int                     // its namespace's
	by    []*run.Entry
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
	l.serial++
	rec.alone, l.pods[pod] = pod, loner{entry, count, rec.by}
}

// renew follows a change of a record, if its pod is one of them.
func (l *loners) renew(rec *rejection, pod *v1.Pod) {
	if rec.alone != nil {
		l.put(rec, pod, l.pods[rec.alone].entry)
	}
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
	l.serial++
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
	rec.pod = pod
	x.alone.renew(rec, pod)
}

// Crowd are the pods that the queue passes over for one event. It is a copy, made outside the queue's lock: to look each
// pod up in the records would take their lock, and miss the processor's cache. [measured: queue_lock_ms]
// A pod that is tried or gated after the copy is made has seen what the event is about.
//
// It serves further events until these pods change. New pods of all namespaces reach the queue behind
// each event, so time outside the lock counts, too. [measured: queue_event_vs_gates]
type Crowd struct {
	serial uint64
	pods   map[*v1.Pod]*framework.QueuedPodInfo
	by     sets.Set[*run.Entry] // who turned any of them down
	passed []*v1.Pod            // for this event
}

// NewCrowd is an empty one, for one desk.
func NewCrowd() *Crowd {
	return &Crowd{pods: map[*v1.Pod]*framework.QueuedPodInfo{}, by: sets.New[*run.Entry]()}
}

// Gather prepares a crowd for an event, and says whether it has pods. It has none unless over MaxMoved pods wait for
// policies alone, or have moved and weren't tried since.
func (r *rejections) Gather(c *Crowd) bool {
	all := &r.records.RLock().alone
	defer r.records.RUnlock()
	clear(c.passed)
	if c.passed = c.passed[:0]; c.serial != all.serial {
		c.copy(all)
	}
	return len(c.pods) > 0
}

func (c *Crowd) copy(all *loners) {
	clear(c.pods)
	clear(c.by)
	if c.serial = all.serial; len(all.pods) <= MaxMoved {
		return
	}
	var last []*run.Entry
	for pod, l := range all.pods {
		if *l.count*len(all.counts) <= MaxWalked {
			continue
		}
		if c.pods[pod] = l.entry; !slices.Equal(l.by, last) {
			c.by.Insert(l.by...)
			last = l.by
		}
	}
	c.passed = slices.Grow(c.passed, len(c.pods))
}

// PassOver notes a pod if it is of the crowd. It needs the queue's lock: the entry says whether a plugin has gated the pod since.
func (c *Crowd) PassOver(pod *v1.Pod) bool {
	if entry, alone := c.pods[pod]; !alone || entry != nil && entry.GatingPlugin != "" {
		return false
	}
	c.passed = append(c.passed, pod)
	return true
}

// Keep drops the pods that were passed over, but that the event isn't for.
func (c *Crowd) Keep(concerned func(*v1.Pod) bool) {
	c.passed = slices.DeleteFunc(c.passed, func(pod *v1.Pod) bool { return !concerned(pod) })
}

// HearOfAll is Hear for pods that the queue has passed over, and isn't called under its lock. None moves at once.
func (d *Desk) HearOfAll(c *Crowd, name string, before, after any, interests func(*run.Version) bool) {
	by := slices.DeleteFunc(c.by.UnsortedList(), func(e *run.Entry) bool { return e.Version == nil || !interests(e.Version) })
	if len(by) == 0 || len(c.passed) == 0 {
		return
	}
	audiences := d.Rejections.audiences(c, by)
	x := d.Hearings.docket.Lock()
	defer d.Hearings.docket.Unlock()
	for _, e := range by {
		x.summon(d, e.Name, name, before, after).invite(audiences[e.Name])
	}
}

// audiences has the passed pods of some of a crowd's policies, by their names.
func (r *rejections) audiences(c *Crowd, of []*run.Entry) map[string]*audience {
	if len(c.by) == 1 { // no look-ups [measured: queue_event_vs_gates]
		return map[string]*audience{of[0].Name: audienceOf(c.passed)}
	}
	all := map[string]*audience{}
	for _, e := range of {
		all[e.Name] = &audience{}
	}
	for _, pod := range c.passed {
		for _, e := range r.By(pod.UID) {
			if a := all[e.Name]; a != nil {
				a.pods = append(a.pods, pod.UID)
			}
		}
	}
	return all
}
