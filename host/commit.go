// SPDX-License-Identifier: Apache-2.0

package host

import (
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/klog/v2"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/framework"

	"github.com/berth-scheduler/berth/host/locked"
	"github.com/berth-scheduler/berth/host/queue"
	"github.com/berth-scheduler/berth/host/run"
	"github.com/berth-scheduler/berth/host/view"
)

// commit is the end of a pod group's attempt: the simulation is taken back, and each pod goes through
// Reserve and Permit for real. The snapshot shows nothing of this, and the group's status doesn't either.
type commit struct{ so locked.Value[committed] }

type committed struct {
	pods    map[string][]fwk.PodInfo // by node
	refused bool
}

func commits(state fwk.CycleState, pod *v1.Pod) bool {
	return queue.InGroup(pod) && !state.IsPodGroupSchedulingCycle()
}

// end forgets all of it, and says whether a pod was refused.
func (c *commit) end() (refused bool) {
	so := c.so.Lock()
	defer c.so.Unlock()
	refused, *so = so.refused, committed{}
	return refused
}

// add notes that a pod is given a node.
func (c *commit) add(state fwk.CycleState, pod *v1.Pod, node string) {
	if !commits(state, pod) {
		return
	}
	so := c.so.Lock()
	defer c.so.Unlock()
	if so.pods == nil {
		so.pods = map[string][]fwk.PodInfo{}
	}
	so.pods[node] = append(so.pods[node], view.Placed(pod))
}

// remove notes that a pod loses its node. Policies may be the cause if any decides about it.
func (c *commit) remove(state fwk.CycleState, pod *v1.Pod, node string) {
	if !commits(state, pod) {
		return
	}
	so := c.so.Lock()
	defer c.so.Unlock()
	if i := slices.IndexFunc(so.pods[node], func(p fwk.PodInfo) bool { return p.GetPod().UID == pod.UID }); i >= 0 {
		so.pods[node], so.refused = slices.Delete(so.pods[node], i, i+1), so.refused || run.StateOf(state) != nil
	}
}

// before is a node of the snapshot as it was before a pod was given it: without the pod, and with the earlier ones of
// its group. A policy would else give them all the same part of the node.
func (c *commit) before(state fwk.CycleState, pod *v1.Pod, ni fwk.NodeInfo) fwk.NodeInfo {
	if state.IsPodGroupSchedulingCycle() { // a simulation may have put the pod there already
		return view.WithPods(ni, func(p *v1.Pod) bool { return p.UID != pod.UID })
	}
	if !commits(state, pod) {
		return ni
	}
	so := c.so.Lock()
	defer c.so.Unlock()
	pods := slices.Clone(ni.GetPods())
	for _, p := range so.pods[ni.Node().Name] {
		if p.GetPod().UID == pod.UID {
			break
		}
		pods = append(pods, p)
	}
	if len(pods) == len(ni.GetPods()) {
		return ni
	}
	return view.Sketch(ni.Node(), ni.GetImageStates(), pods)
}

// AddAttemptedPodGroupIfNeeded has a group back off if a policy refused a pod of it. After a successful simulation it
// would be the first in the queue again, at once and without end.
func (q *boundedQueue) AddAttemptedPodGroupIfNeeded(logger klog.Logger, group *framework.QueuedPodGroupInfo, cycle int64, status *fwk.Status) error {
	defer q.way.group.returned()
	if q.commit.end() && status.IsSuccess() {
		status = fwk.NewStatus(fwk.Unschedulable)
	}
	if status.IsSuccess() && q.way.cycles.HasPolicies() {
		q.keepPlaceOnce(group)
	}
	return q.SchedulingQueue.AddAttemptedPodGroupIfNeeded(logger, group, cycle, status)
}

// keepPlaceOnce is for a group of which some pods got nodes. It keeps its place in the queue, so that the others can preempt
// at once. With a new pod for each attempt it would stay the first, and no other pod of its priority would be tried.
func (q *boundedQueue) keepPlaceOnce(group *framework.QueuedPodGroupInfo) {
	key := group.GetKey()
	if kept, ok := q.firstGroups.Get(key); ok && kept.(time.Time).Equal(group.Timestamp) {
		group.Timestamp = time.Now()
		return
	}
	q.firstGroups.Set(key, group.Timestamp, placeKept)
}

// placeKept is how long Berth remembers that a group has kept its place.
const placeKept = time.Minute
