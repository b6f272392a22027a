// SPDX-License-Identifier: Apache-2.0

package fleet

import (
	"slices"
	"time"
	"weak"

	"github.com/berth-scheduler/berth/host/module"
	"github.com/berth-scheduler/berth/host/run"
)

// MaxEarlier is how many instances the replaced versions of a policy may keep together. A pod that waits keeps
// the version that its attempt began with, so each update could add as much memory as the policy has.
const MaxEarlier = 4

// MaxEarlierCode is how many bytes of compiled code they may keep in addition to that of the newest. No setting of the policy bounds that.
const MaxEarlierCode = 128 << 20

const (
	recallEvery  = time.Second      // pods are looked for that weren't waiting yet
	shortPreBind = 10 * time.Second // isn't cancelled: a gang that was just allowed would be bound in part
)

// bound ends the oldest of a policy's replaced versions, if they are too many or too large. One always stays.
func (m *Manager) bound(earlier []*run.Version) {
	needed, kept := m.Cycles.Running.Needed(), remains{}
	for _, v := range slices.Backward(earlier) {
		if needed[v] != nil && !kept.fit(v.Shed(), v.Module, v.Module.CodeBytes()) {
			m.recall(v, "the policy was updated too often")
		}
	}
}

// remains are what the replaced versions of a policy keep.
type remains struct {
	instances int
	modules   []*module.Module // versions that differ in their config share one
	code      uint64
}

// fit adds a version that is older than the others, and says whether it may stay.
func (r *remains) fit(instances int, m *module.Module, code uint64) bool {
	newest := r.modules == nil
	if !newest && !slices.Contains(r.modules, m) {
		r.code += code
	}
	r.instances, r.modules = r.instances+instances, append(r.modules, m)
	return newest || r.instances <= MaxEarlier && r.code <= MaxEarlierCode
}

// exclude ends a replaced version if policy.yaml pins another module. Attempts that don't wait keep its rights for a
// while, or each update of a pinned policy would fail some.
func (m *Manager) exclude(v *run.Version) {
	if p := v.Rules.Load(); p == nil || p.Module.Admits(v.Module.Digest) {
		return
	}
	if v.Outlives() {
		m.recall(v, "policy.yaml pinned another module")
	}
	afterGrace(v, (*run.Version).Stop)
}

// afterGrace ends a version after LongestGrace, without keeping it in memory until then.
func afterGrace(v *run.Version, end func(*run.Version)) {
	held := weak.Make(v)
	time.AfterFunc(LongestGrace, func() {
		if v := held.Value(); v != nil {
			end(v)
		}
	})
}

// disown ends the rights of a deleted policy's version after a while. No policy.yaml could take them back any more.
func (m *Manager) disown(v *run.Version) {
	if len(v.Policy.Permissions)+len(v.Policy.DataSets) == 0 {
		return
	}
	afterGrace(v, func(v *run.Version) {
		if v.Stop(); v.Outlives() {
			m.recall(v, "the policy was deleted")
		}
	})
}

// recall ends the attempts that wait with a version, for whichever plugin. Their pods return after a back-off.
func (m *Manager) recall(v *run.Version, why string) {
	if !v.Recalled.Swap(true) {
		m.recallSince(time.Now(), v, v.Name+": "+why+" while the pod waited, so it is tried again")
	}
}

func (m *Manager) recallSince(since time.Time, v *run.Version, why string) {
	if v.Refs.Load() == 0 || m.Ctx.Err() != nil {
		return
	}
	for _, uid := range m.Cycles.Running.Needed()[v] {
		if waiting := m.Handle.GetWaitingPod(uid); waiting != nil {
			waiting.Preempt(v.Name, why)
		} else if binding := m.Handle.GetPodInPreBind(uid); binding != nil && time.Since(since) >= shortPreBind {
			binding.CancelPod(why)
		}
	}
	time.AfterFunc(recallEvery, func() { m.recallSince(since, v, why) })
}
