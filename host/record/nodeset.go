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
	names  []string
	places bitmap
}

// SetOf has all names of a list.
func SetOf(names ...string) (s NodeSet) {
	for place := range names {
		s.places.add(place)
	}
	s.names = names
	return s
}

// IsZero says that the set is empty.
func (s NodeSet) IsZero() bool { return len(s.places) == 0 }

// Len is the number of nodes.
func (s NodeSet) Len() (n int) {
	for _, word := range s.places {
		n += bits.OnesCount64(word)
	}
	return n
}

// All are the names of the nodes.
func (s NodeSet) All() iter.Seq[string] {
	return func(yield func(string) bool) {
		for place := range s.places.all() {
			if !yield(s.names[place]) {
				return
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
	for place := range s.places.all() {
		switch follows := s.places.has(place - 1); {
		case follows && s.places.has(place+1):
			continue
		case follows:
			text = append(text, '-')
		case len(text) > 0:
			text = append(text, ',')
		}
		text = strconv.AppendInt(text, int64(place), 10)
	}
	return text, nil
}

// UnmarshalText reads places, which must ascend. The names are still missing: see in.
func (s *NodeSet) UnmarshalText(text []byte) error {
	s.places = nil
	if len(text) == 0 {
		return nil
	}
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
		if err != nil || int(a) < s.places.end() || b < a {
			return fmt.Errorf("nodes: want ascending places such as 0-57,60, got %.40q", text)
		}
		if b >= maxPlaces {
			return fmt.Errorf("nodes: want places below %d, got %d", maxPlaces, b)
		}
		for place := a; place <= b; place++ {
			s.places.add(int(place))
		}
	}
	return nil
}

// in gives the set the list that its places are in.
func (s *NodeSet) in(names []string) error {
	if end := s.places.end(); end > len(names) {
		return fmt.Errorf("nodes: want places below %d, got %d", len(names), end-1)
	}
	s.names = names
	return nil
}

// bitmap has a bit for each place: 5,000 nodes take 625 bytes, whichever of them are in it. Its last word isn't 0.
type bitmap []uint64

// maxPlaces bounds the bitmap of a set that is read from a file.
const maxPlaces = 1_000_000

func (b *bitmap) add(place int) {
	if place/64 >= len(*b) {
		*b = append(*b, make([]uint64, place/64+1-len(*b))...)
	}
	(*b)[place/64] |= 1 << (place % 64)
}

func (b bitmap) has(place int) bool {
	return place >= 0 && place/64 < len(b) && b[place/64]&(1<<(place%64)) != 0
}

// end is the place after the last one.
func (b bitmap) end() int {
	if len(b) == 0 {
		return 0
	}
	return (len(b)-1)*64 + bits.Len64(b[len(b)-1])
}

// all are the places, ascending.
func (b bitmap) all() iter.Seq[int] {
	return func(yield func(int) bool) {
		for i, word := range b {
			for ; word != 0; word &= word - 1 {
				if !yield(i*64 + bits.TrailingZeros64(word)) {
					return
				}
			}
		}
	}
}
