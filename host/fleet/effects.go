// SPDX-License-Identifier: Apache-2.0

package fleet

import (
	"time"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/metrics"
	"github.com/berth-scheduler/berth/host/policy"
	"github.com/berth-scheduler/berth/host/run"
	"github.com/berth-scheduler/berth/host/source"
)

// batchAge is how long the framework may still use scores of the version
// before: a swap is reported only after it.
const batchAge = 500 * time.Millisecond

// effects are what a decision about a policy leaves to be done.
type effects struct {
	standing  *standing     // of the policy; its rules hold for its version from now on
	displaced []*standing   // other policies that have lost its name
	changed   []string      // names whose part of the active set may be another: their pods are tried again
	left      []string      // names that a policy has lost: their stored values end, whoever has them now
	forget    []string      // names that no policy has any more
	load      []string      // keys of policies to be loaded
	retry     time.Duration // until the document is loaded once more; 0: never
	next      *run.Version  // decides from now on
	err       error         // what is wrong, if that is news
	replaced  *run.Version  // decides no longer
	forbidden bool          // replaced has no right to go on, nor to come back
	grace     *run.Version  // has none either, but goes on for a while
	confirmed bool          // an update was taken back: the document is that of the version that decides
	removed   string        // key whose source is gone
	report    bool          // the policy's status
}

// change has something decided, and carries out what comes of it.
func (m *Manager) change(decide func(*policies) effects) (e effects) {
	p := m.policies.Lock()
	e = decide(p)
	var earlier []*run.Version
	if s := e.standing; s != nil {
		earlier = e.enforce()
		if v := s.building; v != nil && v != s.current && p.excludes(v) {
			v.Stop()
		}
	}
	for _, s := range e.displaced {
		(&effects{standing: s}).enforce()
	}
	for _, name := range e.left {
		m.World.State.Drop(name)
	}
	if len(e.changed) > 0 {
		m.publish(p)
	}
	m.note(&e)
	for _, name := range e.forget {
		m.forget(name)
	}
	for _, key := range e.load {
		if stop := p.fetching[key]; stop != nil {
			stop()
		}
		m.queue.Add(key)
	}
	if e.retry > 0 {
		d := e.standing.doc
		time.AfterFunc(e.retry, func() {
			m.change(func(p *policies) effects {
				return p.again(func(_ string, newest *source.Document) bool { return newest == d }) // else there is something newer, or nothing
			})
		})
	}
	if e.grace != nil {
		time.AfterFunc(LongestGrace, func() { m.change(func(p *policies) effects { return p.overdue(e.grace) }) })
	}
	switch {
	case e.report:
		m.reportSoon(p, e.standing, e.replaced != nil)
	case e.removed != "":
		m.refresh(p, nil)
	}
	m.policies.Unlock()

	// These take locks under which the manager may be told of a fault: the queue's, a version's.
	for _, v := range earlier {
		if m.exclude(v); e.removed != "" {
			m.disown(v)
		}
	}
	for _, name := range e.changed {
		m.Scheduler.TryOutdated(name)
	}
	if makesRoom(e.replaced, e.next) {
		m.Scheduler.TryPending(e.next.Policy, "")
	}
	switch {
	case e.replaced == nil:
	case e.next != nil: // before the next load takes more memory
		e.replaced.Release()
		m.bound(earlier)
	default: // both may wait for a running call, and the source has the changes of other policies to deliver
		e.replaced.GiveBack()
		m.World.Closing.Go(func() { m.bound(earlier) })
	}
	return e
}

// note counts and logs what became of a document, and has the copy of the last good one follow.
func (m *Manager) note(e *effects) {
	s := e.standing
	switch {
	case e.err != nil:
		metrics.Swaps.WithLabelValues(s.name, "failed").Inc()
		m.Logger.Error(e.err, "Policy failed", "policy", s.name, "source", s.key)
		if e.next != nil && s.retired { // it is a copy that another leader has stored since
			m.store.Abandon(s.key)
		}
	case e.next != nil:
		metrics.Swaps.WithLabelValues(s.name, "active").Inc()
		metrics.RenewOwn(s.name, abi.MaxMetrics)
		m.Logger.Info("Policy active", "policy", s.name, "source", s.key, "digest", e.next.Module.Digest, "version", e.next.Desc.Version, "policyHash", e.next.Policy.Hash())
		m.saveCopy(s)
	case e.confirmed:
		m.saveCopy(s)
	case e.removed != "" && s != nil:
		m.Logger.Info("Policy removed", "policy", s.name, "source", s.key)
	}
	if e.forbidden || e.grace != nil { // the process may end before the grace does
		s.retired = true
		m.retireCopy(s.key)
	}
	if e.removed != "" {
		m.deleteCopies(e.removed, s)
	}
}

// makesRoom says whether next may help pods that old left to others: one that gains post_filter.
// What it would do concerns all that wait, whoever turned them down.
func makesRoom(old, next *run.Version) bool {
	can := func(v *run.Version) bool {
		return v != nil && v.Points[abi.PostFilter] && v.Policy.Mode != policy.Shadow
	}
	return can(next) && !can(old)
}
