// SPDX-License-Identifier: Apache-2.0

package host

import (
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"

	"github.com/berth-scheduler/berth/host/pace"
	"github.com/berth-scheduler/berth/host/queue"
)

// An event costs time for each pending pod, whoever owns it, and new pods wait behind it. A tenant has as many events as it
// likes: it updates or deletes pods, or has its waiting pods lose their nodes. So the events of a namespace have eventTime
// at once, and then eventShare of the time. Further events are piled up, and another goroutine goes through the pending
// pods once for each pile. [measured: queue_flood_vs_native]
const (
	eventTime  = 100 * time.Millisecond
	eventShare = 0.1
)

const (
	roundTime = time.Second // for the hints about all piles. The remaining pods are tried without them.
	roundRest = 3           // times as long as the last round took, up to roundTime
)

// flood has the events that are beyond their namespaces' shares.
type flood struct {
	shares  pace.Shares
	piles   []pile
	since   uint64 // the desk's moment at the first of them
	working bool   // a round is under way or planned
}

// pile is changes of one kind, oldest first.
type pile []change

// checkedChanges is the longest pile whose checks are made under a lock, for each pending pod.
const checkedChanges = 4

// concerns is false if it is known that none of the changes concerns a pod.
func (p pile) concerns(pod *v1.Pod) bool {
	return len(p) > checkedChanges || slices.ContainsFunc(p, func(c change) bool { return c.check == nil || c.check(pod) })
}

// spread moves the pods that a change helps: now if its namespace has time left, and else in the next round.
func (q *boundedQueue) spread(c change) {
	namespace, begun := queue.NamespaceOf(c.before, c.after), time.Now()
	if q.pileUp(c, namespace) {
		return
	}
	q.sift(pile{c}, time.Time{})
	q.flood.Lock().shares.TookSince(namespace, begun)
	q.flood.Unlock()
}

func (q *boundedQueue) pileUp(c change, namespace string) (piled bool) {
	f := q.flood.Lock()
	defer q.flood.Unlock()
	if f.shares.Wait(namespace, time.Now()) == 0 {
		return false
	}
	if len(f.piles) == 0 {
		f.since = q.desk.Moment()
	}
	if i := slices.IndexFunc(f.piles, func(p pile) bool { return p[0].event == c.event }); i >= 0 {
		f.piles[i] = append(f.piles[i], c)
	} else {
		f.piles = append(f.piles, pile{c})
	}
	if !f.working {
		f.working = true
		q.desk.After(0, q.round)
	}
	return true
}

// round plans the next one, if there were any piles.
func (q *boundedQueue) round() {
	if begun := time.Now(); q.workOff() {
		q.desk.After(min(roundRest*time.Since(begun), roundTime), q.round)
	}
}

// workOff is false if there are no piles. The next event that is piled up then begins a round.
func (q *boundedQueue) workOff() bool {
	f := q.flood.Lock()
	piles, since, until := f.piles, f.since, time.Now().Add(roundTime)
	f.piles, f.working = nil, len(piles) > 0
	if q.flood.Unlock(); len(piles) == 0 {
		return false
	}
	end := q.desk.Backdate(since)
	defer end()
	for _, p := range piles {
		q.sift(p, until)
	}
	return true
}
