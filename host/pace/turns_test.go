// SPDX-License-Identifier: Apache-2.0

package pace

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"
)

// Namespaces that ask all the time don't keep another one from its turn, whether it comes
// when it is told to or much later. All together stay within their share.
func TestTurns(t *testing.T) {
	const work = 2 * time.Second
	for _, c := range []struct {
		others int
		late   time.Duration
	}{{3, 0}, {3, 11 * time.Second}, {20, 0}, {20, time.Minute}} {
		synctest.Test(t, func(t *testing.T) {
			turns := Turns{Most: 10 * time.Second, Share: 0.25}
			var took time.Duration
			try := func(namespace string) time.Duration {
				wait := turns.Take(namespace, time.Now())
				if wait == 0 {
					turns.Took(namespace, time.Now(), work)
					time.Sleep(work)
					took += work
				}
				return wait
			}
			const total = time.Hour
			begun := time.Now()
			since, due := begun, begun
			for i := 0; time.Since(begun) < total; i++ {
				time.Sleep(50 * time.Millisecond)
				if try(fmt.Sprint(i % c.others)); time.Now().Before(due) {
					continue
				}
				if wait := try("modest"); wait > 0 {
					due = time.Now().Add(wait + c.late)
				} else {
					since = time.Now().Add(time.Minute)
					due = since
				}
				if most := time.Duration(c.others+2)*2*work + 2*c.late; time.Since(since) > most {
					t.Fatalf("%+v: want a turn within %s, got none", c, most)
				}
			}
			if got := took.Seconds() / total.Seconds(); got < 0.45 || got > 0.55 {
				t.Errorf("%+v: want half of the time used, got %.2f", c, got)
			}
		})
	}
}

// Turns that many namespaces have saved up aren't all taken at once.
func TestSavedTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		turns := Turns{Most: 10 * time.Second, Share: 0.25}
		turns.Take("first", time.Now())
		turns.Took("first", time.Now(), time.Minute)
		for i := range 100 {
			turns.Take(fmt.Sprint(i), time.Now())
		}
		time.Sleep(time.Hour)
		turns.Take("last", time.Now())
		taken := 0
		for ; taken < 100 && turns.Take(fmt.Sprint(taken), time.Now()) == 0; taken++ {
			turns.Took(fmt.Sprint(taken), time.Now(), turns.Most)
		}
		if taken != 4 {
			t.Errorf("want 4 turns at once, got %d", taken)
		}
	})
}
