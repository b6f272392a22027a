// SPDX-License-Identifier: Apache-2.0

package world

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/berth-scheduler/berth/host/hosttest"
)

// An attempt waits for several policies. All times are seconds.
func TestDelaysAddUp(t *testing.T) {
	type wait struct{ from, until, owed time.Duration }
	for name, c := range map[string]struct {
		waits       []wait
		rest, blame time.Duration
	}{
		"one after the other":      {[]wait{{0, 1, 1}, {1, 2, 1}, {2, 3, 1}}, 3, 3},
		"partly repaid in between": {[]wait{{0, 3, 3}, {4, 5, 1}}, 3, 4},
		"at once":                  {[]wait{{0, 1, 1}, {0, 1, 1}, {0, 1, 1}}, 1, 1},
		"overlapping":              {[]wait{{0, 2, 2}, {1, 3, 2}, {2, 4, 2}}, 4, 4},
		"short ones in a long one": {[]wait{{2, 3, 1}, {8, 9, 1}, {0, 10, 10}}, 10, 10},
		"on top of a debt":         {[]wait{{0, 5, 5}, {8, 9, 1}, {6, 10, 4}}, 8, 9},
		"on credit":                {[]wait{{0, 1, 0}, {1, 2, 0}}, 0, 2},
	} {
		synctest.Test(t, func(t *testing.T) {
			var d Delays
			pod, begun := hosttest.Pod("p"), time.Now()
			for _, w := range c.waits {
				time.Sleep(time.Until(begun.Add(w.until * time.Second)))
				d.Add(pod, (w.until-w.from)*time.Second, w.owed*time.Second)
			}
			ended := time.Now()
			d.Rest()
			if rest, blame := time.Since(ended), d.Take()[pod.Namespace].Took; rest != c.rest*time.Second || blame != c.blame*time.Second {
				t.Errorf("%s: want a rest of %ds and blame for %ds, got %s and %s", name, c.rest, c.blame, rest, blame)
			}
		})
	}
}
