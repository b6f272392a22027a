// SPDX-License-Identifier: Apache-2.0

package store

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/klog/v2"

	"github.com/berth-scheduler/berth/host/policy"
	"github.com/berth-scheduler/berth/host/source"
)

// pendingCopy is what is wanted for a key and not written yet.
type pendingCopy struct {
	generation uint64
	remove     bool
	of         types.UID // the source whose copies are removed; empty for any
	retire     bool
	retireIf   func(*Copy) bool // is asked about the copy that is there, unless this process has another one to write
	seen       time.Time        // of the document that retireIf is from
	copy       *Copy
	ifMissing  bool // a copy that is there stays: another leader may have written it since
	// quarantine is written after copy; nil with setQuarantine lifts it.
	setQuarantine bool
	quarantine    *Quarantine
	// noted is the quarantine that the stored copy was last seen with. A copy that is gone comes back with it.
	noted *Quarantine
}

// lighten drops the module, if it can be read again: nobody knows when it will be
// written.
func (p *pendingCopy) lighten() {
	if p.copy != nil && p.copy.Read != nil {
		p.copy.Module = nil
	}
}

// asks says whether retireIf decides what is written.
func (p pendingCopy) asks() bool {
	return p.retireIf != nil && !p.retire && (p.copy == nil || p.ifMissing)
}

// light says whether the module may have to be read again.
func (p pendingCopy) light() bool { return p.copy != nil && p.copy.Module == nil }

func (s *Store) get(ctx context.Context, state, key string) (*v1.ConfigMap, error) {
	return s.client.Get(ctx, copyName(state, s.options.Owner, key), metav1.GetOptions{})
}

// Read is the copy of a key, also if it is retired.
func (s *Store) Read(ctx context.Context, key string) (*Copy, error) {
	cm, err := s.get(ctx, stateLastGood, key)
	if err != nil {
		return nil, fmt.Errorf("last working copy: %w", err)
	}
	return s.read(ctx, cm)
}

// Has says whether a key has a copy that isn't retired.
func (s *Store) Has(ctx context.Context, key string) (bool, error) {
	cm, err := s.get(ctx, stateLastGood, key)
	return err == nil && cm.Labels[labelState] != stateRetired, ignoreNotFound(err)
}

// Versions are the copies of a key: the last good version, also if it is retired, and the one before it. Of
// what isn't there, or was damaged, there is none. The scheduler never uses the second
// by itself: people put it back in force.
func (s *Store) Versions(ctx context.Context, key string) (versions []Copy, err error) {
	for _, state := range []string{stateLastGood, statePrevious} {
		cm, err := s.get(ctx, state, key)
		if apierrors.IsNotFound(err) {
			continue
		}
		if err != nil {
			return nil, err
		}
		c, err := s.read(ctx, cm)
		if errors.Is(err, errRest) {
			return nil, err
		}
		if err == nil && c.Key == key {
			versions = append(versions, *c)
		}
	}
	return versions, nil
}

// Contradicts says whether the last good version of a key is another one, or was retired. It is false if nothing is
// stored, or if this process has saved a version as the leader.
func (s *Store) Contradicts(ctx context.Context, key, digest string, p *policy.Policy) (bool, error) {
	l := s.lock()
	own := s.leading && s.pending[key].copy != nil && !l.holds(key)
	s.mu.Unlock()
	if own {
		return false, nil
	}
	cm, err := s.get(ctx, stateLastGood, key)
	if apierrors.IsNotFound(err) { // a newer version couldn't be stored, if the one before is there
		_, err := s.get(ctx, statePrevious, key)
		return err == nil, ignoreNotFound(err)
	}
	if err != nil {
		return false, err
	}
	stored, damaged := outline(cm)
	return cm.Labels[labelState] == stateRetired || cm.Annotations[annotationModule] != digest || damaged == nil && !stored.Policy.Equal(p), nil
}

// Abandon leaves the copies of a key as they are, whatever was to be written.
func (s *Store) Abandon(key string) { s.want(key, func(p *pendingCopy) { *p = pendingCopy{} }) }

// copyPage is how many copies are held at once while they are listed.
const copyPage = 16

// List reads all copies, also retired ones, in order of their keys. It leaves out the modules, which take much
// memory together. Which copies stand is the caller's to decide by [Copy.Stands]. One that was damaged is logged
// and left out. The error is of the API server; List doesn't try again.
func (s *Store) List(ctx context.Context) ([]Copy, error) {
	var copies []Copy
	err := s.eachCopy(ctx, func(cm *v1.ConfigMap) error {
		c, err := s.read(ctx, cm)
		if errors.Is(err, errRest) { // the API server may answer when the copy is needed
			c, err = outline(cm)
		}
		if err != nil {
			klog.FromContext(ctx).Error(err, "Last working copy can't be used", "configMap", klog.KObj(cm))
			return nil
		}
		c.Module = nil
		copies = append(copies, *c)
		return nil
	}, stateLastGood, stateRetired)
	if err != nil {
		return nil, fmt.Errorf("list last working copies in %s: %w", s.options.Namespace, err)
	}
	slices.SortFunc(copies, func(a, b Copy) int { return strings.Compare(a.Key, b.Key) })
	return copies, nil
}

// eachCopy calls f for each of the owner's copies in some states, until one fails.
func (s *Store) eachCopy(ctx context.Context, f func(*v1.ConfigMap) error, states ...string) error {
	for next := ""; ; {
		list, err := s.client.List(ctx, metav1.ListOptions{LabelSelector: copySelector(s.options.Owner, states...), Limit: copyPage, Continue: next})
		if err != nil {
			return err
		}
		for i := range list.Items {
			if err := f(&list.Items[i]); err != nil {
				return err
			}
		}
		if next = list.Continue; next == "" {
			return nil
		}
	}
}

// Save makes c the copy of its key. If the copy that is there has the same
// content, its quarantine stays; another version begins without, and the copy becomes
// that of the version before.
func (s *Store) Save(c Copy) {
	s.want(c.Key, func(p *pendingCopy) {
		*p = pendingCopy{copy: &c}
		if !s.leading || len(s.pending) > readers {
			p.lighten()
		}
		if s.live != nil {
			s.live[c.Key] = c.UID
		}
	})
}

// SetQuarantine notes with the copy of key that it is in quarantine, or, with
// nil, no longer. Without a copy it does nothing.
func (s *Store) SetQuarantine(key string, q *Quarantine) {
	s.want(key, func(p *pendingCopy) {
		if !p.remove {
			p.setQuarantine, p.quarantine = true, q
		}
	})
}

// Retire has no version of key come back by itself: its source takes back what the last
// good one needs. Saving the same version again undoes this.
func (s *Store) Retire(key string) {
	s.want(key, func(p *pendingCopy) { *p = pendingCopy{retire: true} })
}

// RetireIf is Retire for a copy that is forbidden when this process leads. The copy comes without its
// module. A later call replaces the question, and Save ends it. seen is as in [Copy].
func (s *Store) RetireIf(key string, seen time.Time, forbidden func(*Copy) bool) {
	s.want(key, func(p *pendingCopy) { p.retireIf, p.seen = forbidden, seen })
}

// Delete removes the copies of a source that is gone. Those of another UID stay, unless uid is empty:
// another leader may have stored them for its successor.
func (s *Store) Delete(key string, uid types.UID) {
	s.want(key, func(p *pendingCopy) {
		if *p = (pendingCopy{remove: true, of: uid, retireIf: p.retireIf, seen: p.seen}); p.removes(s.live[key]) {
			delete(s.live, key)
		}
	})
}

func (p *pendingCopy) removes(uid types.UID) bool { return p.of == "" || p.of == uid }

// Prune removes the copies that don't stand among live, the UIDs of the sources
// that exist by key, and the status of policies whose source isn't among them.
// It is called once the sources are listed: what was deleted while no scheduler
// ran stays deleted. Later calls of Save and Delete keep live up to date.
func (s *Store) Prune(live map[string]types.UID) {
	l := s.lock()
	defer s.mu.Unlock()
	s.live = maps.Clone(live)
	if s.live == nil {
		s.live = map[string]types.UID{}
	}
	if s.leading {
		s.queue.Add(task{kind: pruneCopies})
	}
	l.statusChanged()
}

func (s *Store) want(key string, change func(*pendingCopy)) {
	l := s.lock()
	defer s.mu.Unlock()
	p := s.pending[key]
	change(&p)
	l.pend(key, p)
}

// pend has p written in place of what was pending for the key.
func (s lockedStore) pend(key string, p pendingCopy) {
	s.Store.generation++
	p.generation = s.generation
	s.pending[key] = p
	if s.leading {
		s.queue.Add(task{writeCopy, key})
	}
}

// writeCopy does what is wanted for a key.
func (s *Store) writeCopy(ctx context.Context, key string) error {
	s.mu.Lock()
	p, ok := s.pending[key]
	p.noted = s.kept[key].noted
	s.mu.Unlock()
	if !ok {
		return nil
	}
	err := s.writePending(ctx, key, &p)
	if err != nil && !permanent(err) {
		p.lighten()
		return err
	}
	l := s.lock()
	l.keep(key, p)
	if s.pending[key].generation == p.generation {
		delete(s.pending, key)
	}
	if s.rest && s.live != nil { // what this copy no longer needs
		s.queue.AddAfter(task{kind: pruneCopies}, 2*restAge)
	}
	s.mu.Unlock()
	if p.copy != nil && s.options.OnCopy != nil {
		s.options.OnCopy(key, err)
	}
	return err
}

// writePending also keeps p.noted up to date.
func (s *Store) writePending(ctx context.Context, key string, p *pendingCopy) error {
	name := copyName(stateLastGood, s.options.Owner, key)
	if p.remove {
		if err := s.removeCopies(ctx, key, p); err != nil {
			return err
		}
	}
	if p.asks() {
		cm, err := s.get(ctx, stateLastGood, key)
		if ignoreNotFound(err) != nil {
			return err
		}
		if err == nil {
			stored, damaged := outline(cm)
			p.retire = damaged == nil && !stored.Retired && p.retireIf(stored)
		}
	}
	if p.retire {
		return s.patch(ctx, name, "labels", labelState, stateRetired)
	}
	if p.copy != nil {
		if err := s.writeVersion(ctx, name, p); err != nil {
			return err
		}
	}
	if p.setQuarantine {
		p.noted = p.quarantine
		return s.writeQuarantine(ctx, name, p.quarantine)
	}
	return nil
}

func (s *Store) removeCopies(ctx context.Context, key string, p *pendingCopy) error {
	for _, state := range []string{statePrevious, stateLastGood} {
		cm, err := s.get(ctx, state, key)
		if err == nil && p.removes(types.UID(cm.Annotations[annotationSourceUID])) {
			err = s.client.Delete(ctx, cm.Name, metav1.DeleteOptions{})
		}
		if ignoreNotFound(err) != nil {
			return err
		}
	}
	return nil
}

func (s *Store) writeVersion(ctx context.Context, name string, p *pendingCopy) error {
	c := p.copy
	old, err := s.client.Get(ctx, name, metav1.GetOptions{})
	found := err == nil
	if ignoreNotFound(err) != nil || found && p.ifMissing {
		return err
	}
	if found {
		is, err := s.read(ctx, old)
		if errors.Is(err, errRest) {
			return err
		}
		sound := err == nil && is.Key == c.Key && is.UID == c.UID
		same := sound && is.ModuleDigest == c.ModuleDigest && (bytes.Equal(is.PolicyYAML, c.PolicyYAML) || c.Policy != nil && is.Policy.Equal(c.Policy))
		if same && is.Name == c.Name {
			if p.noted = is.Quarantine; is.Retired || !slices.Equal(is.Needs, c.Needs) {
				old.Labels[labelState], old.Annotations[annotationNeeds] = stateLastGood, c.needsText()
				_, err = s.client.Update(ctx, old, metav1.UpdateOptions{})
			}
			return err
		}
		p.noted = nil
		// First, so that a crash between the two writes loses neither version.
		if sound && !same {
			if err := s.keepPrevious(ctx, old); err != nil {
				return err
			}
		}
	}
	cm, rest, err := c.configMaps(ctx, s.options.Namespace, s.options.Owner, time.Now())
	if len(rest) > 0 {
		s.mu.Lock()
		s.rest = true
		s.mu.Unlock()
	}
	for i := 0; err == nil && i < len(rest); i++ { // first, so that the copy is never without
		if _, err = s.client.Create(ctx, rest[i], metav1.CreateOptions{}); apierrors.IsAlreadyExists(err) {
			_, err = s.client.Update(ctx, rest[i], metav1.UpdateOptions{}) // it is young again: see restAge
		}
	}
	newest := found && old.Annotations[annotationModule] == c.ModuleDigest && old.Annotations[annotationPolicy] == source.Digest(c.PolicyYAML)
	if found && (permanent(err) || errors.Is(err, source.ErrUnread) && !newest) {
		// An older version must not come back in its place, also if the read took all the time.
		if errors.Is(ctx.Err(), context.DeadlineExceeded) {
			var cancel func()
			ctx, cancel = context.WithTimeout(context.WithoutCancel(ctx), requestTimeout)
			defer cancel()
		}
		if err := s.deleteUnchanged(ctx, old); err != nil { // another leader may have written
			return err
		}
	}
	if err != nil {
		return err
	}
	if !found {
		if p.noted != nil { // in the same request: a patch could hit the copy of another leader
			text, err := json.Marshal(p.noted)
			if err != nil {
				return err
			}
			cm.Annotations[annotationQuarantine] = string(text)
		}
		_, err = s.client.Create(ctx, cm, metav1.CreateOptions{})
		return err
	}
	cm.ResourceVersion, cm.UID = old.ResourceVersion, old.UID
	_, err = s.client.Update(ctx, cm, metav1.UpdateOptions{})
	return err
}

// keepPrevious makes the copy of a last good version that of the version before.
func (s *Store) keepPrevious(ctx context.Context, old *v1.ConfigMap) error {
	cm := &v1.ConfigMap{
		Namespace:   old.Namespace,
		Name:        copyName(statePrevious, s.options.Owner, old.Annotations[annotationSource]),
		Labels:      maps.Clone(old.Labels),
		Annotations: old.Annotations,
		Data:        old.Data, BinaryData: old.BinaryData,
	}
	cm.Labels[labelState] = statePrevious
	_, err := s.client.Update(ctx, cm, metav1.UpdateOptions{})
	if apierrors.IsNotFound(err) {
		_, err = s.client.Create(ctx, cm, metav1.CreateOptions{})
	}
	return err
}

func (s *Store) writeQuarantine(ctx context.Context, name string, q *Quarantine) error {
	var value any // null removes the annotation
	if q != nil {
		text, err := json.Marshal(q)
		if err != nil {
			return err
		}
		value = string(text)
	}
	return s.patch(ctx, name, "annotations", annotationQuarantine, value)
}

// patch sets one of the labels or annotations of a copy, if the copy is there.
func (s *Store) patch(ctx context.Context, name, field, key string, value any) error {
	patch, err := json.Marshal(map[string]any{"metadata": map[string]any{field: map[string]any{key: value}}})
	if err != nil {
		return err
	}
	_, err = s.client.Patch(ctx, name, types.MergePatchType, patch, metav1.PatchOptions{})
	return ignoreNotFound(err)
}

// restAge is how long ago the rest of a module must have been saved to be removed: the copy that it
// belongs to may be about to be written.
const restAge = 4 * requestTimeout

func (s *Store) pruneCopies(ctx context.Context) error {
	used := map[string]bool{}
	if err := s.eachCopy(ctx, func(cm *v1.ConfigMap) error {
		c := Copy{Key: cm.Annotations[annotationSource], UID: types.UID(cm.Annotations[annotationSourceUID])}
		s.mu.Lock()
		stands := c.Stands(s.live)
		s.mu.Unlock()
		if stands {
			for _, name := range restOf(cm) {
				used[name] = true
			}
			return nil
		}
		if err := s.deleteUnchanged(ctx, cm); err != nil {
			return err
		}
		klog.FromContext(ctx).Info("Copy of a policy removed: its source is gone", "configMap", klog.KObj(cm), "source", c.Key)
		return nil
	}, stateLastGood, stateRetired, statePrevious); err != nil {
		return err
	}
	return s.eachCopy(ctx, func(cm *v1.ConfigMap) error {
		if used[cm.Name] {
			return nil
		}
		if saved, _ := time.Parse(time.RFC3339, cm.Annotations[annotationSaved]); time.Since(saved) < restAge {
			s.queue.AddAfter(task{kind: pruneCopies}, restAge)
			return nil
		}
		return s.deleteUnchanged(ctx, cm)
	}, stateRest)
}

// deleteUnchanged fails with a conflict if the ConfigMap was written since it was read.
func (s *Store) deleteUnchanged(ctx context.Context, cm *v1.ConfigMap) error {
	unchanged := &metav1.Preconditions{UID: &cm.UID, ResourceVersion: &cm.ResourceVersion}
	return ignoreNotFound(s.client.Delete(ctx, cm.Name, metav1.DeleteOptions{Preconditions: unchanged}))
}

func ignoreNotFound(err error) error {
	if apierrors.IsNotFound(err) {
		return nil
	}
	return err
}
