// SPDX-License-Identifier: Apache-2.0

package policy

import (
	"errors"
	"fmt"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
)

// Resource is the custom resource that is a policy.
var Resource = schema.GroupVersionResource{Group: "berth.dev", Version: "v1alpha1", Resource: "schedulerpolicies"}

// Status is what the scheduler reports in the custom resource.
type Status struct {
	// ObservedGeneration is the metadata.generation that the status is about. While it
	// is another one, the scheduler hasn't decided on the policy's newest version.
	ObservedGeneration int64 `json:"observedGeneration,omitempty"`
	// Version is what the active module says of itself.
	Version string `json:"version,omitempty"`
	// Digest is that of the active module: "sha256:" and 64 hex digits.
	Digest string `json:"digest,omitempty"`
	// Mode is Shadow while the policy decides nothing.
	Mode Mode `json:"mode,omitempty"`
	// Shadow is what the policy would have changed, in mode Shadow.
	Shadow *ShadowReport `json:"shadow,omitempty"`
	// Conditions are Ready, which says whether some version decides, and UpToDate, which
	// says whether the newest one does. Stalled is there while the newest one can't be used.
	Conditions []metav1.Condition `json:"conditions,omitempty"`
}

// ShadowReport is what a policy in mode Shadow would have changed for the last 1000 pods
// that it matches and that got a node. A namespace with over half of them displaces only its own.
type ShadowReport struct {
	// Pods is the number of pods that were compared.
	Pods int64 `json:"pods"`
	// WithoutNode is the number of pods that the policy would have left without a node.
	WithoutNode int64 `json:"withoutNode"`
	// LostNode is the number of pods that would have lost the node that they got.
	LostNode int64 `json:"lostNode"`
	// NotCompared is the number of pods that couldn't be compared, because the policy reads
	// more than the pod and its node, was too slow, or failed on a pod of another namespace.
	NotCompared int64 `json:"notCompared"`
	// Example is the last pod that would have been affected, with its node and the reason.
	Example string `json:"example,omitempty"`
}

// String is the report for people.
func (r *ShadowReport) String() string {
	text := fmt.Sprintf("of the last %d pods, %d would have got no node, and %d would have lost their node", r.Pods, r.WithoutNode, r.LostNode)
	if r.NotCompared > 0 {
		text += fmt.Sprintf("; %d more couldn't be compared", r.NotCompared)
	}
	if r.Example != "" {
		text += "; for example " + r.Example
	}
	return text
}

// Types of conditions.
const (
	Ready    = "Ready"
	UpToDate = "UpToDate"
	Stalled  = "Stalled"
)

// ParseResource reads the name and the spec of a custom resource, with the same checks
// as [Parse]. It also returns their text as a policy.yaml, which stays the same as long
// as they do.
func ParseResource(name string, spec any) (*Policy, []byte, error) {
	text, err := encode(map[string]any{
		"apiVersion": APIVersion, "kind": Kind, "metadata": map[string]any{"name": name}, "spec": exact(spec),
	})
	if err != nil {
		return nil, nil, err
	}
	p, err := Parse(text)
	var problems Problems
	switch {
	case errors.As(err, &problems):
		for i := range problems {
			problems[i].Line = 0 // of a text that nobody has seen
		}
		if rules := WithoutConfig(err); rules != nil {
			return nil, text, &configError{problems, rules}
		}
		return nil, text, problems
	case err != nil:
		return nil, text, err
	case !p.Module.Apart():
		return nil, text, errors.New("spec.module: want configMap or image, got none")
	}
	return p, text, nil
}
