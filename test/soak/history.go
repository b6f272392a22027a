// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/cache"
)

// stampsKey is the annotation in which the policy leaves its tags.
const stampsKey = "soak.example.com/stamps"

// history is what the API server told of the soak's pods. It is safe for
// concurrent use.
type history struct {
	mu      sync.Mutex
	pods    map[types.UID]*record
	members map[string]int // by gang: how many pods there ever were
}

// record is what is known of one pod.
type record struct {
	name    string
	kind    string // what kind of pod it is
	gang    string
	node    string // the first that it was seen on
	moved   string // the second one, which there mustn't be
	stamps  string // with which it was first seen on a node
	why     string // it has no node, as its condition says
	ours    bool   // the soak deleted it, or wanted to
	gone    bool
	created bool // its creation was answered

	seen, placed time.Time // first, and first with a node
}

// watch follows the pods of a namespace until ctx ends.
func (h *history) watch(ctx context.Context, client kubernetes.Interface, namespace string) error {
	factory := informers.NewSharedInformerFactoryWithOptions(client, 0, informers.WithNamespace(namespace))
	informer := factory.Core().V1().Pods().Informer()
	_, err := informer.AddEventHandler(cache.ResourceEventHandlerFuncs{
		AddFunc:    func(obj any) { h.see(obj.(*corev1.Pod), false) },
		UpdateFunc: func(_, obj any) { h.see(obj.(*corev1.Pod), false) },
		DeleteFunc: func(obj any) {
			if d, ok := obj.(cache.DeletedFinalStateUnknown); ok {
				obj = d.Obj
			}
			h.see(obj.(*corev1.Pod), true)
		},
	})
	if err != nil {
		return err
	}
	factory.Start(ctx.Done())
	if !cache.WaitForCacheSync(ctx.Done(), informer.HasSynced) {
		return context.Cause(ctx)
	}
	return nil
}

func (h *history) of(p *corev1.Pod) *record {
	if h.pods == nil {
		h.pods, h.members = map[types.UID]*record{}, map[string]int{}
	}
	r := h.pods[p.UID]
	if r == nil {
		r = &record{name: p.Name, kind: p.Labels[kindLabel], gang: p.Labels[gangLabel], seen: time.Now()}
		h.pods[p.UID] = r
		h.members[r.gang]++
	}
	return r
}

func (h *history) see(p *corev1.Pod, gone bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	r := h.of(p)
	r.gone = r.gone || gone
	if i := slices.IndexFunc(p.Status.Conditions, func(c corev1.PodCondition) bool { return c.Type == corev1.PodScheduled }); i >= 0 {
		r.why = p.Status.Conditions[i].Message
	}
	switch {
	case p.Spec.NodeName == "" || p.Spec.NodeName == r.node:
	case r.node == "":
		r.node, r.stamps, r.placed = p.Spec.NodeName, p.Annotations[stampsKey], time.Now()
	default:
		r.moved = p.Spec.NodeName
	}
}

// made notes a pod that the API server answered to have created.
func (h *history) made(p *corev1.Pod) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.of(p).created = true
}

// deleting notes that the soak deletes a pod.
func (h *history) deleting(uid types.UID) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if r := h.pods[uid]; r != nil {
		r.ours = true
	}
}

// lacksNode says whether a pod has none although it should. A gang rightly waits if the API server
// or the soak stopped while its pods were being created.
func (h *history) lacksNode(r *record) bool {
	return r.node == "" && (r.kind != kindGang || h.members[r.gang] >= gangSize)
}

// waiting is how many pods neither have a node nor were deleted.
func (h *history) waiting() (n int) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, r := range h.pods {
		if h.lacksNode(r) && !r.gone && !r.ours {
			n++
		}
	}
	return n
}

// count judges all pods. sent says which tags there ever were.
func (h *history) count(result *Result, sent map[int64]bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	seen := map[int64]bool{}
	for _, r := range h.pods {
		if !r.created && !r.ours && r.node == "" && !r.gone {
			r.created = true // the answer to its creation was lost, but it is there
		}
		result.Pods++
		if !r.ours && (r.gone || h.lacksNode(r)) {
			result.PodsLost++
			result.problem("pod %s is lost: node %q, gone %t; last: %s", r.name, r.node, r.gone, r.why)
		}
		if r.moved != "" {
			result.DoubleBinds++
			result.problem("pod %s moved from node %s to %s", r.name, r.node, r.moved)
		}
		if r.node == "" {
			continue
		}
		result.Bound++
		tag, err := judge(r.stamps, r.node)
		if err == nil && !sent[tag] {
			err = fmt.Errorf("nobody sent tag %d", tag)
		}
		if err != nil {
			result.MixedVersions++
			result.problem("pod %s on node %s: %v", r.name, r.node, err)
			continue
		}
		seen[tag] = true
	}
	result.Swaps = len(seen)
	h.waits(result)
}

// late is how long a pod may wait for its node, whatever fails meanwhile.
const late = 2 * time.Minute

// waits says how long the pods waited that only wait for a scheduler. The caller holds
// mu.
func (h *history) waits(result *Result) {
	var waits []float64
	for _, r := range h.pods {
		if r.kind != kindPlain || r.placed.IsZero() {
			continue
		}
		waited := r.placed.Sub(r.seen)
		waits = append(waits, waited.Seconds())
		if waited > late {
			result.Late++
			result.problem("pod %s waited %v for its node", r.name, waited.Round(time.Second))
		}
	}
	if slices.Sort(waits); len(waits) > 0 {
		result.WaitMedian, result.Wait99, result.WaitMost = waits[len(waits)/2], waits[len(waits)*99/100], waits[len(waits)-1]
	}
}

// stampedPoints are the points that leave their tag, in their order.
var stampedPoints = []string{"pre_filter", "reserve", "permit", "pre_bind"}

// judge says which version decided about a pod, or that it wasn't one alone:
// every point must have left the same tag, once and in order, and the node must
// be of the pool that its Filter allows and of the shard that its Score prefers.
// No node is scored if the one passes Filter for which an earlier attempt has nominated the pod.
func judge(stamps, node string) (tag int64, err error) {
	parts, scored := strings.Fields(stamps), true
	if len(parts) > 0 && strings.HasPrefix(parts[0], "nominated=") {
		parts, scored = parts[1:], parts[0] != "nominated="+node
	}
	if len(parts) != len(stampedPoints) {
		return 0, fmt.Errorf("stamps: want one of each of %v, got %q", stampedPoints, stamps)
	}
	for i, part := range parts {
		point, number, _ := strings.Cut(part, "=")
		t, err := strconv.ParseInt(number, 10, 64)
		if err != nil || point != stampedPoints[i] || i > 0 && t != tag {
			return 0, fmt.Errorf("stamps: want the same tag of each of %v, got %q", stampedPoints, stamps)
		}
		tag = t
	}
	if pool, shard := placeOf(node); pool != tag%pools || scored && shard != tag%shards {
		return 0, fmt.Errorf("tag %d allows pool %d and prefers shard %d, the node is of pool %d and shard %d", tag, tag%pools, tag%shards, pool, shard)
	}
	return tag, nil
}

// size is how many pods were seen.
func (h *history) size() int {
	h.mu.Lock()
	defer h.mu.Unlock()
	return len(h.pods)
}
