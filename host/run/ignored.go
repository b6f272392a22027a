// SPDX-License-Identifier: Apache-2.0

package run

import (
	"slices"

	fwk "k8s.io/kube-scheduler/framework"
)

// LeftOut is a policy that was ignored for a pod, and why.
type LeftOut struct {
	Policy string `json:"policy"`
	Why    string `json:"why"`
}

// WhyOut is why a policy that matches can't be asked.
func (e *Entry) WhyOut() string {
	if e.Version == nil {
		return e.Reason
	}
	return QuarantineReason
}

// Leave notes why a policy of the cycle is ignored from now on.
func (c *Cycle) Leave(name, why string) {
	for _, cp := range c.Policies {
		if cp.Entry.Name == name {
			cp.leave(why)
		}
	}
}

// leftOut are the policies that were ignored in the cycle, each once: those that
// couldn't be asked, those that failed, also where they were asked about the
// pod's group.
func (c *Cycle) leftOut() []LeftOut {
	list := slices.Clone(c.without)
	for _, cp := range c.Policies {
		why := cp.left.Load()
		if why == nil && cp.group != nil {
			why = cp.group.cp.left.Load()
		}
		if why != nil {
			list = append(list, LeftOut{cp.Entry.Name, *why})
		}
	}
	return list
}

// Forgave says whether a policy has failed in the cycle, and is ignored.
func (cs *CycleState) Forgave() bool {
	return cs != nil && slices.ContainsFunc(cs.Policies, func(cp *CyclePolicy) bool { return cp.left.Load() != nil })
}

// LeftOutOf are the policies that were ignored in a pod's cycle.
func LeftOutOf(state fwk.CycleState) []LeftOut {
	d, err := state.Read(StateKey)
	if err != nil {
		return nil
	}
	switch d := d.(type) {
	case *CycleState:
		return d.leftOut()
	case Idle:
		return slices.Clone(d.without)
	}
	return nil
}
