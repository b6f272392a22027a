// SPDX-License-Identifier: Apache-2.0

package host

import (
	"testing"
	"time"
)

// Nodes that are searched at once count once, and the time between searches doesn't count.
func TestDeviceSearchTime(t *testing.T) {
	inBubble(t, "", func(t *testing.T) {
		var s deviceSearch
		for _, nodes := range []int{1, 1, -1, -1, 1, -1} {
			s.add(nodes)
			time.Sleep(time.Second)
		}
		if got := s.add(1); got != 4*time.Second {
			t.Errorf("want 4s, got %s", got)
		}
	})
}
