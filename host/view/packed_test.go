// SPDX-License-Identifier: Apache-2.0

package view

import (
	"bytes"
	"math/rand/v2"
	"testing"
)

func TestPacker(t *testing.T) {
	var p Packer
	var buf []byte
	dice := rand.New(rand.NewPCG(1, 2))
	for size := 8; size <= maxPacked+16; size += 8 {
		for _, changes := range []int{0, 1, 5, 4 * size} {
			record := bytes.Repeat([]byte{7}, size)
			for range changes {
				record[dice.IntN(size)]++
			}
			packed := p.Pack(nil, record)
			if got := p.Unpack(&buf, packed); !bytes.Equal(got, record) || !bytes.Equal(packed, p.Pack(nil, got)) {
				t.Fatalf("%d bytes, %d changes: want the same record, packed alike, got %x", size, changes, got)
			}
			if most := 17 + 8*changes; size <= maxPacked && len(packed) > most {
				t.Errorf("%d bytes, %d changes: want at most %d bytes, got %d", size, changes, most, len(packed))
			}
		}
	}
}
