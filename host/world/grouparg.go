// SPDX-License-Identifier: Apache-2.0

package world

import (
	"fmt"
	"maps"
	"strconv"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"
	corev1helpers "k8s.io/component-helpers/scheduling/corev1"
	fwk "k8s.io/kube-scheduler/framework"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/fuel"
	"github.com/berth-scheduler/berth/host/guest"
	"github.com/berth-scheduler/berth/host/view"
)

// GroupList is how many pods of a group are listed at once. With all the labels that
// are shown, each as long as may be, they take 0.9 MB of the 1 MiB of a record.
const GroupList = 32

// readGroupPods lists the pods of the group that the cycle is about.
func readGroupPods(r *Reading) readAnswer {
	if r.Scene == nil || r.Scene.Info == nil {
		return refused
	}
	return listFrom(r, len(r.Scene.Pods), func(i int) any {
		pod := r.Scene.Pods[i]
		entry := map[string]any{"uid": string(pod.UID), "namespace": pod.Namespace, "name": pod.Name, "priority": int64(corev1helpers.PodPriority(pod)), "labels": pod.Labels}
		if len(pod.Labels) > view.MaxPodLabels {
			entry["incomplete"] = true
		}
		if len(pod.Labels) == 0 || len(pod.Labels) > view.MaxPodLabels {
			entry["labels"] = map[string]string{}
		}
		return entry
	}, func(i int) int64 { return listedUnits(r.Scene.Pods[i]) })
}

// readAssignments lists where the pods of the group would go in a placement.
func readAssignments(r *Reading) readAnswer {
	if r.Point != abi.ScorePlacement {
		return refused
	}
	return listFrom(r, len(r.Proposed), func(i int) any {
		a := r.Proposed[i]
		return map[string]any{"uid": string(a.GetPod().UID), "node": a.GetNodeName()}
	}, func(int) int64 { return fuel.Given })
}

// listedUnits is the price of a pod in a list.
func listedUnits(pod *v1.Pod) int64 {
	if len(pod.Labels) > view.MaxPodLabels {
		return fuel.Given
	}
	text := 0
	for k, v := range pod.Labels {
		text += len(k) + len(v)
	}
	return fuel.Given + int64(len(pod.Labels))*fuel.GivenLabel + int64(text)*fuel.GivenByte
}

// ListingFuel is what a call gets to read the pods of its group, whose labels are as long
// as their author likes: twice the price, since one read may take half of what is left.
func ListingFuel(pods []*v1.Pod) (units uint64) {
	for _, p := range pods {
		units += 2 * uint64(listedUnits(p))
	}
	return units
}

// GroupFuel is what a call gets to read the state of a pod's own group, which is as large as its
// author likes.
func (w *World) GroupFuel(pod *v1.Pod) uint64 {
	g := pod.Spec.SchedulingGroup
	if g == nil || g.PodGroupName == nil || w.Shadow {
		return 0
	}
	state, err := w.Handle.SnapshotSharedLister().PodGroupStates().Get(pod.Namespace, *g.PodGroupName)
	if err != nil {
		return 0
	}
	const written = 1000 // more than the two entries of a pod cost
	return 2 * uint64(state.AllPodsCount()) * (fuel.Given + written)
}

// listFrom answers with the next of n entries from the place that the key names, at a
// price each.
func listFrom(r *Reading, n int, entry func(i int) any, price func(i int) int64) readAnswer {
	const digits = 9
	from, err := strconv.Atoi(r.part(0)[:min(len(r.part(0)), digits+1)]) // the error quotes it
	if err != nil || from < 0 || len(r.part(0)) > digits {
		return absent
	}
	from = min(from, n)
	list := make([]any, min(GroupList, n-from))
	for i := range list {
		if err := r.pay(1, price(from+i)); err != nil {
			return r.broken(err)
		}
		list[i] = entry(from + i)
	}
	return readAnswer{tree: list, given: true}
}

// GroupArg is the argument of a group's own point: the group, how many of its pods
// have no node yet, and more keys. The pods are read, some at a time: there may be
// thousands, and a policy that proposes nodes mostly needs none of them. What can't
// be encoded is the matter of the group, not of the policy.
func (s *Scene) GroupArg(more map[string]any) ([]byte, error) {
	var obj interface {
		runtime.Object
		metav1.Object
	}
	kind := "PodGroup"
	if pg := s.Info.GetPodGroup(); pg != nil {
		obj = pg
	} else if cpg := s.Info.GetCompositePodGroup(); cpg != nil {
		obj, kind = cpg, "CompositePodGroup"
	}
	group := map[string]any{"kind": kind, "namespace": s.Info.GetNamespace(), "name": s.Info.GetName(), "uid": "", "spec": map[string]any{}, "labels": map[string]any{}}
	if obj != nil {
		spec, err := specOf(obj)
		if err != nil {
			return nil, s.Unshown(err)
		}
		group["uid"], group["spec"] = string(obj.GetUID()), spec
		putLabels(group, obj.GetLabels())
	}
	arg := map[string]any{"group": group, "pods": len(s.Pods)}
	maps.Copy(arg, more)
	return s.GroupRecord(arg)
}

// GroupRecord encodes what a policy is told of a group.
func (s *Scene) GroupRecord(tree map[string]any) ([]byte, error) {
	record, err := abi.EncodeValue(tree)
	if err != nil {
		return nil, s.Unshown(err)
	}
	return record, nil
}

// Unshown is the fault of a group that is too large to be shown to a policy, or to be
// simulated for it.
func (s *Scene) Unshown(err error) error {
	return guest.Unfit(fmt.Errorf("pod group %q: %w", s.Info.GetNamespace()+"/"+s.Info.GetName(), err))
}

// putLabels adds labels to the entry of an object, or says that it has too many.
func putLabels(entry map[string]any, labels map[string]string) {
	if len(labels) > view.MaxPodLabels {
		entry["incomplete"], labels = true, nil
	}
	tree := make(map[string]any, len(labels))
	for k, v := range labels {
		tree[k] = v
	}
	entry["labels"] = tree
}

// specOf is the spec of an object as a tree, however many labels it has.
func specOf(obj runtime.Object) (any, error) {
	tree, err := view.Tree(view.Object{Value: obj, Keep: view.Keep{"spec": nil}})
	if err != nil {
		return nil, err
	}
	if m, ok := tree.(map[string]any); ok && m["spec"] != nil {
		return m["spec"], nil
	}
	return map[string]any{}, nil
}

// readGroup lists the pods of a group. A policy that reads it for each of them takes a time
// that grows with the square of their number: [measured] 3 s for 1,000.
func readGroup(r *Reading) readAnswer {
	state, tree, otherwise := r.group()
	if state == nil {
		return otherwise
	}
	if err := r.pay(state.AllPodsCount(), fuel.Given); err != nil { // to copy and sort them
		return r.broken(err)
	}
	unscheduled := sets.New[types.UID]()
	for _, p := range state.UnscheduledPods() {
		unscheduled.Insert(p.UID)
	}
	tree["namespace"], tree["name"] = r.part(0), r.part(1)
	tree["all"], tree["unscheduled"] = uids(state.AllPods()), uids(unscheduled)
	tree["assumed"], tree["assigned"] = uids(state.AssumedPods()), uids(state.AssignedPods())
	return readAnswer{tree: tree}
}

// readGroupSize counts the pods of a group, which takes the same time for any number.
func readGroupSize(r *Reading) readAnswer {
	state, tree, otherwise := r.group()
	if state == nil {
		return otherwise
	}
	tree["pods"], tree["placed"] = state.AllPodsCount(), state.ScheduledPodsCount()
	return readAnswer{tree: tree}
}

// group finds the group of the key in the scheduler's snapshot, in which the pods that a simulation
// placed so far are assumed. tree has its spec. Without a state, the read has the other answer.
func (r *Reading) group() (_ fwk.PodGroupState, tree map[string]any, otherwise readAnswer) {
	lister, namespace, name := r.World.Handle.SnapshotSharedLister(), r.part(0), r.part(1)
	if overlong(namespace, name) {
		return nil, nil, r.missing()
	}
	pg, err := lister.PodGroups().Get(namespace, name)
	if err != nil {
		return nil, nil, r.missing()
	}
	state, err := lister.PodGroupStates().Get(namespace, name)
	if err != nil {
		return nil, nil, r.missing()
	}
	if !r.enter(pg.Namespace) {
		return nil, nil, tooLarge
	}
	if err := r.pay(3, fuel.Given); err != nil { // for the spec
		return nil, nil, r.broken(err)
	}
	spec, err := specOf(pg)
	if err != nil {
		r.log(abi.LogError, "read group: "+err.Error())
		return nil, nil, absent
	}
	return state, map[string]any{"spec": spec}, readAnswer{}
}

// uids are in order, so that equal groups read equal.
func uids(set sets.Set[types.UID]) []string {
	list := make([]string, 0, len(set))
	for _, uid := range sets.List(set) {
		list = append(list, string(uid))
	}
	return list
}
