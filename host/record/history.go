// SPDX-License-Identifier: Apache-2.0

package record

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"
	"unsafe"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/client-go/informers"
	corelisters "k8s.io/client-go/listers/core/v1"
	"k8s.io/client-go/tools/cache"

	"github.com/berth-scheduler/berth/host/unprintable"
	"github.com/berth-scheduler/berth/host/view"
)

// history is the pods and nodes that are no more. With those that are there it says how the
// cluster was at any time since. It is safe for concurrent use.
type history struct {
	pods  corelisters.PodLister
	nodes corelisters.NodeLister

	mu    sync.Mutex
	bytes int
	size  int
	since time.Time // it is complete from then on
	gone  []gone    // the oldest first
}

// gone is an object as protobuf, in which the garbage collector has nothing to follow.
// [measured: throughput_idle_vs_stock_5000]
type gone struct {
	until     time.Time
	node, cut bool
	packed    []byte
}

func (g gone) size() int { return cap(g.packed) + 2*int(unsafe.Sizeof(g)) } // the list may be half empty

func (g gone) object() (Object, error) {
	o := Object{Until: g.until, Cut: g.cut}
	if g.node {
		o.Node = &v1.Node{TypeMeta: nodeKind}
		return o, o.Node.Unmarshal(g.packed)
	}
	o.Pod = &v1.Pod{TypeMeta: podKind}
	return o, o.Pod.Unmarshal(g.packed)
}

var (
	nodeKind = metav1.TypeMeta{APIVersion: "v1", Kind: "Node"}
	podKind  = metav1.TypeMeta{APIVersion: "v1", Kind: "Pod"}
)

// maxPod is the most bytes that are kept of a deleted pod. A few pods of a megabyte
// would else take the place of everybody's past.
const maxPod = 32 << 10

// maxLargePods is the most bytes that a file has of a namespace's pods above maxPod. Some hundred pods would else make it too large to read.
const maxLargePods = 8 << 20

// Follow has the record keep what is needed to replay the attempts. It is called before the
// informers start.
func (r *Recorder) Follow(objects informers.SharedInformerFactory) error {
	ring := r.ring.Lock()
	defer r.ring.Unlock()
	ring.most /= 2
	h := &history{bytes: ring.most, since: time.Now()}
	h.pods, h.nodes = objects.Core().V1().Pods().Lister(), objects.Core().V1().Nodes().Lister()
	_, err := objects.Core().V1().Pods().Informer().AddEventHandler(cache.ResourceEventHandlerFuncs{DeleteFunc: h.deleted})
	if err != nil {
		return err
	}
	_, err = objects.Core().V1().Nodes().Informer().AddEventHandler(cache.ResourceEventHandlerFuncs{DeleteFunc: h.deleted, UpdateFunc: h.updated})
	r.history = h
	return err
}

func (h *history) deleted(object any) {
	if last, ok := object.(cache.DeletedFinalStateUnknown); ok {
		object = last.Obj
	}
	switch o := object.(type) {
	case *v1.Pod:
		x := podObject(o)
		if x.Pod.Size() > maxPod {
			x.cut()
		}
		h.add(x)
	case *v1.Node:
		h.add(nodeObject(o))
	}
}

// updated keeps what a node was, unless only its heartbeat has changed.
func (h *history) updated(before, after any) {
	a, b := before.(*v1.Node), after.(*v1.Node)
	if a.Spec.Unschedulable != b.Spec.Unschedulable || !maps.Equal(a.Labels, b.Labels) ||
		!equality.Semantic.DeepEqual(a.Spec.Taints, b.Spec.Taints) || !equality.Semantic.DeepEqual(a.Status.Allocatable, b.Status.Allocatable) {
		h.add(nodeObject(a))
	}
}

func (h *history) add(o Object) {
	g, marshal := gone{node: o.Node != nil, cut: o.Cut}, o.Pod.Marshal
	if g.node {
		marshal = o.Node.Marshal
	}
	g.packed, _ = marshal() // these types have no errors
	h.mu.Lock()
	defer h.mu.Unlock()
	g.until = time.Now()
	h.gone = append(h.gone, g)
	h.size += g.size()
	drop := 0
	for ; h.size > h.bytes; drop++ {
		h.size -= h.gone[drop].size()
		h.since = h.gone[drop].until
	}
	clear(h.gone[:drop])
	h.gone = h.gone[drop:]
}

// write adds the objects to a file.
func (h *history) write(w *writer) error {
	h.mu.Lock()
	list, since := slices.Clone(h.gone), h.since
	h.mu.Unlock()
	nodes, err := h.nodes.List(labels.Everything())
	if err != nil {
		return err
	}
	pods, err := h.pods.List(labels.Everything())
	if err != nil {
		return err
	}
	w.write(line{Cluster: &Cluster{Since: since}})
	for _, g := range list {
		o, err := g.object()
		if err != nil {
			return err
		}
		w.write(line{Object: &o})
	}
	for _, n := range nodes {
		w.write(line{Object: new(nodeObject(n))})
	}
	slices.SortFunc(pods, func(a, b *v1.Pod) int { // the newest stay whole: most attempts are about them
		return cmp.Or(b.CreationTimestamp.Compare(a.CreationTimestamp.Time), cmp.Compare(a.UID, b.UID))
	})
	large := map[string]int{}
	for _, p := range pods {
		o := podObject(p)
		if size := o.Pod.Size(); size > maxPod {
			large[p.Namespace] += size
			if large[p.Namespace] > maxLargePods {
				o.cut()
			}
		}
		w.write(line{Object: &o})
	}
	return nil
}

func nodeObject(node *v1.Node) Object {
	n := *node
	n.TypeMeta, n.ManagedFields, n.Annotations = nodeKind, nil, withoutManifest(n.Annotations)
	return Object{Node: &n}
}

func podObject(pod *v1.Pod) Object {
	p := *pod // shallow: what is changed below is copied first
	p.TypeMeta, p.ManagedFields = podKind, nil
	p.Spec.Containers, p.Spec.InitContainers = unread(p.Spec.Containers), unread(p.Spec.InitContainers)
	p.Spec.EphemeralContainers, p.Annotations = nil, withoutManifest(p.Annotations)
	if unprintable.In(&p) {
		return Object{Pod: outline(&p), Cut: true}
	}
	return Object{Pod: p.DeepCopy()} // Size and Marshal write to quantities, and others read the informer's
}

func (o *Object) cut() { o.Pod, o.Cut = outline(o.Pod), true }

// outline is a pod that takes as much of its node, from the same time on.
func outline(pod *v1.Pod) *v1.Pod {
	requests := view.PodRequests(pod)
	if len(requests) > view.MaxPodResources {
		requests = v1.ResourceList{v1.ResourceCPU: *requests.Cpu(), v1.ResourceMemory: *requests.Memory()}
	}
	for name, q := range requests {
		q = q.DeepCopy()
		q.Add(resource.Quantity{Format: q.Format}) // which forgets its text: that may begin with a megabyte of zeros
		requests[name] = q
	}
	p := &v1.Pod{
		TypeMeta:  pod.TypeMeta,
		Namespace: pod.Namespace, Name: pod.Name, UID: pod.UID, CreationTimestamp: pod.CreationTimestamp,
		Spec: v1.PodSpec{NodeName: pod.Spec.NodeName, Priority: pod.Spec.Priority, Containers: []v1.Container{{Resources: v1.ResourceRequirements{Requests: requests}}}},
	}
	for _, c := range pod.Status.Conditions {
		if c.Type == v1.PodScheduled && !unprintable.In(c.LastTransitionTime) {
			p.Status.Conditions = []v1.PodCondition{{Type: c.Type, Status: c.Status, LastTransitionTime: c.LastTransitionTime}}
		}
	}
	return p
}
