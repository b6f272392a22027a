// SPDX-License-Identifier: Apache-2.0

package store

import (
	"context"

	"k8s.io/klog/v2"
)

// keep remembers what was written for a key, without the module if that can be read again.
func (s lockedStore) keep(key string, p pendingCopy) {
	kept := s.kept[key]
	if p.copy != nil {
		kept = pendingCopy{copy: new(*p.copy)}
		kept.lighten()
	}
	kept.noted = p.noted
	if p.remove || p.retire || kept.copy == nil {
		delete(s.kept, key)
	} else {
		s.kept[key] = kept
	}
}

// restore has the copies of this process written again where they are missing. It is called when a
// status document that was gone is written anew: the whole namespace may have been deleted.
func (s *Store) restore(ctx context.Context) {
	l := s.lock()
	defer s.mu.Unlock()
	klog.FromContext(ctx).Info("State was deleted; last working copies are written again", "namespace", s.options.Namespace)
	for key, kept := range s.kept {
		p := s.pending[key]
		if p.copy != nil || p.remove || p.retire || s.live != nil && !kept.copy.Stands(s.live) {
			continue
		}
		p.copy, p.ifMissing = kept.copy, true
		l.pend(key, p)
	}
}
