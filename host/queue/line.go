// SPDX-License-Identifier: Apache-2.0

package queue

// line is what waits to be done, one of each namespace in turn.
type line[T any] struct {
	turns   []string // the namespaces that have something
	waiting map[string][]T
}

func (l *line[T]) put(namespace string, x T) {
	if l.waiting == nil {
		l.waiting = map[string][]T{}
	}
	own := l.waiting[namespace]
	if own == nil {
		l.turns = append(l.turns, namespace)
	}
	l.waiting[namespace] = append(own, x)
}

// take takes the one whose turn it is. It is false if nothing waits.
func (l *line[T]) take() (x T, _ bool) {
	if len(l.turns) == 0 {
		return x, false
	}
	namespace := l.turns[0]
	l.turns = l.turns[1:]
	own := l.waiting[namespace]
	if x, own[0] = own[0], x; len(own) == 1 {
		delete(l.waiting, namespace)
	} else {
		l.waiting[namespace], l.turns = own[1:], append(l.turns, namespace)
	}
	return x, true
}
