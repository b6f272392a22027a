// SPDX-License-Identifier: Apache-2.0

package queue

import (
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/backend/heap"

	"github.com/berth-scheduler/berth/host/locked"
	"github.com/berth-scheduler/berth/host/run"
)

// keyed has the pods outside of groups that have got a key since their last attempt, also those in their back-off.
// It is safe for concurrent use.
type keyed struct {
	pods locked.Value[*heap.Heap[keyedPod]] // the lowest key first
}

type keyedPod struct {
	uid types.UID
	pod *v1.Pod
	key int64
}

func (keyedPod) Size() int               { return 1 }
func (keyedPod) Type() fwk.EntityKeyType { return fwk.PodKeyType }

func (k *keyed) lock() *heap.Heap[keyedPod] {
	h := k.pods.Lock()
	if *h == nil {
		*h = heap.New(func(p keyedPod) string { return string(p.uid) }, func(a, b keyedPod) bool { return a.key < b.key })
	}
	return *h
}

// Keyed notes the key of a pod on its way into the queue.
func (d *Desk) Keyed(pod *v1.Pod, key int64) { d.Questions.keyed.set(pod, key) }

func (k *keyed) set(pod *v1.Pod, key int64) {
	if !InGroup(pod) && len(pod.Spec.SchedulingGates) == 0 {
		defer k.pods.Unlock()
		k.lock().AddOrUpdate(keyedPod{pod.UID, pod, key})
	}
}

func (k *keyed) forget(uid types.UID) {
	defer k.pods.Unlock()
	k.lock().Delete(keyedPod{uid: uid})
}

// firstBelow is the first pod, nil unless its key is lower.
func (k *keyed) firstBelow(key int64) *v1.Pod {
	defer k.pods.Unlock()
	if first, ok := k.lock().Peek(); ok && first.key < key {
		return first.pod
	}
	return nil
}

// forKeys has its own rate in Desk.Early. No policy can have this name.
const forKeys = "queue_key"

// LetInBelow waits for late keys, ends the back-off of the first pods with a lower key, and returns their UIDs.
// Only the first is free, if any. It is for the goroutine that makes attempts.
// [measured] With four free ones, 100 pods that never fit failed 7 times as often, and 50 jobs per second waited for up to 2 seconds.
func (d *Desk) LetInBelow(giver *run.Version, key int64, most int, free bool) (uids []types.UID) {
	d.awaitKeys(giver)
	var pods []*v1.Pod
	for len(pods) < most {
		pod := d.Questions.keyed.firstBelow(key)
		if pod == nil {
			break
		}
		if d.maySkipBackoff(pod) {
			if !free && !d.early(forKeys, pod) {
				break
			}
			pods, uids, free = append(pods, pod), append(uids, pod.UID), false
		}
		d.Questions.keyed.forget(pod.UID)
	}
	d.letIn(pods...)
	return uids
}

// An attempt waits up to KeysWait for the late answers of the policy that gives keys. It does so for KeysBurst
// for the pods of one namespace, and then for KeysShare of the time: see pace.Shares.
const (
	KeysWait  = 50 * time.Millisecond
	KeysBurst = 250 * time.Millisecond
	KeysShare = 0.05
)

func (d *Desk) awaitKeys(v *run.Version) {
	end := time.Now().Add(KeysWait)
	for _, namespace := range d.Questions.askers(v) {
		begun := time.Now()
		if d.keyWaits.Wait(namespace, begun) > 0 {
			continue
		}
		for d.Questions.isOpen(asker{v, namespace}) && time.Now().Before(end) {
			time.Sleep(KeysWait / 200)
		}
		d.keyWaits.TookSince(namespace, begun)
	}
}
