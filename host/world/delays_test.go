// SPDX-License-Identifier: Apache-2.0

package world

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/berth-scheduler/berth/host/hosttest"
)

// An attempt waits a second for each of four policies.
func TestDelaysAddUp(t *testing.T) {
	for name, c := range map[string]struct{ apart, owed, rest, blame time.Duration }{
		"one after the other": {time.Second, time.Second, 4 * time.Second, 4 * time.Second},
		"at once":             {0, time.Second, time.Second, time.Second},
		"on credit":           {time.Second, 0, 0, 4 * time.Second},
	} {
		synctest.Test(t, func(t *testing.T) {
			var d Delays
			pod := hosttest.Pod("p")
			for range 4 {
				time.Sleep(c.apart)
				d.Add(pod, time.Second, c.owed)
			}
			begun := time.Now()
			d.Rest()
			if rest, blame := time.Since(begun), d.Take()[pod.Namespace].Took; rest != c.rest || blame != c.blame {
				t.Errorf("%s: want a rest of %s and blame for %s, got %s and %s", name, c.rest, c.blame, rest, blame)
			}
		})
	}
}
