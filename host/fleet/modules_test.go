// SPDX-License-Identifier: Apache-2.0

package fleet

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

// A policy has one module at most that waits for its next try.
func TestOneModuleLingers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c moduleCache
		older, newer, other := &SharedModule{Refs: 1}, &SharedModule{Refs: 1}, &SharedModule{Refs: 1}
		want := func(refs ...int) {
			t.Helper()
			synctest.Wait()
			if got := []int{older.Refs, newer.Refs, other.Refs, len(c.lingering)}; !slices.Equal(got, refs) {
				t.Errorf("want references and timers %v, got %v", refs, got)
			}
		}
		c.linger("other", other)
		c.linger("p", older)
		c.linger("p", newer)
		c.linger("p", newer)
		want(1, 2, 2, 2)
		time.Sleep(2 * lastReload)
		want(1, 1, 1, 0)
	})
}
