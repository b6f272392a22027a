// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"errors"
	"fmt"
	"slices"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	utilerrors "k8s.io/apimachinery/pkg/util/errors"
	"k8s.io/apimachinery/pkg/util/validation"
	utilfeature "k8s.io/apiserver/pkg/util/feature"
	corelisters "k8s.io/client-go/listers/core/v1"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/features"
	"k8s.io/kubernetes/pkg/scheduler/framework/plugins/interpodaffinity"
	"k8s.io/kubernetes/pkg/scheduler/framework/plugins/nodeaffinity"
	"k8s.io/kubernetes/pkg/scheduler/framework/plugins/podtopologyspread"

	"github.com/berth-scheduler/berth/host/run"
	"github.com/berth-scheduler/berth/host/view"
)

// quickSpread is PodTopologySpread, which copies and sorts a selector for each of its expressions when it
// adds matchLabelKeys. It decides the same.
type quickSpread struct {
	*podtopologyspread.PodTopologySpread
	cycles *run.Cycles
}

func (p *quickSpread) PreFilter(ctx context.Context, state fwk.CycleState, pod *v1.Pod, nodes []fwk.NodeInfo) (*fwk.PreFilterResult, *fwk.Status) {
	return p.PodTopologySpread.PreFilter(ctx, state, p.withKeysInSelectors(pod), nodes)
}

func (p *quickSpread) PreScore(ctx context.Context, state fwk.CycleState, pod *v1.Pod, nodes []fwk.NodeInfo) *fwk.Status {
	return p.PodTopologySpread.PreScore(ctx, state, p.withKeysInSelectors(pod), nodes)
}

func (p *quickSpread) withKeysInSelectors(pod *v1.Pod) *v1.Pod {
	hasKeys := func(c v1.TopologySpreadConstraint) bool { return len(c.MatchLabelKeys) > 0 }
	if !slices.ContainsFunc(pod.Spec.TopologySpreadConstraints, hasKeys) || !p.cycles.HasPolicies() ||
		!utilfeature.DefaultFeatureGate.Enabled(features.MatchLabelKeysInPodTopologySpread) {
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

// briefAffinity is NodeAffinity, which reports each invalid value of the preferred terms. The API server doesn't check
// them, and the time to print the errors grows with the square of their number.
type briefAffinity struct {
	*nodeaffinity.NodeAffinity
	cycles *run.Cycles
}

const mostAffinityErrors = 8

// maxNodeTerms allows a term for each node of the largest cluster. The plugin copies all earlier names of nodes for each
// term, and no deadline interrupts that.
const maxNodeTerms = 5000

func (p *briefAffinity) PreFilter(ctx context.Context, state fwk.CycleState, pod *v1.Pod, nodes []fwk.NodeInfo) (*fwk.PreFilterResult, *fwk.Status) {
	if a := pod.Spec.Affinity; a != nil && a.NodeAffinity != nil && p.cycles.HasPolicies() {
		if s := a.NodeAffinity.RequiredDuringSchedulingIgnoredDuringExecution; s != nil && len(s.NodeSelectorTerms) > maxNodeTerms {
			return nil, fwk.NewStatus(fwk.UnschedulableAndUnresolvable, fmt.Sprintf("node affinity: want at most %d required terms, got %d; select nodes by a label", maxNodeTerms, len(s.NodeSelectorTerms)))
		}
	}
	return p.NodeAffinity.PreFilter(ctx, state, pod, nodes)
}

func (p *briefAffinity) PreScore(ctx context.Context, state fwk.CycleState, pod *v1.Pod, nodes []fwk.NodeInfo) *fwk.Status {
	if !p.cycles.HasPolicies() {
		return p.NodeAffinity.PreScore(ctx, state, pod, nodes)
	}
	if err := checkPreferred(pod.Spec.Affinity); err != nil {
		return fwk.AsStatus(err)
	}
	status := p.NodeAffinity.PreScore(ctx, state, pod, nodes)
	if nested, ok := errors.AsType[utilerrors.Aggregate](status.AsError()); ok {
		if all := utilerrors.Flatten(nested).Errors(); len(all) > mostAffinityErrors {
			return fwk.AsStatus(fmt.Errorf("%w, and %d more errors", all[0], len(all)-1))
		}
	}
	return status
}

// checkPreferred finds a value that is too long for a label. The plugin refuses it, too, but first
// matches all of it with a pattern and quotes it.
func checkPreferred(a *v1.Affinity) error {
	if a == nil || a.NodeAffinity == nil {
		return nil
	}
	for _, term := range a.NodeAffinity.PreferredDuringSchedulingIgnoredDuringExecution {
		for _, e := range term.Preference.MatchExpressions {
			for _, value := range e.Values {
				if len(value) > validation.LabelValueMaxLength {
					return fmt.Errorf("preferred node affinity for %q: want values of at most %d bytes, got %d; use the value of a label", e.Key, validation.LabelValueMaxLength, len(value))
				}
			}
		}
	}
	return nil
}

// fewTerms is InterPodAffinity. It keeps an entry for each required term and each placed pod that matches, and for each term and
// each namespace that it selects. One pod could use up the scheduler's memory before any deadline.
type fewTerms struct {
	*interpodaffinity.InterPodAffinity
	cycles     *run.Cycles
	namespaces corelisters.NamespaceLister
}

const (
	maxTermMatches = 1 << 22
	freeTerms      = 32 // may be required in a cluster of any size
)

func (p *fewTerms) PreFilter(ctx context.Context, state fwk.CycleState, pod *v1.Pod, nodes []fwk.NodeInfo) (*fwk.PreFilterResult, *fwk.Status) {
	if pod.Spec.Affinity != nil && p.cycles.HasPolicies() {
		err := p.check(pod.Spec.Affinity, nodes)
		if err == nil && state.IsPodGroupSchedulingCycle() {
			err = p.addToGroup(state.GetPodGroupSchedulingCycle(), pod.Spec.Affinity)
		}
		if err != nil {
			return nil, fwk.NewStatus(fwk.UnschedulableAndUnresolvable, err.Error())
		}
	}
	return p.InterPodAffinity.PreFilter(ctx, state, pod, nodes)
}

// check names no number of the cluster, or each attempt would write a new status.
func (p *fewTerms) check(a *v1.Affinity, nodes []fwk.NodeInfo) error {
	if terms := len(fwk.GetPodAffinityTerms(a)) + len(fwk.GetPodAntiAffinityTerms(a)); terms > freeTerms {
		placed := 0
		for _, ni := range nodes {
			placed += len(ni.GetPods())
		}
		if terms*placed > maxTermMatches {
			return fmt.Errorf("pod affinity: want required terms times placed pods to be at most %d, got %d terms; use fewer", maxTermMatches, terms)
		}
	}
	if entries := view.NamespaceEntries(a); entries > 0 {
		all, _ := p.namespaces.List(labels.Everything()) // a cache has no errors
		if entries*len(all) > maxTermMatches {
			return fmt.Errorf("pod affinity: want entries of namespace selectors times namespaces to be at most %d, got %d entries; use fewer", maxTermMatches, entries)
		}
	}
	return nil
}

// selected is how many namespaces the terms of a group's pods have selected. The scheduler keeps the state of each
// pod, in each set of nodes that fits, until the attempt ends.
type selected int

const selectedKey fwk.StateKey = "berth-selected-namespaces"

func (s selected) Clone() fwk.StateData { return s }

func (p *fewTerms) addToGroup(group fwk.PodGroupCycleState, a *v1.Affinity) error {
	noted, _ := group.Read(selectedKey)
	n, _ := noted.(selected)
	for s := range view.NamespaceSelectors(a) {
		selector, err := metav1.LabelSelectorAsSelector(s)
		if err != nil { // the plugin reports it
			continue
		}
		found, _ := p.namespaces.List(selector)
		if n += selected(len(found)); n > maxTermMatches {
			return fmt.Errorf("pod affinity: want terms that select at most %d namespaces for the whole group, got more; use fewer, or an empty selector for all namespaces", maxTermMatches)
		}
	}
	group.Write(selectedKey, n)
	return nil
}
