// SPDX-License-Identifier: Apache-2.0

package host

import (
	"cmp"
	"context"
	"sync"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/cache"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/klog/v2"
	fwk "k8s.io/kube-scheduler/framework"
	upstream "k8s.io/kubernetes/pkg/scheduler/backend/queue"
	"k8s.io/kubernetes/pkg/scheduler/framework"

	"github.com/berth-scheduler/berth/host/evictor"
	"github.com/berth-scheduler/berth/host/locked"
	"github.com/berth-scheduler/berth/host/pace"
	"github.com/berth-scheduler/berth/host/queue"
)

// keptEvents is how many events the queue keeps at most for a policy's pods on their way to a node. It keeps them with their
// objects, and goes through all under its lock for each pod that is rejected. One pod that waits for a
// minute would let a tenant fill the scheduler's memory with old versions of another.
const keptEvents = 32

func boundQueue(h *Host, q upstream.SchedulingQueue) *boundedQueue {
	replays := replaysOf(q)
	short, sieve := shortcutOf(q, &h.desk)
	b := &boundedQueue{
		SchedulingQueue: q, commit: &h.commit, desk: &h.desk, evictor: h.evictor, way: newWay(h, q),
		events: h.events(), flight: locked.New(flight{placed: sets.New[types.UID](), ended: sets.New[types.UID]()}),

		shortcut:    locked.New(short),
		sieve:       sieve,
		flushes:     flushesOf(q),
		replays:     replays,
		firstGroups: cache.NewExpiring(),
		standIns:    standInsOf(q),
		flood:       locked.New(flood{shares: pace.Shares{Most: eventTime, Share: eventShare}}),
		churn:       locked.New(churn{shares: pace.Shares{Most: eventTime, Share: eventShare}, aside: sets.New[fwk.EntityKey]()}),
		nominations: locked.New(nominations{held: map[types.UID]*lease{}, ended: map[types.UID]ended{}}),
		schedules:   func() bool { return h.gate.isOpen() && h.leads() },
	}
	b.way.showNominations = b.showNominations
	return b
}

// boundedQueue is a scheduler's queue with that limit. Beyond it, a pod that is rejected after its wait is
// tried again after its back-off, whatever happened.
type boundedQueue struct {
	upstream.SchedulingQueue
	commit  *commit
	desk    *queue.Desk
	way     *way
	evictor *evictor.Evictor
	events  []eventRow
	flight  locked.Value[flight]

	lines    sync.Map // a mutex for the events of each resource; is locked before shortcut
	flood    locked.Value[flood]
	shortcut locked.Value[shortcut] // is locked before the queue
	sieve    *sieve                 // nil without a shortcut
	standIns *standIns
	flushes  *flushes
	replays  *replays

	members  sync.Mutex // is locked before nominations, while the member of a group returns or is updated
	churn    locked.Value[churn]
	groups   fwk.PodGroupManager // the scheduler's cache; nil without a scheduler
	releases releases

	firstGroups *cache.Expiring // timestamps by group: see keepPlaceOnce

	nominations locked.Value[nominations] // is locked before the queue
	schedules   func() bool               // this process does, and knows the policies
	preemptions []fwk.PreEnqueuePlugin    // kube-scheduler's own, of each profile
}

// flight is what there is to know of pods that the queue takes to be in flight.
type flight struct {
	placed sets.Set[types.UID] // have a node, and wait for pre_bind_pre_flight, their nomination or approval
	events int                 // since there are any
	ended  sets.Set[types.UID] // were placed for too long, or are members that return; until their attempts end
}

// placed notes that a pod has passed Permit, or waits there.
func (q *boundedQueue) placed(uid types.UID) {
	q.flight.Lock().placed.Insert(uid)
	q.flight.Unlock()
}

// returning notes that a pod loses its node. After its wait it isn't in flight, so an update would add it to the
// queue. The queue refuses a second copy of a lone pod, but not of a member.
func (q *boundedQueue) returning(pod *v1.Pod) {
	if queue.InGroup(pod) {
		q.flight.Lock().ended.Insert(pod.UID)
		q.flight.Unlock()
	}
}

func (q *boundedQueue) hasEnded(uid types.UID) bool {
	defer q.flight.RUnlock()
	return q.flight.RLock().ended.Has(uid)
}

func (q *boundedQueue) MoveAllToActiveOrBackoffQueue(logger klog.Logger, event fwk.ClusterEvent, before, after any, check upstream.PreEnqueueCheck) {
	q.way.world.Aggregates.CatchUp(cmp.Or(before, after))
	q.way.noteVacated(event, before)
	q.move(change{logger, event, before, after, check})
	q.kept(1)
}

// Activate is an event for each pod that is in flight.
func (q *boundedQueue) Activate(logger klog.Logger, pods map[string]*v1.Pod) {
	q.SchedulingQueue.Activate(logger, pods)
	q.kept(len(pods))
}

// kept counts events that the queue may have kept.
func (q *boundedQueue) kept(events int) {
	f := q.flight.Lock()
	defer q.flight.Unlock()
	if f.events += events; len(f.placed) == 0 {
		f.events = 0
	}
	if f.events < keptEvents {
		return
	}
	f.events = 0
	for uid := range f.placed {
		f.ended.Insert(uid)
		q.SchedulingQueue.Done(uid)
	}
	clear(f.placed)
}

// AddUnschedulablePodIfNotPresent has the queue look for no events that it hasn't kept: a pod that no plugin
// rejected is tried again anyway. For the pods of a group it never looks.
func (q *boundedQueue) AddUnschedulablePodIfNotPresent(logger klog.Logger, pod *framework.QueuedPodInfo, cycle int64) error {
	if queue.InGroup(pod.Pod) {
		q.members.Lock()
		defer q.members.Unlock()
		defer q.memberChanged(pod.Pod, time.Now())
		if q.hasEnded(pod.Pod.UID) {
			q.way.refresh(pod)
		}
	} else {
		if waited := q.way.group.enter(); waited {
			q.way.refresh(pod)
		}
		defer q.way.group.leave()
	}
	q.way.failed(pod.Pod.UID, q.way.recurs(pod))
	if queue.InGroup(pod.Pod) {
		q.desk.FailedInGroup(pod.Pod, pod.Attempts)
	}
	if len(pod.UnschedulablePlugins)+len(pod.PendingPlugins) == 0 {
		q.desk.Rejections.Erred(pod.Pod.UID)
	}
	switch ended, limited := q.forget(pod.Pod.UID), q.way.cycles.HasPolicies(); {
	case queue.InGroup(pod.Pod):
	case ended, limited && q.replays.add(cycle, 0) > replayedEvents:
		pod.UnschedulablePlugins, pod.PendingPlugins = sets.New[string](), sets.New[string]()
	case limited:
		q.replays.pods.Store(pod.Pod.UID, &replay{})
		defer q.replays.pods.Delete(pod.Pod.UID)
	}
	q.desk.Rejections.Updated(pod.Pod) // it may have changed during its attempt
	return q.way.putBack(logger, pod, cycle)
}

// Update leaves such a pod alone, which the queue would take for a new one. The scheduler reads it
// again before it hands it back.
func (q *boundedQueue) Update(ctx context.Context, before, after *v1.Pod) {
	p := q.prepare(ctx, after)
	if queue.InGroup(after) {
		q.members.Lock()
		defer q.members.Unlock()
		defer q.memberChanged(after, time.Now())
	}
	if q.hasEnded(after.UID) {
		return
	}
	if before.Status.NominatedNodeName != "" || after.Status.NominatedNodeName != "" {
		n := q.nominations.Lock()
		defer q.nominations.Unlock() // or a nomination that lapses now would come back
		before, after = n.readUpdate(q, before, after)
	}
	q.desk.Rejections.Updated(after)
	q.handOver(p, before, after, func(before, after *v1.Pod) { q.SchedulingQueue.Update(ctx, before, after) })
	q.kept(1)
}

// Done is called for each pod that isn't handed back.
func (q *boundedQueue) Done(uid types.UID) {
	q.forget(uid)
	q.SchedulingQueue.Done(uid)
}

func (q *boundedQueue) forget(uid types.UID) (ended bool) {
	f := q.flight.Lock()
	defer q.flight.Unlock()
	ended = f.ended.Has(uid)
	f.ended.Delete(uid)
	f.placed.Delete(uid)
	return ended
}
