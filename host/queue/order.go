// SPDX-License-Identifier: Apache-2.0

package queue

import (
	"cmp"
	"math"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/run"
)

// orderTime is how long pods may wait for each other's keys.
const orderTime = 3 * time.Second

// ActivateInOrder is Activate where a policy orders the queue. Under the queue's lock there is time
// for few keys, and these pods would be tried first. So policies are asked ahead, the oldest pod first.
func (d *Desk) ActivateInOrder(pods []*v1.Pod) {
	slices.SortFunc(pods, func(a, b *v1.Pod) int { return a.CreationTimestamp.Compare(b.CreationTimestamp.Time) })
	keys, until := map[*v1.Pod]int64{}, time.Now().Add(orderTime)
	for _, pod := range pods {
		if d.world.Closed.Load() {
			return
		}
		if keys[pod] = math.MaxInt64; time.Now().Before(until) && !run.Heavy(pod) {
			keys[pod] = d.keyAhead(pod)
		}
	}
	slices.SortStableFunc(pods, func(a, b *v1.Pod) int { return cmp.Compare(keys[a], keys[b]) })
	d.ActivateEach(pods) // the scheduler takes pods while Activate adds them
}

// keyAhead asks what PreEnqueue will ask about a pod, and returns its key. That of a gated pod doesn't matter.
func (d *Desk) keyAhead(pod *v1.Pod) int64 {
	set := d.cycles.Active.Load()
	matching := set.Matching(nil, pod.Spec.SchedulerName, pod)
	for _, e := range matching {
		if _, passes := d.askAhead(e.Version, abi.PreEnqueue, pod); !passes {
			return 0
		}
	}
	if e := set.KeyGiver(); slices.Contains(matching, e) {
		key, _ := d.askAhead(e.Version, abi.QueueKey, pod)
		return key
	}
	return 0
}

// askAhead asks a version that has the point. An answer that lets the pod pass is kept for the queue.
func (d *Desk) askAhead(v *run.Version, p abi.Point, pod *v1.Pod) (key int64, passes bool) {
	if v == nil || !v.Points[p] || !v.Retain() {
		return 0, true
	}
	defer v.Release()
	q := &Question{V: v, point: p, pod: pod}
	if q.reply = d.answerQuestion(q); q.reply == nil || !q.passes() {
		return 0, false
	}
	d.Questions.keep(q)
	return q.reply.Key, true
}
