// SPDX-License-Identifier: Apache-2.0

package fleet

import (
	"errors"
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/types"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/module"
	"github.com/berth-scheduler/berth/host/policy"
	"github.com/berth-scheduler/berth/host/run"
	"github.com/berth-scheduler/berth/host/source"
	"github.com/berth-scheduler/berth/host/store"
)

// storedCopy is the last-good copy of a document from before this process
// started or took over; nil if there is none.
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
// is wrong with the document; the error adds why the copy may not run.
func (m *Manager) lastGood(d *source.Document, err error) (*run.Version, error) {
	good, problem := m.storedCopy(d)
	if good == nil && problem == nil {
		return nil, err
	}
	var v *run.Version
	if problem == nil && good.Module == nil {
		if good, problem = m.store.Read(m.Ctx, d.Key); problem != nil {
			m.retireIfForbidden(d)
		}
	}
	if problem == nil {
		var why error
		v, why, problem = m.revive(good)
		if why != nil {
			m.retireCopy(d.Key)
			return nil, notAllowed(err, why, good.ModuleDigest)
		}
		if errors.Is(problem, errExcluded) {
			return nil, problem
		}
	}
	if problem != nil {
		m.Logger.Error(problem, "Use last-good copy", "policy", d.Name, "source", d.Key)
		if good == nil && d.Policy == nil { // the next try costs no compiling
			err = fmt.Errorf("%w; %w: %w", err, source.ErrUnread, problem)
		}
	}
	return v, err
}

// revive makes a version of a copy. why is what a newer policy.yaml doesn't allow.
func (m *Manager) revive(c *store.Copy) (_ *run.Version, why, err error) {
	rules := m.policies.RLock().known[c.Key].rules
	m.policies.RUnlock()
	if rules != nil {
		shared, err := m.Mods.get(m.Ctx, c.Module, c.ModuleDigest, c.Policy)
		if err != nil {
			return nil, mayBeForbidden(c, rules), err // it may load at the next start
		}
		defer m.Mods.put(shared)
		if why := module.CheckRights(shared.Desc, c.ModuleDigest, c.Policy, rules); why != nil {
			return nil, why, nil
		}
	}
	v, err := m.build(m.Ctx, c.Key, c.Module, c.ModuleDigest, c.Policy)
	return v, nil, err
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

// retireIfForbidden retires the copy from before a restart, unless the newest policy.yaml surely allows it.
func (m *Manager) retireIfForbidden(d *source.Document) {
	rules := m.policies.RLock().known[d.Key].rules
	m.policies.RUnlock()
	if rules == nil {
		return
	}
	if c, err := m.storedCopy(d); err != nil || c != nil && mayBeForbidden(c, rules) != nil {
		m.retireCopy(d.Key)
	}
}

// boundOtherCopy has the rules hold for a stored version that isn't v. Another leader may have stored one that can't be loaded here.
func (m *Manager) boundOtherCopy(v *run.Version, rules *policy.Policy) {
	if m.store == nil {
		return
	}
	digest, own := v.Module.Digest, v.Policy // a standby would keep v in memory
	m.store.RetireIf(v.Key, func(c *store.Copy) bool {
		return (c.ModuleDigest != digest || !c.Policy.Equal(own)) && mayBeForbidden(c, rules) != nil
	})
}

// mayBeForbidden is module.CheckRights for a copy whose module isn't loaded, and is therefore taken to need all its permissions.
func mayBeForbidden(c *store.Copy, rules *policy.Policy) error {
	if slices.ContainsFunc(c.Policy.Permissions, func(p policy.Permission) bool { return !rules.Allows(p) }) {
		return errors.New("policy.yaml: spec.permissions: want all that the version had, got fewer")
	}
	return module.CheckRights(&abi.Description{}, c.ModuleDigest, c.Policy, rules)
}

// saveCopy keeps the version that decides as the last good one.
func (m *Manager) saveCopy(s *standing) {
	s.retired = false
	if d := s.doc; m.store != nil && d.Ref != nil {
		light := *d
		light.Module = nil
		m.store.Save(store.Copy{Key: s.key, UID: d.UID, Name: s.name, PolicyYAML: d.PolicyYAML, Policy: d.Policy, Module: d.Module, ModuleDigest: d.ModuleDigest, Seen: d.Seen, Read: light.ReadModule})
	}
}
