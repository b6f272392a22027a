// SPDX-License-Identifier: Apache-2.0

package fleet

import (
	"slices"
	"time"

	"github.com/berth-scheduler/berth/host/run"
)

// MaxEarlier is how many instances the replaced versions of a policy may keep together. A pod that waits keeps
// the version that its attempt began with, so each update could add as much memory as the policy has.
const MaxEarlier = 4

// recallEvery is how often pods are looked for that weren't waiting yet.
const recallEvery = time.Second

// bound ends the oldest of a policy's replaced versions, if they are too many.
func (m *Manager) bound(earlier []*run.Version) {
	needed, kept := m.Cycles.Running.Needed(), 0
	for _, v := range slices.Backward(earlier) {
		if !needed[v] {
			continue
		}
		if kept += v.Shed(); kept > MaxEarlier {
			m.recall(v, "the policy was updated too often while the pod waited")
		}
	}
}

// exclude ends a replaced version whose module policy.yaml doesn't allow. Attempts that don't wait keep its rights for a
// while, or each update of a pinned policy would fail some.
func (m *Manager) exclude(v *run.Version) {
	if v.Outlives() {
		m.recall(v, "policy.yaml pinned another module while the pod waited")
	}
	time.AfterFunc(LongestGrace, v.Stop)
}

// recall ends the attempts that wait with a version, for whichever plugin. Their pods return after a back-off.
func (m *Manager) recall(v *run.Version, why string) {
	if v.Refs.Load() == 0 || m.Ctx.Err() != nil {
		return
	}
	text := v.Name + ": " + why + ", so it is tried again"
	for _, uid := range m.Cycles.Running.Needing(v) {
		if waiting := m.Handle.GetWaitingPod(uid); waiting != nil {
			waiting.Preempt(v.Name, text)
		} else if binding := m.Handle.GetPodInPreBind(uid); binding != nil {
			binding.CancelPod(text)
		}
	}
	time.AfterFunc(recallEvery, func() { m.recall(v, why) })
}
