// SPDX-License-Identifier: Apache-2.0

package guest

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/clip"
)

// Cause says what kind of fault ended a call. Causes are label values of
// metrics and rows of the failure table.
type Cause string

// Causes of faults.
const (
	Trap      Cause = "trap"       // the guest trapped or exited
	Fuel      Cause = "fuel"       // the call's budget is used up
	Memory    Cause = "memory"     // the guest could not give the memory that a call needs
	BadResult Cause = "bad_result" // the guest answered something that the ABI does not allow
	LostState Cause = "lost_state" // the cycle state died with its instance
	TooLarge  Cause = "too_large"  // what the call is about can't be shown; no fault of the guest's
)

// Fault is a call that did not end as the ABI wants. The message is one line;
// what the guest printed last is in Output.
type Fault struct {
	Cause  Cause
	Point  abi.Point
	Err    error
	Output string // the tail of what the guest wrote to stdout and stderr
	Large  bool   // the pod or the event that the call was about is far larger than ordinary ones
	InGC   bool   // whose work is for the states of all cycles
	// Long says that no call has failed, but all steps together took too much. The instance lives.
	Long bool
	// Unprepared says that the policy's pre_filter wasn't called to its end, because the pod had been rejected.
	Unprepared bool
	// Foreign says that a pod of another namespace is the cause. The attempt is repeated whatever the
	// failure policy, or a tenant could turn the policy off for others.
	Foreign bool
	Strict  bool          // no failure policy lets the pod go on without the policy
	Wait    time.Duration // until there is time for the call, if that was lacking
	Panic   string        // the line in which a Go guest said why it ends, or ""
}

// Error is one line, with what a panic said.
func (f *Fault) Error() string {
	return fmt.Sprintf("%s: %s", f.Point, f.Why())
}

// Why is Error without the point.
func (f *Fault) Why() string {
	msg := fmt.Sprintf("%s: %s", f.Cause, f.What())
	if f.Panic != "" {
		msg += " (" + f.Panic + ")"
	}
	return msg
}

// What is the text of Err, cut to fit a pod's event: Err may quote the guest at any length.
func (f *Fault) What() string { return OwnWords(clip.Dotted(fmt.Sprint(f.Err), abi.MaxReasonBytes)) }

// panics says whether a line is the one in which a Go guest says why it ends.
// What follows is its stack, which may push the line out of the tail.
func panics(line string) bool {
	return strings.HasPrefix(line, "panic: ") || strings.HasPrefix(line, "fatal error: ")
}

func (f *Fault) Unwrap() error { return f.Err }

// AsFault finds the fault in err.
func AsFault(err error) (*Fault, bool) {
	var f *Fault
	ok := errors.As(err, &f)
	return f, ok
}

// Unfit is the fault for an object that can't be shown to a policy.
func Unfit(err error) *Fault { return &Fault{Cause: TooLarge, Err: err} }

// IsUnfit says whether a policy wasn't asked, because what it would have been asked
// about can't be shown. That is no fault of the policy's: who may create pods could have
// it quarantined for everybody.
func IsUnfit(err error) bool {
	f, ok := AsFault(err)
	return ok && f.Cause == TooLarge
}

// Wrong is the fault of a guest that says what can't be.
func Wrong(format string, args ...any) *Fault {
	return &Fault{Cause: BadResult, Err: fmt.Errorf(format, args...)}
}
