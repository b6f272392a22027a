// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	fwk "k8s.io/kube-scheduler/framework"

	"github.com/berth-scheduler/berth/host/metrics"
	"github.com/berth-scheduler/berth/host/world"
)

// lostReason is the reason of the Event about a pod that its node rejected.
const lostReason = "LostPlacement"

// maxEnded is how many pods may wait for a look at how they ended.
const maxEnded = 1000

// RunBindPlugins counts the pods that were bound already, and says so in words that help.
// The request of a plugin or policy is moot if a volume claim is replaced while it waits for its turn.
func (f *wrapped) RunBindPlugins(ctx context.Context, state fwk.CycleState, pod *v1.Pod, node string) *fwk.Status {
	needed := mootIf(ctx, func() error { return f.checkVolumeClaims(state, pod) })
	status := f.Framework.RunBindPlugins(needed, state, pod, node)
	switch err := status.AsError(); {
	case alreadyBound(err):
		return placedFirst(pod, err).WithPlugin(status.Plugin())
	case errors.Is(err, errClaimGone): // without the request's URL
		return fwk.AsStatus(errClaimGone)
	}
	return status
}

// placedFirst counts a pod that was bound already, and is its status.
func placedFirst(pod *v1.Pod, err error) *fwk.Status {
	metrics.LostPlacements.WithLabelValues(metrics.AlreadyBound).Inc()
	return fwk.AsStatus(fmt.Errorf("another scheduler placed the pod first, which happens if two schedulers have a profile %q: %w", pod.Spec.SchedulerName, err))
}

// alreadyBound says whether the API server refused a binding because the pod has a node.
// It answers other refusals as conflicts, too, for example of a pod that is being deleted.
func alreadyBound(err error) bool {
	return apierrors.IsConflict(err) && strings.Contains(err.Error(), "already assigned to node")
}

// endedUnseen says whether a pod, as the scheduler's informer knew it last, may have been
// rejected by its node. The informer leaves out pods that have ended, so a failed pod looks
// like a deleted one. But the kubelet rejects a pod before it reports a start.
//
// A pod that named its node has no condition PodScheduled until then. Tenants could create such pods
// without end, to use up the room and the requests for those of others.
func endedUnseen(pod *v1.Pod) bool {
	return pod.Spec.NodeName != "" && pod.DeletionTimestamp == nil && pod.Status.Phase == v1.PodPending && pod.Status.StartTime == nil &&
		slices.ContainsFunc(pod.Status.Conditions, func(c v1.PodCondition) bool { return c.Type == v1.PodScheduled })
}

// endings are the pods that ended before the scheduler saw them start.
type endings struct {
	world *world.World
	ours  func(*v1.Pod) bool // whether this process has a say about the pod
	pods  chan *v1.Pod
}

func newEndings(w *world.World, ours func(*v1.Pod) bool) *endings {
	return &endings{w, ours, make(chan *v1.Pod, maxEnded)}
}

// gone has a pod looked at that the scheduler's informer doesn't show any more.
func (x *endings) gone(pod *v1.Pod) {
	if endedUnseen(pod) {
		select {
		case x.pods <- pod:
		default: // a burst: what was counted shows it well enough
		}
	}
}

// run looks into how pods ended until ctx ends, one after the other: they are few, and the
// requests share their rate limit with those that bind pods.
func (x *endings) run(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case pod := <-x.pods:
			x.look(ctx, pod)
		}
	}
}

// look counts a pod if its node rejected it, and writes an Event about it.
func (x *endings) look(ctx context.Context, pod *v1.Pod) {
	if !x.ours(pod) {
		return
	}
	now, err := x.world.Handle.ClientSet().CoreV1().Pods(pod.Namespace).Get(ctx, pod.Name, metav1.GetOptions{})
	if err != nil || now.UID != pod.UID {
		return // deleted, as most are
	}
	if now.Status.Phase != v1.PodFailed || now.Status.Reason == "" || len(now.Status.ContainerStatuses) > 0 {
		return
	}
	metrics.LostPlacements.WithLabelValues(metrics.RejectionReason(now.Status.Reason)).Inc()
	x.world.Tell(now, v1.EventTypeWarning, lostReason, func() string {
		return fmt.Sprintf(
			"node %s rejected the pod (%s), though it had room for it when the pod was scheduled. Does another scheduler use this node? The pod is not tried again: its controller creates a new one.",
			now.Spec.NodeName, now.Status.Reason)
	})
}
