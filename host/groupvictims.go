// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"fmt"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/framework/preemption"
)

// groupSearch is the handle of kube-scheduler's preemption for pod groups, in the scheduling goroutine. That puts back all pods
// of a lower priority one by one, and evicts each after which a member doesn't fit. If the cause is another,
// it evicts those of the whole cluster. run/reprieve.go prevents this for policies, and groupSearch for other plugins.
type groupSearch struct {
	*searchHandle
	large   *largePods   // their deadline ends the search, and nobody is evicted
	last    types.UID    // the pod that was put back last. A group's pods are taken out in the same order.
	refused types.UID    // the member that didn't fit then
	node    fwk.NodeInfo // of that member
}

func (s *groupSearch) RunPreFilterExtensionAddPod(ctx context.Context, state fwk.CycleState, member *v1.Pod, other fwk.PodInfo, ni fwk.NodeInfo) *fwk.Status {
	if late := s.large.late(); late != nil {
		return late
	}
	s.last, s.refused = other.GetPod().UID, ""
	return s.Handle.RunPreFilterExtensionAddPod(ctx, state, member, other, ni)
}

func (s *groupSearch) RunFilterPluginsWithNominatedPods(ctx context.Context, state fwk.CycleState, member *v1.Pod, ni fwk.NodeInfo) *fwk.Status {
	if late := s.large.late(); late != nil { // the victim is taken out, which fails
		return late
	}
	status := s.Handle.RunFilterPluginsWithNominatedPods(ctx, state, member, ni)
	if refusedByOthers(status) && s.cycles.HasPolicies() {
		s.refused, s.node = member.UID, ni
	}
	return status
}

// RunPreFilterExtensionRemovePod ends the search if the member doesn't fit without the victim either.
func (s *groupSearch) RunPreFilterExtensionRemovePod(ctx context.Context, state fwk.CycleState, member *v1.Pod, other fwk.PodInfo, ni fwk.NodeInfo) *fwk.Status {
	if late := s.large.late(); late != nil {
		return late
	}
	status := s.Handle.RunPreFilterExtensionRemovePod(ctx, state, member, other, ni)
	if !status.IsSuccess() || member.UID != s.refused || other.GetPod().UID != s.last {
		return status
	}
	if now := s.Handle.RunFilterPluginsWithNominatedPods(ctx, state, member, s.node); refusedByOthers(now) {
		return fwk.AsStatus(fmt.Errorf("pod %s stopped fitting during the search for pods to evict: %s", member.Name, now.Message()))
	}
	return nil
}

// RunReservePluginsReserve reserves the copy that is on the node, because a view.Promise belongs to one copy.
func (s *groupSearch) RunReservePluginsReserve(ctx context.Context, state fwk.CycleState, member *v1.Pod, node string) *fwk.Status {
	return s.Handle.RunReservePluginsReserve(ctx, state, s.placed(member, node), node)
}

func (s *groupSearch) RunReservePluginsUnreserve(ctx context.Context, state fwk.CycleState, member *v1.Pod, node string) {
	s.Handle.RunReservePluginsUnreserve(ctx, state, s.placed(member, node), node)
}

func (s *groupSearch) placed(member *v1.Pod, node string) *v1.Pod {
	if s.snapshot == nil {
		return member
	}
	return s.snapshot.placed.on(node, member)
}

// placedMembers are copies of a group's pods that name their nodes, as assumed pods do. The search puts the queue's own pods on
// nodes, which policies would take for nominated ones. Filters still get the queue's pod, as in any attempt.
type placedMembers map[podOnNode]*v1.Pod

func (m placedMembers) on(node string, member *v1.Pod) *v1.Pod {
	key := podOnNode{node, string(member.UID)}
	if m[key] == nil {
		m[key] = new(*member)
		m[key].Spec.NodeName = node
	}
	return m[key]
}

// placedInfo has such a copy, with the parsed terms and requests of the queue's pod.
type placedInfo struct {
	fwk.PodInfo
	pod *v1.Pod
}

func (p placedInfo) GetPod() *v1.Pod { return p.pod }

func refusedByOthers(status *fwk.Status) bool { return !status.IsSuccess() && status.Plugin() != Name }

// firstError is a group's search that fails with one error. kube-scheduler joins that error with itself once for each member
// that did fit, and each time its text doubles. [measured] A group of 40 pods used up 23 GiB.
type firstError struct{ *preemption.PodGroupEvaluator }

func (e firstError) Preempt(ctx context.Context, group fwk.PodGroupInfo, schedule fwk.PodGroupSchedulingFunc) (*fwk.PodGroupPostFilterResult, *fwk.Status) {
	result, status := e.PodGroupEvaluator.Preempt(ctx, group, schedule)
	for status.IsError() {
		joined, ok := status.AsError().(interface{ Unwrap() []error })
		if !ok {
			break
		}
		status = fwk.AsStatus(joined.Unwrap()[0])
	}
	return result, status
}
