// SPDX-License-Identifier: Apache-2.0

package world

import (
	v1 "k8s.io/api/core/v1"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/locked"
)

// Absent are the pods without which a pod group is simulated. They leave the snapshot before the cycles of the
// group's pods begin, so no RemovePod takes them off the counts. Add must not be called once a Scene has it.
type Absent struct {
	pods    []absentPod
	counted locked.Value[map[abi.PodCount]map[podKind]spread] // when a count is first needed
}

type absentPod struct {
	pod  *v1.Pod
	node *v1.Node
}

// Add notes a pod that has left a node.
func (a *Absent) Add(pod *v1.Pod, node *v1.Node) { a.pods = append(a.pods, absentPod{pod, node}) }

// subtract takes them off a pod's count, by domain.
func (a *Absent) subtract(from map[string]int, pod *v1.Pod, c abi.PodCount) {
	kind, ok := kindOf(c, pod)
	if a == nil || !ok {
		return
	}
	for domain, n := range a.count(c)[kind].all() {
		if from[domain] > n {
			from[domain] -= n
		} else {
			delete(from, domain)
		}
	}
}

func (a *Absent) count(c abi.PodCount) map[podKind]spread {
	counted := a.counted.Lock()
	defer a.counted.Unlock()
	if kinds, known := (*counted)[c]; known {
		return kinds
	}
	kinds := map[podKind]spread{}
	for _, p := range a.pods {
		if kind, domain, ok := placeOf(c, p.pod, p.node); ok {
			kinds[kind] = kinds[kind].add(domain, 1)
		}
	}
	if *counted == nil {
		*counted = map[abi.PodCount]map[podKind]spread{}
	}
	(*counted)[c] = kinds
	return kinds
}
