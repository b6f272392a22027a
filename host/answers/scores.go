// SPDX-License-Identifier: Apache-2.0

package answers

import (
	"sync"
	"sync/atomic"
)

// A short score is one of these, or isSmall plus a score that is small enough to share a word
// with a verdict. Most are: ten policies' scores of all nodes then fit the processor's cache.
const (
	isMissing = iota
	isUnseen
	isLarge // or negative: it is kept apart
	isSmall
)

func shorten(score int64) uint32 {
	if uint64(score) >= 1<<(32-verdictBits)-isSmall {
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

// Current in place of a node's generation says that it is the one for which Table.Score has found a score.
const Current = -2

// Recall begins with the scores that a table has, if there is one, and marks the other nodes in missing.
// Nobody else may use s yet.
func (s *Scores) Recall(a *Table, slots []uint32, generations []int64, missing []bool) {
	short := make([]uint32, len(slots))
	s.short = short
	if a == nil {
		a = &Table{}
	}
	generations = generations[:len(slots)]
	for i, slot := range slots {
		p := a.page(slot)
		if generations[i] != Current {
			p = a.current(slot, generations[i])
		}
		if p != nil {
			short[i] = p.cells[slot%pageCells].Load() >> verdictBits
		}
		switch short[i] {
		case isLarge:
			s.larges()[i] = p.large.Load()[slot%pageCells].Load()
		case isMissing:
			missing[i] = true
		}
	}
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

// All copies the scores of all nodes, and says whether each has one. Nobody may put any meanwhile.
func (s *Scores) All(to []int64) bool {
	to = to[:len(s.short)]
	for i, short := range s.short {
		switch {
		case short >= isSmall:
			to[i] = int64(short - isSmall)
		case short == isLarge:
			to[i] = s.large[i]
		default:
			return false
		}
	}
	return true
}
