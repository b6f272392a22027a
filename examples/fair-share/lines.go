// SPDX-License-Identifier: Apache-2.0

package main

import (
	"strconv"

	"github.com/berth-scheduler/berth/guest-sdk/berth"
)

// amounts are what pods ask for, by the index of the resource.
type amounts []float64

func (a amounts) add(b amounts, sign float64) {
	for i := range a {
		a[i] += sign * b[i]
	}
}

// forgetAfter is when a pod that wasn't asked about is taken to be gone.
// The queue asks again at least every five minutes.
const forgetAfter = 10 * berth.Minute

// forgetAtOnce is how many places one call drops.
const forgetAtOnce = 100

// Limits of what is remembered. With about 16,000 places, a garbage collection runs out of fuel, and
// all lines are lost. A line costs about as much as a place.
const (
	maxPlaces = 11_000 // a team gets only as many as stay free, so a few teams can't take all
	maxLines  = 1000
)

// otherTeams is the team of all pods whose own team can't get a line.
const otherTeams = ^berth.ID(0)

// lines are the teams' lines: pods that wait, in the order in which they came.
type lines struct {
	resources int
	teams     map[berth.ID]*line // a Table would be as large as tenants make IDs
	places    map[string]*place  // by UID
	oldest    *place             // the one that wasn't asked about for longest
	newest    *place
}

func newLines(resources int) lines {
	return lines{resources: resources, teams: map[berth.ID]*line{}, places: map[string]*place{}}
}

// line is one team's. Its pods' places are marks on a scale: the sum of all that
// came. Where the line begins is the sum of all that was bound.
type line struct {
	team   berth.ID
	came   amounts
	bound  amounts // since the line was made
	stored amounts // what was bound in all, at the last look
	recent amounts // of the places that aren't forgotten
	places int     // their number; the line goes with the last
}

// place is a pod's place in line.
type place struct {
	uid          string
	line         *line
	mark, cost   amounts
	asked        berth.Time
	older, newer *place
}

// of is a team's line; stored is what was bound of it in all.
func (l *lines) of(team berth.ID, stored amounts) *line {
	in := l.teams[team]
	if in == nil {
		zero := func() amounts { return make(amounts, l.resources) }
		in = &line{team: team, came: zero(), bound: zero(), recent: zero(), stored: stored}
		l.teams[team] = in
	}
	for i := range stored {
		in.bound[i] += max(stored[i]-in.stored[i], 0) // less if the sum has expired
		in.came[i] = max(in.came[i], in.bound[i])     // a group's other pods are bound without a place
	}
	in.stored = stored
	return in
}

// shorten makes the line no longer than what was asked about lately, since pods that were deleted
// are never bound. It does so at the end: at the front, a deleted pod would move up those before it.
func (l *line) shorten() {
	for i := range l.came {
		l.came[i] = min(l.came[i], l.bound[i]+max(l.recent[i], 0))
	}
}

// place is what is in line up to a pod and with it. The pod gets a place if it
// has none. Beyond the limits, it lengthens a shared place at the end of the line
// instead, and does so again whenever it returns: it never comes earlier for that.
func (l *lines) place(team berth.ID, uid string, cost, stored amounts, now berth.Time) amounts {
	l.forget(now)
	if l.teams[team] == nil && len(l.teams) >= maxLines {
		team, stored = otherTeams, nil
	}
	in, p := l.of(team, stored), l.places[uid]
	if p != nil && p.line != in {
		l.remove(p) // it changed its team
		p = nil
	}
	in.shorten()
	if p != nil {
		l.unlink(p)
	} else {
		if in.places >= maxPlaces-len(l.places) {
			// The name changes with time, or a place that is in use would grow for ever.
			uid = strconv.Itoa(int(team)) + "/" + strconv.Itoa(int(now/berth.Time(forgetAfter)))
		}
		p = l.lengthen(in, uid, cost)
	}
	p.asked = now
	l.link(p)
	sum := make(amounts, len(cost))
	for i := range sum {
		p.mark[i] = min(p.mark[i], in.came[i])
		sum[i] = max(p.mark[i]-in.bound[i], cost[i])
	}
	return sum
}

// lengthen adds a pod to a place, and moves the place to the end of the line. The caller links it.
func (l *lines) lengthen(in *line, uid string, cost amounts) *place {
	p := l.places[uid]
	if p == nil {
		sums := make(amounts, 2*l.resources) // one object less to collect
		p = &place{uid: uid, line: in, mark: sums[:l.resources], cost: sums[l.resources:]}
		l.places[uid] = p
		in.places++
	} else {
		l.unlink(p)
	}
	p.cost.add(cost, 1)
	in.came.add(cost, 1)
	in.recent.add(cost, 1)
	copy(p.mark, in.came)
	return p
}

// forget drops the places of pods that weren't asked about for long: only some
// per call, or one pod would run out of fuel for the pods of another team.
func (l *lines) forget(now berth.Time) {
	for n := 0; n < forgetAtOnce && l.oldest != nil && now.Sub(l.oldest.asked) >= forgetAfter; n++ {
		l.remove(l.oldest)
	}
}

func (l *lines) remove(p *place) {
	p.line.recent.add(p.cost, -1)
	l.unlink(p)
	delete(l.places, p.uid)
	if p.line.places--; p.line.places == 0 {
		delete(l.teams, p.line.team)
	}
}

// link makes a place the newest.
func (l *lines) link(p *place) {
	p.older, p.newer = l.newest, nil
	if l.newest != nil {
		l.newest.newer = p
	} else {
		l.oldest = p
	}
	l.newest = p
}

func (l *lines) unlink(p *place) {
	if p.older != nil {
		p.older.newer = p.newer
	} else {
		l.oldest = p.newer
	}
	if p.newer != nil {
		p.newer.older = p.older
	} else {
		l.newest = p.older
	}
}
