// SPDX-License-Identifier: Apache-2.0

package run

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/berth-scheduler/berth/abi"
)

// faultPause is how often a policy's faults change its status after the first one, and
// how long a policy must have worked until its status says nothing of them any more. Quarantines have scopePause.
const faultPause = 10 * time.Second

// trouble is the last fault of a version, for its status. It is safe for concurrent use.
type trouble struct {
	some     atomic.Bool // there is one: whoever reports that the policy works looks at this first
	scopeDue atomic.Bool // the quarantines are about to be reported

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

// keep has a fault shown until a time, although the policy works for other namespaces.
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

// showQuarantine has the status follow a quarantine that begins now. Its fault stays a little
// longer: the pods are tried again at its end, and one of them usually begins the next.
func (v *Version) showQuarantine(now time.Time, lasts time.Duration) {
	v.trouble.keep(now.Add(lasts + faultPause))
	v.reportScope()
	time.AfterFunc(lasts, v.reportScope)
}

// scopePause is how long a report waits for the quarantines of further namespaces. The shortest quarantine would be over after faultPause.
const scopePause = time.Second

func (v *Version) reportScope() {
	if v.trouble.scopeDue.CompareAndSwap(false, true) {
		time.AfterFunc(scopePause, func() {
			v.trouble.scopeDue.Store(false)
			v.Keeper.Report(v)
		})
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
