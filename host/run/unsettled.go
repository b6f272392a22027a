// SPDX-License-Identifier: Apache-2.0

package run

import (
	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/guest"
)

// A pod that fits no node waits for the events of those that rejected it. But the host may have answered in a policy's
// place: a node couldn't be shown, a budget or an extender protects the victims, or a search has failed. Often another namespace is the
// cause. No plugin and no policy has an event for its end, so the rejection is unsettled: the pod is tried again without one.

// Unsettle notes such an answer.
func (cp *CyclePolicy) Unsettle() { cp.unsettled.Store(true) }

// noteFailure is for a fault, or with nil for an error. It matters if the pod is worse off by it.
func (cp *CyclePolicy) noteFailure(p abi.Point, f *guest.Fault, ignored bool) {
	switch {
	case ignored && p != abi.PostFilter:
	case f == nil || guest.IsUnfit(f) && !f.Strict:
		cp.Unsettle()
	default: // further attempts would lead to a quarantine, or take as long
		cp.faulted.Store(true)
	}
}

// Unsettled ends an attempt that found no room. The policies that have failed count as rejecting the pod, so their updates wake it.
// It returns the first policy with an unsettled answer, "" if there is none.
func (c *Cycle) Unsettled() (policy string) {
	for _, cp := range c.Policies {
		if policy == "" && cp.unsettled.Load() {
			policy = cp.Entry.Name
		}
		if cp.unsettled.Load() || cp.faulted.Load() {
			c.Cycles.Refused(c, cp)
		}
	}
	return policy
}
