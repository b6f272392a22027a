// SPDX-License-Identifier: Apache-2.0

package view

import (
	"math"
	"math/bits"
	"slices"
	"sort"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/fuel"
)

// List is objects that a Writer writes as a list, by namespace and name. Several people
// make them, so each namespace has an equal part of the room and of the purse, and what
// some leave over is for the others. Of a namespace with more some objects are left out,
// and an entry stands for them that has only metadata.namespace, and incomplete, which is
// true. Where one namespace was asked for, or objects have none, they have equal parts
// themselves; the entry of one that is left out has its name, too.
//
// If that concerns more than a quarter of very many parts, nobody in particular is the cause,
// and the list as a whole is too large.
type List struct {
	Len int
	// AllNamespaces were asked for, though only one may have objects.
	AllNamespaces bool
	Namespace     func(i int) string
	Meta          func(i int) metav1.Object
	Object        func(i int) Object
	Matches       func(o metav1.Object) bool // nil: all do
	Look          int64                      // the price of Matches
	// Had has the bytes that namespaces took in earlier answers, and gets those of this one. Each may take MostEach in all.
	// It is nil if there is no such limit.
	Had      map[string]int64
	MostEach int64
	// Paid is Had for fuel. Units says how much more a namespace may take that has taken so much.
	Paid  map[string]int64
	Units func(paid int64) int64
	// Withheld are namespaces that have no room at all.
	Withheld []string

	Incomplete int // parts that aren't withheld, once it is written
}

// What the entry takes that stands for others, beside its namespace and name.
const (
	markBytes = 168
	markUnits = 5100 + 2*fuel.Struct
)

// fewParts may all be incomplete: else one more would take away what the others show.
const fewParts = 16

// part is the objects of a namespace, or one object.
type part struct {
	next, end int  // those that aren't written yet
	chosen    bool // they are known to match
	room      int  // bytes that it may take at most
	took      int
	units     int64 // of fuel that it may take at most
	paid      int64
	cells     [][abi.CellSize]byte
}

// until is where the namespace of an object ends.
func (l *List) until(from int) int {
	name, step := l.Namespace(from), 1
	for from+step < l.Len && l.Namespace(from+step) == name {
		step *= 2
	}
	from += step / 2
	return from + sort.Search(min(step-step/2, l.Len-from), func(i int) bool { return l.Namespace(from+i) != name })
}

// objects writes a List as the record's root.
func (w *Writer) objects(l *List) error {
	single := l.Len > 0 && l.Namespace(0) == l.Namespace(l.Len-1) && (!l.AllNamespaces || l.Namespace(0) == "")
	chooses := single && l.Matches != nil // what doesn't match needs no part
	var parts []*part
	for next := 0; next < l.Len; {
		if err := w.pay(max(fuel.Look, l.Look)); err != nil {
			return err
		}
		p := &part{next: next, end: next + 1, chosen: chooses, room: w.most, units: math.MaxInt64}
		if !single {
			p.end = l.until(next)
			if err := w.pay(fuel.Doubling * int64(bits.Len(uint(p.end-next-1)))); err != nil {
				return err
			}
		}
		if l.Had != nil {
			p.room, p.units = int(l.MostEach-l.Had[l.Namespace(next)]), l.Units(l.Paid[l.Namespace(next)])
		}
		if slices.Contains(l.Withheld, l.Namespace(next)) {
			p.room = 0
		}
		if !chooses || l.Matches(l.Meta(next)) {
			parts = append(parts, p)
		}
		next = p.end
	}
	few := max((len(parts)+3)/4, min(len(parts), fewParts))
	open := w.share(l, parts, int64(few)*markUnits)
	if l.Incomplete = len(open); l.Incomplete > few {
		return abi.ValueError("want a list that fits its limits but for some of it, got more")
	}
	for _, p := range open {
		if slices.Contains(l.Withheld, l.Namespace(p.next)) {
			l.Incomplete--
		}
	}
	n := len(open)
	for _, p := range parts {
		n += len(p.cells)
	}
	at := w.w.List(abi.ValueRoot, n)
	for _, p := range parts {
		for _, cell := range p.cells {
			w.w.SetCell(at, cell)
			at += abi.CellSize
		}
		if l.Had != nil && p.paid > 0 {
			l.Had[l.Namespace(p.end-1)] += int64(p.took)
			l.Paid[l.Namespace(p.end-1)] += p.paid + int64(p.took)*fuel.Byte
		}
		if p.next == p.end {
			continue
		}
		m := l.Meta(p.next)
		meta := map[string]any{"namespace": m.GetNamespace()}
		if single {
			meta["name"] = m.GetName()
		}
		if err := w.any(at, map[string]any{"incomplete": true, "metadata": meta}, nil, inner, 1); err != nil {
			return err
		}
		at += abi.CellSize
	}
	return nil
}

// share writes what fits of each part, and returns the parts of which something is left.
// Some units are kept.
func (w *Writer) share(l *List, open []*part, keep int64) []*part {
	most, purse := w.most, w.purse
	defer func() { w.most, w.purse = most, purse }()
	cells := 1
	for written := true; written && len(open) > 0; {
		room, units := (most-w.w.Len()-cells*abi.CellSize)/len(open), (purse.Left()-keep)/int64(len(open))
		written = false
		var rest []*part
		for _, p := range open {
			own, before, size := fuel.NewPurse(min(units, p.units-p.paid)), p.next, w.w.Len()
			w.purse = &own
			n := w.fill(l, p, min(room, p.room-p.took))
			cells, p.took = cells+n, p.took+w.w.Len()-size+n*abi.CellSize
			p.paid += own.Spent()
			purse.Pay(own.Spent())
			written = written || p.next > before
			if p.next < p.end {
				rest = append(rest, p)
			}
		}
		open = rest
	}
	return open
}

// fill writes objects of a part while there is room for them, and for the entry that
// stands for the others. It returns how many it wrote.
func (w *Writer) fill(l *List, p *part, room int) (cells int) {
	for end := w.w.Len() + room; p.next < p.end; p.next++ {
		m := l.Meta(p.next)
		if l.Matches != nil && !p.chosen {
			if w.pay(l.Look) != nil {
				return cells
			}
			if !l.Matches(m) {
				continue
			}
		}
		before := w.w.Len()
		w.most = end - (cells+1)*abi.CellSize
		if p.next < p.end-1 {
			w.most -= markBytes + len(m.GetNamespace())
		}
		if w.any(abi.ValueRoot, l.Object(p.next), nil, inner, 1) != nil || w.room(0) != nil {
			w.w.Truncate(before)
			w.tidy()
			return cells
		}
		p.cells = append(p.cells, w.w.Cell(abi.ValueRoot))
		cells++
	}
	return cells
}
