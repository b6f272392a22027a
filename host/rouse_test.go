// SPDX-License-Identifier: Apache-2.0

package host

import (
	"slices"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/labels"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/hosttest"
	"github.com/berth-scheduler/berth/host/run"
	"github.com/berth-scheduler/berth/host/run/runtest"
)

// slowSelector matches nothing.
type slowSelector struct{ labels.Selector }

func (slowSelector) Matches(labels.Labels) bool {
	time.Sleep(time.Microsecond)
	return false
}

// Events move many pods past many policies without pre_enqueue. None is put off, which would change their order.
func TestRousingBounded(t *testing.T) {
	inBubble(t, "two events", func(t *testing.T) {
		h, b, _ := testHost(slices.Repeat([]*run.Entry{{Selector: slowSelector{}}}, 200)...)
		h.openGate("test")
		for range 2 {
			begun := time.Now()
			for range 5000 {
				if s := b.PreEnqueue(t.Context(), hosttest.Pod("p")); s != nil {
					t.Fatalf("want each pod to pass, got %v", s)
				}
			}
			if took := time.Since(begun); took < rouseBurst || took > 2*rouseBurst {
				t.Errorf("want policies compared for %s, got %s", rouseBurst, took)
			}
			time.Sleep(time.Second)
		}
	})
}

// The policy of a pod comes to rest while the pod is in the queue.
func TestRousedBeforeAttempt(t *testing.T) {
	x := newCluster(t, settings{wasm: queueingGuest, policies: 1, fields: "match: {namespaces: [a]}"})
	defer x.close()
	inBubble(t, "", func(t *testing.T) {
		l, v := newStreet(t, "ab"), x.versions[0]
		v.Points = [64]bool{abi.Filter: true}
		l.way.cycles.Swap(run.NewActiveSet(2, []*run.Entry{runtest.Entry(v)}))
		go l.desk.Waker.Run(t.Context())
		v.Resting.Store(true)
		first := l.next().Pod.Namespace
		v.Resting.Store(false)
		begun := time.Now()
		if got := first + l.next().Pod.Namespace; got != "ba" || time.Since(begun) > time.Second/2 {
			t.Errorf("want the other namespace first and no back-off, got %s after %s", got, time.Since(begun))
		}
	})
}
