// SPDX-License-Identifier: Apache-2.0

package fleet

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"
	"weak"

	"github.com/berth-scheduler/berth/host/module"
	"github.com/berth-scheduler/berth/host/run"
	"github.com/berth-scheduler/berth/host/source"
)

// What a newer policy.yaml takes back ends when it is read, not when a version can be made of it:
// the version that decides until then, or goes on because the new one is broken, is asked about no
// pod that the newer one leaves out, and isn't given what that one doesn't grant. Once it is known
// that no version can be made, or after LongestGrace, an older one that needs more than it is allowed
// stops: an update leaves no gap, and what isn't allowed ends, however long its successor takes.

// LongestGrace is how long a version may go on that the newest policy.yaml doesn't allow, while the
// next one is fetched and compiled.
const LongestGrace = time.Minute

// heed takes the rights from a document, and whether the policy is off. While a document waits to
// be loaded it can only turn the policy off: what turns it on again may be a mended module.
func (s *standing) heed(d *source.Document) {
	if rules := d.Rules(); rules != nil {
		s.rules = rules
	}
	s.off = s.off || d.Suspend || s.rules != nil && s.rules.Suspend
}

// deletedBy says whether news of a source means that the policy's object is gone: there is no
// document, or that of another object.
func (s *standing) deletedBy(d *source.Document) bool { return d == nil || d.UID != s.doc.UID }

// bind leaves the version that decides the pods that the rules leave it. It may have others since
// the last decision.
func (s *standing) bind() {
	switch v := s.current; {
	case v == nil:
		s.narrow = nil
	case v.Rules.Load() != s.rules:
		if s.narrow = v.Policy.Within(s.rules); s.narrow == v.Policy {
			s.narrow = nil
		}
	}
}

// enforce has the rules hold for each version that may still be asked: a pod that waits keeps the version
// that its attempt began with. If the replaced one is forbidden, so are all before it. It returns the
// replaced versions, the oldest first. One that no attempt holds may still have requests that wait.
func (e *effects) enforce() (earlier []*run.Version) {
	s := e.standing
	off := s.off || s.shadow()
	if s.current != nil {
		s.current.Rules.Store(s.rules)
		s.current.Suspended.Store(off)
	}
	if e.replaced != nil {
		s.earlier = append(s.earlier, weak.Make(e.replaced))
	}
	s.earlier = slices.DeleteFunc(s.earlier, func(p weak.Pointer[run.Version]) bool {
		v := p.Value()
		if v == nil {
			return true
		}
		v.Suspended.Store(off)
		if v.Rules.Store(s.rules); e.forbidden {
			v.Stop()
		}
		if e.removed != "" || v.Name != s.name {
			v.Orphan()
		}
		earlier = append(earlier, v)
		return false
	})
	return earlier
}

// forbids says why a version may not go on; nil if it may.
func (s *standing) forbids(v *run.Version) error {
	if s.rules == nil || s.rules == v.Policy {
		return nil
	}
	return module.CheckRights(module.Needs(v.Desc), v.Module.Digest, v.Policy, s.rules)
}

// excludes says whether a version is forbidden by what came while it was loaded.
func (p *policies) excludes(v *run.Version) bool {
	s := p.known[v.Key]
	newer, overtaken := p.pending[v.Key]
	return v.Stopped() || overtaken && (s.deletedBy(newer) || s.forbids(v) != nil)
}

var errExcluded = errors.New("policy.yaml: a newer one excludes this version")

// supervise is errExcluded if a version that is being made may not go on. From now on, a document that excludes it stops it.
func (m *Manager) supervise(v *run.Version) error {
	p := m.policies.Lock()
	defer m.policies.Unlock()
	p.known[v.Key].building = v
	if p.excludes(v) {
		return errExcluded
	}
	return nil
}

// overdue stops a version that isn't allowed, if the next one is still on its way.
func (p *policies) overdue(v *run.Version) effects {
	d := cmp.Or(p.pending[v.Key], p.loading[v.Key])
	if s := p.of(v); s == nil || s.deletedBy(d) || s.forbids(v) == nil {
		return effects{}
	}
	return p.loaded(d, nil, errOverdue)
}

var errOverdue = fmt.Errorf("module: want it loaded within %s", LongestGrace)

// notAllowed adds to the error of a document why the version before it doesn't go on,
// and what to do.
func notAllowed(err, why error, version string) error {
	text := version + " doesn't run any more, as policy.yaml doesn't allow it"
	if why.Error() != err.Error() {
		text += " (" + why.Error() + ")"
	}
	return fmt.Errorf("%w; version %s; allow it there, or apply a module that works with this policy.yaml", err, text)
}
