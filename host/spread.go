// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"slices"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	utilfeature "k8s.io/apiserver/pkg/util/feature"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/features"
	"k8s.io/kubernetes/pkg/scheduler/framework/plugins/podtopologyspread"

	"github.com/berth-scheduler/berth/host/view"
)

// quickSpread is PodTopologySpread, which copies and sorts a selector for each of its expressions when it
// adds matchLabelKeys. It decides the same.
type quickSpread struct {
	*podtopologyspread.PodTopologySpread
}

func (p quickSpread) PreFilter(ctx context.Context, state fwk.CycleState, pod *v1.Pod, nodes []fwk.NodeInfo) (*fwk.PreFilterResult, *fwk.Status) {
	return p.PodTopologySpread.PreFilter(ctx, state, withKeysInSelectors(pod), nodes)
}

func (p quickSpread) PreScore(ctx context.Context, state fwk.CycleState, pod *v1.Pod, nodes []fwk.NodeInfo) *fwk.Status {
	return p.PodTopologySpread.PreScore(ctx, state, withKeysInSelectors(pod), nodes)
}

func withKeysInSelectors(pod *v1.Pod) *v1.Pod {
	if !view.SlowInHints(pod) || !utilfeature.DefaultFeatureGate.Enabled(features.MatchLabelKeysInPodTopologySpread) {
		return pod
	}
	merged := *pod
	merged.Spec.TopologySpreadConstraints = slices.Clone(pod.Spec.TopologySpreadConstraints)
	for i := range merged.Spec.TopologySpreadConstraints {
		c := &merged.Spec.TopologySpreadConstraints[i]
		s := c.LabelSelector.DeepCopy()
		for _, key := range c.MatchLabelKeys {
			if value, ok := pod.Labels[key]; ok && s != nil { // nil selects nothing
				s.MatchExpressions = append(s.MatchExpressions, metav1.LabelSelectorRequirement{Key: key, Operator: metav1.LabelSelectorOpIn, Values: []string{value}})
			}
		}
		c.LabelSelector, c.MatchLabelKeys = s, nil
	}
	return &merged
}
