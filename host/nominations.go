// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/component-helpers/scheduling/corev1"
	"k8s.io/klog/v2"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/framework"

	"github.com/berth-scheduler/berth/host/evictor"
	"github.com/berth-scheduler/berth/host/pace"
	"github.com/berth-scheduler/berth/host/queue"
	"github.com/berth-scheduler/berth/host/run"
)

// A nomination keeps room from other pods until an attempt of its pod or a higher priority ends it. Policies nominate pods
// without victims, and so does a wait in Permit. The owner could then keep the pod from its next attempt for ever: by a
// gate, or by deleting it with a finalizer, which even frees its quota. So a nomination lapses if its pod can't be tried.
//
// That is also kept in memory, because the owner can make the pod too large for a patch of its status.
// It holds for all pods once there is any policy, because the owner can change a pod's labels after its nomination.
// It still holds after the last policy is gone, because nominations stay, and an attempt under way can add one.
const (
	nominationLease = time.Minute      // without an attempt
	lastCall        = 10 * time.Second // of that time, in which the pod is activated: a gate may answer late
	sweepEvery      = time.Second
)

// lapsedReason is the reason of the Event about such a pod.
const lapsedReason = "NominationLapsed"

// nominations are those of the pods in the queue.
type nominations struct {
	held     map[types.UID]*lease
	ended    map[types.UID]ended
	unshown  []*v1.Pod // whose nominations ended before their status showed them: the scheduler wakes nobody for these
	shown    []*v1.Pod // whose nominations an attempt ended: it wakes others only if the patch of the status succeeds
	sweeping bool
	set      *run.ActiveSet // at the last sweep
}

// lease is a nomination that holds.
type lease struct {
	pod    *v1.Pod
	node   string
	since  time.Time // the pod last had an attempt, or was waiting for one
	called bool      // it was activated since

	replaced string // the node in the pod's status when an attempt chose another one; see readUpdate

	info atomic.Pointer[framework.PodInfo] // see sharedNominees
}

// ended is a nomination that the pod's status may still show.
type ended struct {
	node string
	lost string // the node of its last wait, which the status may show later, or the one that a lapsed nomination had replaced
}

func (e ended) has(node string) bool { return node != "" && (node == e.node || node == e.lost) }

// hold notes a nomination. One that is known keeps its time.
func (n *nominations) hold(q *boundedQueue, pod *v1.Pod, node string) {
	if q.way.world.Handle == nil { // no profile has our plugins
		return
	}
	delete(n.ended, pod.UID)
	if held := n.held[pod.UID]; held != nil {
		held.pod, held.node, held.replaced = pod, node, ""
		return
	}
	n.held[pod.UID] = &lease{pod: pod, node: node, since: time.Now()}
	if !n.sweeping {
		n.sweeping, n.set = true, q.way.cycles.Active.Load()
		time.AfterFunc(sweepEvery, q.sweep)
	}
}

// renew is hold after an attempt. last is the lease before it, if any.
func (n *nominations) renew(q *boundedQueue, pod *v1.Pod, node string, last *lease) {
	n.hold(q, pod, node)
	held := n.held[pod.UID]
	if held == nil {
		return
	}
	if last != nil {
		held.replaced = last.replaced
		held.info.Store(last.info.Load())
	}
	if node != pod.Status.NominatedNodeName {
		held.replaced = pod.Status.NominatedNodeName
	}
}

// drop ends a pod's lease, for a nomination to the next node or to none.
func (n *nominations) drop(q *boundedQueue, pod *v1.Pod, next string) {
	if held := n.held[pod.UID]; held != nil && held.node != next && held.node != pod.Status.NominatedNodeName && q.way.cycles.HadPolicies() {
		n.unshown = append(n.unshown, nominatedTo(held.node, pod))
	}
	delete(n.held, pod.UID)
}

// nominatedTo is a copy of a pod whose status has a node, or none. The event for the end of a nomination has such a pod.
func nominatedTo(node string, pod *v1.Pod) *v1.Pod {
	pod = new(*pod)
	pod.Status.NominatedNodeName = node
	return pod
}

// read is a pod as the queue may get it, which takes the nomination from the status.
func (n *nominations) read(q *boundedQueue, pod *v1.Pod) *v1.Pod {
	switch node := pod.Status.NominatedNodeName; {
	case node == "":
		if q.way.cycles.HadPolicies() { // the queue wouldn't while the pod is handed back
			q.SchedulingQueue.DeleteNominatedPodIfExists(pod)
		}
		delete(n.held, pod.UID)
		delete(n.ended, pod.UID)
	case n.ended[pod.UID].has(node):
		pod = nominatedTo("", pod)
	default:
		n.hold(q, pod, node)
	}
	return pod
}

// readUpdate is read for two versions. An event that comes late neither ends nor replaces a nomination that it doesn't show yet.
// The queue keeps a nomination if neither version has a node.
func (n *nominations) readUpdate(q *boundedQueue, before, after *v1.Pod) (_, _ *v1.Pod) {
	held, node := n.held[after.UID], after.Status.NominatedNodeName
	if held != nil && held.node != before.Status.NominatedNodeName && (node == "" || node == held.replaced && node != held.node) && q.way.cycles.HadPolicies() {
		return nominatedTo("", before), nominatedTo("", after)
	}
	return before, n.read(q, after)
}

func (q *boundedQueue) Add(ctx context.Context, pod *v1.Pod) {
	p := q.prepare(ctx, pod)
	defer q.memberChanged(pod, time.Now())
	if pod.Status.NominatedNodeName != "" {
		n := q.nominations.Lock()
		defer q.nominations.Unlock() // as in Update
		pod = n.read(q, pod)
	}
	q.handOver(p, pod, pod, func(_, pod *v1.Pod) { q.SchedulingQueue.Add(ctx, pod) })
}

// showNominations gives pods the changes of their nominations whose events still wait in podEvents. The end of a victim can overtake
// such an event and wake the preemptor. Without its node, it would evict further pods while the other victims terminate.
func (q *boundedQueue) showNominations(entity framework.QueuedEntityInfo) {
	if !q.way.cycles.HadPolicies() {
		return
	}
	entity.ForEachPodInfo(func(p *framework.QueuedPodInfo) bool {
		now := q.way.pending(p.Pod)
		if now == nil || now.Status.NominatedNodeName == p.Pod.Status.NominatedNodeName {
			return true
		}
		node, ended := now.Status.NominatedNodeName, q.nominations.RLock().ended[now.UID]
		if q.nominations.RUnlock(); !ended.has(node) {
			p.PodInfo = new(*p.PodInfo) // the failure handler may still read the old one
			_, _ = entity.Update(nominatedTo(node, p.Pod))
		}
		return true
	})
}

// wakeForNomination tries the pods again from which a pod's nomination has kept room.
func (q *boundedQueue) wakeForNomination(pod *v1.Pod) {
	q.MoveAllToActiveOrBackoffQueue(q.way.world.Logger, framework.EventAssignedPodDelete, pod, nil, func(other *v1.Pod) bool {
		return corev1.PodPriority(other) <= corev1.PodPriority(pod)
	})
}

// AddNominatedPod is called after each failed attempt.
func (q *boundedQueue) AddNominatedPod(logger klog.Logger, info fwk.PodInfo, change *fwk.NominatingInfo) {
	n, pod := q.nominations.Lock(), info.GetPod()
	defer q.nominations.Unlock()
	written := pod.Status.NominatedNodeName
	node := written
	if change.Mode() == fwk.ModeOverride {
		node = change.NominatedNodeName
	} else if n.ended[pod.UID].has(node) {
		node = ""
	}
	held := n.held[pod.UID]
	if held != nil && held.node == written && node != written && q.way.cycles.HadPolicies() {
		n.shown = append(n.shown, pod)
	}
	if n.drop(q, pod, node); node != "" {
		n.renew(q, pod, node, held)
	} else if written != "" && q.way.cycles.HadPolicies() && q.way.pending(pod) != nil { // else no Delete follows
		n.ended[pod.UID] = ended{node: written, lost: n.ended[pod.UID].lost}
	}
	q.SchedulingQueue.AddNominatedPod(logger, info, &fwk.NominatingInfo{NominatingMode: fwk.ModeOverride, NominatedNodeName: node})
}

// nominatedInVain says whether a failed attempt ends a nomination that no plugin has renewed. Each attempt would else extend its lease.
//
// One that has lapsed doesn't come back, because policies may have given its part of a quota to other pods.
// DefaultPreemption never ends that of a pod that doesn't preempt, which has it from a wait in Permit. It does end one
// to a node where no eviction helps, but the owner can make an earlier plugin fail. For a group, that depends on the other members.
func (q *boundedQueue) nominatedInVain(pod *v1.Pod, status *fwk.Status) bool {
	node, ended := pod.Status.NominatedNodeName, q.nominations.RLock().ended[pod.UID]
	if q.nominations.RUnlock(); neverPreempts(pod) || node != "" && node == ended.node {
		return true
	}
	unfit, known := errors.AsType[*framework.FitError](status.AsError())
	return known && node != "" && !queue.InGroup(pod) && unfit.Diagnosis.NodeToStatus.Get(node).Code() == fwk.UnschedulableAndUnresolvable
}

func neverPreempts(pod *v1.Pod) bool {
	return pod.Spec.PreemptionPolicy != nil && *pod.Spec.PreemptionPolicy == v1.PreemptNever
}

// lostNode notes that a pod's wait is over. The scheduler has written the node into its status, and doesn't
// take that back if its informer is behind. The update would come as a nomination.
func (q *boundedQueue) lostNode(pod *v1.Pod, node string) {
	defer q.nominations.Unlock()
	if n := q.nominations.Lock(); q.way.pending(pod) != nil { // else no Delete follows
		n.ended[pod.UID] = ended{node: n.ended[pod.UID].node, lost: node}
	}
}

// DeleteNominatedPodIfExists is called when a pod gets its node.
func (q *boundedQueue) DeleteNominatedPodIfExists(pod *v1.Pod) {
	delete(q.nominations.Lock().held, pod.UID)
	q.nominations.Unlock()
	q.SchedulingQueue.DeleteNominatedPodIfExists(pod)
}

func (q *boundedQueue) Delete(logger klog.Logger, pod *v1.Pod) {
	defer q.memberChanged(pod, time.Now())
	n := q.nominations.Lock()
	n.drop(q, pod, "")
	delete(n.ended, pod.UID)
	q.nominations.Unlock()
	q.way.putBacks.Lock()
	defer q.way.putBacks.Unlock()
	q.SchedulingQueue.Delete(logger, pod)
	q.desk.Dequeued(pod)
}

// sweep runs for as long as there are nominations.
func (q *boundedQueue) sweep() {
	due, lapsed, unshown := q.overdue()
	q.desk.ActivateEach(due)
	for _, pod := range slices.Concat(lapsed, unshown) {
		q.wakeForNomination(pod)
	}
	for _, pod := range lapsed {
		if deleted(pod) {
			continue
		}
		go q.clearStatus(pod)
		q.way.world.Tell(pod, v1.EventTypeWarning, lapsedReason, func() string {
			return "node " + pod.Status.NominatedNodeName + " is no longer kept free for the pod, because the pod can't enter the scheduling queue"
		})
	}
	n := q.nominations.Lock()
	defer q.nominations.Unlock()
	if n.sweeping = len(n.held)+len(n.unshown)+len(n.shown) > 0 && !q.way.world.Closed.Load(); n.sweeping {
		time.AfterFunc(sweepEvery, q.sweep)
	} else {
		n.set = nil // which would keep its versions in memory
	}
}

var errNominatedAnew = errors.New("the lapsed nomination was replaced")

// clearStatus takes a lapsed nomination out of its pod's status. The next scheduler would take it from
// there, and so would kube-scheduler's preemption for a pod group.
func (q *boundedQueue) clearStatus(pod *v1.Pod) {
	node := pod.Status.NominatedNodeName
	ctx, cancel := context.WithTimeout(pace.InLane(context.Background(), pod.Namespace+" has lapsed nominations"), nominationLease)
	defer cancel()
	ctx = mootIf(ctx, func() error {
		defer q.nominations.RUnlock()
		if q.nominations.RLock().ended[pod.UID].node != node {
			return errNominatedAnew
		}
		return nil
	})
	if err := evictor.ClearNomination(ctx, q.way.world.Handle, pod, node); err != nil && !errors.Is(err, errNominatedAnew) {
		q.way.world.Logger.Error(err, "A lapsed nomination stays in the pod's status", "pod", klog.KObj(pod))
	}
}

// overdue ends the nominations that have lapsed. It returns the pods that are due for an attempt, and those whose nominations have ended.
func (q *boundedQueue) overdue() (due, lapsed, unshown []*v1.Pod) {
	applies := q.way.cycles.HadPolicies() && q.schedules()
	n := q.nominations.Lock()
	defer q.nominations.Unlock()
	var inLine sets.Set[types.UID]
	turnedOff := n.turnedOff(q.way.cycles.Active.Load())
	for uid, held := range n.held {
		now, idle := q.way.pending(held.pod), time.Since(held.since)
		if held.called && inLine == nil {
			inLine = q.inLine()
		}
		switch {
		case now == nil: // a group's attempt can restore the nomination of a member that was replaced meanwhile
			n.drop(q, held.pod, "")
			q.SchedulingQueue.DeleteNominatedPodIfExists(held.pod)
		case !applies:
			held.since = time.Now()
		case !deleted(now) && (held.called && inLine.Has(uid) || q.excused(now)):
			held.since, held.called = time.Now(), false
		case deleted(now) || held.called && idle >= nominationLease:
			delete(n.held, uid)
			n.ended[uid] = ended{node: held.node, lost: held.replaced}
			q.SchedulingQueue.DeleteNominatedPodIfExists(now)
			lapsed = append(lapsed, nominatedTo(held.node, now))
		case !held.called && idle >= nominationLease-lastCall:
			held.since, held.called = time.Now().Add(lastCall-nominationLease), true
			due = append(due, now)
		case turnedOff:
			due = append(due, now)
		}
	}
	for _, pod := range n.shown {
		if now := q.way.pending(pod); now != nil && now.Status.NominatedNodeName == pod.Status.NominatedNodeName {
			n.unshown = append(n.unshown, pod)
		}
	}
	unshown, n.unshown, n.shown = n.unshown, nil, nil
	return due, lapsed, unshown
}

// turnedOff says whether a policy was suspended or deleted since the last sweep. It may have nominated any of the pods.
func (n *nominations) turnedOff(set *run.ActiveSet) bool {
	before := n.set
	n.set = set
	return before != set && slices.ContainsFunc(before.Entries, func(e *run.Entry) bool {
		return !e.Suspend && !slices.ContainsFunc(set.Entries, func(now *run.Entry) bool { return now.Name == e.Name && !now.Suspend })
	})
}

// inLine are the pods that get an attempt without any further event.
func (q *boundedQueue) inLine() sets.Set[types.UID] {
	uids := sets.New[types.UID]()
	for _, pod := range slices.Concat(q.PodsInBackoffQ(), q.PodsInActiveQ(), q.InFlightPods()) {
		uids.Insert(pod.UID)
	}
	return uids
}

// excused says whether a pod is behind a gate that opens by itself: it gives way, or waits for evictions.
func (q *boundedQueue) excused(pod *v1.Pod) bool {
	_, evicts := q.evictor.Gates(pod.UID)
	return evicts || q.way.places.rests(pod) || slices.ContainsFunc(q.preemptions, func(p fwk.PreEnqueuePlugin) bool {
		return !p.PreEnqueue(context.Background(), pod).IsSuccess()
	})
}
