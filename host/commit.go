// SPDX-License-Identifier: Apache-2.0

package host

import (
	"slices"

	v1 "k8s.io/api/core/v1"
	"k8s.io/klog/v2"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/framework"

	"github.com/berth-scheduler/berth/host/locked"
	"github.com/berth-scheduler/berth/host/queue"
)

// commit is the end of a pod group's attempt: the simulation is taken back, and each pod goes through
// Reserve and Permit for real. The snapshot shows nothing of this, and the group's status doesn't either.
type commit struct{ so locked.Value[committed] }

type committed struct {
	pods    map[string][]*framework.PodInfo // by node
	refusal *fwk.Status
}

func commits(state fwk.CycleState, pod *v1.Pod) bool {
	return queue.InGroup(pod) && !state.IsPodGroupSchedulingCycle()
}

// end forgets all of it, and returns why a pod was refused, if any was.
func (c *commit) end() (refusal *fwk.Status) {
	so := c.so.Lock()
	defer c.so.Unlock()
	refusal, *so = so.refusal, committed{}
	return refusal
}

func (c *commit) refused(status *fwk.Status) {
	if !status.IsSuccess() && !status.IsWait() {
		c.so.Lock().refusal = status
		c.so.Unlock()
	}
}

func (c *commit) add(pod *v1.Pod, node string) {
	so := c.so.Lock()
	defer c.so.Unlock()
	if so.pods == nil {
		so.pods = map[string][]*framework.PodInfo{}
	}
	so.pods[node] = append(so.pods[node], &framework.PodInfo{Pod: pod})
}

func (c *commit) remove(pod *v1.Pod, node string) {
	so := c.so.Lock()
	defer c.so.Unlock()
	if pods, ok := so.pods[node]; ok {
		so.pods[node] = slices.DeleteFunc(pods, func(p *framework.PodInfo) bool { return p.Pod.UID == pod.UID })
	}
}

// before is a node with the pods of the group that it was given before one. Without these, a policy would give
// them all the same part of it.
func (c *commit) before(pod *v1.Pod, ni fwk.NodeInfo) fwk.NodeInfo {
	so := c.so.Lock()
	defer c.so.Unlock()
	with := ni
	for _, p := range so.pods[ni.Node().Name] {
		if p.Pod.UID == pod.UID {
			break
		}
		if with == ni {
			with = ni.Snapshot()
		}
		with.AddPodInfo(p)
	}
	return with
}

// AddAttemptedPodGroupIfNeeded has a group back off if a policy refused a pod of it. After a successful simulation it
// would be the first in the queue again, at once and without end.
func (q *boundedQueue) AddAttemptedPodGroupIfNeeded(logger klog.Logger, group *framework.QueuedPodGroupInfo, cycle int64, status *fwk.Status) error {
	if refusal := q.commit.end(); refusal != nil && status.IsSuccess() {
		status = refusal
	}
	return q.SchedulingQueue.AddAttemptedPodGroupIfNeeded(logger, group, cycle, status)
}
