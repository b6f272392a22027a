// SPDX-License-Identifier: Apache-2.0

package fleet

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"k8s.io/apimachinery/pkg/types"

	"github.com/berth-scheduler/berth/host/module"
	"github.com/berth-scheduler/berth/host/policy"
	"github.com/berth-scheduler/berth/host/run"
	"github.com/berth-scheduler/berth/host/source"
	"github.com/berth-scheduler/berth/host/store"
)

// policies are all that the sources told of, and how far the manager is with them. Its methods
// only decide: what comes in changes what is there, and leaves effects to be carried out.
type policies struct {
	off       bool // all policies are
	known     map[string]*standing
	readable  map[string]*policy.Policy     // the newest policy.yaml that could be read, for policies that aren't known yet
	pending   map[string]*source.Document   // to be loaded; nil where the source is gone
	fetching  map[string]context.CancelFunc // of pending documents
	loading   map[string]*source.Document   // that loaders are at; nil where the source is gone
	doubted   map[string]bool               // of those, the loads that have to begin again
	unsettled map[string]struct{}           // told of by a source, and not decided on yet
	unsynced  int                           // sources whose first list isn't complete
	loads     int                           // since all were decided on
}

func newPolicies(off bool) policies {
	return policies{
		off:       off,
		known:     map[string]*standing{},
		readable:  map[string]*policy.Policy{},
		pending:   map[string]*source.Document{},
		fetching:  map[string]context.CancelFunc{},
		loading:   map[string]*source.Document{},
		doubted:   map[string]bool{},
		unsettled: map[string]struct{}{},
	}
}

// told takes a document from a source, or with nil the news that it is gone. What it takes back
// ends at once. Pods that wait for the first policies wait for this one, too, if it decides.
func (p *policies) told(key string, d *source.Document, waits bool) effects {
	if d != nil && len(p.pending) >= loaders && d.Again != nil {
		d.Module = nil // it has to wait, and there may be hundreds
	}
	p.pending[key], p.unsettled[key] = d, struct{}{}
	if d == nil {
		delete(p.readable, key)
	} else if rules := d.Rules(); rules != nil {
		p.readable[key] = rules
	}
	e := effects{load: []string{key}}
	s := p.known[key]
	switch {
	case s == nil && d != nil && waits:
		e.changed = []string{p.add(d).name}
	case s == nil:
	case s.deletedBy(d): // its loader may be busy for minutes
		s.off, e.standing, e.changed = true, s, []string{s.name}
	default:
		e.standing = s
		off, narrow, shadow, rules := s.off, s.narrow, s.shadow(), s.rules
		s.heed(d)
		s.bind()
		if s.current != nil && s.forbids(s.current) != nil {
			e.grace = s.current
		}
		if s.off != off || s.narrow != narrow || s.shadow() != shadow || s.rules != rules && s.current == nil {
			e.changed = []string{s.name}
		}
	}
	return e
}

// add notes a policy that isn't decided on yet.
func (p *policies) add(d *source.Document) *standing {
	s := &standing{key: d.Key, outcome: Report{message: "still loading"}, shown: store.Status{State: stateLoading}}
	s.heed(d)
	s.heed(&source.Document{Policy: p.readable[d.Key]})
	s.take(d, p.namesake(d.Name, d))
	p.known[d.Key] = s
	return s
}

// namesake is the key of another policy than d that has a name; "" if there is none. Of two policies without
// a version the older one has it, so that a copy which was refused doesn't take it after a restart.
func (p *policies) namesake(name string, d *source.Document) (found string) {
	for other, o := range p.known {
		if other == d.Key || o.name != name || o.current == nil && cmp.Or(o.doc.Created.Compare(d.Created), cmp.Compare(other, d.Key)) > 0 {
			continue
		}
		if found = other; !o.broken {
			break
		}
	}
	return found
}

// taken says why a policy may not run under a name. A broken namesake is no reason: it has the
// name only until a policy that works wants it.
func (p *policies) taken(name string, d *source.Document) error {
	namesake := p.namesake(name, d)
	if namesake == "" || p.known[namesake].broken {
		return nil
	}
	return fmt.Errorf("name: want one that no other policy has, got %q, which is %s", name, namesake)
}

// newest are the documents as the sources told of them last; nil where one is gone.
func (p *policies) newest() map[string]*source.Document {
	docs := map[string]*source.Document{}
	for key, s := range p.known {
		docs[key] = s.doc
	}
	maps.Copy(docs, p.loading)
	maps.Copy(docs, p.pending)
	return docs
}

// live are the objects that there are, by key.
func (p *policies) live() map[string]types.UID {
	live := map[string]types.UID{}
	for key, d := range p.newest() {
		if d != nil {
			live[key] = d.UID
		}
	}
	return live
}

// again has policies loaded once more, as their sources last said.
func (p *policies) again(wanted func(key string, d *source.Document) bool) (e effects) {
	for key, d := range p.newest() {
		if d != nil && wanted(key, d) {
			p.pending[key] = new(*d) // what is being fetched is out of date, too
			e.load = append(e.load, key)
		}
	}
	return e
}

// begin takes a document that a loader is at from now on. It is false if an earlier round did it.
func (p *policies) begin(key string) (d *source.Document, known bool) {
	if d, known = p.pending[key]; known {
		delete(p.pending, key)
		p.loading[key] = d
	}
	return d, known
}

// end notes that a loader is done with a policy. When all are decided on it returns how many loads
// that took, else 0.
func (p *policies) end(key string) (loads int) {
	if d := p.loading[key]; d != nil && d.Again != nil {
		d.Module = nil // a retry reads it again
	}
	if s := p.known[key]; s != nil {
		s.building = nil
	}
	delete(p.loading, key)
	delete(p.doubted, key)
	if _, again := p.pending[key]; !again {
		delete(p.unsettled, key)
	}
	if p.loads++; len(p.unsettled) == 0 {
		loads, p.loads = p.loads, 0
	}
	return loads
}

// replaced drops a policy if a document is about another object of the same name: the news that
// the one before is gone was overtaken.
func (p *policies) replaced(d *source.Document) effects {
	if s := p.known[d.Key]; s != nil && s.doc.UID != d.UID {
		return p.removed(d.Key)
	}
	return effects{}
}

// plan says whether there is something new in a document to build, and nothing wrong with it. before
// is how the policy stands.
func (p *policies) plan(d *source.Document) (before standing, build bool, err error) {
	s := p.known[d.Key]
	if s == nil {
		s = p.add(d)
		s.firstLoad = true
	}
	if d.Err != nil || s.current != nil && !s.lost && s.current.Module.Digest == d.ModuleDigest && s.current.Policy.Equal(d.Policy) {
		return *s, false, d.Err
	}
	err = p.taken(d.Name, d)
	return *s, err == nil, err
}

// loaded brings a policy to a document: next decides from now on. If there is none, the version
// before stays, unless err says that none can be made and the document doesn't allow that one.
func (p *policies) loaded(d *source.Document, next *run.Version, err error) effects {
	s := p.known[d.Key]
	newer, overtaken := p.pending[s.key]
	if errors.Is(err, errExcluded) || next != nil && p.excludes(next) {
		return effects{} // the newer document is on its way
	}
	if next != nil && p.doubted[s.key] {
		return p.reload(s.key)
	}
	s.firstLoad = false
	e := effects{standing: s, retry: s.retryIn(err), report: true}
	if next != nil {
		if taken := p.taken(next.Name, d); taken != nil { // another loader was quicker
			next, err = nil, taken
		}
	}
	old, before := s.current, s.name
	switch s.off = !runs(p, d) || s.off && overtaken; { // see heed
	case !overtaken:
		s.heed(d)
	case s.deletedBy(newer):
		s.off = true
	default:
		s.heed(newer)
	}
	if err != nil && next == nil && old != nil && (!overtaken || newer == d) {
		if why := s.forbids(old); why != nil {
			err = notAllowed(err, why, describeVersion(old))
			e.forbidden = true
		}
	}
	if next != nil || e.forbidden {
		s.current, s.quarantined, s.lost = next, "", false
		e.replaced = old
	}
	// A copy whose source can't be read comes with its own rules. A standby may have older ones, which must not turn it on.
	unreadable := d.Policy == nil && (newer == nil || newer.Policy == nil)
	if next != nil && (s.rules == nil || unreadable && next.Policy.Suspend) {
		s.heed(&source.Document{Policy: next.Policy})
	}
	s.bind()
	e.confirmed = next == nil && err == nil && old != nil && s.forbids(old) == nil && (s.retired || s.outcome.State != store.Active)
	told, outcome := !s.doc.Seen.Equal(d.Seen), s.outcome
	s.take(d, p.namesake(d.Name, d))
	s.outcome, s.config = s.outcomeOf(err, p.off), errors.As(err, new(module.ConfigError))
	if told || next != nil || s.outcome != outcome { // else a retry changed nothing
		e.next, e.err = next, err
	}
	e.changed = []string{s.name}
	if before != s.name {
		p.free(&e, before)
	}
	wasBroken := s.broken && before == s.name
	s.broken = s.current == nil && (s.name == d.Name || d.Policy == nil) && e.retry == 0 && !errors.Is(err, errOverdue)
	if s.broken && !wasBroken || next != nil && (old == nil || old.Name != s.name) { // one without a version may have had the name
		e.load = append(e.load, p.wanting(s.name, s.key)...)
	}
	p.displace(&e)
	e.load = slices.Compact(slices.Sorted(slices.Values(e.load))) // several reasons can name one policy
	return e
}

// removed drops a policy whose source is gone.
func (p *policies) removed(key string) effects {
	e := effects{removed: key}
	if s := p.known[key]; s != nil {
		delete(p.known, key)
		e.standing, e.replaced = s, s.current
		p.free(&e, s.name)
	}
	return e
}

// withdrawn drops a deleted policy without a loader, if none is at it. Others may keep them busy for minutes.
func (p *policies) withdrawn(key string) effects {
	switch d, told := p.pending[key]; {
	case !told || p.loading[key] != nil:
		return effects{}
	case d != nil:
		return p.replaced(d)
	}
	delete(p.pending, key) // a second removal wouldn't know whose copies to delete
	return p.removed(key)
}

// free notes that the policy of some effects doesn't have a name any more.
func (p *policies) free(e *effects, name string) {
	e.changed, e.left = append(e.changed, name), append(e.left, name)
	e.load = append(e.load, p.wanting(name, e.standing.key)...)
	e.forget = p.unused(name).forget
}

// displace takes the name of the policy of some effects from others, which have no version. That can't wait for
// their loaders: waiting pods, rejections and stored values know a policy by its name.
func (p *policies) displace(e *effects) {
	s := e.standing
	for _, o := range p.known {
		if o != s && o.name == s.name && o.current == nil && o.name != refusedName(o.doc) {
			o.name, o.broken = refusedName(o.doc), false
			e.displaced, e.left = append(e.displaced, o), append(e.left, s.name)
			e.load = append(e.load, p.reload(o.key).load...)
		}
	}
	if len(e.displaced) > 0 && s.current == nil { // any policy may have been refused because of them, also this one
		e.load = append(e.load, p.wanting(s.name, "")...)
	}
}

// unused has forgotten what is reported under a name, unless a policy has it.
func (p *policies) unused(name string) (e effects) {
	for _, s := range p.known {
		if s.name == name {
			return e
		}
	}
	e.forget = []string{name}
	return e
}

// ended is called when a name's last version is closed. It keeps the metrics if another policy of that name is being loaded.
func (p *policies) ended(name string) effects {
	for _, d := range p.loading {
		if d != nil && d.Name == name {
			return effects{}
		}
	}
	return p.unused(name)
}

// wanting has the other policies loaded again that want a name: it became free, or is taken now.
func (p *policies) wanting(name, but string) []string {
	keys := p.again(func(key string, d *source.Document) bool { return key != but && d.Name == name }).load
	for _, key := range keys {
		p.unsettled[key] = struct{}{}
	}
	return keys
}

// of is the standing of a version, if that decides.
func (p *policies) of(v *run.Version) *standing {
	if s := p.known[v.Key]; s != nil && s.current == v {
		return s
	}
	return nil
}

// quarantined notes why a version is in quarantine, or with "" that it no longer is.
func (p *policies) quarantined(v *run.Version, why string) (e effects) {
	if s := p.of(v); s != nil {
		s.quarantined = why
		e.standing, e.report = s, true
	}
	return e
}

// lost has a policy loaded anew whose compiled code is gone.
func (p *policies) lost(v *run.Version) effects {
	s := p.of(v)
	if s == nil {
		return effects{}
	}
	s.lost = true
	return p.again(func(key string, _ *source.Document) bool { return key == s.key })
}

// entries are the policies' parts of the active set, and of the set of those that decide nothing.
func (p *policies) entries() (active, shadows []*run.Entry) {
	active = make([]*run.Entry, 0, len(p.known))
	for _, s := range p.known {
		switch e := s.entry(p.off); {
		case s.firstLoad: // in neither set yet
		case !s.shadow():
			active = append(active, e)
		case e.Version != nil && e.Version.Policy.Mode == policy.Shadow: // else it was made to decide
			shadows = append(shadows, e)
		}
	}
	return active, shadows
}
