// SPDX-License-Identifier: Apache-2.0

package host

import (
	"maps"
	"reflect"
	"sync"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/framework"
)

// In each attempt, kube-scheduler copies the pods that are nominated to a node, and adds up their requests again.
// Any tenant with two priorities can keep hundreds of pods nominated. [measured] 300 pods of 10 KB made other
// attempts take seconds. So attempts share what is known of a pod, as they do for placed pods.

// sharedNominees is the queue as the framework asks it for nominated pods.
type sharedNominees struct {
	fwk.PodNominator
	queue  *boundedQueue
	lock   *sync.RWMutex // of byNode
	byNode reflect.Value // the queue's private map; TestNomineesLikeQueue fails if it changes
}

func nomineesOf(q *boundedQueue) fwk.PodNominator {
	field := func(name string) reflect.Value { return fieldOf(reflect.ValueOf(q.SchedulingQueue), "nominator", name) }
	if !field("nominatedPods").IsValid() {
		return q.SchedulingQueue
	}
	return sharedNominees{q.SchedulingQueue, q, valueOf[*sync.RWMutex](field("nLock").Addr()), field("nominatedPods")}
}

// NominatedPodsForNode returns infos that nobody may change.
func (s sharedNominees) NominatedPodsForNode(node string) []fwk.PodInfo {
	if !s.queue.way.cycles.HasPolicies() {
		return s.PodNominator.NominatedPodsForNode(node)
	}
	var infos []fwk.PodInfo
	for _, stub := range s.stubs(node) {
		info := &framework.PodInfo{Pod: stub} // as the queue has it for a pod that is being tried
		if pod := s.queue.way.current(stub); pod != nil {
			stub.Spec.SchedulingGroup = pod.Spec.SchedulingGroup
			if _, queued := s.queue.GetPod(pod.Name, pod.Namespace, pod.Spec.SchedulingGroup); queued {
				info = s.queue.infoOf(pod)
			}
		}
		infos = append(infos, info)
	}
	return infos
}

func (s sharedNominees) stubs(node string) (stubs []*v1.Pod) {
	s.lock.RLock()
	defer s.lock.RUnlock()
	if s.byNode.Len() == 0 {
		return nil
	}
	refs := s.byNode.MapIndex(reflect.ValueOf(node))
	for i := 0; refs.IsValid() && i < refs.Len(); i++ {
		text := func(field string) string { return refs.Index(i).FieldByName(field).String() }
		stubs = append(stubs, &v1.Pod{Namespace: text("namespace"), Name: text("name"), UID: types.UID(text("uid"))})
	}
	return stubs
}

// infoOf is kept with the pod's lease, and ends with it.
func (q *boundedQueue) infoOf(pod *v1.Pod) *framework.PodInfo {
	held := q.nominations.RLock().held[pod.UID]
	if q.nominations.RUnlock(); held == nil {
		held = &lease{}
	}
	info := held.info.Load()
	switch {
	case info == nil:
		info, _ = framework.NewPodInfo(pod) // its own attempt reports what is wrong
	case info.Pod == pod:
		return info
	case sameRequests(&info.Pod.Spec, &pod.Spec) && sameClaimed(info.Pod, pod): // its terms can't change
		info = new(*info)
		info.Pod = pod
		held.info.Store(info)
		return info
	default:
		info = new(*info)
		_ = info.Update(pod) // which forgets the sum, and fails only for another UID
	}
	sums := info.CalculateResource().Resource.GetScalarResources()
	maps.DeleteFunc(sums, func(_ v1.ResourceName, amount int64) bool { return amount == 0 }) // as dropZeros does
	held.info.Store(info)
	return info
}

// sameClaimed compares the only part of a pending pod's status that counts for its requests.
func sameClaimed(a, b *v1.Pod) bool {
	return reflect.DeepEqual(a.Status.NodeAllocatableResourceClaimStatuses, b.Status.NodeAllocatableResourceClaimStatuses)
}
