// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"reflect"
	"slices"
	"sync"

	v1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	"k8s.io/apimachinery/pkg/types"
	policylisters "k8s.io/client-go/listers/policy/v1"
	"k8s.io/klog/v2"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/framework/plugins/defaultpreemption"
	"k8s.io/kubernetes/pkg/scheduler/framework/preemption"

	"github.com/berth-scheduler/berth/host/evictor"
	"github.com/berth-scheduler/berth/host/run"
	"github.com/berth-scheduler/berth/host/world"
)

// kube-scheduler's preemption lists the placed members of each PodGroup whose pods are evicted together, whatever their priority.
//
//   - It fails if one names a node that doesn't exist, which any pod can. Such a member is left out.
//   - It parses their affinity terms again, for a lone preemptor once for each of their nodes. So it gets stubs
//     without terms. The snapshot's parsed pods take their places before any node or plugin sees them.

// correctedPreemption is DefaultPreemption with such a snapshot and the budgets of evictor.Quick, while there are policies.
type correctedPreemption struct {
	*defaultpreemption.DefaultPreemption
	handle *searchHandle
	large  *largePods
}

func correctPreemption(p *defaultpreemption.DefaultPreemption, cycles *run.Cycles, large *largePods) fwk.Plugin {
	h := &searchHandle{Handle: p.Evaluator.Handler, cycles: cycles}
	p.Evaluator.Interface = loneSearch{p.Evaluator.Interface, h}
	if groups := valueOf[*preemption.PodGroupEvaluator](fieldOf(reflect.ValueOf(p), "podGroupEvaluator")); groups != nil { // else the feature is off
		wrapField(groups, "pdbLister", func(l policylisters.PodDisruptionBudgetLister) any { return groupBudgets{l, h} })
		p.Evaluator.Handler, groups.Handle = h, &groupSearch{searchHandle: h, large: large}
		wrapField(p, "podGroupEvaluator", func(e *preemption.PodGroupEvaluator) any { return firstError{e} })
	}
	return correctedPreemption{p, h, large}
}

func (p correctedPreemption) PostFilter(ctx context.Context, state fwk.CycleState, pod *v1.Pod, nodes fwk.NodeToStatusReader) (*fwk.PostFilterResult, *fwk.Status) {
	p.handle.begin()
	defer p.handle.end()
	return p.DefaultPreemption.PostFilter(ctx, state, pod, nodes)
}

func (p correctedPreemption) PodGroupPostFilter(ctx context.Context, state fwk.PodGroupCycleState, group fwk.PodGroupInfo, schedule fwk.PodGroupSchedulingFunc) (*fwk.PodGroupPostFilterResult, *fwk.Status) {
	p.handle.begin()
	defer p.handle.end()
	s := p.handle.snapshot
	if s == nil {
		return p.DefaultPreemption.PodGroupPostFilter(ctx, state, group, schedule)
	}
	p.large.limitGroup("kube-scheduler's search for the group's victims", "use a smaller group, or a policy with pod_group_post_filter")
	p.handle.group, s.absent = group, &world.Absent{}
	simulate := p.handle.cycles.Without(s.absent, schedule)
	return p.DefaultPreemption.PodGroupPostFilter(ctx, state, group, func(ctx context.Context) (*fwk.PodGroupAssignments, *fwk.Status) {
		s.absent = nil // policies are told of each pod that leaves from now on
		return simulate(ctx)
	})
}

// searchHandle is that of searches for victims, which begin and end in the scheduling goroutine.
type searchHandle struct {
	fwk.Handle
	cycles   *run.Cycles
	snapshot *searchSnapshot  // nil without a search or policies
	group    fwk.PodGroupInfo // that searches, if any
}

func (h *searchHandle) begin() {
	if h.cycles.HasPolicies() {
		s := h.Handle.MutableSnapshotSharedLister()
		h.snapshot = &searchSnapshot{
			MutableSnapshotSharedLister: s, budgets: &evictor.Quick{PerNode: true}, placed: placedMembers{},
			stubs: sync.OnceValue(func() map[types.UID]stub { return stubsIn(s.NodeInfos()) }),
		}
	}
}

func (h *searchHandle) end() { h.snapshot, h.group = nil, nil }

func (h *searchHandle) MutableSnapshotSharedLister() fwk.MutableSnapshotSharedLister {
	if h.snapshot == nil {
		return h.Handle.MutableSnapshotSharedLister()
	}
	return h.snapshot
}

type searchSnapshot struct {
	fwk.MutableSnapshotSharedLister
	stubs   func() map[types.UID]stub
	budgets *evictor.Quick // of a lone pod
	absent  *world.Absent  // of a group, until its simulation
	placed  placedMembers  // of a group
}

type stub struct {
	pod    *v1.Pod
	parsed *framework.PodInfo
}

// stubsIn has one for each placed member with affinity terms.
func stubsIn(snapshot fwk.NodeInfoLister) map[types.UID]stub {
	stubs := map[types.UID]stub{}
	nodes, _ := snapshot.HavePodsWithAffinityList() // a snapshot has no errors
	for _, node := range nodes {
		for _, info := range node.GetPodsWithAffinity() {
			if parsed, ok := info.(*framework.PodInfo); ok && parsed.Pod.Spec.SchedulingGroup != nil {
				pod := *parsed.Pod
				pod.Spec.Affinity = nil
				stubs[pod.UID] = stub{&pod, parsed}
			}
		}
	}
	return stubs
}

// behind is nil unless a pod is a stub.
func (s *searchSnapshot) behind(pod *v1.Pod) *framework.PodInfo {
	if s != nil && pod.Spec.SchedulingGroup != nil {
		if stub := s.stubs()[pod.UID]; stub.pod == pod {
			return stub.parsed
		}
	}
	return nil
}

// restore changes what preemption has made of a stub.
func (s *searchSnapshot) restore(victim fwk.PodInfo) {
	if parsed := s.behind(victim.GetPod()); parsed != nil {
		*victim.(*framework.PodInfo) = *parsed
	}
}

// RemovePod and then AddPod are the first that a group's search does with a victim.
func (s *searchSnapshot) RemovePod(logger klog.Logger, pod *v1.Pod, node string) error {
	if parsed := s.behind(pod); parsed != nil {
		pod = parsed.Pod
	}
	if s.absent != nil {
		if ni, err := s.NodeInfos().Get(node); err == nil { // else RemovePod reports it
			s.absent.Add(pod, ni.Node())
		}
	}
	return s.MutableSnapshotSharedLister.RemovePod(logger, pod, node)
}

// AddPod gets victims, and the members of the group that searches.
func (s *searchSnapshot) AddPod(info fwk.PodInfo, node string) error {
	if s.restore(info); info.GetPod().Spec.NodeName == "" {
		info = placedInfo{info, s.placed.on(node, info.GetPod())}
	}
	return s.MutableSnapshotSharedLister.AddPod(info, node)
}

// loneSearch is the search of a lone pod on one node. It gets no stubs, and the budgets of evictor.Quick.
type loneSearch struct {
	preemption.Interface
	handle *searchHandle
}

func (w loneSearch) SelectVictimsOnNode(ctx context.Context, state fwk.CycleState, pod *v1.Pod, ni fwk.NodeInfo, victims []*preemption.DomainVictim, budgets []*policyv1.PodDisruptionBudget) ([]*v1.Pod, int, *fwk.Status) {
	for _, v := range victims {
		for _, member := range v.Pods() {
			w.handle.snapshot.restore(member)
		}
	}
	if s := w.handle.snapshot; s != nil {
		budgets = s.budgets.Budgets(budgets, lowerPods(pod, victims))
	}
	return w.Interface.SelectVictimsOnNode(ctx, state, pod, ni, victims, budgets)
}

func (s *searchSnapshot) PodGroupStates() fwk.PodGroupStateLister { return s }

func (s *searchSnapshot) Get(namespace, name string) (fwk.PodGroupState, error) {
	group, err := s.MutableSnapshotSharedLister.PodGroupStates().Get(namespace, name)
	if err != nil {
		return nil, err
	}
	return searchedGroup{group, s}, nil
}

type searchedGroup struct {
	fwk.PodGroupState
	snapshot *searchSnapshot
}

func (g searchedGroup) ScheduledPods() []*v1.Pod {
	pods := slices.DeleteFunc(g.PodGroupState.ScheduledPods(), func(pod *v1.Pod) bool {
		_, err := g.snapshot.NodeInfos().Get(pod.Spec.NodeName)
		return err != nil
	})
	for i, pod := range pods {
		if stub, ok := g.snapshot.stubs()[pod.UID]; ok {
			pods[i] = stub.pod
		}
	}
	return pods
}
