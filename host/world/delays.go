// SPDX-License-Identifier: Apache-2.0

package world

import (
	"time"

	v1 "k8s.io/api/core/v1"

	"github.com/berth-scheduler/berth/host/locked"
)

// ShortestDelay is what is worth a timer, or blame.
const ShortestDelay = time.Millisecond

// Delays is how long attempts have waited for policies that were busy with pods past Permit. Attempts get the same
// time back, and it counts for the namespaces of these pods. It is safe for concurrent use.
type Delays struct{ book locked.Value[delayBook] }

type delayBook struct {
	blamed map[string]Delay // by namespace
	spans  []span           // of this attempt, in order and apart
	repaid time.Time        // when all will be
}

// span is a time in which the attempt has waited for one pod or another.
type span struct {
	begun, ended time.Time
	owed         time.Duration
	repaid       time.Time // what was owed before it
}

// Delay is that of one namespace.
type Delay struct {
	Pod  *v1.Pod // the last one
	Took time.Duration
}

// Add notes that the attempt has waited for a pod until now, and how much of that is owed to it.
// Filter may wait for several policies at once, which counts once.
func (d *Delays) Add(pod *v1.Pod, took, owed time.Duration) {
	b, now := d.book.Lock(), time.Now()
	defer d.book.Unlock()
	s := span{now.Add(-took), now, owed, b.repaid}
	for n := len(b.spans) - 1; n >= 0 && b.spans[n].ended.After(s.begun); n-- {
		last := b.spans[n]
		took -= min(last.ended.Sub(last.begun), last.ended.Sub(s.begun))
		if last.begun.Before(s.begun) {
			s.begun = last.begun
		}
		b.spans, s.owed, s.repaid = b.spans[:n], s.owed+last.owed, last.repaid
	}
	s.owed = min(s.owed, now.Sub(s.begun))
	b.spans, b.repaid = append(b.spans, s), now.Add(max(s.repaid.Sub(s.begun), 0)+s.owed) // nothing was repaid meanwhile
	if took < ShortestDelay {
		return
	}
	if b.blamed == nil {
		b.blamed = map[string]Delay{}
	}
	b.blamed[pod.Namespace] = Delay{pod, b.blamed[pod.Namespace].Took + took}
}

// Take ends an attempt, and returns the delays since it was last called.
func (d *Delays) Take() (taken map[string]Delay) {
	b := d.book.Lock()
	defer d.book.Unlock()
	taken, b.blamed, b.spans = b.blamed, nil, nil
	return taken
}

// Rest waits until all is repaid, whichever policy owes it. If each rested for its own delays only,
// an attempt would wait for one policy after the other.
func (d *Delays) Rest() {
	for {
		left := time.Until(d.book.RLock().repaid)
		if d.book.RUnlock(); left <= 0 {
			return
		}
		time.Sleep(left)
	}
}
