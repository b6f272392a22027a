// SPDX-License-Identifier: Apache-2.0

package pace

import (
	"maps"
	"math"
	"time"
)

const (
	// CohortTime is how long a cohort that had to wait goes first, once it is due. That is more than the scheduler's
	// longest default back-off. The namespace's time comes back meanwhile, so little is lost if nobody comes.
	CohortTime = 15 * time.Second
	// MaxCohorts are told apart in one namespace. Further ones count as one.
	MaxCohorts = 32

	// halfLife is how fast use is forgotten. At a fixed rate, as in a Budget, all
	// cohorts of a namespace that seldom has its turn would look the same.
	halfLife = time.Minute
	// leastUse is what a turn counts at least while another cohort waits, or a cohort with instant ones would always go first.
	leastUse = 100 * time.Millisecond
)

// Cohorts are Turns in which the cohorts of a namespace, its pods with the same policies, can't keep each other from
// its time. While one waits, those that have lately used more than twice as much wait behind it. Cohorts have no
// shares of their own: tenants choose labels, and would have many.
type Cohorts struct {
	Turns

	in map[string]map[string]*cohort // by namespace and name
}

type cohort struct {
	used float64 // in seconds, as of seen
	seen time.Time
	due  time.Time // when it was told to come back
}

func (c *cohort) usedAt(now time.Time) float64 {
	return c.used * math.Exp2(-now.Sub(c.seen).Seconds()/halfLife.Seconds())
}

// TakeFor is Take for a cohort. With punctual it competes with others, and the caller must come
// back right after the wait to go before them. That is asked of one caller per wait and cohort.
func (c *Cohorts) TakeFor(namespace, name string, now time.Time) (wait time.Duration, punctual bool) {
	own := c.cohort(namespace, name, now)
	for _, other := range c.in[namespace] {
		if end := other.due.Add(CohortTime); end.After(now) && 2*other.usedAt(now) < own.used {
			wait = max(wait, end.Sub(now), c.OwnWait(namespace, now))
		}
	}
	if wait == 0 { // only then: it would use up the namespace's turn
		wait = c.Take(namespace, now)
	}
	if wait == 0 || own.due.After(now) {
		return wait, false
	}
	own.due = now.Add(wait)
	return wait, len(c.in[namespace]) > 1
}

// TookFor is TookSince for a cohort.
func (c *Cohorts) TookFor(namespace, name string, begun time.Time) {
	c.TookSince(namespace, begun)
	now := time.Now()
	own, took := c.cohort(namespace, name, now), now.Sub(begun)
	for _, other := range c.in[namespace] {
		if other != own && other.due.Add(CohortTime).After(now) {
			took = max(took, leastUse)
		}
	}
	own.used += took.Seconds()
}

// cohort returns one that is up to date.
func (c *Cohorts) cohort(namespace, name string, now time.Time) *cohort {
	all := c.in[namespace]
	if all == nil {
		if c.in == nil || len(c.in) >= maxRates {
			c.in = map[string]map[string]*cohort{}
		}
		all = map[string]*cohort{}
		c.in[namespace] = all
	}
	maps.DeleteFunc(all, func(_ string, old *cohort) bool { return now.Sub(old.seen) > 10*halfLife })
	if all[name] == nil && len(all) >= MaxCohorts {
		name = ""
	}
	if all[name] == nil {
		all[name] = &cohort{seen: now}
	}
	own := all[name]
	own.used, own.seen = own.usedAt(now), now
	return own
}
