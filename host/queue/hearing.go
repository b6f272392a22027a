// SPDX-License-Identifier: Apache-2.0

package queue

import (
	"cmp"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/guest"
	"github.com/berth-scheduler/berth/host/locked"
	"github.com/berth-scheduler/berth/host/run"
)

// The scheduling queue asks for a hint, at times under its lock, for each event and each pod
// that a policy turned down. A policy with queueing_hint isn't asked then: what
// happened is noted, and the policy has a hearing of its own a moment later. Pods that
// an event helps come back to the queue then.

const (
	// hearingDelay is how long a hearing waits for more events.
	hearingDelay = 10 * time.Millisecond
	// HearingMost is how long a hearing may take, its waits for the floor included. What it means
	// to pods that weren't asked about by then isn't known.
	HearingMost = 5 * time.Second
	// missedDelay is for how long hearings that never got the floor are gathered.
	missedDelay = 500 * time.Millisecond
	// hearingSlice is how much of a hearing the pods of one namespace may take. The rest of them get
	// a hearing of their own, so that a tenant with many pods doesn't delay those of others.
	hearingSlice = 20 * time.Millisecond
	// MaxHappenings is how many objects a hearing may be about. What others on top mean to
	// pods isn't known.
	MaxHappenings = 256
	// MaxHeardBytes is about how much memory these objects may take if they are of a namespace, and as much again their
	// versions in between. A few large pods that change often would else be there hundreds of times.
	MaxHeardBytes = 16 << 20
	// MaxMoved is how many pods an event moves at once. Others follow in small numbers,
	// since the queue is locked while pods move.
	MaxMoved = 256
	// maxHeard is how many pods are noted one by one, before it is about all.
	maxHeard = 1 << 16
)

// hearing is what a policy is to be asked about.
type hearing struct {
	list          []*happening
	size, between int // bytes of the objects, and of their versions in between
	pods          []*audience
	many          int  // pods of all but the last
	all           bool // about each pod that the policy turned down
	full          bool // more happened than is in the list
}

// audience are pods to which an event came. It keeps no version of them. A policy gets only those that it has
// turned down: one pending pod for each of 200 policies would else have all others looked up 200 times.
type audience struct{ pods []types.UID }

func audienceOf(pods []*v1.Pod) *audience {
	a := &audience{make([]types.UID, len(pods))}
	for i, pod := range pods {
		a.pods[i] = pod.UID
	}
	return a
}

// sender is whose objects a policy hears of together: whoever sends too much uses up
// nobody else's hearings.
type sender struct {
	policy, namespace string
	apart             string // the namespace whose pods have the hearing to themselves
}

// about is the party whose pods a hearing is about.
func (s sender) about() party {
	if s.apart == "" {
		return party{attended, s.namespace}
	}
	return party{waits, s.apart}
}

// hearings are those that wait, or are over since a moment ago. It is safe for concurrent
// use.
type hearings struct {
	ask func(v *run.Version, pod *v1.Pod, x *happening) help

	docket locked.Value[docket]
}

// docket is what the hearings have.
type docket struct {
	by      map[sender]*hearing
	missed  map[sender]*hearing // without the sender's namespace
	event   *event              // that came last, once for each pod
	other   *event              // before it: an update may have two names, which take turns
	last    happening           // of summon: all policies share its encoding
	weights weights
	changed map[string]time.Time // by policy: when an object that it declared last did
	since   uint64               // see Backdate; 0 is none
}

// event is one of which the queue asks.
type event struct {
	happening
	at        time.Time
	moved     int // pods at once
	listeners []listener
	last      int // that was looked for: mostly the next one follows

	// Who turned down the last pod that stayed where it was. For the next one it is mostly the same.
	by       []*run.Entry
	audience *audience // of such pods in a row; nil if no hearing needs them
}

// listener is what the event is to a policy: the same for each of thousands of pods.
type listener struct {
	entry      *run.Entry
	interested bool
	hearing    *hearing // nil until there is one for the event
}

// listener finds a policy among the listeners.
func (x *event) listener(e *run.Entry, interests func(*run.Version) bool) *listener {
	for range x.listeners {
		if x.last++; x.last >= len(x.listeners) {
			x.last = 0
		}
		if l := &x.listeners[x.last]; l.entry == e {
			return l
		}
	}
	x.listeners = append(x.listeners, listener{entry: e, interested: e.Version != nil && interests(e.Version)})
	return &x.listeners[len(x.listeners)-1]
}

// Hear has the policies that turned a pod down asked soon whether an event helps it, if
// it interests them. It is true if the event moves the pod at once, since a policy can't be
// asked. It may be called under the queue's lock, once per pod, and takes little time for any
// object.
func (d *Desk) Hear(by []*run.Entry, pod *v1.Pod, name string, before, after any, interests func(*run.Version) bool) (moves bool) {
	x := d.Hearings.docket.Lock()
	defer d.Hearings.docket.Unlock()
	if !x.event.is(name, before, after) {
		x.event, x.other = x.other, x.event
	}
	if e := x.event; !e.is(name, before, after) {
		*e = event{happening: happening{event: name, before: before, after: after}, at: d.world.Clock(), listeners: e.listeners[:0]}
	}
	if e := x.event; !slices.Equal(by, e.by) {
		if e.moves(by, pod, interests) {
			d.Questions.Doubt(pod)
			return true
		}
		e.by, e.audience = by, nil
		row := &audience{}
		for _, entry := range by {
			l := e.listener(entry, interests)
			if l.interested && l.hearing == nil {
				l.hearing = x.summon(d, entry.Name, name, before, after)
			}
			if l.interested && !l.hearing.all {
				e.audience = row
				l.hearing.invite(row)
			}
		}
	}
	if a := x.event.audience; a != nil {
		a.pods = append(a.pods, pod.UID) // a map would take five times as long
	}
	return false
}

// moves says whether the event moves a pod at once, and counts it. The hearing moves those that it
// could have moved.
func (x *event) moves(by []*run.Entry, pod *v1.Pod, interests func(*run.Version) bool) bool {
	for i := 0; i < len(by) && x.moved < MaxMoved; i++ {
		if e := by[i]; x.listener(e, interests).interested && (!e.Version.Points[abi.QueueingHint] || e.Version.OutFor(pod, x.at)) {
			x.moved++
			return true
		}
	}
	return false
}

// invite adds the pods to which the next event will come.
func (r *hearing) invite(a *audience) {
	if n := len(r.pods); n > 0 {
		r.many += len(r.pods[n-1].pods)
	}
	if r.pods = append(r.pods, a); r.all || r.many >= maxHeard {
		r.all, r.pods = true, nil
	}
}

// ResourceChanged tells of an object of a resource that a policy declared: what
// it was and what it is, either of which may be nil. A policy that asks for the event
// is asked which pods it helps; else all that it turned down are tried again.
func (d *Desk) ResourceChanged(policyName string, before, after any) {
	x := d.Hearings.docket.Lock()
	defer d.Hearings.docket.Unlock()
	x.summon(d, policyName, abi.EventResource, before, after).all = true
	x.changed[policyName] = d.world.Clock()
}

// changedSince says whether an object that a policy declared has changed since a time.
func (h *hearings) changedSince(policy string, since time.Time) bool {
	x := h.docket.RLock()
	defer h.docket.RUnlock()
	return x.changed[policy].After(since)
}

// summon is the hearing in which a policy hears of an event.
func (x *docket) summon(d *Desk, policy, event string, before, after any) *hearing {
	r := x.hearing(d, sender{policy: policy, namespace: NamespaceOf(before, after)})
	if !x.last.is(event, before, after) {
		x.last = happening{event: event, before: before, after: after, size: x.weights.of(before) + x.weights.of(after), arg: new(argument)}
	}
	x.last.at = cmp.Or(x.since, d.Moment())
	r.note(&x.last)
	return r
}

// Moment is later than all rejections so far, and not later than the next ones.
func (d *Desk) Moment() uint64 { return d.Rejections.moment.Add(1) }

// Backdate is for events that happened since a moment, and are heard of only now. A pod may have been turned
// down between two of them, and need the second although it only takes back the first.
func (d *Desk) Backdate(since uint64) (end func()) {
	set := func(moment uint64) {
		d.Hearings.docket.Lock().since = moment
		d.Hearings.docket.Unlock()
	}
	set(since)
	return func() { set(0) }
}

// hearing is the next one for a sender.
func (x *docket) hearing(d *Desk, of sender) *hearing {
	r := x.by[of]
	if r == nil {
		if x.by == nil {
			x.by = map[sender]*hearing{}
		}
		r = &hearing{}
		x.by[of] = r
		d.After(hearingDelay, func() { d.convene(of) })
	}
	return r
}

// waits says whether there is a hearing for a sender.
func (h *hearings) waits(of sender) bool {
	x := h.docket.RLock()
	defer h.docket.RUnlock()
	return x.by[of] != nil
}

// adjourn has a policy asked about some pods of a hearing in another one.
func (d *Desk) adjourn(from *hearing, to sender, pods []*v1.Pod) {
	r := d.Hearings.docket.Lock().hearing(d, to)
	defer d.Hearings.docket.Unlock()
	r.invite(audienceOf(pods))
	r.full = r.full || from.full
	for _, x := range from.list {
		r.note(x)
	}
}

// note keeps a copy of an event, or of several updates of an object, if there is room.
func (r *hearing) note(y *happening) {
	i := slices.IndexFunc(r.list, func(x *happening) bool { return x.is(y.event, y.before, y.after) || x.continues(y) })
	tooLarge := r.size >= MaxHeardBytes && y.size > MaxHeardBytes/MaxHappenings // ordinary objects always have room
	if i < 0 {
		if len(r.list) >= MaxHappenings || tooLarge {
			r.full = true
			return
		}
		x := y.whole()
		r.list, r.size = append(r.list, x), r.size+x.size
		r.keep(x, y.updates, y.more)
		return
	}
	x := r.list[i]
	if y.size > x.size && tooLarge {
		r.full = true
		return
	}
	if !x.is(y.event, y.before, y.after) || !y.single() {
		if x.single() {
			r.keep(x, x.steps(), false)
		}
		r.keep(x, y.steps(), y.more)
		r.size += max(y.size-x.size, 0)
		x.join(y)
	}
}

// keep adds to the updates of an event. more says that these aren't all.
func (r *hearing) keep(x *happening, updates []*happening, more bool) {
	x.more = x.more || more
	for _, u := range updates {
		switch {
		case slices.ContainsFunc(x.updates, func(known *happening) bool { return known.is(u.event, u.before, u.after) }):
		case len(x.updates) < maxUpdates && r.between < MaxHeardBytes:
			x.updates, r.between = append(x.updates, u), r.between+u.size
		default:
			x.more = true
		}
	}
}

// After does something later, unless the host is closed by then.
func (d *Desk) After(delay time.Duration, do func()) {
	time.AfterFunc(delay, func() {
		if d.world.Closed.Load() {
			return
		}
		d.world.Closing.Begin()
		defer d.world.Closing.End()
		do()
	})
}

// convene asks a policy about what it has to hear, and sees to the next time.
func (d *Desk) convene(of sender) {
	if d.Hearings.dismiss(of) {
		return
	}
	s := d.floors.speaker(of.policy, party{sends, of.namespace}, of.about(), time.Now().Add(HearingMost))
	if s.await() { // to list the pods takes time, too
		d.decide(of, d.Hearings.next(of), s)
	} else {
		d.miss(sender{policy: of.policy, apart: of.apart}, d.Hearings.next(of), s)
	}
	d.After(hearingDelay, func() { d.convene(of) })
}

// decide has the pods tried that a hearing may help.
func (d *Desk) decide(of sender, r *hearing, s *speaker) {
	helped, unsure := d.helped(of, r, s)
	slices.SortStableFunc(helped, byPriority) // the scheduler begins with the first that are back
	s.leave()
	d.TryAgain(of.policy, helped)
	d.Waker.wakeInTurn(of.policy, unsure)
}

// miss joins a hearing whose time is over with the policy's other such ones. Each of hundreds of senders would else
// list thousands of pods at once. Their speaker asks nothing any more.
func (d *Desk) miss(of sender, r *hearing, over *speaker) {
	x := d.Hearings.docket.Lock()
	defer d.Hearings.docket.Unlock()
	joined := x.missed[of]
	if joined == nil {
		joined = &hearing{}
		x.missed[of] = joined
		d.After(missedDelay, func() {
			delete(d.Hearings.docket.Lock().missed, of)
			d.Hearings.docket.Unlock()
			d.decide(of, joined, over)
		})
	}
	joined.all = joined.all || r.all
	for _, a := range r.pods {
		joined.invite(a)
	}
}

// dismiss forgets a sender of which there is nothing to hear, and says whether it did.
func (h *hearings) dismiss(of sender) bool {
	x := h.docket.Lock()
	defer h.docket.Unlock()
	if len(x.by[of].list) > 0 {
		return false
	}
	delete(x.by, of)
	return true
}

// next takes what a policy has to hear.
func (h *hearings) next(of sender) *hearing {
	x := h.docket.Lock()
	defer h.docket.Unlock()
	r := x.by[of]
	x.by[of] = &hearing{}
	for _, e := range [...]*event{x.event, x.other} {
		e.listeners, e.audience, e.by = e.listeners[:0], nil, nil // from now on for the next one
	}
	return r
}

// helped are the pods that what happened helps, and those of which nobody knows. No wake-up
// is lost: where the policy can't be asked, all are helped.
func (d *Desk) helped(of sender, r *hearing, s *speaker) (helped, unsure []*v1.Pod) {
	name := of.policy
	if r.all {
		r.pods = []*audience{audienceOf(d.Rejections.OfPolicy(name, of.apart))}
	}
	var concerned []types.UID
	seen := map[types.UID]bool{}
	for _, a := range r.pods {
		for _, uid := range a.pods {
			if !seen[uid] {
				seen[uid] = true
				concerned = append(concerned, uid)
			}
		}
	}
	pods := d.Rejections.still(name, concerned)
	v := d.cycles.Active.Load().Version(name)
	canAsk := v != nil && v.Points[abi.QueueingHint]
	took, later := map[sender]time.Duration{}, map[sender][]*v1.Pod{}
	for _, p := range pods {
		if d.world.Closed.Load() {
			return nil, nil
		}
		says, own, begun := helps, sender{name, of.namespace, p.pod.Namespace}, s.spoke()
		switch {
		case !canAsk || v.OutFor(p.pod, d.world.Clock()):
		case !s.await():
			says = mayHelp
		case own != of && (later[own] != nil || took[own] > hearingSlice || took[own] == 0 && d.Hearings.waits(own)):
			later[own] = append(later[own], p.pod)
			continue
		default:
			says = best(r.list, func(x *happening) help {
				return x.helps(p.at, func(x *happening) help {
					if !s.await() {
						return mayHelp
					}
					if !v.Retain() { // for the call only: see answerQuestion
						return helps
					}
					defer v.Release()
					return d.Hearings.ask(v, p.pod, x)
				})
			})
			took[own] += s.spoke() - begun
		}
		switch {
		case says == helps:
			helped = append(helped, p.pod)
		case says == mayHelp || r.full:
			unsure = append(unsure, p.pod)
		}
	}
	for to, pods := range later {
		d.adjourn(r, to, pods)
	}
	return helped, unsure
}

// helps asks a policy whether an event helps a pod. If it fails, nobody knows. It isn't asked about
// suspects, nor at all while it has had to be started too often: its instance also serves the gate.
func (d *Desk) helps(v *run.Version, pod *v1.Pod, x *happening) help {
	call := suspect{v, NamespaceOf(x.before, x.after), pod.Namespace, d.world.Clock()}
	if d.suspects.include(call) || run.Heavy(pod) || v.Aside.Worn() {
		return mayHelp
	}
	if x.event == abi.EventResource && len(v.Desc.Events) > 0 && !slices.Contains(v.Desc.Events, x.event) {
		return helps
	}
	if !v.MaySee(x.before) || !v.MaySee(x.after) {
		return mayHelp
	}
	arg, err := x.encode()
	if err != nil {
		v.Log(pod.Namespace, abi.LogError, "event "+x.event+": "+err.Error())
		return mayHelp
	}
	says := helps
	f := v.AskAside(abi.QueueingHint, pod, arg, func(r *guest.Result) {
		if r.Code == abi.Skip {
			says = helpsNot
		}
	})
	if f == nil {
		return says
	}
	if !guest.IsUnfit(f) {
		d.suspects.add(call)
	}
	return mayHelp
}
