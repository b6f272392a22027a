// SPDX-License-Identifier: Apache-2.0

package fleet

import (
	"errors"
	"fmt"
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/types"

	"github.com/berth-scheduler/berth/host/module"
	"github.com/berth-scheduler/berth/host/policy"
	"github.com/berth-scheduler/berth/host/run"
	"github.com/berth-scheduler/berth/host/source"
	"github.com/berth-scheduler/berth/host/store"
)

// storedCopy is the copy of a document from before this process started or took
// over, which may be retired; nil if there is none.
func (m *Manager) storedCopy(d *source.Document) (*store.Copy, error) {
	if m.store == nil {
		return nil, nil
	}
	copies := *m.copies.RLock()
	m.copies.RUnlock()
	if copies == nil {
		var err error
		if copies, err = m.store.List(m.Ctx); err != nil {
			return nil, err
		}
		*m.copies.Lock() = append([]store.Copy{}, copies...)
		m.copies.Unlock()
	}
	for i := range copies {
		if c := &copies[i]; c.Key == d.Key && c.UID == d.UID {
			return c, nil
		}
	}
	return nil, nil
}

// lastGood brings back the version that was in force before a restart, if its
// copy stands, still works, and is allowed by a policy.yaml that is newer. err is what
// is wrong with the document; the error adds why the copy may not run. fresh has the copy
// read in any case, because it may be newer than the listed one.
func (m *Manager) lastGood(d *source.Document, fresh bool, err error) (*run.Version, error) {
	good, problem := &store.Copy{}, error(nil)
	if !fresh || m.store == nil || d.Ref == nil {
		good, problem = m.storedCopy(d)
	}
	if good == nil && problem == nil {
		return nil, err
	}
	rules := m.policies.RLock().known[d.Key].rules
	m.policies.RUnlock()
	if problem == nil && (!good.Retired || forbidsCopy(rules, good) == nil) { // or each retry would read it again
		good, problem = m.store.Read(m.Ctx, d.Key)
	}
	if fresh && apierrors.IsNotFound(problem) || problem == nil && good.UID != d.UID {
		return nil, err
	}
	var v *run.Version
	if problem == nil {
		if why := forbidsCopy(rules, good); why != nil {
			if !good.Retired { // a takeover may have abandoned what Set asked for
				m.boundCopy(d, rules)
				m.listRetired(*good)
			}
			return nil, notAllowed(err, why, good.ModuleDigest)
		}
		if good.Retired {
			return nil, err
		}
		if v, problem = m.build(m.Ctx, attempt{key: good.Key, stored: true}, good.Module, good.ModuleDigest, good.Policy); errors.Is(problem, errExcluded) {
			return nil, problem
		}
	}
	if problem != nil {
		m.Logger.Error(problem, "Use last-good copy", "policy", d.Name, "source", d.Key)
		switch {
		case mayPass(err): // there is another try anyway
		case good == nil && (d.Policy == nil || !apierrors.IsNotFound(problem)):
			err = fmt.Errorf("%w; %w: %w", err, source.ErrUnread, problem)
		case mayPass(problem):
			err = fmt.Errorf("%w; last working version: %w", err, problem)
		}
	}
	return v, err
}

// retireCopy is for a last good copy that may not run any more: a policy.yaml that can't be read
// must not bring it back after a restart. People may.
func (m *Manager) retireCopy(key string) {
	if m.store != nil {
		m.forgetCopy(key, "")
		m.store.Retire(key)
	}
}

// deleteCopies is for a policy whose source is gone. s is nil if it was never loaded.
func (m *Manager) deleteCopies(key string, s *standing) {
	if m.store == nil {
		return
	}
	var uid types.UID
	if s != nil {
		uid = s.doc.UID
	}
	m.forgetCopy(key, uid)
	m.store.Delete(key, uid)
}

// forgetCopy drops the copy of an object from those that were listed. Without a UID it is that of any object.
func (m *Manager) forgetCopy(key string, uid types.UID) {
	defer m.copies.Unlock()
	copies := m.copies.Lock()
	*copies = slices.DeleteFunc(slices.Clone(*copies), func(c store.Copy) bool { return c.Key == key && (uid == "" || c.UID == uid) })
}

// listRetired replaces a copy among those that were listed.
func (m *Manager) listRetired(c store.Copy) {
	defer m.copies.Unlock()
	copies := m.copies.Lock()
	if i := slices.IndexFunc(*copies, func(old store.Copy) bool { return old.Key == c.Key }); i >= 0 {
		c.Module, c.Retired, *copies = nil, true, slices.Clone(*copies)
		(*copies)[i] = c
	}
}

// boundCopy has the rules hold for the stored copy of a document's policy, whoever stored it and whatever is being loaded.
func (m *Manager) boundCopy(d *source.Document, rules *policy.Policy) {
	if m.store != nil && d.Ref != nil && rules != nil {
		uid := d.UID // a standby would keep the document's module in memory
		m.store.RetireIf(d.Key, d.Seen, func(c *store.Copy) bool { return c.UID == uid && forbidsCopy(rules, c) != nil })
	}
}

// forbidsCopy says why a copy may not run; nil if it may, or if there are no rules.
func forbidsCopy(rules *policy.Policy, c *store.Copy) error {
	if rules == nil {
		return nil
	}
	return module.CheckRights(c.Needs, c.ModuleDigest, c.Policy, rules)
}

// saveCopy keeps the version that decides as the last good one.
func (m *Manager) saveCopy(s *standing) {
	s.retired = false
	if d := s.doc; m.store != nil && d.Ref != nil {
		light := *d
		light.Module = nil
		m.store.Save(store.Copy{Key: s.key, UID: d.UID, Name: s.name, PolicyYAML: d.PolicyYAML, Policy: d.Policy, Module: d.Module, ModuleDigest: d.ModuleDigest, Needs: module.Needs(s.current.Desc), Seen: d.Seen, Read: light.ReadModule})
	}
}
