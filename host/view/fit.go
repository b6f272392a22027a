// SPDX-License-Identifier: Apache-2.0

package view

import (
	"fmt"
	"iter"
	"math"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	fwk "k8s.io/kube-scheduler/framework"
)

// MaxEntries is how many entries the lists of a pod may have together for it to be
// shown to a policy. Kubernetes has no such limit: an API server took a pod with 118,000
// labels, which takes 60 ms to encode. Ordinary pods have some dozens. Where a policy is
// told of another pod than the one that it decides about, that may have maxOthers.
const (
	MaxEntries = 1 << 16
	maxOthers  = 1 << 12
)

// What else than labels a pod on a node may have; one with more is shown without it. Over 250
// pods with the longest names, labels, owners and annotations fit a node's record.
const (
	MaxPodResources  = 16
	maxPodContainers = 64
	maxPodTerms      = 256 // of affinity to pods, with what is in them
)

func fewResources(pod *v1.Pod, total fwk.Resource) bool {
	return len(total.GetScalarResources()) <= MaxPodResources && len(pod.Spec.Containers)+len(pod.Spec.InitContainers) <= maxPodContainers
}

// EntriesError is the error of a pod with more than MaxEntries.
type EntriesError struct{ Entries int }

func (e *EntriesError) Error() string {
	return fmt.Sprintf("want at most %d labels, containers, terms and other entries, got %d", MaxEntries, e.Entries)
}

// Fits says why a pod can't be shown to a policy: nil if it can. For an ordinary pod it
// takes less than a look-up in a map.
func Fits(pod *v1.Pod) error {
	if folded(pod) {
		return fmt.Errorf("pod %q is too large for the policy: want at most %d for its init containers times the resource names of its sidecars, got more", pod.Name, MaxSidecarProduct)
	}
	if n := Entries(pod); n > MaxEntries {
		return fmt.Errorf("pod %q is too large for the policy: %w", pod.Name, &EntriesError{n})
	}
	return nil
}

// Entries counts what makes a pod's record long and slow to write.
func Entries(pod *v1.Pod) int {
	spec := &pod.Spec
	n := len(pod.Labels) + len(pod.Annotations) + len(pod.OwnerReferences) + len(spec.NodeSelector) + len(spec.Tolerations) +
		len(spec.Volumes) + len(spec.SchedulingGates) + containerEntries(spec, math.MaxInt)
	for i := range spec.TopologySpreadConstraints {
		n += spreadEntries(&spec.TopologySpreadConstraints[i], math.MaxInt)
	}
	if a := spec.Affinity; a != nil {
		n += nodeEntries(a.NodeAffinity, math.MaxInt) + termEntries(a, math.MaxInt)
	}
	return n
}

func spreadEntries(c *v1.TopologySpreadConstraint, most int) int {
	return 1 + SelectorEntries(c.LabelSelector, most) + len(c.MatchLabelKeys)
}

// containerEntries stops counting above most, as the functions below do.
func containerEntries(spec *v1.PodSpec, most int) (n int) {
	for _, list := range [2][]v1.Container{spec.InitContainers, spec.Containers} {
		for i := 0; i < len(list) && n <= most; i++ {
			n += 1 + len(list[i].Ports) + len(list[i].Resources.Requests) + len(list[i].Resources.Limits)
		}
	}
	if r := spec.Resources; r != nil { // huge pages may have any number of sizes
		n += len(r.Requests) + len(r.Limits)
	}
	return n
}

// TextBytes is about how much text a pod's entries have. It takes time for each of them. The values
// of annotations don't count: they are only copied, and the API server takes 256 KiB at most.
func TextBytes(pod *v1.Pod) int {
	spec := &pod.Spec
	n := spec.Affinity.Size()
	for _, m := range [...]map[string]string{pod.Labels, spec.NodeSelector} {
		for key, value := range m {
			n += len(key) + len(value)
		}
	}
	for key := range pod.Annotations {
		n += len(key)
	}
	for i := range pod.OwnerReferences {
		n += pod.OwnerReferences[i].Size()
	}
	for i := range spec.Tolerations {
		n += spec.Tolerations[i].Size()
	}
	for i := range spec.TopologySpreadConstraints {
		n += spec.TopologySpreadConstraints[i].Size()
	}
	for i := range spec.Volumes {
		n += spec.Volumes[i].PersistentVolumeClaim.Size() + spec.Volumes[i].Image.Size()
	}
	for i := range spec.SchedulingGates {
		n += len(spec.SchedulingGates[i].Name)
	}
	for _, list := range [2][]v1.Container{spec.InitContainers, spec.Containers} {
		for i := range list {
			n += 2*len(list[i].Image) + nameBytes(&list[i].Resources) // an image also has its full name
			for j := range list[i].Ports {
				n += len(list[i].Ports[j].HostIP)
			}
		}
	}
	if spec.Resources != nil {
		n += nameBytes(spec.Resources)
	}
	return n
}

func nameBytes(r *v1.ResourceRequirements) (n int) {
	for _, list := range [...]v1.ResourceList{r.Requests, r.Limits} {
		for name := range list {
			n += len(name)
		}
	}
	return n
}

func nodeEntries(a *v1.NodeAffinity, most int) (n int) {
	if a == nil {
		return 0
	}
	add := func(t *v1.NodeSelectorTerm) {
		n++
		for _, list := range [2][]v1.NodeSelectorRequirement{t.MatchExpressions, t.MatchFields} {
			for i := 0; i < len(list) && n <= most; i++ {
				n += 1 + len(list[i].Values)
			}
		}
	}
	if s := a.RequiredDuringSchedulingIgnoredDuringExecution; s != nil {
		for i := 0; i < len(s.NodeSelectorTerms) && n <= most; i++ {
			add(&s.NodeSelectorTerms[i])
		}
	}
	for i := 0; i < len(a.PreferredDuringSchedulingIgnoredDuringExecution) && n <= most; i++ {
		add(&a.PreferredDuringSchedulingIgnoredDuringExecution[i].Preference)
	}
	return n
}

// termEntries are the terms of affinity and anti-affinity to pods, with what is in them.
func termEntries(a *v1.Affinity, most int) (n int) {
	for t := range termsOf(a) {
		if n += t.entries(most); n > most {
			break
		}
	}
	return n
}

func (t term) entries(most int) int {
	return 1 + len(t.Namespaces) + SelectorEntries(t.LabelSelector, most) + SelectorEntries(t.NamespaceSelector, most)
}

// NamespaceEntries counts the keys and values in the namespace selectors of affinity terms.
func NamespaceEntries(a *v1.Affinity) (n int) {
	for s := range NamespaceSelectors(a) {
		n += SelectorEntries(s, math.MaxInt)
	}
	return n
}

// NamespaceSelectors are those of affinity terms that aren't empty.
func NamespaceSelectors(a *v1.Affinity) iter.Seq[*metav1.LabelSelector] {
	return func(yield func(*metav1.LabelSelector) bool) {
		for t := range termsOf(a) {
			if SelectorEntries(t.NamespaceSelector, 0) > 0 && !yield(t.NamespaceSelector) {
				return
			}
		}
	}
}

// SelectorEntries counts the labels, expressions and values of a selector, which may be nil. It may stop above most.
func SelectorEntries(s *metav1.LabelSelector, most int) int {
	if s == nil {
		return 0
	}
	n := len(s.MatchLabels) + len(s.MatchExpressions)
	for i := 0; i < len(s.MatchExpressions) && n <= most; i++ {
		n += len(s.MatchExpressions[i].Values)
	}
	return n
}
