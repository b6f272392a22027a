// SPDX-License-Identifier: Apache-2.0

package pace

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"
)

// However many cohorts a namespace has, they get its share together, and few are remembered.
func TestCohortsShare(t *testing.T) {
	for _, n := range []int{1, 2, 5, 10 * MaxCohorts} {
		synctest.Test(t, func(t *testing.T) {
			c := Cohorts{Most: 10 * time.Second, Share: 0.25}
			var took time.Duration
			begun := time.Now()
			for i := 0; time.Since(begun) < time.Hour; i++ {
				time.Sleep(100 * time.Millisecond)
				name, at := fmt.Sprint(i%n), time.Now()
				if wait, _ := c.TakeFor("a", name, at); wait == 0 {
					time.Sleep(time.Duration(1+i%n%5*2) * time.Second)
					c.TookFor("a", name, at)
					took += time.Since(at)
				}
			}
			if got := took.Seconds() / time.Since(begun).Seconds(); got < 0.2 || got > 0.26 {
				t.Errorf("%d cohorts: want a quarter of the time used, got %.2f", n, got)
			}
			if got := len(c.in["a"]); got > MaxCohorts+1 {
				t.Errorf("%d cohorts: want at most %d remembered, got %d", n, MaxCohorts+1, got)
			}
		})
	}
}

// A cohort that doesn't come back holds up others for CohortTime only.
func TestCohortStaysAway(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := Cohorts{Most: 10 * time.Second, Share: 0.25}
		begun := time.Now()
		time.Sleep(20 * time.Second)
		c.TookFor("a", "slow", begun)
		due, _ := c.TakeFor("a", "gone", time.Now())
		wait, _ := c.TakeFor("a", "slow", time.Now())
		if wait != due+CohortTime {
			t.Errorf("want a wait of %s, got %s", due+CohortTime, wait)
		}
		time.Sleep(wait)
		if wait, _ = c.TakeFor("a", "slow", time.Now()); wait != 0 {
			t.Errorf("want a turn, got a wait of %s", wait)
		}
	})
}

// Instant turns count only while another cohort waits. A backlog of them doesn't put a cohort behind one that is slow.
func TestInstantTurns(t *testing.T) {
	for _, contended := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			c := Cohorts{Most: 10 * time.Second, Share: 0.25}
			instant := func() {
				for range 5000 {
					c.TookFor("a", "quick", time.Now())
				}
			}
			if !contended {
				instant()
			}
			begun := time.Now()
			time.Sleep(20 * time.Second)
			c.TookFor("a", "slow", begun)
			due, _ := c.TakeFor("a", "slow", time.Now())
			if contended {
				instant()
			}
			if wait, _ := c.TakeFor("a", "quick", time.Now()); wait > due != contended {
				t.Errorf("want it behind the slow one: %t, got waits of %s and %s", contended, wait, due)
			}
		})
	}
}
