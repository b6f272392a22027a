// SPDX-License-Identifier: Apache-2.0

package weave

import (
	"cmp"
	"math"
	"slices"
)

// maxGap is the most zeros that are written out to join two data segments. Go's linker begins a new segment after
// 8 zeros, and wazero keeps 24 bytes for each segment in each instance. [measured: BenchmarkMemory, 0.6 MiB less]
const maxGap = 64

// dataSegment is an active one.
type dataSegment struct {
	at    int64
	bytes []byte
}

func (s dataSegment) end() int64 { return s.at + int64(len(s.bytes)) }

// joinedData returns the content of the data section with close segments joined. It is nil if the
// segments' numbers or order may matter: if code can name them, or they may overlap.
func (m *module) joinedData() []byte {
	if m.dataCount >= 0 {
		return nil
	}
	segments := byAddress(m.content(secData))
	if len(segments) == 0 {
		return nil
	}
	starts, zeros := []int{0}, 0 // of the joined segments
	for i := 1; i < len(segments); i++ {
		switch gap := segments[i].at - segments[i-1].end(); {
		case gap < 0:
			return nil
		case gap > maxGap:
			starts = append(starts, i)
		default:
			zeros += int(gap)
		}
	}
	out := appendU32(make([]byte, 0, len(m.content(secData))+zeros), uint32(len(starts)))
	for n, end := range append(starts[1:], len(segments)) {
		out = appendJoined(out, segments[starts[n]:end])
	}
	return out
}

// appendJoined appends one segment with the bytes of several, and zeros between them.
func appendJoined(dst []byte, parts []dataSegment) []byte {
	at := parts[0].at
	dst = append(appendS64(append(dst, 0, opI32Const), at), opEnd)
	dst = appendU32(dst, uint32(parts[len(parts)-1].end()-at))
	for _, s := range parts {
		dst, at = append(append(dst, make([]byte, s.at-at)...), s.bytes...), s.end()
	}
	return dst
}

// byAddress sorts the segments of a parsed section. It is nil unless all have constant addresses below 2 GiB.
func byAddress(section []byte) []dataSegment {
	r := &reader{data: section}
	segments := make([]dataSegment, r.u32())
	for i := range segments {
		if r.u32() != 0 || r.byte() != opI32Const {
			return nil
		}
		at := r.s33()
		if r.byte() != opEnd || at < 0 || at > math.MaxInt32 {
			return nil
		}
		segments[i] = dataSegment{at, r.bytes(r.u32())}
	}
	slices.SortFunc(segments, func(a, b dataSegment) int { return cmp.Compare(a.at, b.at) })
	return segments
}
