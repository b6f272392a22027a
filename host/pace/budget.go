// SPDX-License-Identifier: Apache-2.0

// Package pace bounds how often something is done: budgets of time, rates by policy, and the
// shares of namespaces in them.
package pace

import "time"

// Budget is what a policy may use at once, and fills again with time. Whoever has it
// guards it.
type Budget struct {
	Used   float64 // as of UsedAt
	UsedAt time.Time
}

// Spent says whether all of most is used for now, of which perSecond comes back.
func (b *Budget) Spent(now time.Time, most, perSecond float64) bool {
	b.add(now, 0, perSecond)
	return b.Used >= most
}

// add uses more, after taking off what has come back until now.
func (b *Budget) add(now time.Time, more, perSecond float64) {
	b.Used = max(0, b.Used-perSecond*now.Sub(b.UsedAt).Seconds()) + more
	b.UsedAt = now
}

// wait is how long it takes until most isn't used any more, 0 if it isn't now.
func (b *Budget) wait(now time.Time, most, perSecond float64) time.Duration {
	if !b.Spent(now, most, perSecond) {
		return 0
	}
	return time.Duration((b.Used-most)/perSecond*float64(time.Second)) + time.Second
}
