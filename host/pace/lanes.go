// SPDX-License-Identifier: Apache-2.0

package pace

import (
	"context"

	"k8s.io/client-go/util/flowcontrol"

	"github.com/berth-scheduler/berth/host/locked"
)

// Lanes share a rate, or a turn: see Hold. Callers of one lane go in order, and lanes take turns. So a caller waits for
// one of each other lane, however long these are. They are safe for concurrent use.
type Lanes struct {
	Rate flowcontrol.RateLimiter

	callers locked.Value[callers]
}

type callers struct {
	Line[caller]
	first bool // somebody has the turn
}

type caller struct {
	turn chan<- struct{}
	gone <-chan struct{}
}

func (c caller) left() bool {
	select {
	case <-c.gone:
		return true
	default:
		return false
	}
}

// Wait returns when the caller may go on, or ctx ends.
func (l *Lanes) Wait(ctx context.Context, lane string) error {
	if l.Rate.TryAccept() {
		return nil
	}
	end, err := l.Hold(ctx, lane)
	if err != nil {
		return err
	}
	defer end()
	return l.Rate.Wait(ctx)
}

// Hold returns when it is the caller's turn, or ctx ends. The turn lasts until end is called. It needs no Rate.
func (l *Lanes) Hold(ctx context.Context, lane string) (end func(), _ error) {
	if turn := l.join(ctx, lane); turn != nil {
		select {
		case <-turn:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	return l.callNext, nil
}

// join is nil if the caller is the first.
func (l *Lanes) join(ctx context.Context, lane string) (turn chan struct{}) {
	c := l.callers.Lock()
	defer l.callers.Unlock()
	if c.first {
		turn = make(chan struct{})
		c.Put(lane, caller{turn, ctx.Done()})
	}
	c.first = true
	return turn
}

func (l *Lanes) callNext() {
	c := l.callers.Lock()
	defer l.callers.Unlock()
	for {
		c.skip(caller.left)
		next, ok := c.Take()
		if !ok {
			c.first = false
			return
		}
		select {
		case next.turn <- struct{}{}:
			return
		case <-next.gone:
		}
	}
}

type laneKey struct{}

// InLane names the lane for all that is done with a context.
func InLane(ctx context.Context, lane string) context.Context {
	return context.WithValue(ctx, laneKey{}, lane)
}

// LaneOf is what InLane has named.
func LaneOf(ctx context.Context) (lane string, named bool) {
	lane, named = ctx.Value(laneKey{}).(string)
	return lane, named
}
