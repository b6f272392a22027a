// SPDX-License-Identifier: Apache-2.0

package pace

import (
	"testing"
	"time"
)

// Time in which nothing was used pays nothing back in advance, however long nobody has looked.
func TestSharesSaveNothing(t *testing.T) {
	s, now := Shares{Most: time.Second, Share: 0.25}, time.Now()
	s.Wait("known", now.Add(-time.Hour))
	s.Took("known", now, 2*time.Second)
	s.Took("new", now, 2*time.Second)
	for namespace, want := range map[string]time.Duration{"known": 5 * time.Second, "new": 5 * time.Second, "other": 3 * time.Second} {
		if got := s.Wait(namespace, now); got != want {
			t.Errorf("%s: want a wait of %v, got %v", namespace, want, got)
		}
	}
}
