// SPDX-License-Identifier: Apache-2.0

package run

import (
	"context"
	"time"

	"github.com/berth-scheduler/berth/host/intern"
	"github.com/berth-scheduler/berth/host/pace"
)

const (
	// minEpoch is how many cycles a table of strings serves at least, unless these take epochEvery: a cluster that fills it by
	// itself would start anew in each.
	minEpoch = 16
	// epochEvery is how often a crowded table of strings is left, whoever crowds it. A namespace
	// whose pods the policy only sees on nodes has no cycle in which to ask for room.
	epochEvery = time.Minute
	// epochBurst is how many new tables a namespace gets at once for its own cycles. After
	// them it gets one per epochEvery.
	epochBurst = 16
	// blamedParts: a namespace with less than one part in so many of a table, or less than another owner, lacks room because of others.
	blamedParts = 64
)

// epochs say when a version begins a new table of strings. All known answers go with the old one,
// and one tenant's pods can crowd each new one. Each namespace therefore has a share, so that this
// tenant can't use up the new tables that others need.
type epochs struct {
	last   time.Time
	by     string      // the namespace that had crowded the last table, if any
	shares pace.Shares // an epoch counts as epochEvery
}

func newEpochs() epochs {
	return epochs{shares: pace.Shares{Most: epochBurst * epochEvery, Share: 1}}
}

// due says whether a crowded table is left before a cycle of a namespace.
func (e *epochs) due(table *intern.Table, namespace string, now time.Time) bool {
	return table.CrowdedFor(namespace) && e.shares.Wait(namespace, now) == 0 ||
		table.CrowdedFor("") || now.Sub(e.last) >= epochEvery
}

// lingers says, once per epochEvery, that a crowded table is at least that old. The cycle then does without known answers,
// and so comes to renew. On quiet nodes, answers about pods whose labels had no room would else outlive the cause for good.
func (r *records) lingers(now time.Time) bool {
	if r.checked.IsZero() {
		r.checked = now
	}
	if now.Sub(r.checked) < epochEvery {
		return false
	}
	r.checked, r.overdue = now, r.strings != nil && r.strings.Crowded()
	return r.overdue
}

func (x *views) overdue(now time.Time) bool {
	r := x.lock()
	defer x.mu.Unlock()
	return r.lingers(now) || r.overdue
}

// renew begins an epoch before a cycle of a namespace, if one is due.
func (s *session) renew(namespace string) error {
	if !s.shown.crowded() {
		return nil
	}
	table, now := s.shown.table(), s.World.Clock()
	if s.age <= minEpoch && !s.shown.overdue(now) {
		return nil
	}
	needed := *s.kept > 0 && s.lives(s.gen)
	if !s.epochs.due(table, namespace, now) || needed && !s.part() {
		return nil
	}
	again := s.epochs.by == namespace && now.Sub(s.epochs.last) < epochEvery // slowly, honest namespaces fill tables, too
	s.epochs.last, s.epochs.by = now, ""
	if table.CrowdedFor(namespace) {
		s.epochs.by = namespace
		if s.epochs.shares.Took(namespace, now, epochEvery); again && table.Floods(namespace, blamedParts, 0, 0) && table.HasMost(namespace) {
			s.endedBy(namespace)
		}
	}
	return s.newInstance(context.Background())
}
