// SPDX-License-Identifier: Apache-2.0

package host

import (
	"reflect"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/cache"
	"k8s.io/kubernetes/pkg/scheduler"
	"k8s.io/kubernetes/pkg/scheduler/framework/preemption"

	"github.com/berth-scheduler/berth/host/locked"
)

// kube-scheduler handles the events of all pods one after the other, and keeps those that wait. [measured] An update of
// a 29 KB pod with a sidecar takes 60 ms, so 2,600 patches in 40 seconds kept new pods of others waiting for 106 seconds.
// Therefore namespaces take turns when the handler falls behind, and the waiting events of a pod become one.
// A new pod doesn't overtake an event that changes a node's room, or it could be placed where there is none.

// podEventsTurn is the time that a namespace gets in each round. It pays for a longer event in the next rounds.
const podEventsTurn = time.Millisecond

// podEvents stands between the informer and the scheduler's handler, which it never calls twice at once.
type podEvents struct {
	handler cache.ResourceEventHandler
	limited func() bool
	backlog locked.Value[podBacklog]
}

// takeTurnsAtPodEvents is called before the informers start. TestPodEventsOfScheduler fails if the private fields are renamed.
func takeTurnsAtPodEvents(s *scheduler.Scheduler, limited func() bool) {
	if all := valueOf[[]cache.ResourceEventHandlerRegistration](fieldOf(reflect.ValueOf(s), "registeredHandlers")); len(all) > 0 {
		handler := fieldOf(reflect.ValueOf(all[0]), "handler")
		handler.Set(reflect.ValueOf(&podEvents{handler: valueOf[cache.ResourceEventHandler](handler), limited: limited}))
	}
}

// OnAdd handles the first list at once. The scheduler starts when it returns for the last pod.
func (p *podEvents) OnAdd(pod any, initial bool) {
	if initial {
		p.handler.OnAdd(pod, true)
		return
	}
	p.take(podEvent{after: pod.(*v1.Pod)})
}

func (p *podEvents) OnUpdate(before, after any) {
	p.take(podEvent{before: before.(*v1.Pod), after: after.(*v1.Pod)})
}

func (p *podEvents) OnDelete(pod any) {
	_, missed := pod.(cache.DeletedFinalStateUnknown)
	if last, ok := lastKnown(pod).(*v1.Pod); ok {
		p.take(podEvent{before: last, missed: missed})
	}
}

func (p *podEvents) take(e podEvent) {
	b := p.backlog.Lock()
	if !b.working && !p.limited() {
		p.backlog.Unlock()
		e.tell(p.handler)
		return
	}
	defer p.backlog.Unlock()
	if b.add(e); !b.working {
		b.working = true
		go p.work()
	}
}

func (p *podEvents) work() {
	b := p.backlog.Lock()
	defer p.backlog.Unlock()
	for len(b.urgent)+len(b.waiting) > 0 {
		e := b.next()
		p.backlog.Unlock()
		begun := time.Now()
		e.tell(p.handler)
		b = p.backlog.Lock()
		b.charge(e, time.Since(begun))
	}
	*b = podBacklog{} // all debts end
}

// podEvent has no before for a new pod, and no after for a deleted one.
type podEvent struct {
	before, after *v1.Pod
	missed        bool // the deletion, so before may be out of date
	behind        int  // so many urgent events came before it
}

func (e podEvent) pod() *v1.Pod {
	if e.before != nil {
		return e.before
	}
	return e.after
}

func (e podEvent) tell(h cache.ResourceEventHandler) {
	switch {
	case e.before == nil:
		h.OnAdd(e.after, false)
	case e.missed:
		h.OnDelete(cache.DeletedFinalStateUnknown{Obj: e.before})
	case e.after == nil:
		h.OnDelete(e.before)
	default:
		h.OnUpdate(e.before, e.after)
	}
}

// urgent says whether an event changes a node's room. Any other one is late only as if its tenant had sent it late.
func (e podEvent) urgent() bool {
	before, after := e.before, e.after
	if before == nil || after == nil {
		return after == nil || after.Spec.NodeName != ""
	}
	return before.UID != after.UID || before.Spec.NodeName != after.Spec.NodeName ||
		before.Status.NominatedNodeName != after.Status.NominatedNodeName || !sameRequests(&before.Spec, &after.Spec)
}

// podBacklog has the events that the handler hasn't got yet.
type podBacklog struct {
	working bool
	urgent  []podEvent
	told    int                    // urgent events so far
	lead    time.Duration          // that the lines have taken more than urgent events
	waiting map[types.UID]podEvent // the others
	lines   map[string]*podLine    // by namespace
	round   []string               // these namespaces; the first one has its turn
}

// podLine is the order of a namespace's waiting events. Some may be gone.
type podLine struct {
	pods []types.UID
	debt time.Duration
}

func (b *podBacklog) add(e podEvent) {
	uid := e.pod().UID
	preempted := e.before != nil && e.after != nil && !preemption.PodTerminatingByPreemption(e.before) && preemption.PodTerminatingByPreemption(e.after)
	earlier, waits := b.waiting[uid]
	if e.behind = b.told + len(b.urgent); waits {
		delete(b.waiting, uid)
		e.before, e.behind = earlier.before, earlier.behind // before is the last version that the handler knows
	}
	if e.pod() == nil { // it came and went
		return
	}
	if e.urgent() || uid != e.after.UID {
		b.urgent = append(b.urgent, e)
		return
	}
	l := b.line(e.after.Namespace)
	switch b.waiting[uid] = e; {
	case preempted: // its preemptor would look for victims again
		l.pods = slices.Insert(l.pods, 0, uid)
	case !waits:
		l.pods = append(l.pods, uid)
	}
}

func (b *podBacklog) line(namespace string) *podLine {
	if b.lines == nil {
		b.lines, b.waiting = map[string]*podLine{}, map[types.UID]podEvent{}
	}
	l := b.lines[namespace]
	if l == nil {
		l = &podLine{}
		b.lines[namespace], b.round = l, append(b.round, namespace)
	}
	return l
}

// charge counts only while somebody waits.
func (b *podBacklog) charge(e podEvent, took time.Duration) {
	if len(b.waiting) > 0 {
		b.line(e.pod().Namespace).debt += took
	}
	if e.urgent() {
		took = -took
	}
	b.lead = max(b.lead+took, 0)
}

// next takes an event out of a backlog that has one. Urgent events get at least half of the time.
func (b *podBacklog) next() podEvent {
	if len(b.urgent) == 0 {
		b.lead = 0
	}
	if len(b.waiting) > 0 && b.lead == 0 {
		l := b.inTurn()
		if e := b.waiting[l.pods[0]]; e.behind <= b.told {
			delete(b.waiting, l.pods[0])
			l.pods = l.pods[1:]
			return e
		}
	}
	e := b.urgent[0]
	b.urgent[0], b.urgent = podEvent{}, b.urgent[1:]
	b.told++
	return e
}

// inTurn is the line of the next namespace without debt. Its first event is there.
func (b *podBacklog) inTurn() *podLine {
	for {
		namespace := b.round[0]
		switch l := b.lines[namespace]; {
		case l.debt >= podEventsTurn:
			l.debt -= podEventsTurn
			b.round = append(b.round[1:], namespace)
		case len(l.pods) == 0:
			delete(b.lines, namespace)
			b.round = b.round[1:]
		case b.waiting[l.pods[0]].after == nil:
			l.pods = l.pods[1:]
		default:
			return l
		}
	}
}
