// SPDX-License-Identifier: Apache-2.0

package view

import (
	"encoding/binary"
	"math/bits"
	"slices"
)

// Packer keeps records small. Nodes look alike, so a record is kept as the words in which it differs
// from the first one of its size. [measured: memory_per_policy_mib_5000]
type Packer struct {
	first [maxPacked/8 + 1][]byte // by words
}

// maxPacked is the largest record that is packed. Larger ones list pods or images, and differ.
const maxPacked = 1 << 10

// Pack appends a record's packed form, which is equal for equal records: the number of its words, and
// for each 64 of them a mask and those that it marks. A large record follows a 0 as it is.
func (p *Packer) Pack(dst, record []byte) []byte {
	if len(record) > maxPacked {
		return append(append(dst, 0), record...)
	}
	words, le := len(record)/8, binary.LittleEndian
	if p.first[words] == nil {
		p.first[words] = slices.Clone(record)
	}
	dst = append(dst, byte(words))
	for from, first := 0, p.first[words]; from < words; from += 64 {
		at, mask := len(dst), uint64(0)
		dst = le.AppendUint64(dst, 0)
		for i := from; i < min(from+64, words); i++ {
			if word := le.Uint64(record[8*i:]); word != le.Uint64(first[8*i:]) {
				dst, mask = le.AppendUint64(dst, word), mask|1<<(i%64)
			}
		}
		le.PutUint64(dst[at:], mask)
	}
	return dst
}

// Unpack is the record again, good until the next call with this buffer and while packed stays.
func (p *Packer) Unpack(buf *[]byte, packed []byte) []byte {
	words, rest, le := packed[0], packed[1:], binary.LittleEndian
	if words == 0 {
		return rest
	}
	record := append((*buf)[:0], p.first[words]...)
	for from := 0; len(rest) > 0; from += 64 {
		mask := le.Uint64(rest)
		for rest = rest[8:]; mask != 0; mask, rest = mask&(mask-1), rest[8:] {
			le.PutUint64(record[8*(from+bits.TrailingZeros64(mask)):], le.Uint64(rest))
		}
	}
	*buf = record
	return record
}
