// SPDX-License-Identifier: Apache-2.0

package view

import (
	v1 "k8s.io/api/core/v1"

	"github.com/berth-scheduler/berth/abi"
)

// Parts are what a queueing hint of kube-scheduler reads of a pod, anew in each call.
type Parts uint8

// The parts.
const (
	RequiredTerms  Parts = 1 << iota // of affinity and anti-affinity to pods
	AllTerms                         // also the preferred ones
	RequiredSpread                   // constraints with DoNotSchedule
	Containers                       // with their resources and ports
	Ports                            // with their containers
	Lists                            // all others
)

// Above these sizes, a part is long.
const (
	MaxHintEntries = 32      // of each part but Lists
	MaxHintText    = 1 << 10 // of terms or constraints, which regular expressions check
	MaxHintLists   = 256
)

// LongIn says whether one of the parts is long in a pod, which may be nil. That takes no longer for the largest pods.
func (p Parts) LongIn(pod *v1.Pod) bool {
	return pod != nil && (p&(RequiredTerms|AllTerms) != 0 && longTerms(pod.Spec.Affinity, p&AllTerms != 0) ||
		p&RequiredSpread != 0 && longSpread(pod.Spec.TopologySpreadConstraints) ||
		p&Containers != 0 && containerEntries(&pod.Spec, MaxHintEntries) > MaxHintEntries ||
		p&Ports != 0 && longPorts(&pod.Spec) ||
		p&Lists != 0 && longLists(pod))
}

// selection adds up terms or constraints.
type selection struct{ entries, bytes int }

func (s *selection) longWith(entries int, size func() int) bool {
	if s.entries += entries; s.entries > MaxHintEntries {
		return true
	}
	s.bytes += size()
	return s.bytes > MaxHintText
}

func longTerms(a *v1.Affinity, all bool) bool {
	var s selection
	for t := range termsOf(a) {
		if !all && t.flags&abi.PodTermRequired == 0 { // these come last
			break
		}
		// These keys are no entries, but Size would read them all.
		if len(t.MatchLabelKeys)+len(t.MismatchLabelKeys) > MaxHintText || s.longWith(t.entries(MaxHintEntries), t.Size) {
			return true
		}
	}
	return false
}

func longSpread(constraints []v1.TopologySpreadConstraint) bool {
	var s selection
	for i := range constraints {
		if c := &constraints[i]; i == MaxHintEntries || c.WhenUnsatisfiable == v1.DoNotSchedule && s.longWith(spreadEntries(c, MaxHintEntries), c.Size) {
			return true
		}
	}
	return false
}

func longPorts(spec *v1.PodSpec) bool {
	n := 0
	for _, list := range [2][]v1.Container{spec.InitContainers, spec.Containers} {
		for i := 0; i < len(list) && n <= MaxHintEntries; i++ {
			n += 1 + len(list[i].Ports)
		}
	}
	return n > MaxHintEntries
}

func longLists(pod *v1.Pod) bool {
	spec := &pod.Spec
	n := len(pod.Labels) + len(spec.NodeSelector) + len(spec.Tolerations) + len(spec.Volumes) + len(spec.ResourceClaims)
	if a := spec.Affinity; a != nil {
		n += nodeEntries(a.NodeAffinity, MaxHintLists)
	}
	for i := 0; i < len(spec.Volumes) && n <= MaxHintLists; i++ {
		if disk := spec.Volumes[i].RBD; disk != nil {
			n += len(disk.CephMonitors)
		}
	}
	return n > MaxHintLists
}
