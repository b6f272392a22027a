// SPDX-License-Identifier: Apache-2.0

package queue

import (
	"cmp"

	"k8s.io/apimachinery/pkg/types"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/framework"

	"github.com/berth-scheduler/berth/host/index"
)

// pool follows the queue's unschedulable pods and groups. Each is in ours or in others.
type pool struct {
	alone  index.Map[string, types.UID, *rejection] // the pods that wait for policies alone, by namespace
	count  int                                      // of these
	ours   map[fwk.EntityKey]*wait
	others map[fwk.EntityKey]framework.QueuedEntityInfo
}

// wait is that of a lone pod, or of a group. Nothing else matters to a group while a policy gates any of its pods.
type wait struct {
	key   fwk.EntityKey
	pods  int
	lone  *rejection
	entry framework.QueuedEntityInfo // nil while the queue moves it
}

func newPool() pool {
	return pool{ours: map[fwk.EntityKey]*wait{}, others: map[fwk.EntityKey]framework.QueuedEntityInfo{}}
}

func keyOf(e framework.QueuedEntityInfo) fwk.EntityKey {
	return fwk.EntityKey{Type: e.Type(), Namespace: e.GetNamespace(), Name: e.GetName()}
}

// put notes that the pod of a record waits alone.
func (p *pool) put(rec *rejection) {
	if rec == nil || rec.wait != nil {
		return
	}
	key := *cmp.Or(rec.group, new(fwk.PodKey(rec.pod.Namespace, rec.pod.Name)))
	w := p.end(key) // of a deleted namesake
	if w == nil {
		w = &wait{key: key, entry: p.others[key]}
		p.ours[key] = w
		delete(p.others, key)
	}
	if rec.wait = w; rec.group == nil {
		w.lone = rec
	}
	w.pods++
	p.count++
	p.alone.Put(rec.pod.Namespace, rec.pod.UID, rec)
}

// drop notes that it doesn't, or that this isn't known.
func (p *pool) drop(rec *rejection) {
	w := rec.wait
	if w == nil {
		return
	}
	rec.wait = nil
	p.alone.Delete(rec.pod.Namespace, rec.pod.UID)
	p.count--
	if w.pods--; w.pods > 0 {
		return
	}
	if delete(p.ours, w.key); w.entry != nil {
		p.others[w.key] = w.entry
	}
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
// that waits for no other plugin. It needs the queue's lock.
func (r *rejections) Parked(e framework.QueuedEntityInfo, forBerth bool) {
	x, key := r.records.Lock(), keyOf(e)
	defer r.records.Unlock()
	if group := x.pool.end(key); group != nil {
		group.entry = e
		return
	}
	if x.pool.others[key] = e; !forBerth {
		return
	}
	if rec := x.pods[e.(*framework.QueuedPodInfo).Pod.UID]; rec != nil && len(rec.by) > 0 && rec.gated == e.Gated() {
		x.pool.put(rec)
	}
}

// Left notes that it isn't unschedulable any more. It needs the queue's lock.
func (r *rejections) Left(e framework.QueuedEntityInfo) {
	x, key := r.records.Lock(), keyOf(e)
	defer r.records.Unlock()
	if group := x.pool.end(key); group != nil {
		group.entry = nil
	}
	delete(x.pool.others, key)
}

// WaitsAlone follows Gate. The queue tells neither of a gate that replaces another, nor of the pods of a group.
func (r *rejections) WaitsAlone(uid types.UID) {
	x := r.records.Lock()
	defer r.records.Unlock()
	x.pool.put(x.pods[uid])
}
