// SPDX-License-Identifier: Apache-2.0

package berth

import (
	"unsafe"

	"github.com/berth-scheduler/berth/abi"
)

// Node is a node as the scheduler sees it in this call, assumed pods included.
// It is a small value that points into guest memory: nothing that reads it
// allocates, and it is valid during the call. Strings that it returns are, too,
// unless their doc says more; strings.Clone keeps one.
type Node struct{ rec unsafe.Pointer }

func (n Node) meta() item { return item{n.rec, section(n.rec, abi.NodeMeta)} }

// load is the record for who reads a section from NodeResources on: these change as pods come and go.
func (n Node) load() unsafe.Pointer {
	readLoad = true
	return n.rec
}

// readLoad says that Node.load was called.
var readLoad bool

// Name is the node's name.
func (n Node) Name() string { return n.meta().str(abi.NodeMetaName) }

// UID is the node's UID.
func (n Node) UID() string { return n.meta().str(abi.NodeMetaUID) }

// Created is when the node was created.
func (n Node) Created() Time { return n.meta().time(abi.NodeMetaCreated) }

// Incomplete says that a section has more than a policy can be shown, as the ports or
// pods of a node that a tenant has filled with very many. It then lacks what the pods of
// that namespace add, or some images, or is empty.
func (n Node) Incomplete(s Section) bool { return incomplete(n.load(), nodeSections, s) }

// Unschedulable says whether the node is cordoned.
func (n Node) Unschedulable() bool { return n.meta().u32(abi.NodeMetaUnschedulable) != 0 }

// Labels are the node's labels. It reads NodeLabels, as do Label, HasLabel and
// LabelIs.
func (n Node) Labels() Labels { return Labels{list[Pair](n.rec, abi.NodeLabels)} }

// Label is a label's value.
func (n Node) Label(key Key) (ID, bool) {
	return pairValue(seek(n.rec, abi.NodeLabels, key, inNodes))
}

// HasLabel says whether the node has a label, whatever its value.
func (n Node) HasLabel(key Key) bool { return seek(n.rec, abi.NodeLabels, key, inNodes) != nil }

// LabelIs says whether the node has a label of this value.
func (n Node) LabelIs(key, value Key) bool {
	id, ok := n.Label(key)
	return ok && id == idOf(value)
}

// Annotations are the node's annotations. It reads NodeAnnotations.
func (n Node) Annotations() Annotations {
	return Annotations{list[Annotation](n.rec, abi.NodeAnnotations)}
}

// Annotation is an annotation's value. It reads NodeAnnotations, or NodeAnnotation of
// the key.
func (n Node) Annotation(key Key) (string, bool) {
	return n.Annotations().declared(NodeAnnotations, key)
}

// Taints are the node's taints in their order. It reads NodeTaints.
func (n Node) Taints() List[Taint] { return list[Taint](n.rec, abi.NodeTaints) }

// Conditions are the node's conditions. It reads NodeConditions.
func (n Node) Conditions() List[Condition] { return list[Condition](n.rec, abi.NodeConditions) }

// Condition is the status of a condition, ConditionUnknown where there is none.
// It reads NodeConditions.
func (n Node) Condition(kind Key) ConditionStatus {
	id := idOf(kind)
	for c := range n.Conditions().All() {
		if c.Type() == id {
			return c.Status()
		}
	}
	return ConditionUnknown
}

// Resources are what the node has of each resource. It reads NodeResources.
func (n Node) Resources() List[NodeResource] {
	return list[NodeResource](n.load(), abi.NodeResources)
}

// Resource is what the node has of a resource; all its amounts are 0 where the
// node has nothing of it. It reads NodeResources.
func (n Node) Resource(name Key) NodeResource {
	return NodeResource{n.rec, seek(n.load(), abi.NodeResources, name, inNodes)}
}

// Ports are the host ports in use. It reads NodePorts.
func (n Node) Ports() List[Port] { return list[Port](n.load(), abi.NodePorts) }

// Images are the images on the node, one element a name. It reads NodeImages.
func (n Node) Images() List[NodeImage] { return list[NodeImage](n.load(), abi.NodeImages) }

// Image finds an image on the node. It reads NodeImages.
func (n Node) Image(name Key) (NodeImage, bool) {
	p := seek(n.load(), abi.NodeImages, name, inNodes)
	return NodeImage{n.rec, p}, p != nil
}

// HasImage says whether an image of the pod is on the node, whichever of its names the
// pod's spec has. It reads PodImages and NodeImages. (The scheduler's own ImageLocality
// adds a missing tag only, so it doesn't find nginx on a node that lists
// docker.io/library/nginx:latest.)
func (n Node) HasImage(image Image) bool {
	if _, ok := n.Image(image.FullName()); ok {
		return true
	}
	_, ok := n.Image(image.Name())
	return ok
}

// Pods are the pods on the node, assumed ones included. It reads NodePods.
func (n Node) Pods() List[NodePod] { return list[NodePod](n.load(), abi.NodePods) }

// PVCs are the persistent volume claims that the node's pods use. It reads
// NodePVCs.
func (n Node) PVCs() List[NodePVC] { return list[NodePVC](n.load(), abi.NodePVCs) }

// HasFeature says whether the node declares a feature. It reads NodeFeatures.
func (n Node) HasFeature(name Key) bool {
	return seek(n.load(), abi.NodeFeatures, name, inNodes) != nil
}

// Features are the node's declared features. It reads NodeFeatures.
func (n Node) Features() List[Feature] { return list[Feature](n.load(), abi.NodeFeatures) }

// PodAffinity are the terms of affinity and anti-affinity to pods that the
// node's pods have. It reads NodePodAffinity.
func (n Node) PodAffinity() List[PodTerm] { return list[PodTerm](n.load(), abi.NodePodAffinity) }
