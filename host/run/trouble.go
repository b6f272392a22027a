// SPDX-License-Identifier: Apache-2.0

package run

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/berth-scheduler/berth/abi"
)

// faultPause is how often a policy's faults change its status after the first one, and
// how long a policy must have worked until its status says nothing of them any more.
const faultPause = 10 * time.Second

// trouble is the last fault of a version, for its status. It is safe for concurrent use.
type trouble struct {
	some atomic.Bool // there is one: whoever reports that the policy works looks at this first

	mu    sync.Mutex
	fault string
	at    abi.Point // where it counts, as in health
	until time.Time // it is shown at least so long
	works bool      // there, since the fault
	due   bool      // the status is about to be reported
}

// note takes a fault. report says to report the status after a time.
func (t *trouble) note(at abi.Point, fault string, now time.Time) (after time.Duration, report bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.fault != "" {
		after = faultPause
	}
	t.fault, t.at, t.until, t.works = fault, at, later(t.until, now.Add(faultPause)), false
	t.some.Store(true)
	report, t.due = !t.due, true
	return after, report
}

// keep has a fault shown until a namespace's quarantine ends, although the policy works for others.
func (t *trouble) keep(until time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.until = later(t.until, until)
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

// worked notes that the policy does what it failed to do.
func (t *trouble) worked(at abi.Point) (report bool) {
	if !t.some.Load() {
		return false
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.at != at || t.works {
		return false
	}
	t.works = true
	report, t.due = !t.due, true
	return report
}

// changed notes that the status has something else to say, and says whether to report it.
func (t *trouble) changed() (report bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	report, t.due = !t.due, true
	return report
}

// settle is called when the status is due. It forgets a fault that is past, and says
// whether to look again.
func (t *trouble) settle(now time.Time) (again bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.works && !now.Before(t.until) {
		t.fault = ""
		t.some.Store(false)
	}
	t.due = t.works && t.fault != ""
	return t.due
}

// said is what the status says.
func (t *trouble) said() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.fault
}

// NoteFault has the status of the policy say what went wrong.
func (v *Version) NoteFault(at abi.Point, fault string) {
	if after, report := v.trouble.note(at, fault, v.World.Clock()); report {
		v.reportTrouble(after)
	}
}

// worked notes that the version did what it was asked at a point.
func (v *Version) worked(at abi.Point) {
	if v.trouble.worked(at) {
		v.reportTrouble(faultPause)
	}
}

// reportLater has the status reported within faultPause, together with all that happens until then.
func (v *Version) reportLater() {
	if v.trouble.changed() {
		v.reportTrouble(faultPause)
	}
}

func (v *Version) reportTrouble(after time.Duration) {
	time.AfterFunc(after, func() { // locks are held
		again := v.trouble.settle(v.World.Clock())
		v.Keeper.Report(v)
		if again {
			v.reportTrouble(faultPause)
		}
	})
}
