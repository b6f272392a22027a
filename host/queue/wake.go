// SPDX-License-Identifier: Apache-2.0

package queue

import (
	"context"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/berth-scheduler/berth/host/pace"
)

// wakeDelay is how long a wake-up waits for others: one change often comes with
// more. wakeEvery is the least time between two wake-ups for one policy's sake,
// since Activate skips back-off.
const (
	wakeDelay = 100 * time.Millisecond
	wakeEvery = time.Second
)

// restPerPod is the least time between two looks at the agenda, for each pod in it: about ten times what the look
// takes. Thousands of pods may each be due at another time.
const restPerPod = time.Microsecond

// maxNames is how many pods a policy may name in the time between two wake-ups.
const maxNames = 10_000

// waker brings pods back to the active queue for reasons that no event of the
// framework covers. It gathers wake-ups and calls Activate from a goroutine of
// its own, so callers may hold any lock, the queue's too. Activate has gated
// pods pass PreEnqueue again.
type waker struct {
	activate func([]*v1.Pod)                              // may take the queue's lock
	find     func(policy, namespace, name string) *v1.Pod // nil if there is none that the policy may wake
	waiting  func(types.UID) *v1.Pod                      // nil if it doesn't
	rest     func(*v1.Pod, time.Time) time.Duration       // of a back-off that it may not skip
	kick     chan struct{}                                // something is due earlier

	mu     sync.Mutex
	Agenda agenda
}

// agenda is what a waker has to do, and when.
type agenda struct {
	Pods     map[types.UID]duePod
	policies map[string]*duePolicy
	next     time.Time                 // when run looks again; zero is never
	turn     time.Time                 // of the next pod in line; zero without any
	turns    pace.Line[string]         // a policy's name for each pod in its line
	lines    map[string]*wakeLine      // by policy
	spaced   map[appointment]time.Time // that WakeSpaced has given away, and when they are over
}

// wakeLine has the pods that are woken in turn for one policy's sake, by namespace.
type wakeLine struct {
	pace.Line[types.UID]
	has sets.Set[types.UID]
}

// appointment is a span of wakeSpace for one pod of a namespace.
type appointment struct {
	namespace string
	number    int64
}

// duePod is when to wake a pod: for one reason soon, for another later. Zero is
// never.
type duePod struct {
	pod         *v1.Pod
	soon, Later time.Time
}

// duePolicy is what is to be done for a policy's sake, and when it was done the
// last time.
type duePolicy struct {
	at, last time.Time           // at zero: nothing is due
	names    map[string]struct{} // namespace/name of pods to wake
	named    map[string]int      // how many, by the namespace of the calls that named them
}

// newWaker makes the waker of a desk.
func newWaker(d *Desk) *waker {
	return &waker{
		activate: func(pods []*v1.Pod) {
			d.Questions.Doubt(pods...)
			d.activateInTurns(d.onePerGroup(pods))
		},
		waiting: d.Rejections.waiting,
		rest: func(pod *v1.Pod, now time.Time) time.Duration {
			if !slowToTry(pod) {
				return 0
			}
			return d.Rejections.backoffs([]*v1.Pod{pod}, now)[0]
		},
		find:   d.findPending,
		kick:   make(chan struct{}, 1),
		Agenda: agenda{Pods: map[types.UID]duePod{}, policies: map[string]*duePolicy{}, lines: map[string]*wakeLine{}, spaced: map[appointment]time.Time{}},
	}
}

// Wake tries pods again, soon.
func (d *Desk) Wake(pods ...*v1.Pod) { d.Waker.wakePods(wakeDelay, pods...) }

// WakeAfter tries a pod again when d is over. It takes the place of an earlier
// WakeAfter for the pod.
func (d *Desk) WakeAfter(wait time.Duration, pod *v1.Pod) { d.Waker.wakeLater(wait, pod) }

// plan puts something on the agenda, and has run look at it in time.
func (w *waker) plan(note func(*agenda) (at time.Time)) {
	w.mu.Lock()
	defer w.mu.Unlock()
	at := note(&w.Agenda)
	if !w.Agenda.next.IsZero() && !at.Before(w.Agenda.next) {
		return
	}
	w.Agenda.next = at
	select {
	case w.kick <- struct{}{}:
	default:
	}
}

// wakePods wakes pods after a while, unless they are woken earlier.
func (w *waker) wakePods(d time.Duration, pods ...*v1.Pod) {
	at := time.Now().Add(d)
	w.plan(func(a *agenda) time.Time {
		for _, p := range pods {
			due := a.Pods[p.UID]
			due.pod, due.soon = p, earliest(due.soon, at)
			a.Pods[p.UID] = due
		}
		return at
	})
}

// wakeInTurn wakes pods one after the other, EarlySecond a second, whoever has them woken so.
// Policies take turns, and for each policy its namespaces.
func (w *waker) wakeInTurn(policy string, pods []*v1.Pod) {
	if len(pods) == 0 {
		return
	}
	w.plan(func(a *agenda) time.Time {
		l := a.lines[policy]
		if l == nil {
			l = &wakeLine{has: sets.New[types.UID]()}
			a.lines[policy] = l
		}
		for _, p := range pods {
			if !l.has.Has(p.UID) {
				l.has.Insert(p.UID)
				l.Put(p.Namespace, p.UID)
				a.turns.Put(policy, policy)
			}
		}
		a.turn = earliest(a.turn, time.Now().Add(time.Second/EarlySecond))
		return a.turn
	})
}

// takeTurn takes the next pod in line that still waits, if it is time for one.
func (a *agenda) takeTurn(now time.Time, waiting func(types.UID) *v1.Pod) *v1.Pod {
	for isDue(a.turn, now) {
		policy, ok := a.turns.Take()
		if !ok {
			a.turn = time.Time{}
			break
		}
		l := a.lines[policy]
		uid, _ := l.Take()
		if l.has.Delete(uid); len(l.has) == 0 {
			delete(a.lines, policy)
		}
		if pod := waiting(uid); pod != nil {
			a.turn = now.Add(time.Second / EarlySecond)
			return pod
		}
	}
	return nil
}

func (w *waker) wakeLater(d time.Duration, pod *v1.Pod) {
	at := time.Now().Add(d)
	w.plan(func(a *agenda) time.Time {
		a.Pods[pod.UID] = duePod{pod: pod, soon: a.Pods[pod.UID].soon, Later: at}
		return at
	})
}

// wakeSpace is the time between two pods of a namespace that had to wait for its share of time. Only a few fit into
// what it has got back, and all others would be tried in vain again and again, which nobody pays for.
// The line is no longer than longestSpaced, after which the queue tries any pod again.
const (
	wakeSpace     = 250 * time.Millisecond
	longestSpaced = 5 * time.Minute
)

// WakeSpaced is WakeAfter for a pod that waits for such a share. One that is due already keeps its place. A
// group isn't woken: it always returns by itself, after a back-off that grows with its size, as its attempts do.
func (d *Desk) WakeSpaced(wait time.Duration, pod *v1.Pod) {
	if InGroup(pod) {
		return
	}
	at := time.Now().Add(wait)
	d.Waker.plan(func(a *agenda) time.Time {
		if due := a.Pods[pod.UID].Later; !due.IsZero() {
			return due
		}
		for end := at.Add(longestSpaced); at.Before(end); at = at.Add(wakeSpace) {
			if s := (appointment{pod.Namespace, at.UnixNano() / int64(wakeSpace)}); a.spaced[s].IsZero() {
				a.spaced[s] = at.Add(wakeSpace)
				a.Pods[pod.UID] = duePod{pod: pod, soon: a.Pods[pod.UID].soon, Later: at}
				break
			}
		}
		return at
	})
}

// CancelLater takes back WakeAfter and WakeSpaced.
func (w *waker) CancelLater(uid types.UID) {
	w.mu.Lock()
	defer w.mu.Unlock()
	due, ok := w.Agenda.Pods[uid]
	if due.Later = (time.Time{}); ok && due.soon.IsZero() {
		delete(w.Agenda.Pods, uid)
	} else if ok {
		w.Agenda.Pods[uid] = due
	}
}

func (w *waker) forPolicy(name string, note func(*duePolicy)) {
	at := time.Now().Add(wakeDelay)
	w.plan(func(a *agenda) time.Time {
		p := a.policies[name]
		if p == nil {
			p = &duePolicy{}
			a.policies[name] = p
		}
		note(p)
		if soonest := p.last.Add(wakeEvery); at.Before(soonest) {
			at = soonest
		}
		p.at = earliest(p.at, at)
		return p.at
	})
}

// earliest of two times; zero is never.
func earliest(a, b time.Time) time.Time {
	if a.IsZero() || !b.IsZero() && b.Before(a) {
		return b
	}
	return a
}

// isDue says whether a time has come; zero never does.
func isDue(at, now time.Time) bool { return !at.IsZero() && !at.After(now) }

// Run wakes what is due until ctx ends.
func (w *waker) Run(ctx context.Context) {
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-w.kick:
		case <-timer.C:
		}
		next := w.flush(time.Now())
		if next.IsZero() {
			timer.Stop()
		} else {
			timer.Reset(time.Until(next))
		}
	}
}

// flush wakes what is due and returns when to look again, zero if nothing
// waits.
func (w *waker) flush(now time.Time) time.Time {
	w.mu.Lock()
	set, due := w.Agenda.takeDue(now)
	pod := w.Agenda.takeTurn(now, w.waiting)
	w.mu.Unlock()
	if pod != nil {
		if wait := w.rest(pod, now); wait > 0 {
			w.wakePods(wait, pod)
		} else {
			set[pod.UID] = pod
		}
	}
	for name, p := range due {
		for key := range p.names {
			namespace, podName, _ := strings.Cut(key, "/")
			if pod := w.find(name, namespace, podName); pod != nil {
				set[pod.UID] = pod
			}
		}
	}
	w.activate(slices.AppendSeq(make([]*v1.Pod, 0, len(set)), maps.Values(set)))

	w.mu.Lock()
	defer w.mu.Unlock()
	next := w.Agenda.turn
	for _, p := range w.Agenda.Pods {
		next = earliest(next, earliest(p.soon, p.Later))
	}
	for _, p := range w.Agenda.policies {
		next = earliest(next, p.at)
	}
	if rested := now.Add(time.Duration(max(len(w.Agenda.Pods), len(w.Agenda.spaced))) * restPerPod); isDue(next, rested) {
		next = rested
	}
	w.Agenda.next = next
	return next
}

// takeDue takes out the pods that are due, and what is due for policies.
func (a *agenda) takeDue(now time.Time) (map[types.UID]*v1.Pod, map[string]duePolicy) {
	pods, policies := map[types.UID]*v1.Pod{}, map[string]duePolicy{}
	maps.DeleteFunc(a.spaced, func(_ appointment, over time.Time) bool { return isDue(over, now) })
	for uid, p := range a.Pods {
		if !isDue(p.soon, now) && !isDue(p.Later, now) {
			continue
		}
		pods[uid] = p.pod
		if p.soon = (time.Time{}); isDue(p.Later, now) || p.Later.IsZero() {
			delete(a.Pods, uid)
		} else {
			a.Pods[uid] = p
		}
	}
	for name, p := range a.policies {
		switch {
		case isDue(p.at, now):
			policies[name] = *p
			*p = duePolicy{last: now}
		case p.at.IsZero() && now.Sub(p.last) >= wakeEvery:
			delete(a.policies, name)
		}
	}
	return pods, policies
}

// findPending looks a pod up that matches a policy and has no node yet.
func (d *Desk) findPending(policy, namespace, name string) *v1.Pod {
	f := d.world.Handle.SharedInformerFactory()
	if f == nil {
		return nil
	}
	pod, err := f.Core().V1().Pods().Lister().Pods(namespace).Get(name)
	if err != nil || pod.Spec.NodeName != "" {
		return nil
	}
	set := d.cycles.Active.Load()
	if e := set.Entry(policy); e != nil && set.Matches(e, pod.Spec.SchedulerName, pod) {
		return pod
	}
	return nil
}

// WakeNamed wakes pods that a policy names. It is bounded as every wake-up for a policy's
// sake is. Calls for one namespace may name twice as many as they leave to others.
func (w *waker) WakeNamed(policy, namespace string, pods []string) {
	w.forPolicy(policy, func(p *duePolicy) {
		if p.names == nil {
			p.names, p.named = map[string]struct{}{}, map[string]int{}
		}
		for _, name := range pods {
			if _, known := p.names[name]; !known && p.named[namespace] < 2*(maxNames-len(p.names)) {
				p.names[name] = struct{}{}
				p.named[namespace]++
			}
		}
	})
}
