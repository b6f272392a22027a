// SPDX-License-Identifier: Apache-2.0

package pace

import (
	"slices"
	"time"
)

// TimedLine is a Line for work of very different lengths: the party that has had the least time is next.
// A party saves no time while it has nothing to do. It is for one goroutine.
type TimedLine[T any] struct {
	parties []*timedParty[T] // that wait, or are ahead of those that do; equal ones go in this order
	byName  map[string]*timedParty[T]
	served  *timedParty[T]
	level   time.Duration // what it had had before
}

type timedParty[T any] struct {
	name    string
	had     time.Duration
	waiting []T
}

// Put adds to what waits of a party, such as a namespace.
func (l *TimedLine[T]) Put(party string, x T) {
	p := l.byName[party]
	if p == nil {
		if l.byName == nil {
			l.byName = map[string]*timedParty[T]{}
		}
		p = &timedParty[T]{name: party, had: l.level}
		l.parties, l.byName[party] = append(l.parties, p), p
	}
	p.waiting = append(p.waiting, x)
}

// Take takes the one whose turn it is. It is false if nothing waits, and then all parties begin anew.
func (l *TimedLine[T]) Take() (x T, _ bool) {
	var next *timedParty[T]
	for _, p := range l.parties {
		if len(p.waiting) > 0 && (next == nil || p.had < next.had) {
			next = p
		}
	}
	if next == nil {
		*l = TimedLine[T]{}
		return x, false
	}
	l.parties = append(slices.DeleteFunc(l.parties, func(p *timedParty[T]) bool {
		over := len(p.waiting) == 0 && p.had <= next.had
		if over {
			delete(l.byName, p.name)
		}
		return over || p == next
	}), next)
	l.served, l.level = next, next.had
	x, next.waiting[0] = next.waiting[0], x
	next.waiting = next.waiting[1:]
	return x, true
}

// Took says how long the one took that was taken last.
func (l *TimedLine[T]) Took(d time.Duration) { l.served.had += d }
