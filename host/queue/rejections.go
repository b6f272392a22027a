// SPDX-License-Identifier: Apache-2.0

package queue

import (
	"slices"
	"sync/atomic"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	fwk "k8s.io/kube-scheduler/framework"

	"github.com/berth-scheduler/berth/host/index"
	"github.com/berth-scheduler/berth/host/locked"
	"github.com/berth-scheduler/berth/host/pace"
	"github.com/berth-scheduler/berth/host/run"
)

// maxGone is how many deleted pods are remembered: one that is deleted during
// its attempt would else be recorded and never forgotten. Far fewer are deleted
// while an attempt lasts.
const maxGone = 1024

// rejections records which policies turned a pod down in its last attempt. The
// queue knows only "Berth"; hints and swaps ask here. It is safe for
// concurrent use.
type rejections struct {
	moment  atomic.Uint64 // moves on with each event that a policy hears of later
	entity  func(*v1.Pod) fwk.EntityKey
	records locked.Value[records] // is locked before pool
	pool    locked.Value[pool]
}

// records are those of all pods.
type records struct {
	pods map[types.UID]*rejection
	in   index.Map[string, types.UID, *rejection] // the same by namespace
	gone map[types.UID]struct{}                   // the last deleted pods
	ring [maxGone]types.UID                       // the same, by time
	next int

	groups map[fwk.EntityKey]int // how many pods of each are gated
}

// rejection is a pod's record.
type rejection struct {
	uid   types.UID
	pod   *v1.Pod
	by    []*run.Entry   // of the active set of that attempt; only ever appended to
	at    uint64         // the moment in which a policy last turned it down
	gated bool           // by holds the pod back from the queue
	group *fwk.EntityKey // in which it counts as gated
	tries int            // attempts that are known of
	tried time.Time
	erred bool  // nobody rejected it, so nothing that happens ends its back-off
	wait  *wait // if it waits for policies alone; under the lock of the pool
}

// A pod that was tried waits for backoffBase before it is tried again, then twice as
// long each time, at most backoffMax. These are the scheduler's own defaults: its
// settings aren't known here.
const (
	backoffBase = time.Second
	backoffMax  = 10 * time.Second
)

// Clear begins a new attempt.
func (r *rejections) Clear(pod *v1.Pod) {
	x := r.records.Lock()
	defer r.records.Unlock()
	if rec := x.pods[pod.UID]; rec != nil {
		now := time.Now()
		if now.Sub(rec.tried) >= backoffBase { // an early attempt doesn't count
			rec.tries++
		}
		r.free(x, rec)
		rec.pod, rec.by, rec.gated, rec.erred, rec.tried = pod, nil, false, false, now
	}
}

// BacksOff notes that a pod was handed back to the queue without an attempt. A late answer about it must not end its back-off.
func (r *rejections) BacksOff(pod *v1.Pod) {
	x := r.records.Lock()
	defer r.records.Unlock()
	if rec := x.of(pod); rec != nil {
		r.free(x, rec)
		rec.pod, rec.by, rec.gated, rec.erred, rec.tries, rec.tried = pod, nil, false, true, 1, time.Now()
	}
}

// Updated notes that the queue has another version of a pod.
func (r *rejections) Updated(pod *v1.Pod) {
	defer r.records.Unlock()
	if rec := r.records.Lock().pods[pod.UID]; rec != nil {
		rec.pod = pod
	}
}

// Erred notes that a pod's attempt ended with an error. With each late answer it would else be tried again at once.
func (r *rejections) Erred(uid types.UID) {
	defer r.records.Unlock()
	if rec := r.records.Lock().pods[uid]; rec != nil {
		rec.erred = true
	}
}

func (r *rejections) erred(uid types.UID) bool {
	rec := r.records.RLock().pods[uid]
	defer r.records.RUnlock()
	return rec != nil && rec.erred
}

// remember notes an attempt of a pod that no policy has turned down so far.
func (r *rejections) remember(pod *v1.Pod) {
	x := r.records.Lock()
	defer r.records.Unlock()
	x.of(pod)
}

func (r *rejections) failed(pod *v1.Pod, attempts int) {
	defer r.records.Unlock()
	if rec := r.records.Lock().of(pod); rec != nil {
		rec.tries, rec.tried = attempts, time.Now()
	}
}

// of is the pod's record, which is made at its first attempt; nil if the pod is deleted.
func (x *records) of(pod *v1.Pod) *rejection {
	if rec := x.pods[pod.UID]; rec != nil {
		return rec
	}
	if _, gone := x.gone[pod.UID]; gone {
		return nil
	}
	if x.pods == nil {
		x.pods, x.groups = map[types.UID]*rejection{}, map[fwk.EntityKey]int{}
	}
	rec := &rejection{uid: pod.UID, pod: pod, tries: 1, tried: time.Now()}
	x.pods[pod.UID] = rec
	x.in.Put(pod.Namespace, pod.UID, rec)
	return rec
}

func (r *rejections) remove(x *records, uid types.UID) {
	if rec := x.pods[uid]; rec != nil {
		r.free(x, rec)
		delete(x.pods, uid)
		x.in.Delete(rec.pod.Namespace, uid)
	}
}

// backoffs are how long pods must still wait after their last attempts; 0 where none is
// known.
func (r *rejections) backoffs(pods []*v1.Pod, now time.Time) []time.Duration {
	waits := make([]time.Duration, len(pods))
	x := r.records.RLock()
	defer r.records.RUnlock()
	for i, pod := range pods {
		if rec := x.pods[pod.UID]; rec != nil && rec.tries > 0 {
			waits[i] = max(0, pace.Backoff(backoffBase, backoffMax, rec.tries-1)-now.Sub(rec.tried))
		}
	}
	return waits
}

// Gate notes that a policy holds the pod back from the queue. Nothing else
// matters for the pod until it passes.
func (r *rejections) Gate(pod *v1.Pod, e *run.Entry) {
	var group *fwk.EntityKey
	if InGroup(pod) {
		group = new(r.entity(pod))
	}
	x := r.records.Lock()
	defer r.records.Unlock()
	rec := x.pods[pod.UID]
	if rec == nil {
		if rec = x.of(pod); rec == nil {
			return
		}
		rec.tries = 0
	}
	if len(rec.by) != 1 || rec.by[0] != e {
		rec.by = []*run.Entry{e}
	}
	rec.pod, rec.at, rec.gated = pod, r.moment.Load(), true
	if x.ungroup(rec); group != nil {
		rec.group = group
		x.groups[*group]++
	}
}

// free has a record count as gated in no group, and as not waiting for policies alone.
func (r *rejections) free(x *records, rec *rejection) {
	x.ungroup(rec)
	r.pool.Lock().drop(rec)
	r.pool.Unlock()
}

func (x *records) ungroup(rec *rejection) {
	if old := rec.group; old != nil {
		if x.groups[*old]--; x.groups[*old] == 0 {
			delete(x.groups, *old)
		}
	}
	rec.group = nil
}

// GatesGroupOf says whether a policy gates any pod of the pod's group, and thereby all.
func (r *rejections) GatesGroupOf(pod *v1.Pod) bool {
	if !InGroup(pod) {
		return false
	}
	group := r.entity(pod)
	x := r.records.RLock()
	defer r.records.RUnlock()
	return x.groups[group] > 0
}

func (r *rejections) gated(uid types.UID) bool {
	rec := r.records.RLock().pods[uid]
	defer r.records.RUnlock()
	return rec != nil && rec.gated
}

// waiting is a pod that is turned down, nil if it is gone or being tried.
func (r *rejections) waiting(uid types.UID) *v1.Pod {
	rec := r.records.RLock().pods[uid]
	defer r.records.RUnlock()
	if rec == nil || len(rec.by) == 0 {
		return nil
	}
	return rec.pod
}

// Ungate forgets who held a pod back: it passes.
func (r *rejections) Ungate(uid types.UID) {
	if !r.gated(uid) {
		return
	}
	x := r.records.Lock()
	defer r.records.Unlock()
	rec := x.pods[uid]
	if rec == nil || !rec.gated {
		return
	}
	r.free(x, rec)
	if rec.by, rec.gated = nil, false; rec.tries == 0 {
		r.remove(x, uid)
	}
}

// Add notes that a policy turned the pod down, and says whether that is new. It
// is called before the pod is queued again, from many goroutines.
func (r *rejections) Add(pod *v1.Pod, e *run.Entry) bool {
	x := r.records.RLock()
	rec := x.pods[pod.UID]
	known := rec != nil && rec.has(e)
	r.records.RUnlock()
	if known {
		return false
	}
	x = r.records.Lock()
	defer r.records.Unlock()
	if rec = x.of(pod); rec == nil || rec.has(e) {
		return false
	}
	rec.by, rec.at = append(rec.by, e), r.moment.Load()
	return true
}

func (rec *rejection) turnedDownBy(policy string) bool {
	return slices.ContainsFunc(rec.by, func(e *run.Entry) bool { return e.Name == policy })
}

func (rec *rejection) has(e *run.Entry) bool { return slices.Contains(rec.by, e) }

// Forget drops a pod that is bound or gone.
func (r *rejections) Forget(uid types.UID) {
	x := r.records.Lock()
	defer r.records.Unlock()
	r.remove(x, uid)
}

// Drop forgets a pod that is deleted, for good.
func (r *rejections) Drop(uid types.UID) {
	x := r.records.Lock()
	defer r.records.Unlock()
	r.remove(x, uid)
	if _, known := x.gone[uid]; known {
		return
	}
	if x.gone == nil {
		x.gone = make(map[types.UID]struct{}, maxGone)
	}
	delete(x.gone, x.ring[x.next])
	x.gone[uid], x.ring[x.next] = struct{}{}, uid
	x.next = (x.next + 1) % maxGone
}

// Gone says whether a pod was deleted a moment ago. The queue and the pod's attempt may hear of
// that later, and what is kept for them would stay for a minute or two.
func (r *rejections) Gone(uid types.UID) bool {
	_, gone := r.records.RLock().gone[uid]
	r.records.RUnlock()
	return gone
}

// By returns who turned the pod down; nil if nothing is known. The caller must not
// change it.
func (r *rejections) By(uid types.UID) []*run.Entry {
	x := r.records.RLock()
	defer r.records.RUnlock()
	if rec := x.pods[uid]; rec != nil {
		return rec.by
	}
	return nil
}

// turnedDown is a pod that a policy has turned down, and when.
type turnedDown struct {
	pod  *v1.Pod
	at   uint64 // a moment
	turn int    // in its namespace
}

// still are those of the pods that a policy of this name has turned down, and that weren't tried since:
// another attempt sees for itself what happened. Each namespace has its turn. It takes the
// lock once, for the queue may need it for thousands of pods.
func (r *rejections) still(policy string, pods []types.UID) []turnedDown {
	list, turns := make([]turnedDown, 0, len(pods)), map[string]int{}
	x := r.records.RLock()
	for _, uid := range pods {
		if rec := x.pods[uid]; rec != nil && rec.turnedDownBy(policy) {
			list = append(list, turnedDown{rec.pod, rec.at, turns[rec.pod.Namespace]})
			turns[rec.pod.Namespace]++
		}
	}
	r.records.RUnlock()
	slices.SortStableFunc(list, func(a, b turnedDown) int { return a.turn - b.turn })
	return list
}

// OfPolicy lists the pods that a policy of this name turned down, in a namespace or with "" in all.
func (r *rejections) OfPolicy(name, namespace string) []*v1.Pod {
	return r.list(namespace, func(e *run.Entry) bool { return e.Name == name })
}

// Outdated lists the pods that a policy turned down which decides in another way now, or not at all.
func (r *rejections) Outdated(name string, now *run.ActiveSet) []*v1.Pod {
	current := now.Entry(name)
	return r.list("", func(e *run.Entry) bool { return e.Name == name && !e.DecidesLike(current) })
}

func (r *rejections) list(namespace string, by func(*run.Entry) bool) []*v1.Pod {
	x := r.records.RLock()
	defer r.records.RUnlock()
	records := x.pods
	if namespace != "" {
		records = x.in[namespace]
	}
	var pods []*v1.Pod
	for _, rec := range records {
		if slices.ContainsFunc(rec.by, by) {
			pods = append(pods, rec.pod)
		}
	}
	return pods
}
