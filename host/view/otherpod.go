// SPDX-License-Identifier: Apache-2.0

package view

import (
	"maps"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/framework"

	"github.com/berth-scheduler/berth/abi"
)

// Other is a pod that is added to a node or removed from it.
type Other struct {
	fwk.PodInfo
	On         fwk.NodeInfo
	Among      []fwk.PodInfo // the node's pods when the policy counted this one; nil if it didn't
	Aggregates []string      // that the policy declares
}

// OtherPod is Pod for such a pod. A section without room here or on the node is marked, and has what the
// policy may have counted of the pod. It takes that off its sums, so the pod's owner must not choose a difference.
func (e *Encoder) OtherPod(dst []byte, o Other) ([]byte, error) {
	pod := o.GetPod()
	if record, ok := e.moved[pod]; ok {
		return append(dst, record...), nil
	}
	b, err := e.record(dst, abi.PodRecord, abi.PodSections, nil, "pod", pod, func() { e.otherSections(o) })
	if err == nil {
		e.keepMoved(pod, b[len(dst):])
	}
	return b, err
}

// A placed member of a PodGroup has less room. A search for victims moves the whole group for each of its nodes.
// [measured] With 900 members of 3,000 annotations, no search ended in time.
const (
	MaxMemberEntries = 512
	MaxMemberBytes   = 8 << 10 // of one section
)

func roomOfOther(pod *v1.Pod) (entries, bytes int) {
	if pod.Spec.SchedulingGroup != nil && pod.Spec.NodeName != "" {
		return MaxMemberEntries, MaxMemberBytes
	}
	return maxOthers, MaxRecordBytes
}

func (e *Encoder) otherSections(o Other) {
	pod, total := o.GetPod(), o.CalculateResource()
	e.owner = pod.Namespace
	e.podMeta(pod)
	e.full = false
	entries, bytes := roomOfOther(pod)
	large := Entries(pod) > entries // it would take too long to find out which sections have room
	for i := range abi.PodSections {
		section, at := &abi.PodSections[i], len(e.w.b)
		switch {
		case e.reads.Pod&(1<<section.Index) == 0:
			continue
		case e.crowdedOut(section.Index, o):
			e.full = true
			e.settle(section, at)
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
		if section.List && (e.full || len(e.w.b)-at > bytes || len(e.w.b)-at > e.room()) { // it must leave as much to the following ones
			e.takeBack(section.Index, at)
			e.asOnNode(section.Index, o, total)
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
	case abi.PodPorts, abi.PodVolumes:
		return e.reads.Node&(1<<gathered[index]) != 0 && hasLongTexts[index](pod)
	}
	return index == abi.PodPodAffinity && e.reads.Node&(1<<abi.NodePodAffinity) != 0 && !showsTerms(pod)
}

// gathered are the sections of a pod that a node has for all its pods together.
var gathered = map[uint32]uint32{abi.PodPorts: abi.NodePorts, abi.PodVolumes: abi.NodePVCs, abi.PodPodAffinity: abi.NodePodAffinity}

// hasLongTexts says whether a node lacks entries of such a section, because no address or claim can be so long.
var hasLongTexts = map[uint32]func(*v1.Pod) bool{
	abi.PodPorts:   oncePerPod(func(pod *v1.Pod) bool { return slices.ContainsFunc(placedPorts(pod), longAddress) }),
	abi.PodVolumes: oncePerPod(func(pod *v1.Pod) bool { return len(slices.Collect(framework.PodPVCKeys(pod))) > len(placedClaims(pod)) }),
}

// crowdedOut says whether the policy has seen such a section without the entries of the pod's namespace.
func (e *Encoder) crowdedOut(index uint32, o Other) bool {
	section, ok := gathered[index]
	if !ok || e.reads.Node&(1<<section) == 0 || weights[section](o.GetPod()) == 0 {
		return false
	}
	namespace, most, all := heaviest(o.Among, weights[section])
	return all > maxHarmless && (namespace == o.GetPod().Namespace || all-most > maxHarmless)
}

// asOnNode writes a section with what a node shows of its pod.
func (e *Encoder) asOnNode(index uint32, o Other, total fwk.PodResource) {
	pod, shown := o.GetPod(), &v1.Pod{}
	defer func() { e.owner = pod.Namespace }()
	switch {
	case index == abi.PodResources:
		e.owner = ""
		e.addLeast(pod, total.Resource, o.On.GetAllocatable())
		e.podAmounts(total)
		return
	case index == abi.PodLabels:
		e.labelsAsCounted(o)
		return
	case index == abi.PodPorts && weights[abi.NodePorts](pod) <= maxHarmless:
		ports := slices.DeleteFunc(slices.Clone(placedPorts(pod)), func(p v1.ContainerPort) bool { _, ok := e.address(pod, p); return !ok })
		shown.Spec.Containers = []v1.Container{{Ports: ports}}
	case index == abi.PodVolumes && weights[abi.NodePVCs](pod) <= maxHarmless:
		for _, key := range placedClaims(pod) {
			claim := &v1.PersistentVolumeClaimVolumeSource{ClaimName: strings.TrimPrefix(key, pod.Namespace+"/")}
			shown.Spec.Volumes = append(shown.Spec.Volumes, v1.Volume{PersistentVolumeClaim: claim})
		}
		e.owner = "" // for the kind
	case index == abi.PodPodAffinity && showsTerms(pod):
		shown = pod
	case index == abi.PodAnnotations:
		notes, _ := e.declaredNotes(pod)
		shown.Annotations = maps.Collect(maps.All(notes))
		_, room := roomOfOther(pod)
		shorter := func(a, b string) int { return len(pod.Annotations[a]) - len(pod.Annotations[b]) }
		for _, key := range slices.SortedStableFunc(slices.Values(e.reads.PodAnnotations), shorter) { // few, and they may protect the pod
			if value, ok := pod.Annotations[key]; ok && len(value) <= room && !slices.Contains(e.reads.OnNode, key) {
				shown.Annotations[key], room = value, room-len(value)
			}
		}
	case index == abi.PodOwners:
		if owner := placedOwner(pod); owner != nil && !longOwner(owner) {
			shown.OwnerReferences = []metav1.OwnerReference{{Kind: owner.Kind, Name: owner.Name, UID: owner.UID, Controller: owner.Controller}}
		}
	}
	e.podSection(index, shown)
}

// labelsAsCounted writes those on the node. If it has none, aggregates have still counted the pod by theirs.
func (e *Encoder) labelsAsCounted(o Other) {
	pod, at := o.GetPod(), len(e.w.b)
	if ShowsLabels(pod) {
		if e.pairSection(abi.PodLabels, pod.Labels); e.keep(at) {
			return
		}
	}
	var keys []string
	for _, name := range o.Aggregates {
		if key, ok := strings.CutPrefix(name, "label/"); ok {
			keys = append(keys, key)
		}
	}
	e.pairSection(abi.PodLabels, e.only(pod.Labels, keys))
}
