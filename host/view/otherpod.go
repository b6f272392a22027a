// SPDX-License-Identifier: Apache-2.0

package view

import (
	"maps"
	"slices"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	fwk "k8s.io/kube-scheduler/framework"

	"github.com/berth-scheduler/berth/abi"
)

// OtherPod is Pod for one that is added to a node or removed from it. A section without room here or there is marked, and
// has what the node's record has of the pod. Policies take that off their sums, so its owner must not choose a difference.
func (e *Encoder) OtherPod(dst []byte, pi fwk.PodInfo, on fwk.NodeInfo) ([]byte, error) {
	pod := pi.GetPod()
	if record, ok := e.moved[pod]; ok {
		return append(dst, record...), nil
	}
	b, err := e.record(dst, abi.PodRecord, abi.PodSections, nil, "pod", pod, func() { e.otherSections(pod, e.counted(pi), on.GetAllocatable()) })
	if err == nil {
		e.keepMoved(pod, b[len(dst):])
	}
	return b, err
}

var totalsOfMembers perPod[fwk.PodResource]

// counted is the scheduler's sum, if the policy reads it. That can take seconds. A PodInfo keeps it, but
// for the pods of a group, preemption makes new ones on each node that it tries.
func (e *Encoder) counted(pi fwk.PodInfo) fwk.PodResource {
	switch pod := pi.GetPod(); {
	case e.reads.Pod&(1<<abi.PodResources) == 0:
		return fwk.PodResource{}
	case pod.Spec.SchedulingGroup != nil && pod.Spec.NodeName != "":
		return totalsOfMembers.get(pod, func(*v1.Pod) fwk.PodResource { return pi.CalculateResource() })
	}
	return pi.CalculateResource()
}

func (e *Encoder) otherSections(pod *v1.Pod, total fwk.PodResource, have fwk.Resource) {
	e.owner = pod.Namespace
	e.podMeta(pod)
	e.full = false
	large := Entries(pod) > maxOthers // it would take too long to find out which sections have room
	for i := range abi.PodSections {
		section, at := &abi.PodSections[i], len(e.w.b)
		switch {
		case e.reads.Pod&(1<<section.Index) == 0:
			continue
		case e.cutOnNode(section.Index, pod, total.Resource):
			e.full = true
		case section.Index == abi.PodResources && !large:
			e.podResources(pod, total, placedLimits)
		case section.Index == abi.PodResources && fewResources(pod, total.Resource):
			e.podResources(pod, total, e.fewLimits)
		case large && section.List && (section.Index != abi.PodAnnotations || e.reads.PodAnnotations == nil):
			e.full = true
		case section.Index == abi.PodAnnotations:
			e.annotationSection(section.Index, e.promised(pod, e.reads.PodAnnotations), nil)
		default:
			e.podSection(section.Index, pod)
		}
		if section.List && (e.full || e.crowdsOut(at)) {
			e.takeBack(section.Index, at)
			e.asOnNode(section.Index, pod, total, have)
			e.settle(section, at)
		}
	}
}

// cutOnNode says whether the policy sees the pod on its node without a part of a section.
func (e *Encoder) cutOnNode(index uint32, pod *v1.Pod, total fwk.Resource) bool {
	listed := e.reads.Node&(1<<abi.NodePods) != 0
	switch index {
	case abi.PodLabels:
		return listed && !ShowsLabels(pod)
	case abi.PodAnnotations:
		_, shown := e.declaredNotes(pod)
		return !shown
	case abi.PodOwners:
		owner := placedOwner(pod)
		return listed && owner != nil && longOwner(owner)
	case abi.PodResources:
		return listed && !fewResources(pod, total)
	}
	return index == abi.PodPodAffinity && e.reads.Node&(1<<abi.NodePodAffinity) != 0 && !showsTerms(pod)
}

// crowdsOut says whether the section that began at takes more than it leaves to the following ones.
func (e *Encoder) crowdsOut(at int) bool { return len(e.w.b)-at > e.room() }

// asOnNode writes a section with what nodePod and nodePodAffinity show.
func (e *Encoder) asOnNode(index uint32, pod *v1.Pod, total fwk.PodResource, have fwk.Resource) {
	shown := &v1.Pod{}
	switch {
	case index == abi.PodResources:
		e.owner = ""
		e.addLeast(pod, total.Resource, have)
		e.podAmounts(total)
		e.owner = pod.Namespace
		return
	case index == abi.PodLabels && ShowsLabels(pod), index == abi.PodPodAffinity && showsTerms(pod):
		shown = pod
	case index == abi.PodAnnotations:
		notes, _ := e.declaredNotes(pod)
		shown.Annotations = maps.Collect(maps.All(notes))
		for _, key := range e.reads.PodAnnotations { // few, and they may protect the pod
			if value, ok := pod.Annotations[key]; ok && !slices.Contains(e.reads.OnNode, key) {
				shown.Annotations[key] = value
			}
		}
	case index == abi.PodOwners:
		if owner := placedOwner(pod); owner != nil && !longOwner(owner) {
			shown.OwnerReferences = []metav1.OwnerReference{{Kind: owner.Kind, Name: owner.Name, UID: owner.UID, Controller: owner.Controller}}
		}
	}
	e.podSection(index, shown)
}
