// SPDX-License-Identifier: Apache-2.0

package host

import (
	"cmp"
	"maps"
	"reflect"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/cache"
	resourcehelper "k8s.io/component-helpers/resource"
	"k8s.io/kubernetes/pkg/scheduler"
	"k8s.io/utils/ptr"

	"github.com/berth-scheduler/berth/host/locked"
)

// kube-scheduler handles the events of all pods one after the other, and keeps those that wait. [measured] An update of
// a 29 KB pod with a sidecar takes 60 ms, so 2,600 patches in 40 seconds kept new pods of others waiting for 106 seconds.
// Therefore namespaces take turns when the handler falls behind, and the waiting events of a pod become one.
// A new pod doesn't overtake a binding, a deletion or a resize, or it could be placed where there is no room.
// Changes of nominations aren't urgent, because a pod can cause them without end. The queue learns this scheduler's nominations from AddNominatedPod.

// podEventsTurn is the time that a namespace gets in each round. It pays for a longer event in the next rounds.
const podEventsTurn = time.Millisecond

// podEvents stands between the informer and the scheduler's handler, which it never calls twice at once.
type podEvents struct {
	handler cache.ResourceEventHandler
	limited func() bool
	assumed func(*v1.Pod) bool
	wake    func(nominated *v1.Pod)
	backlog locked.Value[podBacklog]
}

// takeTurnsAtPodEvents is called before the informers start. TestPodEventsOfScheduler fails if the private fields are renamed.
func takeTurnsAtPodEvents(s *scheduler.Scheduler, p *podEvents) {
	if all := valueOf[[]cache.ResourceEventHandlerRegistration](fieldOf(reflect.ValueOf(s), "registeredHandlers")); len(all) > 0 {
		handler := fieldOf(reflect.ValueOf(all[0]), "handler")
		p.handler = valueOf[cache.ResourceEventHandler](handler)
		handler.Set(reflect.ValueOf(p))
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
		p.wakeIfPlaced(e)
		b = p.backlog.Lock()
		b.charge(e, time.Since(begun))
	}
	*b = podBacklog{} // all debts end
}

// wakeIfPlaced is for a pod that has got a node while the end of its nomination waited. The handler wakes nobody then.
func (p *podEvents) wakeIfPlaced(e podEvent) {
	if e.before == nil || e.after == nil || e.before.Spec.NodeName != "" {
		return
	}
	if old := e.old(); e.ends(old.Status.NominatedNodeName) && (e.after.Spec.NodeName != "" || p.assumed(e.after)) {
		p.wake(old)
	}
}

// podEvent has no before for a new pod, and no after for a deleted one.
type podEvent struct {
	before, after *v1.Pod
	missed        bool      // the watch missed the deletion, so before may be out of date
	behind        int       // the number of urgent events that must be handled first
	nominations   [2]string // the last two nodes in the versions before after, newest first, if it joins events
}

// join puts an earlier event of the pod in front.
func (e *podEvent) join(earlier podEvent) {
	e.before, e.nominations = earlier.before, earlier.nominations // the last version that the handler knows
	if e.before != nil && e.nominations[0] == "" {
		e.nominations[0] = e.before.Status.NominatedNodeName
	}
	if node := earlier.after.Status.NominatedNodeName; node != "" && node != e.nominations[0] {
		e.nominations = [2]string{node, e.nominations[0]}
	}
}

// old is before, changed to show the last nomination that the joined events have ended.
// Otherwise the scheduler would keep it, and wake no pod for its room.
func (e podEvent) old() *v1.Pod {
	for _, node := range e.nominations {
		if e.ends(node) {
			return nominatedTo(node, e.before)
		}
	}
	return e.before
}

// ends says whether the pod gives up the room of a nomination.
func (e podEvent) ends(node string) bool {
	return node != "" && (e.after == nil || node != e.after.Status.NominatedNodeName && node != e.after.Spec.NodeName)
}

func (e podEvent) pod() *v1.Pod { return cmp.Or(e.before, e.after) }

func (e podEvent) tell(h cache.ResourceEventHandler) {
	switch {
	case e.before == nil:
		h.OnAdd(e.after, false)
	case e.missed:
		h.OnDelete(cache.DeletedFinalStateUnknown{Obj: e.old()})
	case e.after == nil:
		h.OnDelete(e.old())
	default:
		h.OnUpdate(e.old(), e.after)
	}
}

// urgent says whether an event binds, deletes or resizes a pod. A pod that begins to terminate ends its wait at Permit,
// or its preemptor's search for victims.
func (e podEvent) urgent() bool {
	before, after := e.before, e.after
	if before == nil || after == nil {
		return after == nil || after.Spec.NodeName != ""
	}
	return before.UID != after.UID || before.Spec.NodeName != after.Spec.NodeName ||
		before.DeletionTimestamp == nil && after.DeletionTimestamp != nil || !sameRequests(&before.Spec, &after.Spec) || resizedByKubelet(before, after)
}

// resizedByKubelet leaves out a container's first report, which repeats its requests.
func resizedByKubelet(before, after *v1.Pod) bool {
	a, b := reportedRequests(&before.Status), reportedRequests(&after.Status)
	same := func(a, b v1.ResourceList) bool {
		return a == nil || b == nil || maps.EqualFunc(a, b, resource.Quantity.Equal)
	}
	return len(a) == len(b) && !slices.EqualFunc(a, b, same) || resourcehelper.IsPodResizeInfeasible(before) != resourcehelper.IsPodResizeInfeasible(after)
}

func reportedRequests(s *v1.PodStatus) []v1.ResourceList {
	all := []v1.ResourceList{s.AllocatedResources, ptr.Deref(s.Resources, v1.ResourceRequirements{}).Requests}
	for _, c := range slices.Concat(s.InitContainerStatuses, s.ContainerStatuses) {
		all = append(all, c.AllocatedResources, ptr.Deref(c.Resources, v1.ResourceRequirements{}).Requests)
	}
	return all
}

// podBacklog has the events that the handler hasn't got yet.
type podBacklog struct {
	working bool
	urgent  []podEvent
	told    int                    // urgent events so far
	lead    time.Duration          // time that is owed to urgent events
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
	earlier, waits := b.waiting[uid]
	if e.behind = b.told + len(b.urgent); waits {
		delete(b.waiting, uid)
		if e.after != nil && len(e.after.Spec.SchedulingGates) == len(earlier.after.Spec.SchedulingGates) { // an ungated pod is like a new one
			e.behind = earlier.behind
		}
		e.join(earlier)
	}
	switch {
	case e.pod() == nil: // it came and went
	case e.urgent() || uid != e.after.UID: // a new pod can be replaced while it waits
		b.urgent = append(b.urgent, e)
	case waits:
		b.waiting[uid] = e
	default:
		l := b.line(e.after.Namespace)
		b.waiting[uid], l.pods = e, append(l.pods, uid)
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
