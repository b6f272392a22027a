// SPDX-License-Identifier: Apache-2.0

package run

import (
	"fmt"
	"slices"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
)

// A policy with a namespaceSelector goes by the labels that a namespace has when the
// scheduler comes to a pod. Namespaces and pods arrive by watches of their own, so a pod
// may be here first. It isn't queued then until its namespace is known: without the
// labels it would escape a policy, or a policy would decide about a stranger's pod.
// Elsewhere, as when a namespace was deleted by force, such a policy counts as matching.

// unlabelled are the labels of a namespace that has none, which isn't nil.
var unlabelled = labels.Set{}

// LabelsOf are a namespace's labels, nil if there is no namespace.
func LabelsOf(ns *v1.Namespace) labels.Set {
	switch {
	case ns == nil:
		return nil
	case ns.Labels == nil:
		return unlabelled
	}
	return ns.Labels
}

// namespaceOf are the labels of a pod's namespace. They are nil if it isn't known, or no
// policy asks for them.
func (s *ActiveSet) namespaceOf(pod *v1.Pod) labels.Set {
	if !s.SelectsNamespaces {
		return nil
	}
	return s.labelsOf(pod.Namespace)
}

func (s *ActiveSet) labelsOf(namespace string) labels.Set {
	if s.Namespaces == nil {
		return nil
	}
	ns, err := s.Namespaces.Get(namespace)
	if err != nil {
		return nil
	}
	return LabelsOf(ns)
}

// UnknownNamespace is why a pod whose namespace isn't known must wait, if that matters to
// one of the policies that match it so far: that policy.
func (s *ActiveSet) UnknownNamespace(profile string, pod *v1.Pod) (by *Entry, why string) {
	if !s.SelectsNamespaces || s.namespaceOf(pod) != nil {
		return nil, ""
	}
	matching := s.Matching(nil, profile, pod)
	i := slices.IndexFunc(matching, func(e *Entry) bool { return e.Policy.SelectsNamespaces() })
	if i < 0 {
		return nil, ""
	}
	return matching[i], fmt.Sprintf("%s: waiting for the labels of namespace %s", matching[i].Name, pod.Namespace)
}
