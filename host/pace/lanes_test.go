// SPDX-License-Identifier: Apache-2.0

package pace

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"k8s.io/client-go/util/flowcontrol"
)

// Each letter is a caller of that lane. Those of "x" are in the lane "b", and give up after half a second.
func TestLanes(t *testing.T) {
	for come, want := range map[string]string{
		"aaaa":       "aaaa",
		"aaaaaabbc":  "aaabcabaa",
		"aaxxxab":    "aaba",
		"axxxxaaabb": "ababaa",
	} {
		synctest.Test(t, func(t *testing.T) {
			l := Lanes{Rate: flowcontrol.NewTokenBucketRateLimiter(1, 1)}
			for range 2 { // the first round leaves nothing behind
				impatient, cancel := context.WithCancel(t.Context())
				time.AfterFunc(time.Second/2, cancel)
				got, begun := make([]rune, len(want)), time.Now()
				var all sync.WaitGroup
				for _, lane := range come {
					ctx := t.Context()
					if lane == 'x' {
						ctx, lane = impatient, 'b'
					}
					all.Go(func() {
						if l.Wait(ctx, string(lane)) == nil {
							got[time.Since(begun)/time.Second] = lane
						}
					})
					synctest.Wait()
				}
				if all.Wait(); string(got) != want {
					t.Errorf("%s: want %s, one per second, got %q", come, want, string(got))
				}
				time.Sleep(time.Second)
			}
		})
	}
}
