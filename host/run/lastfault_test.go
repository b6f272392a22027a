// SPDX-License-Identifier: Apache-2.0

package run

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"k8s.io/component-base/metrics/testutil"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/guest"
	"github.com/berth-scheduler/berth/host/hosttest"
	"github.com/berth-scheduler/berth/host/metrics"
)

// A policy's status has its last fault from the first one on, and until it has worked for
// a while. However often it fails, the status is reported once in a while.
func TestLastFaultInStatus(t *testing.T) {
	metrics.Register()
	h, _, _ := testHost()
	h.world.Clock = time.Now
	v := testVersion(t, "p", "", abi.Filter)
	v.World = &h.world
	status := func() [2]string {
		failing, said := v.Remarks(false)
		return [2]string{map[bool]string{true: "failing"}[failing], strings.Join(said, "; ")}
	}
	synctest.Test(t, func(t *testing.T) {
		fail := func(at abi.Point, what string) {
			v.FaultedAt(at, &guest.Fault{Cause: guest.Trap, Point: abi.Filter, Err: errText(what)}, nil)
		}
		want := func(when string, want [2]string) {
			t.Helper()
			if diff := cmp.Diff(want, status()); diff != "" {
				t.Errorf("%s: status (-want +got)\n%s", when, diff)
			}
		}
		want("at first", [2]string{})
		fail(InCycles, "one")
		want("after a fault", [2]string{"failing", "last fault: filter: trap: one"})
		v.worked(abi.PreEnqueue)
		time.Sleep(time.Hour)
		want("another point works", [2]string{"failing", "last fault: filter: trap: one"})
		for range 30 { // every second attempt fails
			fail(InCycles, "two")
			v.Health.OkAt(InCycles)
			v.worked(InCycles)
			time.Sleep(time.Second)
			want("it fails now and then", [2]string{"failing", "last fault: filter: trap: two"})
		}
		time.Sleep(2 * faultPause)
		want("it works again", [2]string{})

		before, _ := testutil.GetCounterMetricValue(metrics.Quarantines.WithLabelValues("p"))
		for range 3 { // the last quarantine takes 40 seconds
			time.Sleep(time.Minute)
			for range QuarantineAfter {
				v.FaultedAt(InCycles, &guest.Fault{Cause: guest.Trap, Point: abi.Filter, Large: true, Err: errText("three")}, hosttest.Pod("p"))
			}
		}
		if got, _ := testutil.GetCounterMetricValue(metrics.Quarantines.WithLabelValues("p")); got-before != 3 {
			t.Errorf("want 3 quarantines counted, got %v", got-before)
		}
		v.worked(InCycles)
		time.Sleep(4*QuarantineBase - time.Second)
		want("it works, but not for one namespace", [2]string{"failing", "last fault: filter: trap: three"})
		time.Sleep(2 * faultPause)
		want("after that quarantine", [2]string{})
	})
}

type errText string

func (e errText) Error() string { return string(e) }
