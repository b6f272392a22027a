// SPDX-License-Identifier: Apache-2.0

package main

import (
	"fmt"
	"testing"

	"github.com/berth-scheduler/berth/guest-sdk/berth"
)

const (
	red  = berth.ID(1)
	blue = berth.ID(2)
)

// queue drives lines of one resource as QueueKey and PostBind do.
type queue struct {
	lines
	bound map[berth.ID]amounts
	now   berth.Time
}

func newQueue() *queue {
	return &queue{lines: newLines(1), bound: map[berth.ID]amounts{red: {0}, blue: {0}}}
}

// ask is what is in line up to a pod and with it.
func (q *queue) ask(team berth.ID, uid string, cost float64) float64 {
	return q.place(team, uid, amounts{cost}, append(amounts(nil), q.bound[team]...), q.now)[0]
}

func (q *queue) want(t *testing.T, team berth.ID, uid string, cost, want float64) {
	t.Helper()
	if got := q.ask(team, uid, cost); got != want {
		t.Errorf("%s: want %v in line up to it, got %v", uid, want, got)
	}
}

// Each pod is behind those of its team that came before, however often and in
// what order they are asked about, and teams don't stand in each other's way.
func TestPlaces(t *testing.T) {
	q := newQueue()
	q.want(t, red, "a", 2, 2)
	q.want(t, red, "b", 3, 5)
	q.want(t, blue, "c", 1, 1)
	q.want(t, red, "b", 3, 5)
	q.want(t, red, "a", 2, 2)
	q.want(t, red, "d", 1, 6)
}

// What is bound leaves the line, and others move up, but never before
// themselves.
func TestBound(t *testing.T) {
	q := newQueue()
	for i := range 10 {
		q.want(t, red, fmt.Sprint(i), 1, float64(i+1))
	}
	q.bound[red] = amounts{4}
	q.want(t, red, "4", 1, 1)
	q.want(t, red, "9", 1, 6)
	q.want(t, red, "new", 1, 7)
	q.want(t, red, "0", 1, 1) // was bound, and came back
	q.bound[red] = amounts{1000}
	q.want(t, red, "new", 1, 1)
}

// An instance that is made later knows nothing of the pods before.
func TestBoundBefore(t *testing.T) {
	q := newQueue()
	q.bound[red] = amounts{50}
	q.want(t, red, "a", 1, 1)
	q.want(t, red, "b", 1, 2)
	q.bound[red] = amounts{51}
	q.want(t, red, "b", 1, 1)
}

// Pods that are gone without having been bound leave the line after a while;
// those that are asked about stay.
func TestForget(t *testing.T) {
	q := newQueue()
	for i := range 10 {
		q.ask(red, fmt.Sprint("gone-", i), 1)
	}
	q.want(t, red, "stays", 1, 11)
	q.now = berth.Time(forgetAfter - 1)
	q.want(t, red, "stays", 1, 11)
	q.now = berth.Time(forgetAfter)
	q.want(t, red, "stays", 1, 1)
	q.want(t, red, "new", 1, 2)
	if len(q.places) != 2 || q.oldest.uid != "stays" || q.newest.uid != "new" || q.oldest.newer != q.newest || q.newest.older != q.oldest {
		t.Errorf("want two places left, got %d", len(q.places))
	}
}

// A pod whose team changes goes to the end of the other line.
func TestOtherTeam(t *testing.T) {
	q := newQueue()
	q.ask(blue, "b", 1)
	q.ask(red, "a", 1)
	q.want(t, blue, "a", 1, 2)
	q.want(t, red, "c", 1, 1) // the old line is empty
}

func TestEmptyLineEnds(t *testing.T) {
	q := newQueue()
	q.ask(red, "a", 1)
	q.ask(blue, "a", 1)
	q.ask(blue, "b", 1)
	if q.teams[red] != nil {
		t.Error("want no line for a team that its pod has left")
	}
	q.now = berth.Time(forgetAfter)
	if q.ask(red, "c", 1); q.teams[blue] != nil {
		t.Error("want no line for a team whose pods are gone")
	}
}

// Pods keep their places when the stored sum expires.
func TestBoundExpires(t *testing.T) {
	q := newQueue()
	for i := range 10 {
		q.ask(red, fmt.Sprint(i), 1)
	}
	for _, step := range []struct{ stored, want float64 }{{4, 6}, {0, 6}, {1, 5}} {
		q.bound[red] = amounts{step.stored}
		q.want(t, red, "9", 1, step.want)
	}
}

// Pods beyond the limit of a team cost no memory, come no earlier, and change nothing for other pods.
func TestLongLine(t *testing.T) {
	const pods = 3 * maxPlaces / 2
	q := newQueue()
	for i := 0; i < pods && !t.Failed(); i++ {
		q.want(t, red, fmt.Sprint(i), 1, float64(i+1))
	}
	if n := len(q.places); n > maxPlaces/2+1 {
		t.Errorf("want at most %d places, got %d", maxPlaces/2+1, n)
	}
	for range 2 {
		for i := 0; i < 5000 && !t.Failed(); i++ {
			q.want(t, red, fmt.Sprint(i), 1, float64(i+1))
			q.ask(blue, fmt.Sprint("blue-", i), 1)
		}
	}
	for i := 0; i < 2000 && !t.Failed(); i++ { // a third team, whose pods return once
		q.want(t, blue+red, fmt.Sprint("third-", i%1000), 1, float64(i%1000+1))
	}
	if got := q.ask(red, fmt.Sprint(pods-1), 1); got < pods {
		t.Errorf("want at least %d in line up to the last pod, got %v", pods, got)
	}
}

// A pod without a place is counted each time it returns, but not for ever.
func TestReturnsAreForgotten(t *testing.T) {
	q, last := newQueue(), 0.0
	for range 12 {
		q.now = q.now.Add(forgetAfter / 2)
		for i := range maxPlaces/2 + 100 {
			if last = q.ask(red, fmt.Sprint(i), 1); last < float64(i+1) {
				t.Fatalf("want at least %d in line, got %v", i+1, last)
			}
		}
	}
	if want := maxPlaces/2 + 4*100.0; last > want {
		t.Errorf("want at most %v in line, got %v", want, last)
	}
}

// Users may make up teams.
func TestManyTeams(t *testing.T) {
	q := newQueue()
	for round := range 8 {
		q.now = q.now.Add(forgetAfter / 4)
		for team := range berth.ID(3 * maxLines) {
			q.bound[team] = amounts{float64(team)}
			for i := range 5 {
				if got, want := q.ask(team, fmt.Sprint(int(team), round, i), 1), float64(5*min(round, 3)+i+1); got < want {
					t.Fatalf("team %d: want at least %v in line, got %v", team, want, got)
				}
			}
		}
		if len(q.teams) > maxLines+1 || len(q.places) > maxPlaces+2*(maxLines+1) {
			t.Fatalf("want about %d lines and %d places, got %d and %d", maxLines, maxPlaces, len(q.teams), len(q.places))
		}
	}
}
