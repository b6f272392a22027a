// SPDX-License-Identifier: Apache-2.0

package host

import (
	"reflect"
	"slices"

	v1 "k8s.io/api/core/v1"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/framework/plugins/defaultpreemption"
	"k8s.io/kubernetes/pkg/scheduler/framework/preemption"

	"github.com/berth-scheduler/berth/host/run"
)

func correctPreemption(p *defaultpreemption.DefaultPreemption, cycles *run.Cycles) {
	handle := handleWithoutStrays{p.Evaluator.Handler, cycles}
	p.Evaluator.Handler = handle
	if e := valueOf[*preemption.PodGroupEvaluator](fieldOf(reflect.ValueOf(p), "podGroupEvaluator")); e != nil {
		e.Handle = &groupSearch{handleWithoutStrays: handle}
	}
}

// handleWithoutStrays hides the members of PodGroups whose node doesn't exist from kube-scheduler's preemption. Any pod can name
// such a node. Preemption would fail on the nodes of the other members, and everywhere for groups.
type handleWithoutStrays struct {
	fwk.Handle
	cycles *run.Cycles
}

func (h handleWithoutStrays) MutableSnapshotSharedLister() fwk.MutableSnapshotSharedLister {
	if !h.cycles.HasPolicies() {
		return h.Handle.MutableSnapshotSharedLister()
	}
	return snapshotWithoutStrays{h.Handle.MutableSnapshotSharedLister()}
}

type snapshotWithoutStrays struct {
	fwk.MutableSnapshotSharedLister
}

func (s snapshotWithoutStrays) PodGroupStates() fwk.PodGroupStateLister { return s }

func (s snapshotWithoutStrays) Get(namespace, name string) (fwk.PodGroupState, error) {
	group, err := s.MutableSnapshotSharedLister.PodGroupStates().Get(namespace, name)
	if err != nil {
		return nil, err
	}
	return groupWithoutStrays{group, s.NodeInfos()}, nil
}

type groupWithoutStrays struct {
	fwk.PodGroupState
	nodes fwk.NodeInfoLister
}

func (g groupWithoutStrays) ScheduledPods() []*v1.Pod {
	return slices.DeleteFunc(g.PodGroupState.ScheduledPods(), func(pod *v1.Pod) bool {
		_, err := g.nodes.Get(pod.Spec.NodeName)
		return err != nil
	})
}
