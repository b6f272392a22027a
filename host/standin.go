// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"maps"
	"reflect"
	"slices"
	"sync"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	fwk "k8s.io/kube-scheduler/framework"
	upstream "k8s.io/kubernetes/pkg/scheduler/backend/queue"
	"k8s.io/kubernetes/pkg/scheduler/framework"
	"k8s.io/utils/ptr"

	"github.com/berth-scheduler/berth/host/view"
)

// Under its lock, the queue parses the affinity terms of a new pod, compares an updated pod with its last version, and signs both.
// That takes 0.1 seconds for the most labels, and 2 seconds for the most resources. So all pods are signed beforehand, and the queue
// gets stand-ins for those with long lists. When it asks for the signature, they get the parts that they lack. Until then, only
// the plugin for the order of the queue has seen them. [measured: queue_lock_own_ms]

const slowParts = view.AllTerms | view.Containers | view.Lists

// standIns are for one queue. They are safe for concurrent use.
type standIns struct {
	signers map[string]upstream.PodSigner // the queue's own, by scheduler name; nil if it signs no pods
	waiting sync.Map                      // by stand-in: a func that completes it and returns its signature
}

// standInsOf takes the place of a queue's signers. TestStandInsLikeQueue fails if the private fields are renamed.
func standInsOf(q upstream.SchedulingQueue) *standIns {
	field := func(name string) reflect.Value { return fieldOf(reflect.ValueOf(q), name) }
	s, ours := &standIns{}, map[string]upstream.PodSigner{}
	for name := range valueOf[upstream.QueueingHintMapPerProfile](field("queueingHintMap")) {
		ours[name] = s.sign
	}
	if len(ours) == 0 {
		return s
	}
	if signs := field("isOpportunisticBatchingEnabled"); signs.Bool() {
		s.signers = valueOf[map[string]upstream.PodSigner](field("podSigners"))
	} else {
		signs.SetBool(true)
	}
	field("podSigners").Set(reflect.ValueOf(ours))
	return s
}

func (s *standIns) sign(ctx context.Context, pod *v1.Pod) fwk.PodSignature {
	if complete, ok := s.waiting.LoadAndDelete(pod); ok {
		return complete.(func() fwk.PodSignature)()
	}
	if sign := s.signers[pod.Spec.SchedulerName]; sign != nil {
		return sign(ctx, pod)
	}
	return nil
}

// prepared is what the queue would find out about a pod under its lock. It is empty if the queue gets the pod as it is.
type prepared struct {
	signed, large bool
	signature     fwk.PodSignature
}

// maxSignature is the most bytes that the queue keeps of one. A volume's text can take seven times its size there.
const maxSignature = 64 << 10

// prepare signs a pod. That can take half a second, so it needs no lock.
func (q *boundedQueue) prepare(ctx context.Context, pod *v1.Pod) prepared {
	switch {
	case !q.way.cycles.HasPolicies() || pod.Spec.NodeName != "":
		return prepared{}
	case IsLarge(pod): // the queue would keep a megabyte for its signature
		return prepared{signed: true, large: true}
	}
	signature := q.standIns.sign(ctx, pod)
	if len(signature) > maxSignature {
		signature = nil
	}
	return prepared{signed: true, signature: signature}
}

// handOver calls the queue with two versions of a pod, or with their stand-ins. A new pod is its own last version.
func (q *boundedQueue) handOver(p prepared, before, after *v1.Pod, call func(before, after *v1.Pod)) {
	switch {
	case !p.signed:
		call(before, after)
	case p.large || slowParts.LongIn(before) || slowParts.LongIn(after):
		q.withStandIns(before, after, p.signature, call)
	default:
		q.standIns.waiting.Store(after, func() fwk.PodSignature { return p.signature })
		defer q.standIns.waiting.Delete(after)
		call(before, after)
	}
}

func (q *boundedQueue) withStandIns(before, after *v1.Pod, signature fwk.PodSignature, call func(before, after *v1.Pod)) {
	old, now := standIn(before), standIn(after)
	if before != after && !maps.Equal(before.Labels, after.Labels) {
		now.Labels = map[string]string{"changed": ""}
	}
	if before != after && !sameRequests(&before.Spec, &after.Spec) { // any resize counts as one that may help
		old.Spec.Overhead = v1.ResourceList{"more": {}}
	}
	q.standIns.waiting.Store(now, func() fwk.PodSignature {
		setSlowParts(old, before)
		setSlowParts(now, after)
		return signature
	})
	q.way.putBacks.Lock() // a pod that is being tried isn't signed, and its hints get the stand-ins when it returns
	defer q.way.putBacks.Unlock()
	call(old, now)
	if complete, left := q.standIns.waiting.LoadAndDelete(now); left {
		complete.(func() fwk.PodSignature)()
	}
}

// standIn lacks what takes long. A nominated pod keeps long terms, too: once the last policy is gone, the attempts of others read them.
func standIn(pod *v1.Pod) *v1.Pod {
	s := new(*pod)
	if setSlowParts(s, &v1.Pod{}); pod.Status.NominatedNodeName != "" || !view.AllTerms.LongIn(pod) {
		s.Spec.Affinity = pod.Spec.Affinity
	}
	return s
}

func setSlowParts(to, from *v1.Pod) {
	to.Labels, to.Spec.Affinity = from.Labels, from.Spec.Affinity
	to.Spec.InitContainers, to.Spec.Containers = from.Spec.InitContainers, from.Spec.Containers
	to.Spec.Resources, to.Spec.Overhead = from.Spec.Resources, from.Spec.Overhead
	to.Status.InitContainerStatuses, to.Status.ContainerStatuses = from.Status.InitContainerStatuses, from.Status.ContainerStatuses
}

func sameRequests(a, b *v1.PodSpec) bool {
	same := func(a, b v1.Container) bool {
		return maps.EqualFunc(a.Resources.Requests, b.Resources.Requests, resource.Quantity.Equal)
	}
	whole := func(s *v1.PodSpec) v1.Container {
		return v1.Container{Resources: ptr.Deref(s.Resources, v1.ResourceRequirements{})}
	}
	return slices.EqualFunc(a.InitContainers, b.InitContainers, same) && slices.EqualFunc(a.Containers, b.Containers, same) && same(whole(a), whole(b))
}

// parseTerms is called before an attempt, for a pod whose stand-in had none.
func parseTerms(p *framework.QueuedPodInfo) bool {
	a, parsed := p.Pod.Spec.Affinity, len(p.RequiredAffinityTerms)+len(p.RequiredAntiAffinityTerms)+len(p.PreferredAffinityTerms)+len(p.PreferredAntiAffinityTerms)
	if parsed == 0 && a != nil && (a.PodAffinity != nil || a.PodAntiAffinity != nil) {
		p.PodInfo, _ = framework.NewPodInfo(p.Pod) // its attempt reports what is wrong
	}
	return true
}
