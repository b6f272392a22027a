// SPDX-License-Identifier: Apache-2.0

package host

import (
	"strings"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/klog/v2"
	"k8s.io/kubernetes/pkg/scheduler/framework"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/queue"
	"github.com/berth-scheduler/berth/host/run"
	"github.com/berth-scheduler/berth/host/run/runtest"
)

func keyedStreet(t *testing.T, letters string) *street {
	l := newStreet(t, letters)
	l.way.keys.enabled.Store(true)
	l.way.cycles.Active.Store(run.NewActiveSet(2, []*run.Entry{runtest.Entry(runtest.Version(t, "keys", "", abi.QueueKey))}))
	return l
}

func (l *street) turnDown(p *framework.QueuedPodInfo, erred bool) {
	if !erred {
		p.UnschedulablePlugins = sets.New("NodeResourcesFit")
	}
	l.must(l.AddUnschedulablePodIfNotPresent(klog.Background(), p, l.SchedulingCycle()))
}

// freeRoom gives pods their letters as keys, and brings back those that were turned down.
func (l *street) freeRoom(pods []*v1.Pod) {
	for _, pod := range pods {
		key := int64(pod.Namespace[0])
		l.way.keys.set(pod, key, time.Now())
		l.desk.Keyed(pod, key)
	}
	l.MoveAllToActiveOrBackoffQueue(klog.Background(), framework.EventAssignedPodDelete, l.pods[0], nil, nil)
}

// The letters are the keys. Only "x" and "y" are in the active queue, and the others are in their back-off.
func TestPrecedence(t *testing.T) {
	for name, c := range map[string]struct {
		queued, want                     string
		placed, errors, drained, crowded bool
	}{
		"lower keys go first":  {queued: "zbax", want: "abxz"},
		"only some in vain":    {queued: "9876543210x", want: "0123456789"[:mostAhead] + "x" + "0123456789"[mostAhead:]},
		"one without the rate": {queued: "cbax", want: "axbc", drained: true},
		"all that get a node":  {queued: "cbax", want: "abcx", drained: true, placed: true},
		"not after an error":   {queued: "ax", want: "xa", errors: true},
		"after a large event":  {queued: "axy", want: "axy", crowded: true},
	} {
		inBubble(t, name, func(t *testing.T) {
			l, got := keyedStreet(t, c.queued), ""
			for range strings.Index(c.queued, "x") {
				l.turnDown(l.next(), c.errors)
			}
			l.freeRoom(l.pods)
			if c.drained {
				l.desk.Early.PerSecond, l.desk.Early.Burst = 1, 0
			}
			if c.crowded {
				l.desk.Served(l.pods[0], 2*queue.ServedAtOnce)
			}
			begun := time.Now()
			for range c.queued {
				p := l.next()
				got += p.Pod.Namespace
				l.Done(p.Pod.UID)
				l.wrap(permitting{atOnce: c.placed}).RunPermitPlugins(t.Context(), framework.NewCycleState(), p.Pod, "n")
			}
			if waited := time.Since(begun) > queue.KeysWait; got != c.want || waited != c.errors {
				t.Errorf("want the order %s, and a back-off only after an error, got %s after %s", c.want, got, time.Since(begun))
			}
		})
	}
}

// A pod that went first once has no lasting right to, also if the pod that let it is deleted.
func TestPrecedenceOnce(t *testing.T) {
	inBubble(t, "deleted", func(t *testing.T) {
		l := keyedStreet(t, "amx")
		for round := range 2 {
			for range 2 {
				p := l.next()
				if p.Pod.Namespace == "a" {
					p.UnschedulableCount += 4 // for the longest back-off
				}
				l.turnDown(p, false)
			}
			if round == 0 {
				l.freeRoom(l.pods)
			}
		}
		l.must(l.store.Delete(l.pods[2]))
		l.Delete(klog.Background(), l.pods[2])
		time.Sleep(4 * time.Second)
		if l.freeRoom(l.pods[:2]); l.next().Pod.Namespace != "a" {
			t.Error("want the room for a, got it for m")
		}
	})
}

// A pod that lets another go first keeps both counts that its back-off grows with: the queue's and the desk's.
func TestPrecedenceKeepsBackoff(t *testing.T) {
	inBubble(t, "five errors", func(t *testing.T) {
		l := keyedStreet(t, "x")
		go l.desk.Waker.Run(t.Context())
		for range 5 {
			l.turnDown(l.next(), true)
		}
		p := l.next()
		l.way.enterAgain(klog.Background(), p, l.pods)
		if p = l.next(); p.ConsecutiveErrorsCount != 5 {
			t.Errorf("want 5 errors counted, got %d", p.ConsecutiveErrorsCount)
		}
		l.turnDown(p, false)
		l.desk.Early.PerSecond, l.desk.Early.Burst = 1, 0
		l.desk.TryAgain("keys", l.pods)
		begun := time.Now()
		if l.next(); time.Since(begun) < 10*time.Second {
			t.Errorf("want a back-off of 10s, got %s", time.Since(begun))
		}
	})
}
