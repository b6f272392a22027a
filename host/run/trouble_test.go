// SPDX-License-Identifier: Apache-2.0

package run

import (
	"testing"
	"time"

	"github.com/berth-scheduler/berth/host/hosttest"
)

// A storm of faults doesn't report the status for each.
func TestTroubleIsCoalesced(t *testing.T) {
	var x trouble
	now, reports := hosttest.Now, 0
	for range 1000 {
		if after, report := x.note(InCycles, "no", now); report {
			if reports++; after != 0 {
				t.Errorf("want the first fault reported at once, got %s", after)
			}
		}
	}
	if reports != 1 {
		t.Errorf("want one report, got %d", reports)
	}
	x.settle(now)
	if after, report := x.note(InCycles, "no", now); after != faultPause || !report {
		t.Errorf("want the next one reported after %s, got %s, %t", faultPause, after, report)
	}
}

// The pod that began a quarantine is tried again at its end. Until then, the status reports no recovery.
func TestFaultOutlastsQuarantine(t *testing.T) {
	v, now := testVersion(t, "p", ""), hosttest.Now
	v.trouble.note(InCycles, "no", now)
	v.showQuarantine(now, QuarantineBase)
	v.trouble.worked(InCycles)
	for i, want := range []string{"no", ""} {
		after := QuarantineBase + time.Duration(i)*faultPause
		if v.trouble.settle(now.Add(after)); v.trouble.said() != want {
			t.Errorf("after %s: want %q, got %q", after, want, v.trouble.said())
		}
	}
}
