// SPDX-License-Identifier: Apache-2.0

package record

import (
	"fmt"
	"iter"
	"math/bits"
	"strconv"
	"strings"
)

// NodeSet is some of the nodes whose names the record has in a list. As text it is their places
// in the list, from 0: "0-57,60".
type NodeSet struct {
	names []string
	spans []span // as a file has them, which can't claim much memory with few bytes
	bits  bitmap // in their place, as the recorder has them: scattered nodes take 60 times as much in spans
}

func (s NodeSet) places() []span {
	if s.bits != nil {
		return s.bits.spans()
	}
	return s.spans
}

// span is places from first to last.
type span struct{ first, last int }

// SetOf has all names of a list.
func SetOf(names ...string) NodeSet {
	if len(names) == 0 {
		return NodeSet{}
	}
	return NodeSet{names: names, spans: []span{{0, len(names) - 1}}}
}

// IsZero says that the set is empty.
func (s NodeSet) IsZero() bool { return len(s.spans)+len(s.bits) == 0 }

// Len is the number of nodes.
func (s NodeSet) Len() (n int) {
	for _, p := range s.spans {
		n += p.last - p.first + 1
	}
	for _, word := range s.bits {
		n += bits.OnesCount64(word)
	}
	return n
}

// All are the names of the nodes.
func (s NodeSet) All() iter.Seq[string] {
	return func(yield func(string) bool) {
		for _, p := range s.places() {
			for _, name := range s.names[p.first : p.last+1] {
				if !yield(name) {
					return
				}
			}
		}
	}
}

// Has says whether a node is in the set.
func (s NodeSet) Has(node string) bool {
	for name := range s.All() {
		if name == node {
			return true
		}
	}
	return false
}

// MarshalText writes the places.
func (s NodeSet) MarshalText() (text []byte, _ error) {
	for i, p := range s.places() {
		if i > 0 {
			text = append(text, ',')
		}
		text = strconv.AppendInt(text, int64(p.first), 10)
		if p.last > p.first {
			text = append(text, '-')
			text = strconv.AppendInt(text, int64(p.last), 10)
		}
	}
	return text, nil
}

// UnmarshalText reads places, which must ascend. The names are still missing: see in.
func (s *NodeSet) UnmarshalText(text []byte) error {
	*s = NodeSet{}
	if len(text) == 0 {
		return nil
	}
	least := 0
	for part := range strings.SplitSeq(string(text), ",") {
		first, last, ok := strings.Cut(part, "-")
		if !ok {
			last = first
		}
		a, err := strconv.ParseUint(first, 10, 31)
		if err != nil {
			return fmt.Errorf("nodes: want places such as 0-57,60, got %.40q", text)
		}
		b, err := strconv.ParseUint(last, 10, 31)
		if err != nil || int(a) < least || b < a {
			return fmt.Errorf("nodes: want ascending places such as 0-57,60, got %.40q", text)
		}
		s.spans = append(s.spans, span{int(a), int(b)})
		least = int(b) + 1
	}
	return nil
}

// in gives the set the list that its places are in.
func (s *NodeSet) in(names []string) error {
	if n := len(s.spans); n > 0 && s.spans[n-1].last >= len(names) {
		return fmt.Errorf("nodes: want places below %d, got %d", len(names), s.spans[n-1].last)
	}
	s.names = names
	return nil
}

// bitmap is a set while it is made, a bit for each place: 5,000 nodes take 625 bytes.
type bitmap []uint64

func (b *bitmap) add(place int) {
	if place/64 >= len(*b) {
		*b = append(*b, make([]uint64, place/64+1-len(*b))...)
	}
	(*b)[place/64] |= 1 << (place % 64)
}

func (b bitmap) spans() (spans []span) {
	for i, word := range b {
		for ; word != 0; word &= word - 1 {
			place := i*64 + bits.TrailingZeros64(word)
			if n := len(spans); n > 0 && spans[n-1].last == place-1 {
				spans[n-1].last = place
			} else {
				spans = append(spans, span{place, place})
			}
		}
	}
	return spans
}
