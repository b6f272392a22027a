// SPDX-License-Identifier: Apache-2.0

package fleet

import (
	"cmp"
	"fmt"
	"strings"
	"time"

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
			q := run.Quarantine{Namespace: cmp.Or(c.Quarantine.Namespaces...), For: left}
			v.Health.Restore(c.Quarantine.Times, now.Add(left), q.Namespace)
			v.NoteFault(run.InCycles, c.Quarantine.Reason)
			return func() {
				m.wakeAfter(v, q)
				go m.awaitRelease(v, left, c.Quarantine.Reason)
			}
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
func (m *Manager) Quarantine(v *run.Version, q run.Quarantine, reason string) {
	go m.Scheduler.Swapped(q.Namespace)
	if m.wakeAfter(v, q); q.Alone {
		m.Logger.Info("Policy quarantined for one namespace", "policy", v.Name, "namespace", q.Namespace, "for", q.For)
		return
	}
	go func() {
		if p := m.policies.RLock(); m.store != nil && p.of(v) != nil { // the copy may be its successor's by now
			m.store.SetQuarantine(v.Key, &store.Quarantine{ModuleDigest: v.Module.Digest, PolicyHash: v.Policy.Hash(), Times: q.Times, Until: m.World.Clock().Add(q.For), Namespaces: strings.Fields(q.Namespace), Reason: reason})
		}
		m.policies.RUnlock()
		m.awaitRelease(v, q.For, reason)
	}()
}

// wakeAfter tries the pods of a quarantine again when it is over. A policy that was ignored has
// rejected none, but may be the only one that can make room for them.
func (m *Manager) wakeAfter(v *run.Version, q run.Quarantine) {
	time.AfterFunc(q.For, func() {
		if m.World.Closed.Load() {
			return
		}
		m.Scheduler.TryAgain(v.Name, q.Namespace)
		if makesRoom(nil, v) && v.Ignores(abi.PostFilter, nil) {
			m.Scheduler.TryPending(v.Policy, q.Namespace)
		}
	})
}

// awaitRelease reports a policy as quarantined and, when the time is over, as on probation.
func (m *Manager) awaitRelease(v *run.Version, d time.Duration, reason string) {
	scope, _ := v.Health.Scope(m.World.Clock())
	m.Logger.Info("Policy quarantined", "policy", v.Name, "scope", scope, "for", d, "reason", reason)
	why := fmt.Sprintf("%s; tried again at %s", reason, m.World.Clock().Add(d).UTC().Format(time.RFC3339))
	m.change(func(p *policies) effects { return p.quarantined(v, why) })
	select {
	case <-m.Ctx.Done():
		return
	case <-time.After(d):
	}
	m.change(func(p *policies) effects { // its pods are being tried, so the next one may begin at any moment
		if v.Health.Quarantined(m.World.Clock()) || p.of(v) == nil {
			return effects{}
		}
		if m.store != nil {
			m.store.SetQuarantine(v.Key, nil)
		}
		return p.quarantined(v, "")
	})
}
