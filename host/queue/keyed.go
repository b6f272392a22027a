// SPDX-License-Identifier: Apache-2.0

package queue

import (
	"container/heap"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/berth-scheduler/berth/host/locked"
	"github.com/berth-scheduler/berth/host/run"
)

// keyed has the pods outside of groups that have got a key since their last attempt, also those in their back-off.
// It is safe for concurrent use.
type keyed struct{ pods locked.Value[keyHeap] }

// keyHeap has the lowest key first.
type keyHeap struct {
	list  []keyedPod
	place map[types.UID]int
}

type keyedPod struct {
	pod *v1.Pod
	key int64
}

func (h *keyHeap) Len() int           { return len(h.list) }
func (h *keyHeap) Less(i, j int) bool { return h.list[i].key < h.list[j].key }

func (h *keyHeap) Swap(i, j int) {
	h.list[i], h.list[j] = h.list[j], h.list[i]
	h.place[h.list[i].pod.UID], h.place[h.list[j].pod.UID] = i, j
}

func (h *keyHeap) Push(p any) {
	if h.place == nil {
		h.place = map[types.UID]int{}
	}
	h.place[p.(keyedPod).pod.UID] = len(h.list)
	h.list = append(h.list, p.(keyedPod))
}

func (h *keyHeap) Pop() any {
	last := len(h.list) - 1
	pod := h.list[last].pod
	h.list[last], h.list = keyedPod{}, h.list[:last]
	delete(h.place, pod.UID)
	return pod
}

// Keyed notes the key of a pod on its way into the queue.
func (d *Desk) Keyed(pod *v1.Pod, key int64) { d.Questions.keyed.set(pod, key) }

func (k *keyed) set(pod *v1.Pod, key int64) {
	if InGroup(pod) || len(pod.Spec.SchedulingGates) > 0 {
		return
	}
	h := k.pods.Lock()
	defer k.pods.Unlock()
	if i, known := h.place[pod.UID]; known {
		heap.Remove(h, i)
	}
	heap.Push(h, keyedPod{pod, key})
}

func (k *keyed) forget(uid types.UID) {
	h := k.pods.Lock()
	defer k.pods.Unlock()
	if i, known := h.place[uid]; known {
		heap.Remove(h, i)
	}
}

// takeBelow takes the first pod, nil unless its key is lower.
func (k *keyed) takeBelow(key int64) *v1.Pod {
	h := k.pods.Lock()
	defer k.pods.Unlock()
	if len(h.list) == 0 || h.list[0].key >= key {
		return nil
	}
	return heap.Pop(h).(*v1.Pod)
}

// LetInBelow ends the back-off of the first pods with a lower key, and returns their UIDs.
func (d *Desk) LetInBelow(key int64, most int) (uids []types.UID) {
	var pods []*v1.Pod
	for len(pods) < most {
		pod := d.Questions.keyed.takeBelow(key)
		if pod == nil {
			break
		}
		if d.maySkipBackoff(pod) {
			pods, uids = append(pods, pod), append(uids, pod.UID)
		}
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

// AwaitKeys waits for the late answers of a version. It is for the goroutine that makes attempts.
func (d *Desk) AwaitKeys(v *run.Version) {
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
