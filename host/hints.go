// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"slices"

	v1 "k8s.io/api/core/v1"
	"k8s.io/klog/v2"
	fwk "k8s.io/kube-scheduler/framework"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/run"
	"github.com/berth-scheduler/berth/host/world"
)

// eventRow is an event by its name in the table of abi, and which sections of a
// policy's reads it can change. nil: the event may help any policy.
type eventRow struct {
	name     string
	resource fwk.EventResource
	action   fwk.ActionType
	sections []string
}

// podCounts is the section of a pod that other pods change, and the labels of nodes.
var podCounts = abi.PodSections[abi.PodCounts].Name

// eventTable are those of the framework's that are registered.
var eventTable = []eventRow{
	{"node/add", fwk.Node, fwk.Add, nil},
	{"node/delete", fwk.Node, fwk.Delete, []string{podCounts}},
	{"node/label", fwk.Node, fwk.UpdateNodeLabel, append(names(abi.NodeSections, abi.NodeLabels), podCounts)},
	{"node/taint", fwk.Node, fwk.UpdateNodeTaint, names(abi.NodeSections, abi.NodeMeta, abi.NodeTaints)},
	{"node/allocatable", fwk.Node, fwk.UpdateNodeAllocatable, names(abi.NodeSections, abi.NodeResources)},
	{"node/condition", fwk.Node, fwk.UpdateNodeCondition, names(abi.NodeSections, abi.NodeConditions)},
	{"node/annotation", fwk.Node, fwk.UpdateNodeAnnotation, names(abi.NodeSections, abi.NodeAnnotations)},
	{"node/feature", fwk.Node, fwk.UpdateNodeDeclaredFeature, names(abi.NodeSections, abi.NodeFeatures)},
	{"assigned_pod/add", fwk.AssignedPod, fwk.Add, append(names(abi.NodeSections, abi.NodePods, abi.NodePodAffinity), podCounts)},
	{"assigned_pod/delete", fwk.AssignedPod, fwk.Delete, append(names(abi.NodeSections, abi.NodePods, abi.NodeResources, abi.NodePorts, abi.NodePVCs, abi.NodePodAffinity), podCounts)},
	{"assigned_pod/label", fwk.AssignedPod, fwk.UpdatePodLabel, append(names(abi.NodeSections, abi.NodePods), podCounts)},
	{"assigned_pod/scale_down", fwk.AssignedPod, fwk.UpdatePodScaleDown, names(abi.NodeSections, abi.NodePods, abi.NodeResources)},
	{"pod/label", fwk.TargetPod, fwk.UpdatePodLabel, names(abi.PodSections, abi.PodLabels)},
	{"pod/scale_down", fwk.TargetPod, fwk.UpdatePodScaleDown, names(abi.PodSections, abi.PodResources, abi.PodContainers)},
	{"pod/toleration", fwk.TargetPod, fwk.UpdatePodToleration, names(abi.PodSections, abi.PodTolerations)},
	{"pod/gate", fwk.TargetPod, fwk.UpdatePodSchedulingGatesEliminated, names(abi.PodSections, abi.PodGates)},
}

func names(table []abi.Section, indices ...int) []string {
	out := make([]string, len(indices))
	for i, x := range indices {
		out[i] = table[x].Name
	}
	return out
}

// podUpdate is the general update of a pod, registered only where the arguments
// say so: with it every kubelet status update walks all unschedulable pods.
var podUpdate = eventRow{"pod/update", fwk.Pod, fwk.Update, nil}

// EventsToRegister lists the events that may help a pod which a policy turned
// down. The list is fixed at start, so it holds what any policy may read or ask
// for.
func (b *Berth) EventsToRegister(context.Context) ([]fwk.ClusterEventWithHint, error) {
	var list []fwk.ClusterEventWithHint
	for _, row := range b.host.events() {
		list = append(list, fwk.ClusterEventWithHint{Event: row.event(), QueueingHintFn: b.hint(row)})
	}
	return list, nil
}

// events are those that are registered.
func (h *Host) events() []eventRow {
	if h.args.PodUpdateEvents {
		return append(slices.Clip(eventTable), podUpdate)
	}
	return eventTable
}

func (row eventRow) event() fwk.ClusterEvent {
	return fwk.ClusterEvent{Resource: row.resource, ActionType: row.action}
}

// hint answers for one kind of event: Queue if it may help any policy that turned
// the pod down. A policy with queueing_hint is interested in the events that it
// declared, or without such a list in those that change what it reads; it is asked
// later, without the queue's lock, and the pod stays where it is until then. Any
// other policy is taken to be helped by the latter, also later if the event moves very
// many pods. A label change of the pod itself
// may also change which policies match. A policy that isn't the one that decides any
// more has its pods activated by the swap.
func (b *Berth) hint(row eventRow) fwk.QueueingHintFn {
	own := row.resource == fwk.TargetPod && row.action == fwk.UpdatePodLabel
	interests := row.interests
	return func(_ klog.Logger, pod *v1.Pod, before, after any) (fwk.QueueingHint, error) {
		by := b.host.desk.Rejections.By(pod.UID)
		if len(by) == 0 && b.host.places.rests(pod) {
			return fwk.QueueSkip, nil
		}
		if len(by) == 0 && b.host.desk.Rejections.GatesGroupOf(pod) {
			return fwk.QueueSkip, nil // the pods that are gated answer for the group
		}
		if len(by) == 0 || own && b.rematched(before, after) || b.host.desk.Hear(by, pod, row.name, before, after, interests) {
			return fwk.Queue, nil
		}
		return fwk.QueueSkip, nil
	}
}

// rematched says whether a pod's new labels may change which policies decide
// about it.
func (b *Berth) rematched(before, after any) bool {
	old, _ := before.(*v1.Pod)
	pod, _ := after.(*v1.Pod)
	if old == nil || pod == nil {
		return true
	}
	set := b.host.cycles.Active.Load()
	return !slices.Equal(set.Matching(nil, b.profile, old), set.Matching(nil, b.profile, pod))
}

// interests says whether the event may help a pod that a policy turned down.
func (row eventRow) interests(v *run.Version) bool {
	if v.Points[abi.QueueingHint] && len(v.Desc.Events) > 0 {
		return slices.Contains(v.Desc.Events, row.name)
	}
	return row.concerns(v)
}

// concerns says whether an event can change what a policy reads. Who reads the
// whole pod reads its labels.
func (row eventRow) concerns(v *run.Version) bool {
	if row.sections == nil || row.name == "pod/label" {
		return true
	}
	for _, s := range row.sections {
		if v.Reads[s] || s == abi.NodeSections[abi.NodeMeta].Name {
			return true
		}
	}
	declares := func(name string) bool {
		return slices.ContainsFunc(v.Desc.Resources, func(r abi.Resource) bool { return r.Name == name })
	}
	switch row.resource {
	case fwk.Node:
		return declares(world.Nodes)
	case fwk.AssignedPod:
		return declares(world.Pods) || len(v.Desc.Aggregates) > 0
	}
	return false
}
