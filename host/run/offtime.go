// SPDX-License-Identifier: Apache-2.0

package run

import (
	"errors"
	"time"

	"github.com/berth-scheduler/berth/host/guest"
)

// OffTime is how long a version's calls after Permit and in a group's attempt may still take once its policy is off, or the
// scheduler ends. That is enough for an ordinary policy to undo what it has reserved. A slow one would else keep its pods for
// hours, or all pods for minutes.
const OffTime = 5 * time.Second

var errOff = errors.New("the policy was turned off during this attempt of the pod group")

func (v *Version) ending() bool { return v.Off() || v.World.Closed.Load() }

// countOff adds the time of such a call.
func (s *session) countOff(took time.Duration) {
	if s.off += took; !s.ending() {
		s.off = 0
	}
}

// abandons says whether a call is left out because OffTime is over. The policy then forgets all, as in a restart.
// It may be turned on again, and would keep reservations of which it hasn't heard the end.
func (t *Talk) abandons() bool {
	if t.bindings.served == nil && t.counted.IsZero() || t.off <= OffTime || !t.ending() {
		return false
	}
	if t.inst != nil {
		_ = t.inst.Close()
	}
	t.World.DropState(&t.Client)
	return true
}

// offFault ends a group's attempt, whatever the failure policy. The next attempt decides about all its pods without the policy.
func (t *Talk) offFault() *guest.Fault {
	return t.Cp.giveUp(&guest.Fault{Cause: guest.LostState, Point: t.point, Strict: true, Err: errOff})
}
