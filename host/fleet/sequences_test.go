// SPDX-License-Identifier: Apache-2.0

package fleet

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/berth-scheduler/berth/host/hosttest"
	"github.com/berth-scheduler/berth/host/policy"
	"github.com/berth-scheduler/berth/host/run"
	"github.com/berth-scheduler/berth/host/source"
)

// In whatever order an operator, a loader and the timers act, the newest readable policy.yaml holds.
func TestAnySequence(t *testing.T) {
	type step struct {
		name string
		do   func(*story)
	}
	apply := func(name, digest, spec string) step {
		p := hosttest.Policy(t, "a", spec)
		return step{"apply " + name, func(s *story) { s.tell(&source.Document{Policy: p, ModuleDigest: digest}) }}
	}
	a, b := source.Digest([]byte("a")), source.Digest([]byte("b"))
	operator := []step{
		apply("A", a, ""),
		apply("A pinned", a, "module: {digest: "+a+"}"),
		apply("A suspended", a, "suspend: true"),
		apply("B", b, ""),
		apply("B pinned", b, "module: {digest: "+b+"}"),
		apply("broken", brokenModule, ""),
		apply("broken with B pinned", brokenModule, "module: {digest: "+b+"}"),
		{"garble", func(s *story) { s.tell(&source.Document{Err: errors.New("garbled")}) }},
		{"delete", (*story).delete},
	}
	scheduler := []step{{"load", (*story).load}, {"load", (*story).load}, {"load", (*story).load}, {"a grace ends", (*story).endGrace}}
	random, failed := rand.New(rand.NewPCG(1, 2)), map[string]bool{}
	for n := range 200_000 {
		s := &story{t: t, failed: failed, policies: newPolicies(false)}
		for range 2 + n/10_000 { // short ones first, as they are easier to read
			from := [][]step{operator, scheduler, scheduler}[random.IntN(3)]
			next := from[random.IntN(len(from))]
			s.steps = append(s.steps, next.name)
			next.do(s)
		}
		s.rest()
	}
}

const (
	storyKey     = "configmap/ns/a"
	brokenModule = "broken"
)

// story is what happens to one policy.
type story struct {
	t      *testing.T
	failed map[string]bool // each rule is reported once
	policies
	steps  []string
	uid    types.UID
	doc    *source.Document // the newest
	rules  *policy.Policy   // the newest readable of this object
	held   *policy.Policy   // the rules before the last step
	offAt  time.Time        // of the last document that turned it off
	loader func()           // its next step; nil if it is idle
	graces []*run.Version
}

func (s *story) want(what string, is bool) {
	if !is && !s.failed[what] {
		s.failed[what] = true
		s.t.Errorf("want %s after: %s", what, strings.Join(s.steps, ", "))
	}
}

func (s *story) tell(d *source.Document) {
	d.Key, d.Name, d.UID, d.Seen = storyKey, "a", s.uid, time.Unix(int64(len(s.steps)), 0)
	if s.doc = d; d.Policy != nil {
		s.rules = d.Policy
	}
	if is := s.known[storyKey]; is != nil && !is.deletedBy(d) && !runs(&s.policies, d) { // it is known before its module is read
		s.offAt = d.Seen
	}
	s.carryOut(s.told(storyKey, d, false))
}

func (s *story) delete() {
	s.doc, s.rules, s.uid = nil, nil, types.UID(fmt.Sprint(len(s.steps)))
	s.carryOut(s.told(storyKey, nil, false))
}

// load goes on to where Manager.process next gives up the lock.
func (s *story) load() {
	if next := s.loader; next != nil {
		s.loader = nil
		next()
		return
	}
	switch d, known := s.begin(storyKey); {
	case d != nil:
		s.loader = func() { s.build(d) }
	case known:
		s.loader = func() { s.finish(s.removed(storyKey)) }
	}
}

func (s *story) build(d *source.Document) {
	s.carryOut(s.replaced(d))
	next, err := s.pretendBuild(d)
	s.loader = func() { s.finish(s.loaded(d, next, err)) }
}

func (s *story) finish(e effects) {
	s.carryOut(e)
	s.end(storyKey)
}

func (s *story) endGrace() {
	if len(s.graces) > 0 {
		v := s.graces[0]
		s.graces = s.graces[1:]
		s.carryOut(s.overdue(v))
	}
}

// deciding is the version that decides, if any.
func (s *story) deciding() *run.Version {
	if is := s.known[storyKey]; is != nil && !is.off {
		return is.current
	}
	return nil
}

func (s *story) excludes(v *run.Version) bool {
	return v != nil && s.rules != nil && !s.rules.Module.Admits(v.Module.Digest)
}

func (s *story) carryOut(e effects) {
	if e.grace != nil {
		s.graces = append(s.graces, e.grace)
	}
	if is := s.known[storyKey]; is != nil && is.current != nil && is.doc.UID != s.uid && e.next == nil {
		s.want("a deleted policy to keep its rules", is.rules == s.held)
	} else if is != nil {
		s.held = is.rules
	}
	v := s.deciding()
	if v == nil {
		return
	}
	s.want("a deleted or suspended policy off", s.rules != nil && !s.rules.Suspend)
	s.want("only a later document to turn it on again", s.known[storyKey].doc.Seen.After(s.offAt))
	s.want("the newest rules to hold", s.known[storyKey].rules == s.rules)
	if s.excludes(v) {
		s.want("no excluded module to start", e.next != v)
		s.want("an end to the grace", slices.Contains(s.graces, v))
	}
}

// rest lets the loader finish.
func (s *story) rest() {
	s.steps = append(s.steps, "load all")
	for s.loader != nil || len(s.pending) > 0 {
		s.load()
	}
	v, d := s.deciding(), s.doc
	s.want("nobody to wait for it", len(s.unsettled) == 0)
	s.want("it known just if it exists", (s.known[storyKey] != nil) == (d != nil))
	s.want("no rules of another object", d == nil || s.known[storyKey].rules == s.rules)
	s.want("no excluded module to go on", !s.excludes(v))
	if d != nil && d.Policy != nil && d.ModuleDigest != brokenModule && !d.Policy.Suspend {
		s.want("the newest version to decide", v != nil && v.Policy.Equal(d.Policy) && v.Module.Digest == d.ModuleDigest)
	}
}
