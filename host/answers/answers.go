// SPDX-License-Identifier: Apache-2.0

// Package answers keeps what a policy said of nodes, so that it isn't asked again:
// look-ups take no lock and allocate nothing, from as many goroutines as there are.
package answers

import (
	"sync"
	"sync/atomic"
)

// Table is what a policy said of nodes for one pod: verdicts and raw scores, by slot. An answer
// holds until the node's view has another version; a static verdict, as long as only the node's load
// changes. Any goroutine may use it.
type Table struct {
	// Take is asked whether the table may take so many bytes more; nil is always.
	Take func(bytes int) bool

	views *Versions
	pages []atomic.Pointer[page] // made when something is put there

	put sync.Mutex // one writer at a time
}

// pageCells is how many nodes share a page: a row for which a few hundred of many
// thousand nodes were looked at is a few pages.
const pageCells = 64

// page has the answers about views up to a version. Versions only grow, so one number says
// which cells are out of date, and a cell is a single word.
type page struct {
	upTo   atomic.Uint64
	static atomic.Uint64                           // a bit per cell
	large  atomic.Pointer[[pageCells]atomic.Int64] // scores that don't fit a cell
	cells  [pageCells]atomic.Uint32                // the flags below, and above them a short score
}

// The flags of a cell. No score of a rejected node is needed, so its verdict's number takes the place of the score.
const (
	accepted = 1 << iota
	rejected
	flagBits = iota
)

// shortOf is the short score in a cell.
func shortOf(cell uint32) uint32 {
	if cell&rejected != 0 {
		return isMissing
	}
	return cell >> flagBits
}

const (
	// PageBytes is what a page takes.
	PageBytes  = 32 + 4*pageCells
	largeBytes = 8 * pageCells
)

// New makes a table with room for so many slots.
func New(views *Versions, slots int) *Table {
	return &Table{views: views, pages: make([]atomic.Pointer[page], (slots+pageCells-1)/pageCells)}
}

// Room says whether there is room for so many slots.
func (a *Table) Room(slots int) bool { return slots <= len(a.pages)*pageCells }

// Bytes is what the table takes.
func (a *Table) Bytes() int {
	n := 8 * len(a.pages)
	for i := range a.pages {
		if p := a.pages[i].Load(); p != nil && p.large.Load() != nil {
			n += PageBytes + largeBytes
		} else if p != nil {
			n += PageBytes
		}
	}
	return n
}

func (a *Table) page(slot uint32) *page {
	if at := int(slot / pageCells); at < len(a.pages) {
		return a.pages[at].Load()
	}
	return nil
}

// current is the page of a slot, if its cell is about this generation of the node.
func (a *Table) current(slot uint32, generation int64) *page {
	p := a.page(slot)
	if p == nil {
		return nil
	}
	if version := a.views.Of(slot, generation); version == 0 || version > p.upTo.Load() {
		return nil
	}
	return p
}

// lasts says whether a cell has a static verdict, and only the node's load has changed since upTo.
func (p *page) lasts(views *versionPage, at uint32, upTo uint64) bool {
	return p.static.Load()>>at&1 != 0 && views != nil && views.wholes[at].Load() <= upTo
}

// Verdict finds the number of a node's verdict.
func (a *Table) Verdict(slot uint32, generation int64) (uint32, bool) {
	p, version := a.page(slot), a.views.Of(slot, generation)
	if p == nil || version == 0 {
		return 0, false
	}
	if upTo := p.upTo.Load(); version > upTo && !p.lasts(a.views.page(slot), slot%pageCells, upTo) {
		return 0, false
	}
	cell := p.cells[slot%pageCells].Load()
	if cell&rejected != 0 {
		return cell >> flagBits, true
	}
	return 0, cell&accepted != 0
}

// Score finds a node's raw score.
func (a *Table) Score(slot uint32, generation int64) (int64, bool) {
	p := a.current(slot, generation)
	if p == nil {
		return 0, false
	}
	short := shortOf(p.cells[slot%pageCells].Load())
	if short == isLarge {
		return p.large.Load()[slot%pageCells].Load(), true
	}
	return int64(max(short, isSmall) - isSmall), short >= isSmall
}

// Has says whether there is any answer about a node, however old.
func (a *Table) Has(slot uint32) bool {
	p := a.page(slot)
	return p != nil && p.cells[slot%pageCells].Load() != 0
}

// PutVerdict keeps a verdict about a version of a node's view. It is false where there is no room.
func (a *Table) PutVerdict(slot uint32, version uint64, verdict uint32, static bool) bool {
	a.put.Lock()
	defer a.put.Unlock()
	p := a.ready(slot, version)
	if p == nil {
		return false
	}
	if cell := &p.cells[slot%pageCells]; verdict == 0 {
		cell.Store(shortOf(cell.Load())<<flagBits | accepted)
	} else {
		cell.Store(verdict<<flagBits | rejected)
	}
	if bit := uint64(1) << (slot % pageCells); static {
		p.static.Or(bit)
	} else {
		p.static.And(^bit)
	}
	return true
}

// PutScore is PutVerdict for the raw score of a node that isn't rejected.
func (a *Table) PutScore(slot uint32, version uint64, score int64) bool {
	a.put.Lock()
	defer a.put.Unlock()
	p, short := a.ready(slot, version), shorten(score)
	if p == nil || p.cells[slot%pageCells].Load()&rejected != 0 {
		return false
	}
	if short == isLarge {
		if p.large.Load() == nil {
			if !a.take(largeBytes) {
				return false
			}
			p.large.Store(new([pageCells]atomic.Int64))
		}
		p.large.Load()[slot%pageCells].Store(score)
	}
	cell := &p.cells[slot%pageCells]
	cell.Store(cell.Load()&accepted | short<<flagBits)
	return true
}

func (a *Table) take(bytes int) bool { return a.Take == nil || a.Take(bytes) }

// ready is the page for an answer about a version of a view. It is nil if there is no room, or if the
// view has changed since.
func (a *Table) ready(slot uint32, version uint64) *page {
	newest, views := a.views.Newest(), a.views.page(slot) // in this order: what changes meanwhile is newer
	if !a.Room(int(slot)+1) || version == 0 || views == nil || views.versions[slot%pageCells].Load() != version {
		return nil
	}
	p := a.page(slot)
	if p == nil {
		if !a.take(PageBytes) {
			return nil
		}
		p = new(page)
		p.upTo.Store(newest)
		a.pages[slot/pageCells].Store(p)
	}
	if upTo := p.upTo.Load(); version > upTo {
		for i := range uint32(pageCells) {
			switch cell := &p.cells[i]; {
			case views.versions[i].Load() <= upTo:
			case !p.lasts(views, i, upTo):
				cell.Store(0)
			case cell.Load()&rejected == 0:
				cell.And(accepted) // without its score
			}
		}
		p.upTo.Store(newest)
	}
	return p
}
