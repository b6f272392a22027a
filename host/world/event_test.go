// SPDX-License-Identifier: Apache-2.0

package world

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"k8s.io/component-base/metrics/testutil"

	"github.com/berth-scheduler/berth/host/hosttest"
	"github.com/berth-scheduler/berth/host/metrics"
	"github.com/berth-scheduler/berth/host/pace"
)

// No number of policies and namespaces gets more Events than the client can send. A few leave room to others.
func TestEventsOfAll(t *testing.T) {
	const seconds = 200
	for _, c := range []struct {
		policies, namespaces, times int
		served                      string // a policy that still writes for another namespace
	}{{1, 400, 2, "other"}, {8, 1, 2 * AllEvents, "0"}, {20, 20, 2 * AllEvents, ""}} {
		synctest.Test(t, func(t *testing.T) {
			r, written := newEventRates(), 0
			for range seconds {
				time.Sleep(time.Second)
				for i := range 400 {
					if r.take(fmt.Sprint(i%c.policies), fmt.Sprint(i/c.policies%c.namespaces)) {
						written++
					}
				}
			}
			if most := c.times * (EventBurst + seconds*EventsSecond); written > most || written < most/2 {
				t.Errorf("%+v: want up to %d events, got %d", c, most, written)
			}
			if c.served != "" && !r.take(c.served, "quiet") {
				t.Errorf("%+v: want another's event written", c)
			}
		})
	}
}

func TestOwnEventsOfAll(t *testing.T) {
	const reasons = 4
	for namespaces, want := range map[int]int{1: EventBurst + reasons*EventBurst/pace.OwnPart, 300: 2 * AllEvents * EventBurst} {
		synctest.Test(t, func(t *testing.T) {
			handle := &hosttest.Handle{}
			w := &World{Handle: handle, Events: newEventRates()}
			for i := range 3000 {
				w.Tell(hosttest.PodOn("", fmt.Sprint(i%namespaces), "p", nil), "Normal", fmt.Sprint("Reason", i%reasons), func() string { return "" })
			}
			if got := len(handle.Events()); got != want {
				t.Errorf("%d namespaces: want %d events, got %d", namespaces, want, got)
			}
		})
	}
}

func TestDroppedEventsCounted(t *testing.T) {
	metrics.Register()
	metrics.EventsDropped.Reset()
	const told = 1000
	handle := &hosttest.Handle{}
	w := &World{Handle: handle, Events: newEventRates()}
	for range told {
		w.Tell(hosttest.Pod("p"), "Normal", "Often", func() string { return "" })
	}
	got, err := testutil.GetCounterMetricValue(metrics.EventsDropped.WithLabelValues("Often"))
	if want := told - len(handle.Events()); err != nil || want == 0 || int(got) != want {
		t.Errorf("want %d dropped events, got %v, %v", want, got, err)
	}
}
