// SPDX-License-Identifier: Apache-2.0

package fleet

import (
	"fmt"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/run"
	"github.com/berth-scheduler/berth/host/source"
	"github.com/berth-scheduler/berth/host/store"
)

// restoreQuarantine puts a version back into the quarantine that it was in before a restart, if
// it was in one. It goes on with goOn, once the version decides.
func (m *Manager) restoreQuarantine(d *source.Document, v *run.Version) (goOn func()) {
	if c, err := m.storedCopy(d); err == nil && c != nil && c.Quarantine != nil {
		now := m.World.Clock()
		if left := remaining(c.Quarantine, v, now); left > 0 {
			v.Health.Restore(c.Quarantine.Times, now.Add(left), c.Quarantine.Namespaces)
			v.NoteFault(run.InCycles, c.Quarantine.Reason)
			return func() { go m.awaitRelease(v, left, c.Quarantine.Reason) }
		}
	}
	return func() {}
}

// remaining is what is left of a quarantine that was written down. The wall clock may have been set
// back since then, or another machine wrote it: it is never longer than a quarantine can be.
func remaining(q *store.Quarantine, v *run.Version, now time.Time) time.Duration {
	if q.ModuleDigest != v.Module.Digest || q.PolicyHash != v.Policy.Hash() {
		return 0
	}
	return min(q.Until.Sub(now), run.QuarantineMax)
}

// Quarantine records that a policy is in quarantine. Nobody waits for that.
func (m *Manager) Quarantine(v *run.Version, d time.Duration, times int, reason string) {
	go func() {
		m.Scheduler.Swapped()
		if p := m.policies.RLock(); m.store != nil && p.of(v) != nil { // the copy may be its successor's by now
			m.store.SetQuarantine(v.Key, &store.Quarantine{ModuleDigest: v.Module.Digest, PolicyHash: v.Policy.Hash(), Times: times, Until: m.World.Clock().Add(d), Namespaces: v.Health.Namespaces(), Reason: reason})
		}
		m.policies.RUnlock()
		m.awaitRelease(v, d, reason)
	}()
}

// QuarantineFor tries the pods of a namespace again when the quarantine for them is over.
// The policy goes on deciding about all others.
func (m *Manager) QuarantineFor(v *run.Version, namespace string, d time.Duration) {
	m.Logger.Info("Policy quarantined for one namespace, since it works for others", "policy", v.Name, "namespace", namespace, "for", d)
	time.AfterFunc(d, func() {
		if !m.World.Closed.Load() {
			m.Scheduler.TryAgain(v.Name, namespace)
			m.offerRoom(v, namespace)
		}
	})
}

// awaitRelease reports a policy as quarantined and, when the time is over, frees
// its pods: the policy is on probation.
func (m *Manager) awaitRelease(v *run.Version, d time.Duration, reason string) {
	note := func(why string) (decides bool) {
		return m.change(func(p *policies) effects { return p.quarantined(v, why) }).standing != nil
	}
	m.Logger.Info("Policy quarantined", "policy", v.Name, "scope", v.Health.Scope(m.World.Clock()), "for", d, "reason", reason)
	note(fmt.Sprintf("%s; tried again at %s", reason, m.World.Clock().Add(d).UTC().Format(time.RFC3339))) // the status isn't written again until then
	select {
	case <-m.Ctx.Done():
		return
	case <-time.After(d):
	}
	if v.Health.Quarantined(m.World.Clock()) {
		return // again, by a cycle that was under way
	}
	if !note("") {
		return // replaced
	}
	if m.store != nil {
		m.store.SetQuarantine(v.Key, nil)
	}
	m.Scheduler.TryAgain(v.Name, "")
	m.offerRoom(v, v.Health.Namespaces()...)
}

// offerRoom wakes the pods of some namespaces, or of all, after a quarantine. A policy that was ignored has
// rejected none, but may be the only one that can make room for them.
func (m *Manager) offerRoom(v *run.Version, namespaces ...string) {
	if makesRoom(nil, v) && v.Ignores(abi.PostFilter, nil) {
		m.Scheduler.TryPending(func(pod *v1.Pod) bool {
			return (len(namespaces) == 0 || slices.Contains(namespaces, pod.Namespace)) && v.Policy.Matches(pod.Spec.SchedulerName, pod, nil)
		})
	}
}
