// SPDX-License-Identifier: Apache-2.0

package answers

import "sync/atomic"

// Versions number a policy's views of nodes: a view that changes gets a higher version than all before
// it. With it goes the generation of the node that the view shows. The scheduler gives no generation
// twice, so an equal one says that nothing changed.
//
// One goroutine at a time may write, and any may read.
type Versions struct {
	newest atomic.Uint64
	pages  atomic.Pointer[[]*versionPage]
}

type versionPage struct {
	generations [pageCells]atomic.Int64
	versions    [pageCells]atomic.Uint64
	wholes      [pageCells]atomic.Uint64 // the last version that was WhollyChanged
}

// Change is how a view differs from the one before it.
type Change int

// A static verdict holds until a view is WhollyChanged, other answers until it changes at all.
const (
	Unchanged   Change = iota
	LoadChanged        // pods came or went
	WhollyChanged
)

func (v *Versions) page(slot uint32) *versionPage {
	if pages := v.pages.Load(); pages != nil && int(slot/pageCells) < len(*pages) {
		return (*pages)[slot/pageCells]
	}
	return nil
}

// Newest is the last version that was given out.
func (v *Versions) Newest() uint64 { return v.newest.Load() }

// Of is the version of a node's view; 0 unless the view shows this generation.
func (v *Versions) Of(slot uint32, generation int64) uint64 {
	if p := v.page(slot); p != nil && p.generations[slot%pageCells].Load() == generation {
		return p.versions[slot%pageCells].Load()
	}
	return 0
}

// Show notes that a node's view shows a generation, and how it had to change for that. It returns
// the view's version.
func (v *Versions) Show(slot uint32, generation int64, change Change) uint64 {
	for v.page(slot) == nil {
		var pages []*versionPage
		if old := v.pages.Load(); old != nil {
			pages = *old
		}
		pages = append(pages, new(versionPage))
		v.pages.Store(&pages)
	}
	p, at := v.page(slot), slot%pageCells
	if change == WhollyChanged {
		p.wholes[at].Store(v.Newest() + 1)
	}
	if change != Unchanged {
		p.versions[at].Store(v.Newest() + 1)
		v.newest.Add(1)
	}
	p.generations[at].Store(generation)
	return p.versions[at].Load()
}

// Forget drops all views. Versions count on.
func (v *Versions) Forget() { v.pages.Store(nil) }
