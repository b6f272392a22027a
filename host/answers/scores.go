// SPDX-License-Identifier: Apache-2.0

package answers

import (
	"math"
	"sync"
	"sync/atomic"
)

// A short score is one of these, or isSmall plus a score that is small enough to share a word
// with a cell's flags. Most are: ten policies' scores of all nodes then fit the processor's cache.
const (
	isMissing = iota
	isUnseen
	isLarge // or negative: it is kept apart
	isSmall
)

func shorten(score int64) uint32 {
	if uint64(score) >= 1<<(32-flagBits)-isSmall {
		return isLarge
	}
	return uint32(score) + isSmall
}

// Scores are a policy's raw scores for a list of nodes. Any goroutine may use them, except as noted.
type Scores struct {
	short []uint32
	once  sync.Once
	large []int64
}

// Recall begins with the scores that a table has, if there is one, and marks the other nodes in missing.
// room has a word per node. Of all nodes that aren't stale the caller knows that their views haven't
// changed. Nobody else may use s yet.
func (s *Scores) Recall(room []uint32, a *Table, slots []uint32, stale []Stale, missing []bool) {
	s.short = room[:len(slots)]
	if a == nil {
		a = &Table{}
	}
	s.copy(a, slots, missing)
	for _, n := range stale {
		if a.current(slots[n.Place], n.Generation) == nil {
			s.short[n.Place], missing[n.Place] = isMissing, true
		}
	}
}

// Stale is a node of a list whose score may be out of date.
type Stale struct {
	Place      int
	Generation int64
}

// copy takes what the cells have, however old.
func (s *Scores) copy(a *Table, slots []uint32, missing []bool) {
	for i := 0; i < len(slots); {
		p, at := a.page(slots[i]), slots[i]%pageCells
		if n := p.copySmall(s.short[i:], slots[i:]); n > 0 {
			i += n
			continue
		}
		if p != nil && shortOf(p.cells[at].Load()) == isLarge {
			s.short[i], s.larges()[i] = isLarge, p.large.Load()[at].Load()
		} else {
			s.short[i], missing[i] = isMissing, true
		}
		i++
	}
}

// copySmall copies scores as long as they are small and on the page of the first slot, as those of nodes
// that follow each other mostly are. It returns how many these were. Inlined, its loop runs out of registers.
//
//go:noinline
func (p *page) copySmall(short, slots []uint32) int {
	if p == nil {
		return 0
	}
	short, first := short[:len(slots)], slots[0]&^(pageCells-1)
	for i, slot := range slots {
		if slot-first >= pageCells {
			return i
		}
		cell := p.cells[slot-first].Load()
		if cell&rejected != 0 || cell < isSmall<<flagBits {
			return i
		}
		short[i] = cell >> flagBits
	}
	return len(slots)
}

func (s *Scores) larges() []int64 {
	s.once.Do(func() { s.large = make([]int64, len(s.short)) })
	return s.large
}

// Put sets the score of the i-th node.
func (s *Scores) Put(i int, score int64) {
	short := shorten(score)
	if short == isLarge {
		atomic.StoreInt64(&s.larges()[i], score)
	}
	atomic.StoreUint32(&s.short[i], short)
}

// PutUnseen notes that the policy can't be shown the i-th node.
func (s *Scores) PutUnseen(i int) { atomic.StoreUint32(&s.short[i], isUnseen) }

// Has says whether the i-th node has a score, or is unseen.
func (s *Scores) Has(i int) bool { return atomic.LoadUint32(&s.short[i]) != isMissing }

// At is the score of the i-th node, if it has one.
func (s *Scores) At(i int) (int64, bool) {
	short := atomic.LoadUint32(&s.short[i])
	if short == isLarge {
		return atomic.LoadInt64(&s.large[i]), true
	}
	return int64(max(short, isSmall) - isSmall), short >= isSmall
}

// All copies the scores of all nodes and finds the highest, if each has a small one, as mostly. Nobody
// may put any meanwhile.
func (s *Scores) All(to []int64) (highest uint64, ok bool) {
	to = to[:len(s.short)]
	for i, short := range s.short {
		score := uint64(short) - isSmall // wraps if it isn't
		to[i], highest = int64(score), max(highest, score)
	}
	return highest, highest <= math.MaxUint32
}
