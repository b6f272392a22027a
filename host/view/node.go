// SPDX-License-Identifier: Apache-2.0

package view

import (
	"cmp"
	"encoding/binary"
	"slices"

	v1 "k8s.io/api/core/v1"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/apis/core/v1/helper/qos"

	"github.com/berth-scheduler/berth/abi"
)

// firstOfPods is the first section that doesn't follow from the Node object alone.
const firstOfPods = abi.NodeResources

// nodeHead is the beginning of a node's record up to there: sections are written in
// the order of their indices, each with all that belongs to it.
func nodeHead(record []byte) []byte {
	if record == nil {
		return nil
	}
	for i := firstOfPods; i < len(abi.NodeSections); i++ {
		if off := binary.LittleEndian.Uint32(record[abi.RecordTable+4*i:]); off != 0 {
			return record[:off]
		}
	}
	return record
}

// Owners of strings that pods bring to a node without their namespace being known. No
// namespace has a dot.
const (
	ofImages    = "node.images"
	ofResources = "node.resources"
)

// nodeSections writes a node's sections, or only those behind nodeHead.
func (e *Encoder) nodeSections(ni fwk.NodeInfo, headed bool) {
	listed := ni // with the pods that the section of pods has
	if headed {  // what is said of the sections behind it will be said anew
		e.w.u32(abi.RecordIncomplete, Incomplete(e.w.b[e.w.base:])&(1<<firstOfPods-1))
	} else {
		e.nodeMeta(ni.Node())
	}
	for i := range abi.NodeSections {
		index := abi.NodeSections[i].Index
		if e.reads.Node&(1<<index) == 0 || headed && index < firstOfPods {
			continue
		}
		at, shown := len(e.w.b), ni
		if index == abi.NodePodAffinity { // terms name their pods by place
			shown = listed
		}
		if index == abi.NodePods && e.stillCrowded(len(ni.GetPods())) {
			e.full, e.stamps.crowd = true, e.before.crowd
		} else if e.nodeSection(index, shown, listed); index == abi.NodePods && e.overflows() {
			e.stamps.crowd = len(ni.GetPods())
		}
		if e.overflows() && weights[index] != nil {
			e.takeBack(index, at)
			shown = withoutHeaviest(shown, weights[index])
			e.nodeSection(index, shown, listed)
		}
		if index == abi.NodePods {
			if listed = shown; e.overflows() {
				listed = Sketch(ni.Node(), nil, nil)
			}
		}
		e.settle(&abi.NodeSections[i], at)
	}
}

// nodeSection writes one, unless its pods weigh too much.
func (e *Encoder) nodeSection(index uint32, ni, listed fwk.NodeInfo) {
	if e.full = !e.hasRoom(index, ni.GetPods()); e.full {
		return
	}
	node := ni.Node()
	e.owner = ""
	switch index {
	case abi.NodeLabels:
		e.pairSection(index, node.Labels)
	case abi.NodeAnnotations:
		e.annotationSection(index, node.Annotations, e.reads.NodeAnnotations)
	case abi.NodeTaints:
		e.nodeTaints(node.Spec.Taints)
	case abi.NodeConditions:
		e.nodeConditions(node.Status.Conditions)
	case abi.NodeResources:
		e.nodeResources(ni)
	case abi.NodePorts:
		e.nodePorts(ni)
	case abi.NodeImages:
		e.nodeImages(ni.GetImageStates())
	case abi.NodePods:
		e.nodePods(ni.GetPods(), ni.GetAllocatable())
	case abi.NodePVCs:
		e.nodePVCs(ni.GetPods())
	case abi.NodeFeatures:
		e.nodeFeatures(node.Status.DeclaredFeatures)
	case abi.NodePodAffinity:
		e.nodePodAffinity(ni.GetPods(), listed.GetPods())
	}
}

func (e *Encoder) nodeMeta(node *v1.Node) {
	off := e.section(abi.NodeMeta, abi.NodeMetaSize)
	e.w.text(off+abi.NodeMetaName, node.Name)
	e.w.text(off+abi.NodeMetaUID, string(node.UID))
	e.w.i64(off+abi.NodeMetaCreated, seconds(&node.CreationTimestamp))
	if node.Spec.Unschedulable {
		e.w.u32(off+abi.NodeMetaUnschedulable, 1)
	}
}

func (e *Encoder) nodeTaints(taints []v1.Taint) {
	off := e.listSection(abi.NodeTaints, len(taints), abi.TaintSize)
	for i := range taints {
		t := &taints[i]
		e.w.u32(off+abi.TaintKey, e.id(t.Key))
		e.w.u32(off+abi.TaintValue, e.id(t.Value))
		e.w.u32(off+abi.TaintEffect, effect(t.Effect))
		e.w.i64(off+abi.TaintAdded, seconds(t.TimeAdded))
		off += abi.TaintSize
	}
}

func effect(t v1.TaintEffect) uint32 {
	switch t {
	case v1.TaintEffectNoSchedule:
		return abi.EffectNoSchedule
	case v1.TaintEffectPreferNoSchedule:
		return abi.EffectPreferNoSchedule
	case v1.TaintEffectNoExecute:
		return abi.EffectNoExecute
	}
	return abi.EffectAny
}

func (e *Encoder) nodeConditions(list []v1.NodeCondition) {
	off := e.listSection(abi.NodeConditions, len(list), abi.ConditionSize)
	for i := range list {
		c := &list[i]
		e.w.u32(off+abi.ConditionType, e.id(string(c.Type)))
		switch c.Status {
		case v1.ConditionTrue:
			e.w.u32(off+abi.ConditionStatus, abi.ConditionTrue)
		case v1.ConditionFalse:
			e.w.u32(off+abi.ConditionStatus, abi.ConditionFalse)
		}
		e.w.u32(off+abi.ConditionReason, e.id(c.Reason))
		e.w.i64(off+abi.ConditionTransition, seconds(&c.LastTransitionTime))
		off += abi.ConditionSize
	}
}

// hostPort is a port in use on a node.
type hostPort struct {
	ip, protocol     string
	ipID, protocolID uint32
	port             int32
}

// maxAddress is longer than any IP address. The API server takes a megabyte, which would be read with each change of the node.
const maxAddress = 64

// addresses interns the host addresses of pods, each within the share of its pod's namespace. Those
// without room are missing.
func (e *Encoder) addresses(pods []fwk.PodInfo) map[string]uint32 {
	ids := map[string]uint32{}
	for _, p := range pods {
		for _, port := range placedPorts(p.GetPod()) {
			if id, ok := e.address(p.GetPod(), port); ok {
				ids[port.HostIP] = id
			}
		}
	}
	return ids
}

func longAddress(port v1.ContainerPort) bool { return len(port.HostIP) > maxAddress }

func (e *Encoder) address(pod *v1.Pod, port v1.ContainerPort) (uint32, bool) {
	if longAddress(port) {
		return 0, false
	}
	return e.strings.IDOf(pod.Namespace, port.HostIP)
}

// usedPorts are those of a node. Only a Sketch takes them from its pods: if two pods
// have the same port, the scheduler frees it when the first one leaves.
func usedPorts(ni fwk.NodeInfo) fwk.HostPortInfo {
	if used := ni.GetUsedPorts(); used != nil {
		return used
	}
	used := fwk.HostPortInfo{}
	for _, pi := range ni.GetPods() {
		for _, p := range placedPorts(pi.GetPod()) {
			used.Add(p.HostIP[:min(len(p.HostIP), maxAddress+1)], string(p.Protocol), p.HostPort)
		}
	}
	return used
}

func (e *Encoder) nodePorts(ni fwk.NodeInfo) {
	ports := e.ports[:0]
	for ip, list := range usedPorts(ni) {
		if len(ip) > maxAddress {
			e.lacks(abi.NodePorts)
			continue
		}
		for p := range list {
			ports = append(ports, hostPort{ip: ip, protocol: p.Protocol, port: p.Port})
		}
	}
	e.ports = ports
	slices.SortFunc(ports, func(a, b hostPort) int {
		return cmp.Or(cmp.Compare(a.port, b.port), cmp.Compare(a.protocol, b.protocol), cmp.Compare(a.ip, b.ip))
	})
	var unusual map[string]uint32
	for i := range ports {
		p := &ports[i]
		if p.ip == fwk.DefaultBindAllHostIP {
			p.ipID = e.id(p.ip)
		} else {
			if unusual == nil {
				unusual = e.addresses(ni.GetPods())
			}
			p.ipID = unusual[p.ip]
		}
		p.protocolID = e.id(p.protocol)
	}
	if ports = slices.DeleteFunc(ports, func(p hostPort) bool { return p.ipID == 0 }); len(ports) < len(e.ports) {
		e.lacks(abi.NodePorts)
	}
	slices.SortFunc(ports, func(a, b hostPort) int {
		return cmp.Or(cmp.Compare(a.port, b.port), cmp.Compare(a.protocolID, b.protocolID), cmp.Compare(a.ipID, b.ipID))
	})
	off := e.listSection(abi.NodePorts, len(ports), abi.PortSize)
	for i := range ports {
		e.w.u32(off+abi.PortIP, ports[i].ipID)
		e.w.u32(off+abi.PortProtocol, ports[i].protocolID)
		e.w.i32(off+abi.PortHost, ports[i].port)
		off += abi.PortSize
	}
}

// image is one name of an image on a node.
type image struct {
	name  string
	id    uint32
	nodes uint32
	bytes int64
}

func (e *Encoder) nodeImages(states map[string]*fwk.ImageStateSummary) {
	if e.full = len(states)*abi.NodeImageSize > maxHarmless; e.full {
		return
	}
	list, known := e.images[:0], true
	ids := e.strings.RLock()
	for name, s := range states {
		if s == nil {
			continue
		}
		id, ok := ids.Of(name)
		known = known && ok
		list = append(list, image{name, id, uint32(s.NumNodes), s.Size})
	}
	e.strings.RUnlock()
	e.images = list
	if !known { // interned in the order of their names, as in sorted
		slices.SortFunc(list, func(a, b image) int { return cmp.Compare(a.name, b.name) })
		shown := list[:0]
		for _, m := range list {
			if m.id, known = e.strings.IDOf(ofImages, m.name); known {
				shown = append(shown, m)
			} else { // any tenant can use up the share: that must not hide the other images
				e.lacks(abi.NodeImages)
			}
		}
		list = shown
	}
	slices.SortFunc(list, func(a, b image) int { return cmp.Or(cmp.Compare(a.id, b.id), cmp.Compare(a.name, b.name)) })
	off := e.listSection(abi.NodeImages, len(list), abi.NodeImageSize)
	for i := range list {
		e.w.u32(off+abi.NodeImageName, list[i].id)
		e.w.u32(off+abi.NodeImageNodes, list[i].nodes)
		e.w.i64(off+abi.NodeImageBytes, list[i].bytes)
		off += abi.NodeImageSize
	}
}

func (e *Encoder) nodePods(pods []fwk.PodInfo, have fwk.Resource) {
	off := e.listSection(abi.NodePods, len(pods), abi.NodePodStructSize)
	e.stamps.pods, e.next = e.stamps.pods[:0], 0
	for _, pi := range pods {
		e.nodePod(off, pi, have)
		off += abi.NodePodStructSize
		if e.tooLarge() {
			return
		}
	}
}

// nodePod writes a pod. What it has too much of is its author's matter: it is shown
// without that, and with a flag.
func (e *Encoder) nodePod(off uint32, pi fwk.PodInfo, have fwk.Resource) {
	pod := pi.GetPod()
	e.owner = ""
	e.w.u32(off+abi.NodePodNamespace, e.id(pod.Namespace))
	e.owner = pod.Namespace
	flags := uint32(0)
	if pod.Spec.NodeName == "" { // an assumed pod has one, and so has a member in a group's search: see host/groupvictims.go
		flags |= abi.NodePodNominated
	}
	if pod.DeletionTimestamp != nil {
		flags |= abi.NodePodTerminating
	}
	if qos.GetPodQOS(pod) == v1.PodQOSGuaranteed {
		flags |= abi.NodePodGuaranteed
	}
	e.w.text(off+abi.NodePodName, pod.Name)
	e.w.text(off+abi.NodePodUID, string(pod.UID))
	e.w.i32(off+abi.NodePodPriority, priority(pod))
	switch owner := placedOwner(pod); {
	case owner == nil:
	case longOwner(owner):
		flags |= abi.NodePodIncomplete
	default:
		kind, ok := e.strings.IDOf(pod.Namespace, owner.Kind)
		if !ok {
			flags |= abi.NodePodIncomplete
			break
		}
		e.w.u32(off+abi.NodePodOwnerKind, kind)
		e.w.text(off+abi.NodePodOwnerName, owner.Name)
		e.w.text(off+abi.NodePodOwnerUID, string(owner.UID))
	}
	e.w.i64(off+abi.NodePodStarted, seconds(pod.Status.StartTime))
	e.w.i64(off+abi.NodePodDeletion, seconds(pod.DeletionTimestamp))

	whole := e.putLists(off, pi, have)
	noted := true
	if len(e.reads.OnNode) > 0 {
		at := len(e.w.b)
		noted = e.notes(off+abi.NodePodAnnotations, pod)
		noted = e.keep(at, off+abi.NodePodAnnotations) && noted
	}
	if !whole || !noted || !showsTerms(pod) {
		flags |= abi.NodePodIncomplete
	}
	e.w.u32(off+abi.NodePodFlags, flags)
}

// encodeLists writes a pod's labels, requests and limits. It is false if some are left out.
func (e *Encoder) encodeLists(off uint32, pi fwk.PodInfo, have fwk.Resource) bool {
	pod := pi.GetPod()
	shown := ShowsLabels(pod)
	at := len(e.w.b)
	if shown {
		e.pairList(off+abi.NodePodLabels, pod.Labels)
	}
	shown = e.keep(at, off+abi.NodePodLabels) && shown

	total := pi.CalculateResource().Resource // cached since the node info counted it
	few := fewResources(pod, total)
	at = len(e.w.b)
	if few {
		e.addCounted(0, total, false)
		e.quantityList(off + abi.NodePodRequests)
		e.addLimits(0, pod, total, e.fewLimits)
		e.quantityList(off + abi.NodePodLimits)
	}
	few = e.keep(at, off+abi.NodePodRequests, off+abi.NodePodLimits) && few
	if !few {
		e.owner = ""
		e.addLeast(pod, total, have)
		e.quantityList(off + abi.NodePodRequests)
		e.owner = pod.Namespace
	}
	return shown && few
}

// notes writes declaredNotes, and says whether they are shown.
func (e *Encoder) notes(at uint32, pod *v1.Pod) bool {
	m, shown := e.declaredNotes(pod)
	if shown {
		e.putAnnotations(e.w.list(at, len(m), abi.AnnotationSize), m)
	}
	return shown
}

// keep says whether lists that were written from at on have all of their strings. If
// not they are made empty.
func (e *Encoder) keep(at int, lists ...uint32) bool {
	if !e.full {
		return true
	}
	e.w.b, e.full = e.w.b[:at], false
	for _, list := range lists {
		e.w.i64(list, 0)
	}
	return false
}

func (e *Encoder) nodePVCs(pods []fwk.PodInfo) {
	e.names = e.names[:0]
	for _, pi := range pods {
		e.names = append(e.names, placedClaims(pi.GetPod())...)
	}
	counts := map[string]int{}
	for _, name := range e.names {
		counts[name]++
	}
	slices.Sort(e.names)
	names := slices.Compact(e.names)
	off := e.listSection(abi.NodePVCs, len(names), abi.NodePVCSize)
	for _, name := range names {
		e.w.text(off+abi.NodePVCName, name)
		e.w.u32(off+abi.NodePVCCount, uint32(counts[name]))
		off += abi.NodePVCSize
	}
}

func (e *Encoder) nodeFeatures(features []string) {
	ids := e.idents[:0]
	for _, f := range features {
		ids = append(ids, e.id(f))
	}
	slices.Sort(ids)
	ids = slices.Compact(ids)
	e.idents = ids
	off := e.listSection(abi.NodeFeatures, len(ids), abi.FeatureSize)
	for _, id := range ids {
		e.w.u32(off, id)
		off += abi.FeatureSize
	}
}

func priority(pod *v1.Pod) int32 {
	if pod.Spec.Priority == nil {
		return 0
	}
	return *pod.Spec.Priority
}
