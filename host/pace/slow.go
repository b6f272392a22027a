// SPDX-License-Identifier: Apache-2.0

package pace

import (
	"maps"
	"strings"
	"time"
)

// Slow knows which parties, such as namespaces, have held everybody up. One that did so for Most is behind the others for
// as long as it took. Short delays are forgiven, for Share of the time.
//
// Its clock stands still during these delays. Several parties would else repay each other's.
// It is for one goroutine.
type Slow struct {
	Most  time.Duration
	Share float64

	delays time.Duration
	by     map[string]Budget // in seconds
	until  map[string]time.Time
}

// carried is how many times Most of earlier delays still count with a new one.
const carried = 5

func (s *Slow) now() time.Time { return time.Now().Add(-s.delays) }

// Took notes a delay that has just ended, and says whether the party is behind others from now on.
func (s *Slow) Took(party string, d time.Duration) bool {
	s.delays += d
	return s.Owes(party, d)
}

// Owes is Took for a delay of some time ago. To turn the clock back now would keep others behind for longer.
func (s *Slow) Owes(party string, d time.Duration) bool {
	if s.by == nil || len(s.by) >= maxRates {
		s.by, s.until = map[string]Budget{}, map[string]time.Time{}
	}
	b, now := s.by[party], s.now()
	if b.add(now, d.Seconds(), s.Share); b.Used < s.Most.Seconds() {
		s.by[party] = b
		return false
	}
	delete(s.by, party)
	if s.Behind(party) {
		now = now.Add(min(s.until[party].Sub(now), carried*s.Most))
	}
	s.until[party] = now.Add(time.Duration(b.Used * float64(time.Second)))
	return true
}

// Behind says whether others go before a party.
func (s *Slow) Behind(party string) bool {
	until, ok := s.until[party]
	return ok && s.now().Before(until)
}

// Any says whether any party is behind.
func (s *Slow) Any() bool {
	for party := range s.until {
		if s.Behind(party) {
			return true
		}
		delete(s.until, party)
	}
	return false
}

// Level has nobody be behind any more whose name has a prefix.
func (s *Slow) Level(prefix string) {
	maps.DeleteFunc(s.until, func(name string, _ time.Time) bool { return strings.HasPrefix(name, prefix) })
}
