// SPDX-License-Identifier: Apache-2.0

package queue

import (
	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/framework"

	"github.com/berth-scheduler/berth/host/index"
)

// pool follows the queue's unschedulable pods and groups. Each is in ours or in others.
// With the lock of the records, each pod that moves would wait for the readers of a hearing. [measured: queue_lock_ms]
type pool struct {
	alone  index.Map[string, types.UID, *rejection] // the pods that wait for policies alone, by namespace
	ours   map[fwk.EntityKey]*wait
	others map[fwk.EntityKey]framework.QueuedEntityInfo

	count  int            // of the pods of ours, with all members of groups
	counts map[string]int // by namespace
}

// wait is that of a lone pod, or of a group. Nothing else matters to a group while a policy gates any of its pods.
type wait struct {
	key   fwk.EntityKey
	pods  int // in alone
	size  int // in count
	lone  *rejection
	entry framework.QueuedEntityInfo // nil while it isn't among the queue's unschedulable ones
}

func newPool() pool {
	return pool{ours: map[fwk.EntityKey]*wait{}, others: map[fwk.EntityKey]framework.QueuedEntityInfo{}, counts: map[string]int{}}
}

func keyOf(e framework.QueuedEntityInfo) fwk.EntityKey {
	return fwk.EntityKey{Type: e.Type(), Namespace: e.GetNamespace(), Name: e.GetName()}
}

// queuedAs is keyOf a pod's entry, except in a group of groups.
func queuedAs(pod *v1.Pod) fwk.EntityKey {
	if InGroup(pod) {
		return fwk.PodGroupKey(pod.Namespace, *pod.Spec.SchedulingGroup.PodGroupName)
	}
	return fwk.PodKey(pod.Namespace, pod.Name)
}

// put notes that the pod of a record waits alone.
func (p *pool) put(rec *rejection) {
	if rec == nil || rec.wait != nil {
		return
	}
	key := queuedAs(rec.pod)
	if rec.group != nil {
		key.Name = rec.group.Name // of the outermost
	}
	w := p.end(key) // of a deleted namesake
	if w == nil {
		w = &wait{key: key}
		p.ours[key] = w
		p.hold(w, p.others[key])
		delete(p.others, key)
	}
	if rec.wait = w; key.Type == fwk.PodKeyType {
		w.lone = rec
	}
	w.pods++
	p.alone.Put(key.Namespace, rec.uid, rec)
}

// drop notes that it doesn't, or that this isn't known.
func (p *pool) drop(rec *rejection) {
	w := rec.wait
	if w == nil {
		return
	}
	rec.wait = nil
	p.alone.Delete(w.key.Namespace, rec.uid)
	if w.pods--; w.pods > 0 {
		return
	}
	if delete(p.ours, w.key); w.entry != nil {
		p.others[w.key] = w.entry
	}
	p.hold(w, nil)
}

// hold gives a wait its entry, or none.
func (p *pool) hold(w *wait, entry framework.QueuedEntityInfo) {
	before := w.size
	if w.entry, w.size = entry, 0; entry != nil {
		w.size = entry.Size()
	}
	p.count += w.size - before
	if p.counts[w.key.Namespace] += w.size - before; p.counts[w.key.Namespace] == 0 {
		delete(p.counts, w.key.Namespace)
	}
}

// has says whether a pod or its group is of ours.
func (p *pool) has(pod *v1.Pod) bool {
	return p.alone[pod.Namespace][pod.UID] != nil || InGroup(pod) && p.ours[queuedAs(pod)] != nil
}

// end ends the wait of a lone pod. It returns that of a group, which ends with the gates of its pods.
func (p *pool) end(key fwk.EntityKey) (group *wait) {
	w := p.ours[key]
	if w == nil || w.lone == nil {
		return w
	}
	p.drop(w.lone)
	return nil
}

// Parked notes that a pod or group has become unschedulable, or has got a gate. forBerth says that it is a lone pod
// that waits for no other plugin. It needs the queue's lock, and says whether only policies keep it waiting.
func (r *rejections) Parked(e framework.QueuedEntityInfo, forBerth bool) (alone bool) {
	x, p, key := r.records.RLock(), r.pool.Lock(), keyOf(e)
	defer r.records.RUnlock()
	defer r.pool.Unlock()
	if group := p.end(key); group != nil {
		p.hold(group, e)
		return true
	}
	if p.others[key] = e; !forBerth {
		return false
	}
	rec := x.pods[e.(*framework.QueuedPodInfo).Pod.UID]
	if alone = rec != nil && len(rec.by) > 0 && rec.gated == e.Gated(); alone {
		p.put(rec)
	}
	return alone
}

// Left notes that it isn't unschedulable any more. It needs the queue's lock.
func (r *rejections) Left(e framework.QueuedEntityInfo) {
	p, key := r.pool.Lock(), keyOf(e)
	defer r.pool.Unlock()
	if group := p.end(key); group != nil {
		p.hold(group, nil)
	}
	delete(p.others, key)
}

// WaitsAlone follows Gate. The queue tells neither of a gate that replaces another, nor of the pods of a group.
func (r *rejections) WaitsAlone(uid types.UID) {
	x, p := r.records.RLock(), r.pool.Lock()
	defer r.records.RUnlock()
	defer r.pool.Unlock()
	p.put(x.pods[uid])
}
