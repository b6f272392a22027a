// SPDX-License-Identifier: Apache-2.0

package berth

import "testing"

// Whatever the sizes of the records are, calls take at most twice the room of the one that reads most, and some blocks.
func TestSpaceIsReused(t *testing.T) {
	const records = 8
	var s space
	for words := 100; words <= mostWords; words += words / 50 {
		s.reset()
		for range records {
			if words > len(s.free) {
				s.next(words)
			}
			s.free = s.free[words:]
		}
		taken := 0
		for _, block := range s.blocks {
			taken += len(block)
		}
		if most := 2*records*words + 8*mostWords; taken > most {
			t.Fatalf("records of %d words: want at most %d taken, got %d", words, most, taken)
		}
	}
}
