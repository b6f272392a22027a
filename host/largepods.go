// SPDX-License-Identifier: Apache-2.0

package host

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	v1 "k8s.io/api/core/v1"
	fwk "k8s.io/kube-scheduler/framework"

	"github.com/berth-scheduler/berth/host/pace"
	"github.com/berth-scheduler/berth/host/queue"
	"github.com/berth-scheduler/berth/host/run"
)

// kube-scheduler's plugins go through a pod's lists for each node, or for each placed pod. With thousands of entries, one attempt
// can take an hour. So an attempt with a large pod has largeAttempt, and those that stall have run.LargeShare of the time per
// namespace. Other pods have no deadline, because others' objects can make their attempts slow. limitGroup has the exceptions.
const largeAttempt = 10 * time.Second

// largePods is the time of such attempts.
type largePods struct {
	deadline atomic.Pointer[deadline] // nil unless one is under way

	// What follows is for the scheduling goroutine.
	shares    pace.Shares
	groupTime time.Duration // what limitGroup allows the current group; 0 for a single pod
	copied    int           // bytes of claims in all cycles of that group so far
}

type deadline struct {
	at    time.Time
	why   string
	large bool // the attempt counts for its namespace's share
}

// fewClaims is how many volume claims an ordinary pod has. For each node, each may be compared with thousands of free volumes.
const fewClaims = 8

func countClaims(pod *v1.Pod) (n int) {
	for i := range pod.Spec.Volumes {
		if v := &pod.Spec.Volumes[i]; v.PersistentVolumeClaim != nil || v.Ephemeral != nil {
			n++
		}
	}
	return n
}

// IsLarge says whether a pod's own lists can make its attempt slow.
func IsLarge(pod *v1.Pod) bool {
	disks := 0
	for i := range pod.Spec.Volumes {
		disks += diskBytes(&pod.Spec.Volumes[i])
	}
	return countClaims(pod) > fewClaims || run.Heavy(pod) || disks > run.HeavyText || max(diskEntries(pod), len(pod.Spec.ResourceClaims)) > run.HeavyEntries
}

// spent says whether pods have to wait, also if no others do. Any that came a moment later would wait for their whole attempt.
func (l *largePods) spent(pods []*v1.Pod) bool {
	return len(pods) > 0 && l.shares.Spent(pods[0].Namespace) && slices.ContainsFunc(pods, IsLarge)
}

// timeOfGroup is longer than a policy's own limit, which should come first because it keeps what was found.
func timeOfGroup(pods int) time.Duration {
	return largeAttempt + run.GroupTime + time.Duration(pods)*run.MemberTime
}

func (l *largePods) begin(pods []*v1.Pod) {
	if slices.ContainsFunc(pods, queue.InGroup) {
		l.groupTime = timeOfGroup(len(pods))
	}
	if i := slices.IndexFunc(pods, IsLarge); i >= 0 {
		most := max(largeAttempt, l.groupTime)
		why := fmt.Sprintf("pod %s is large: want its attempt within %s, got a longer one; use fewer terms, volumes or ports, or faster policies", pods[i].Name, most)
		l.deadline.Store(&deadline{time.Now().Add(most), why, true})
	}
}

// limitGroup gives the rest of a group's attempt a deadline, unless it has one. kube-scheduler reserves each member again for
// each set of nodes and for each pod of a lower priority in the cluster, and copies its unbound claims each time.
// [measured] One pod with eight large claims stopped all scheduling for 87 s, with 500 pods of a lower priority.
func (l *largePods) limitGroup(what, help string) {
	if l.groupTime > 0 && l.deadline.Load() == nil {
		l.deadline.Store(&deadline{at: time.Now().Add(l.groupTime), why: fmt.Sprintf("want %s within %s, got a longer one; %s", what, l.groupTime, help)})
	}
}

// maxCopied is how many bytes of claims a group's attempt copies without a deadline. That takes some seconds at most.
const maxCopied = 16 << 20

// copies counts the claims of a pod that is tried in one set of nodes.
func (l *largePods) copies(bytes int) {
	if l.groupTime == 0 {
		return
	}
	if l.copied += bytes; l.copied > maxCopied {
		l.limitGroup("the attempt of a group with large claims", "use fewer labels and annotations in its claims, or fewer sets of nodes")
	}
}

// end counts the delay that the attempt has caused.
func (l *largePods) end(namespace string, delay time.Duration) {
	l.groupTime, l.copied = 0, 0
	if d := l.deadline.Swap(nil); d != nil && d.large && delay > stallingAttempt {
		l.shares.Took(namespace, time.Now().Add(-delay), delay)
	}
}

// late is an error once the time is over, else nil.
func (l *largePods) late() *fwk.Status {
	if d := l.deadline.Load(); d != nil && !time.Now().Before(d.at) {
		return run.AsForeign(d.why) // the placed pods of others take a part of the time
	}
	return nil
}

// bound is for steps in which plugins go through all nodes. They report success for what they have found until the context
// ended, so late must follow.
func (l *largePods) bound(ctx context.Context) (context.Context, context.CancelFunc) {
	if d := l.deadline.Load(); d != nil {
		return context.WithDeadline(ctx, d.at)
	}
	return ctx, func() {}
}

// RunPreScorePlugins ends with the deadline.
func (f *wrapped) RunPreScorePlugins(ctx context.Context, state fwk.CycleState, pod *v1.Pod, nodes []fwk.NodeInfo) *fwk.Status {
	ctx, stop := f.way.largePods.bound(ctx)
	defer stop()
	status := f.Framework.RunPreScorePlugins(ctx, state, pod, nodes)
	return cmp.Or(f.way.largePods.late(), status)
}
