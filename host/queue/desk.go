// SPDX-License-Identifier: Apache-2.0

// Package queue answers the scheduling queue for the policies. It knows which policy turned a
// pod down, asks policies without holding the queue up, and brings back the pods that an event,
// a policy or a swap may help.
package queue

import (
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"
	fwk "k8s.io/kube-scheduler/framework"

	"github.com/berth-scheduler/berth/host/index"
	"github.com/berth-scheduler/berth/host/locked"
	"github.com/berth-scheduler/berth/host/pace"
	"github.com/berth-scheduler/berth/host/run"
	"github.com/berth-scheduler/berth/host/world"
)

// Desk is where the scheduling queue's questions to the policies are answered, and from where
// pods come back to it.
type Desk struct {
	world  *world.World
	cycles *run.Cycles

	Rejections rejections
	Retries    Retries
	doubts     Retries // see Doubt
	excuses    Retries // see Excuse
	Hearings   hearings
	Questions  questions
	keyWaits   pace.Shares // see awaitKeys
	asking     locked.Value[lockTime]
	backlog    backlog
	floors     *floors
	suspects   suspects
	Waker      *waker
	Early      pace.Rates // pods tried again before their back-off is over
}

// Open makes the desk of a scheduler.
func (d *Desk) Open(w *world.World, c *run.Cycles) {
	d.world, d.cycles, d.floors = w, c, newFloors()
	d.Early = pace.Rates{PerSecond: EarlySecond, Burst: EarlyBurst}
	d.keyWaits = pace.Shares{Most: KeysBurst, Share: KeysShare}
	d.Hearings.ask, d.Hearings.docket = d.helps, locked.New(docket{event: &event{}, other: &event{}, missed: map[sender]*hearing{}, changed: map[string]time.Time{}})
	d.backlog.served, d.backlog.coming = map[int32]*pace.Budget{}, map[fwk.EntityKey]int{}
	d.Rejections.entity, d.Rejections.pool = d.entity, locked.New(newPool())
	d.Waker = newWaker(d)
}

// Forget drops what is known of a policy that is gone.
func (d *Desk) Forget(policy string) {
	d.floors.forget(policy)
	d.suspects.forget(policy)
	delete(d.Hearings.docket.Lock().changed, policy)
	d.Hearings.docket.Unlock()
}

// Gone forgets a deleted pod for good.
func (d *Desk) Gone(pod *v1.Pod) { d.leave(pod, d.Rejections.Drop) }

// Bound forgets a pod that has a node. Somebody else may have bound it while it gated its group.
func (d *Desk) Bound(pod *v1.Pod) {
	if pod.Spec.SchedulingGroup == nil { // a member's answer brings its group back
		d.Questions.Forget(pod.UID)
	}
	d.leave(pod, d.Rejections.Forget)
}

// Dequeued forgets the gate of a member that has left the queue, perhaps because somebody else has bound it.
// The desk may hear of that later, or have heard of it before the queue asked about the pod once more.
func (d *Desk) Dequeued(pod *v1.Pod) {
	if InGroup(pod) {
		d.leave(pod, d.Rejections.Ungate)
	}
}

// leave has the others tried if a pod was the last one to gate its group.
func (d *Desk) leave(pod *v1.Pod, forget func(types.UID)) {
	gated := InGroup(pod) && d.Rejections.gated(pod.UID)
	if forget(pod.UID); gated && !d.Rejections.GatesGroupOf(pod) {
		d.Wake(pod)
	}
}

// Activate moves pods to the active queue. It must not be called under the
// queue's lock. Activate skips back-off, so it is called once for all single pods of
// one cause. It locks the queue for no more pods at a time than an event moves.
func (d *Desk) Activate(pods []*v1.Pod) {
	d.Questions.Doubt(pods...)
	single, grouped := splitGrouped(d.onePerGroup(pods))
	slices.SortStableFunc(single, byPriorityAndAge) // the scheduler takes pods between two parts
	for part := range slices.Chunk(single, MaxMoved) {
		d.activate(part)
	}
	d.activateEach(grouped)
}

func (d *Desk) activate(pods []*v1.Pod) {
	if len(pods) == 0 {
		return
	}
	set := make(map[string]*v1.Pod, len(pods))
	for _, p := range pods {
		set[p.Namespace+"/"+p.Name] = p
	}
	d.world.Handle.Activate(d.world.Logger, set)
}

// Pending are the pods without a node in a namespace, or with "" in all.
func (d *Desk) Pending(namespace string) []*v1.Pod {
	factory := d.world.Handle.SharedInformerFactory()
	if factory == nil {
		return nil
	}
	pods, _ := index.Pods(factory, namespace).List(labels.Everything()) // an informer's lister has no errors
	return slices.DeleteFunc(pods, func(pod *v1.Pod) bool { return pod.Spec.NodeName != "" || pod.DeletionTimestamp != nil })
}

// TurnedDown notes which policy turned a cycle's pod down, or each of its group, so that only what concerns it
// requeues the pod. If the policy is another one by now, whoever swapped it has
// looked for its pods before this one was noted: the pod, which is in flight, is
// marked to be queued again at once.
func (d *Desk) TurnedDown(c *run.Cycle, cp *run.CyclePolicy) {
	var again []*v1.Pod
	for _, pod := range c.Subjects() {
		switch {
		case !d.Rejections.Add(pod, cp.Entry):
		case d.outdated(c, cp):
			again = append(again, pod)
		case !InGroup(pod) && d.Hearings.changedSince(cp.Entry.Name, c.Now): // its hearing may be over; groups return anyway
			d.Waker.wakeInTurn(cp.Entry.Name, []*v1.Pod{pod})
		}
	}
	if len(again) > 0 {
		d.Activate(again)
	}
}

// outdated says whether the policy's answer in this cycle is no longer the one
// that it would give.
func (d *Desk) outdated(c *run.Cycle, cp *run.CyclePolicy) bool {
	if set := d.cycles.Active.Load(); set.Serial != c.Serial && !set.Has(cp.Entry) {
		return true
	}
	quarantined := cp.Blocked != nil && !cp.Unfit && cp.Entry.Version != nil
	return quarantined && !cp.Entry.Version.OutFor(c.Pod, d.world.Clock())
}
