// SPDX-License-Identifier: Apache-2.0

package pace

import "time"

// Shares are the time that everybody waits while something is done for one namespace's
// sake. Each may use most of it at once, and in the long run a share of all time; all of
// them together three times and twice as much. They are for one goroutine.
type Shares struct {
	Most  time.Duration
	Share float64

	all Budget // in seconds
	by  map[string]*Budget
}

// Took notes time that was taken for a namespace. Only the time after from pays it back.
func (s *Shares) Took(namespace string, from time.Time, d time.Duration) {
	_, share := s.ofAll()
	s.all.add(from, d.Seconds(), share)
	s.of(namespace).add(from, d.Seconds(), s.Share)
}

// TookSince is Took for work that has just ended.
func (s *Shares) TookSince(namespace string, begun time.Time) {
	s.Took(namespace, begun, time.Since(begun))
}

// Wait is how long it takes until there is time for a namespace again; 0 if there is now.
func (s *Shares) Wait(namespace string, now time.Time) time.Duration {
	most, share := s.ofAll()
	return max(s.OwnWait(namespace, now), s.all.wait(now, most, share))
}

// ofAll is Most, in seconds, and Share for all namespaces together.
func (s *Shares) ofAll() (most, share float64) { return 3 * s.Most.Seconds(), 2 * s.Share }

// OwnWait is Wait, whatever others did.
func (s *Shares) OwnWait(namespace string, now time.Time) time.Duration {
	return s.of(namespace).wait(now, s.Most.Seconds(), s.Share)
}

// Spent says whether a namespace has used up its own time, whatever others did.
func (s *Shares) Spent(namespace string) bool {
	b := s.by[namespace]
	return b != nil && b.Spent(time.Now(), s.Most.Seconds(), s.Share)
}

// HalfUsed says whether half of what all have together is used.
func (s *Shares) HalfUsed(now time.Time) bool {
	most, share := s.ofAll()
	return s.all.Spent(now, most/2, share)
}

func (s *Shares) of(namespace string) *Budget {
	b := s.by[namespace]
	if b == nil {
		if s.by == nil || len(s.by) >= maxRates {
			s.by = map[string]*Budget{}
		}
		b = new(Budget)
		s.by[namespace] = b
	}
	return b
}
