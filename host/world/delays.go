// SPDX-License-Identifier: Apache-2.0

package world

import (
	"time"

	v1 "k8s.io/api/core/v1"

	"github.com/berth-scheduler/berth/host/locked"
)

// Delays is how long attempts have waited for policies that were busy with pods past Permit. Attempts get the same
// time back, and it counts for the namespaces of these pods. It is safe for concurrent use.
type Delays struct {
	blamed locked.Value[map[string]Delay] // by namespace
	repaid locked.Value[time.Time]        // when all will be
}

// Delay is that of one namespace.
type Delay struct {
	Pod  *v1.Pod // the last one
	Took time.Duration
}

// Blame notes that the attempt has waited for a pod.
func (d *Delays) Blame(pod *v1.Pod, took time.Duration) {
	all := d.blamed.Lock()
	defer d.blamed.Unlock()
	if *all == nil {
		*all = map[string]Delay{}
	}
	(*all)[pod.Namespace] = Delay{pod, (*all)[pod.Namespace].Took + took}
}

// Take returns what was blamed since it was last called.
func (d *Delays) Take() (taken map[string]Delay) {
	all := d.blamed.Lock()
	defer d.blamed.Unlock()
	taken, *all = *all, nil
	return taken
}

// Owe notes a delay that has just ended. Nothing was repaid meanwhile.
func (d *Delays) Owe(took time.Duration) {
	until, now := d.repaid.Lock(), time.Now()
	defer d.repaid.Unlock()
	left := max(until.Sub(now.Add(-took)), 0)
	*until = now.Add(left + took)
}

// Rest waits until all is repaid, whichever policy owes it. If each rested for its own delays only,
// an attempt would wait for one policy after the other.
func (d *Delays) Rest() {
	for {
		left := time.Until(*d.repaid.RLock())
		if d.repaid.RUnlock(); left <= 0 {
			return
		}
		time.Sleep(left)
	}
}
