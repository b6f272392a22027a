// SPDX-License-Identifier: Apache-2.0

package host

import (
	"fmt"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/klog/v2"
	fwk "k8s.io/kube-scheduler/framework"

	"github.com/berth-scheduler/berth/host/hosttest"
	"github.com/berth-scheduler/berth/host/run"
)

// No event helps the pod. It waits for one if the queue could check all in time, and is else tried again.
func TestReplay(t *testing.T) {
	const slow = replayTime / 20
	for name, c := range map[string]struct {
		before, during int // events
		hint           time.Duration
		noPolicy       bool
		others         bool // are activated
		asked          int
		place          string
	}{
		"ordinary":           {during: replayedEvents, asked: replayedEvents, place: "unschedulable"},
		"before the attempt": {before: 2 * replayedEvents, during: 1, asked: 1, place: "unschedulable"},
		"other pods":         {others: true, place: "unschedulable"},
		"too many":           {during: replayedEvents + 1, place: "back-off"},
		"slow":               {during: 100, hint: slow, asked: 21, place: "back-off"},
		"a hiccup":           {during: replayedHints, hint: 2 * replayTime, asked: replayedHints, place: "unschedulable"},
		"without policies":   {during: 2 * replayedEvents, hint: slow, noPolicy: true, asked: 2 * replayedEvents, place: "unschedulable"},
	} {
		inBubble(t, name, func(t *testing.T) {
			s, asked := newSifted(t, true, time.Hour), 0
			q := s.SchedulingQueue.(*boundedQueue)
			if c.noPolicy {
				q.way.cycles.Active.Store(run.NewActiveSet(2, nil))
			}
			s.hint = func(string, *v1.Pod) (fwk.QueueingHint, error) {
				asked++
				time.Sleep(c.hint)
				return fwk.QueueSkip, nil
			}
			s.add(1, func(int, *v1.Pod) {})
			for range c.before {
				s.event()
			}
			p := s.pop()
			for range c.during {
				s.event()
			}
			if c.others {
				others := map[string]*v1.Pod{}
				for i := range 2 * replayedEvents {
					others[fmt.Sprint(i)] = hosttest.Pod(fmt.Sprint("other", i))
				}
				s.Activate(klog.Logger{}, others)
			}
			s.reject(p, "A")
			if got := s.places()["p0"]; got != c.place || asked != c.asked {
				t.Errorf("want %s after %d hints, got %s after %d", c.place, c.asked, got, asked)
			}
			for uid := range q.replays.pods.Range {
				t.Errorf("want nothing kept, got the replay of %s", uid)
			}
		})
	}
}
