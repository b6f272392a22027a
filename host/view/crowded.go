// SPDX-License-Identifier: Apache-2.0

package view

import (
	v1 "k8s.io/api/core/v1"
	fwk "k8s.io/kube-scheduler/framework"

	"github.com/berth-scheduler/berth/abi"
)

// weights say how many bytes a pod can add to the sections of its node that pods can fill. In the section
// of pods they only compare: see stillCrowded.
var weights = map[uint32]func(*v1.Pod) int{
	abi.NodePods:        func(*v1.Pod) int { return 1 },
	abi.NodePorts:       func(pod *v1.Pod) int { return len(placedPorts(pod)) * abi.PortSize },
	abi.NodePodAffinity: termBytes,
	abi.NodePVCs: func(pod *v1.Pod) (n int) {
		for _, name := range placedClaims(pod) {
			n += abi.NodePVCSize + len(name)
		}
		return n
	},
}

// hasRoom says whether pods fit a harmless section. That is known before any of their strings is looked up.
func (e *Encoder) hasRoom(section uint32, pods []fwk.PodInfo) bool {
	if harmless&(1<<section) == 0 || weights[section] == nil {
		return true
	}
	weight, left := weights[section], min(maxHarmless, e.room()-2*abi.ListEntries) // the list's head, aligned
	for _, p := range pods {
		if left -= weight(p.GetPod()); left < 0 {
			return false
		}
	}
	return true
}

// withoutHeaviest is a node without the pods of the namespace that weighs most. A tenant who fills
// a section hides its own pods, not those of others.
func withoutHeaviest(ni fwk.NodeInfo, weight func(*v1.Pod) int) fwk.NodeInfo {
	namespace, _, _ := heaviest(ni.GetPods(), weight)
	return WithPods(ni, func(pod *v1.Pod) bool { return pod.Namespace != namespace })
}

func heaviest(pods []fwk.PodInfo, weight func(*v1.Pod) int) (namespace string, most, all int) {
	sums := map[string]int{}
	for _, p := range pods {
		of, n := p.GetPod().Namespace, weight(p.GetPod())
		all += n
		if sums[of] += n; sums[of] > most {
			namespace, most = of, sums[of]
		}
	}
	return namespace, most, all
}

// Part is Node for what WithPods left of one: the record says that it lacks pods.
func (e *Encoder) Part(dst []byte, ni fwk.NodeInfo) ([]byte, error) {
	e.owner = ""
	return e.record(dst, abi.NodeRecord, abi.NodeSections, nil, "node", ni.Node(), func() {
		e.nodeSections(ni, false)
		e.lacks(abi.NodePods)
	})
}
