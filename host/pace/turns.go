// SPDX-License-Identifier: Apache-2.0

package pace

import (
	"slices"
	"time"
)

// turnTime is how long a namespace has to come for its turn before the next one may.
const turnTime = 2 * time.Second

// Turns are Shares at which namespaces take turns once all together have used up theirs.
// Otherwise those that ask most often would get all the time that comes back.
type Turns struct {
	Shares

	line []string        // the namespaces that wait
	owed map[string]bool // those that weren't there for their turn: they get it when they come
}

// Take is how long a namespace must wait at least. With 0 it has had its turn.
func (t *Turns) Take(namespace string, now time.Time) time.Duration {
	if wait := t.OwnWait(namespace, now); wait > 0 {
		return wait
	}
	most, share := t.ofAll()
	if t.owed[namespace] {
		wait := t.all.wait(now, most+t.Most.Seconds(), share) // many may come together
		if wait == 0 {
			delete(t.owed, namespace)
		}
		return wait
	}
	place := slices.Index(t.line, namespace)
	if place < 0 {
		place, t.line = len(t.line), append(t.line, namespace)
	}
	left := min(float64(place)*turnTime.Seconds()*share, most/2) // for those before it
	if wait := t.all.wait(now, most-left, share); wait > 0 {
		return wait
	}
	if t.owed == nil || len(t.owed) >= maxRates {
		t.owed = map[string]bool{}
	}
	for _, late := range t.line[:place] {
		t.owed[late] = true
	}
	t.line = slices.Delete(t.line, 0, place+1)
	return 0
}
