// SPDX-License-Identifier: Apache-2.0

package pace

// Line is what waits to be done, one of each party in turn. It is for one goroutine.
type Line[T any] struct {
	turns   []string // the parties that have something
	waiting map[string][]T
}

// Put adds to what waits of a party, such as a namespace.
func (l *Line[T]) Put(party string, x T) {
	if l.waiting == nil {
		l.waiting = map[string][]T{}
	}
	own := l.waiting[party]
	if own == nil {
		l.turns = append(l.turns, party)
	}
	l.waiting[party] = append(own, x)
}

// skip drops what is over from the front of the next party, so that this doesn't lose its turn.
func (l *Line[T]) skip(over func(T) bool) {
	if len(l.turns) == 0 {
		return
	}
	own := l.waiting[l.turns[0]]
	for len(own) > 1 && over(own[0]) {
		own = own[1:]
	}
	l.waiting[l.turns[0]] = own
}

// Take takes the one whose turn it is. It is false if nothing waits.
func (l *Line[T]) Take() (x T, _ bool) {
	if len(l.turns) == 0 {
		return x, false
	}
	party := l.turns[0]
	l.turns = l.turns[1:]
	own := l.waiting[party]
	if x, own[0] = own[0], x; len(own) == 1 {
		delete(l.waiting, party)
	} else {
		l.waiting[party], l.turns = own[1:], append(l.turns, party)
	}
	return x, true
}
