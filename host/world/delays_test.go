// SPDX-License-Identifier: Apache-2.0

package world

import (
	"testing"
	"testing/synctest"
	"time"
)

// An attempt waits a second for each of four policies, one after the other.
func TestDelaysAddUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var d Delays
		for range 4 {
			time.Sleep(time.Second)
			d.Owe(time.Second)
		}
		begun := time.Now()
		if d.Rest(); time.Since(begun) != 4*time.Second {
			t.Errorf("want a rest of 4s, got %s", time.Since(begun))
		}
	})
}
