// SPDX-License-Identifier: Apache-2.0

package fleet

import (
	"slices"
	"strings"
	"time"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/metrics"
	"github.com/berth-scheduler/berth/host/policy"
	"github.com/berth-scheduler/berth/host/run"
	"github.com/berth-scheduler/berth/host/store"
)

// stateLoading is a policy of the first list that isn't decided on yet; the
// other states are the store's.
const stateLoading = "Loading"

var states = []string{stateLoading, store.Active, store.Outdated, store.Failed, store.Quarantined, store.Suspended}

// Report is how a policy is.
type Report struct {
	State   string
	message string
}

// outcomeOf is how a policy is after a document was loaded, which ended with err.
func (s *standing) outcomeOf(err error, suspendAll bool) Report {
	var r Report
	var said []string
	switch {
	case suspendAll:
		r.State = store.Suspended
		said = append(said, "all policies are off (--berth-suspend-all)")
	case s.off:
		r.State = store.Suspended
		said = append(said, "turned off by its operator")
	case err != nil:
		r.State = store.Failed
	default:
		r.State = store.Active
	}
	if err != nil {
		said = append(said, err.Error())
		if s.current != nil && r.State == store.Failed {
			r.State = store.Outdated
			said = append(said, "version "+describeVersion(s.current)+" stays active")
		}
	}
	r.message = strings.Join(append(said, s.doc.Warnings...), "; ")
	return r
}

// reportSoon reports a policy, unless there is something newer to report by then: at once, or
// when the framework doesn't use the scores of the version before any more.
func (m *Manager) reportSoon(p *policies, s *standing, replaced bool) {
	s.changes++
	if !replaced {
		m.report(p, s)
		return
	}
	changes := s.changes
	time.AfterFunc(batchAge, func() {
		p := m.policies.Lock()
		defer m.policies.Unlock()
		if s.changes == changes && p.known[s.key] == s {
			m.report(p, s)
		}
	})
}

// report records and reports how a policy is.
func (m *Manager) report(p *policies, s *standing) {
	r := s.outcome
	if s.quarantined != "" && r.State != store.Suspended {
		r = Report{store.Quarantined, s.quarantined}
		if s.outcome.State == store.Failed || s.outcome.State == store.Outdated {
			r.message += "; " + s.outcome.message
		}
	}
	since := s.shown.Since
	if s.shown.State != r.State || since.IsZero() {
		since = m.World.Clock()
	}
	s.shown = store.Status{State: r.State, Message: r.message, Since: since, ResourceVersion: s.doc.ResourceVersion, Generation: s.doc.Generation}
	for _, x := range states {
		value := 0.0
		if x == r.State {
			value = 1
		}
		metrics.State.WithLabelValues(s.name, x).Set(value)
	}
	metrics.BoundWithout.WithLabelValues(s.name) // without a 0 before it, an alert would miss the first pods
	if m.store != nil {
		m.store.SetStatus(m.Status(s))
		m.refresh(p, s)
	}
}

// refresh reports other policies again whose status depends on all of them: what a scoring policy's
// weight amounts to, and who gives the sort keys.
func (m *Manager) refresh(p *policies, changed *standing) {
	m.repeat(p, func(s *standing) bool {
		return s != changed && s.current != nil && (s.current.Points[abi.Score] || s.current.Points[abi.QueueKey])
	})
}

// repeat reports policies again of which there is something else to say in the same state.
func (m *Manager) repeat(p *policies, which func(*standing) bool) {
	for _, s := range p.known {
		if m.store != nil && s.shown.State != "" && s.shown.State != stateLoading && which(s) {
			m.store.SetStatus(m.Status(s))
		}
	}
}

// ReportAll reports all policies again: the host has learnt of something that concerns them.
func (m *Manager) ReportAll() {
	defer m.policies.Unlock()
	m.repeat(m.policies.Lock(), func(*standing) bool { return true })
}

// keysSaid is what a policy's status says of its sort keys: why it isn't asked
// for them, or for whose pods it isn't.
func (m *Manager) keysSaid(v *run.Version) string {
	if !v.Points[abi.QueueKey] {
		return ""
	}
	if !m.Scheduler.OrdersQueue() {
		return "queue_key: not called: BerthQueueSort doesn't order the scheduler's queue"
	}
	if e := m.Cycles.Active.Load().KeyGiver(); e != nil && e.Version != v {
		return "queue_key: not called: policy " + e.Name + " orders the queue"
	}
	if others := m.Scheduler.Unmatched(v.Policy); len(others) > 0 {
		return "queue_key: pods of these profiles have the key 0 and may always come first: " + strings.Join(others, ", ") + "; add the profiles to match.schedulerNames"
	}
	return ""
}

// Report reports the policy of a version again, if it decides.
func (m *Manager) Report(v *run.Version) {
	defer m.policies.Unlock()
	m.repeat(m.policies.Lock(), func(s *standing) bool { return s.current == v })
}

// Status is the policy's status document.
func (m *Manager) Status(s *standing) store.Status {
	st := s.shown
	st.Name, st.Source, st.Ref = s.name, s.key, s.doc.Ref
	if s.shadow() {
		st.Mode = policy.Shadow
	}
	if v := s.current; v != nil {
		points, role := v.Points, m.keysSaid(v)
		points[abi.PreBind] = points[abi.PreBind] || v.MayPromise()
		if v.Policy.Mode == policy.Shadow {
			points, role, st.Shadow = observedAt, "mode Shadow: the policy decides nothing", m.Shadow.Of(v)
		}
		st.Digest, st.Version, st.PolicyHash = v.Module.Digest, v.Desc.Version, v.Policy.Hash()
		st.Points = v.Desc.Points
		st.Weight = v.Policy.Weight
		unasked, never := m.Scheduler.Unasked(v.Policy, points)
		failing, remarks := v.Remarks(s.quarantined != "")
		switch {
		case st.State != store.Active:
		case never:
			st.Reason = store.NotAsked
		case failing:
			st.Reason = store.Failing
		}
		var scope string // first: a long fault may fill the message
		scope, st.QuarantinedNamespaces = v.Health.Scope(m.World.Clock())
		said := slices.DeleteFunc(append([]string{scope, st.Message, unasked, role}, remarks...), func(s string) bool { return s == "" })
		st.Message = strings.Join(said, "; ")
		if points[abi.Score] {
			st.EffectiveWeights = m.Scheduler.Weights(v.Policy)
		}
	}
	return st
}
