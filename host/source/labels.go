// SPDX-License-Identifier: Apache-2.0

package source

import (
	"fmt"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/berth-scheduler/berth/host/policy"
)

// Labels and annotations of a policy's object.
const (
	// LabelPolicy makes a ConfigMap a policy; any value but "false" does.
	LabelPolicy = "berth.dev/policy"
	// LabelSuspend turns the policy off; any value but "false" does.
	LabelSuspend = "berth.dev/suspend"
	// LabelFallbackFailurePolicy is Fail or Ignore: see Document.FailurePolicy.
	LabelFallbackFailurePolicy = "berth.dev/fallback-failure-policy"
	// AnnotationFallbackPodSelector is a label selector: see Document.Match.
	AnnotationFallbackPodSelector = "berth.dev/fallback-pod-selector"
)

// Selector chooses the ConfigMaps that are policies.
const Selector = LabelPolicy + "," + LabelPolicy + "!=false"

// IsPolicy reports whether a ConfigMap with these labels is a policy.
func IsPolicy(labels map[string]string) bool { return says(labels, LabelPolicy) }

// says reports whether a label is there and isn't "false".
func says(labels map[string]string, label string) bool {
	value, ok := labels[label]
	return ok && value != "false"
}

// from takes what an object says beside its content: which one it is, and its labels.
func (d *Document) from(kind schema.GroupVersionKind, obj metav1.Object) {
	d.Key = objectKey(kind.Kind, obj)
	d.UID, d.Created = obj.GetUID(), obj.GetCreationTimestamp().Time
	d.Ref = &v1.ObjectReference{
		APIVersion: kind.GroupVersion().String(), Kind: kind.Kind,
		Namespace: obj.GetNamespace(), Name: obj.GetName(),
		UID: obj.GetUID(), ResourceVersion: obj.GetResourceVersion(),
	}
	d.Seen = time.Now()

	warn := func(format string, args ...any) { d.Warnings = append(d.Warnings, fmt.Sprintf(format, args...)) }
	d.Suspend = says(obj.GetLabels(), LabelSuspend)
	if value, ok := obj.GetLabels()[LabelFallbackFailurePolicy]; ok {
		switch f := policy.FailurePolicy(value); f {
		case policy.Fail, policy.Ignore:
			d.FailurePolicy = f
		default:
			warn("label %s: want Fail or Ignore, got %q", LabelFallbackFailurePolicy, value)
		}
	}
	if value, ok := obj.GetAnnotations()[AnnotationFallbackPodSelector]; ok {
		selector, err := policy.ParseSelector(value)
		if err != nil {
			warn("annotation %s: want a label selector, got %.64q", AnnotationFallbackPodSelector, value)
		} else if err := policy.CheckSelector(selector); err != nil {
			warn("annotation %s: %v", AnnotationFallbackPodSelector, err)
		} else {
			d.Match = selector
		}
	}
}
