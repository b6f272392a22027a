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
	ended  time.Time        // the last delay
	repaid time.Time        // when all will be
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
	took = min(took, now.Sub(b.ended))
	left := max(b.repaid.Sub(now.Add(-took)), 0) // nothing was repaid meanwhile
	b.ended, b.repaid = now, now.Add(left+min(owed, took))
	if took < ShortestDelay {
		return
	}
	if b.blamed == nil {
		b.blamed = map[string]Delay{}
	}
	b.blamed[pod.Namespace] = Delay{pod, b.blamed[pod.Namespace].Took + took}
}

// Take returns the delays since it was last called.
func (d *Delays) Take() (taken map[string]Delay) {
	b := d.book.Lock()
	defer d.book.Unlock()
	taken, b.blamed = b.blamed, nil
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
