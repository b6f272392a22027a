// SPDX-License-Identifier: Apache-2.0

package run

import (
	"maps"
	"sync/atomic"
	"time"
)

// expiring is a set whose members leave at a time of their own. One goroutine at a time may add,
// and any may read.
type expiring[K comparable] struct {
	until atomic.Pointer[map[K]time.Time]
}

func (x *expiring[K]) has(k K, now time.Time) bool {
	until := x.until.Load()
	return until != nil && now.Before((*until)[k])
}

func (x *expiring[K]) all(now time.Time) (list []K) {
	if until := x.until.Load(); until != nil {
		for k, t := range *until {
			if now.Before(t) {
				list = append(list, k)
			}
		}
	}
	return list
}

func (x *expiring[K]) add(k K, now time.Time, d time.Duration) {
	until := map[K]time.Time{}
	if old := x.until.Load(); old != nil {
		until = maps.Clone(*old)
		maps.DeleteFunc(until, func(_ K, t time.Time) bool { return !now.Before(t) })
	}
	until[k] = now.Add(d)
	x.until.Store(&until)
}
