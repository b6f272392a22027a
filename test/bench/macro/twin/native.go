// SPDX-License-Identifier: Apache-2.0

package twin

import (
	"context"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	fwk "k8s.io/kube-scheduler/framework"
)

// Name is the native plugin's.
const Name = "Pools"

// Native is the plugin compiled in.
type Native struct{ name string }

var (
	_ fwk.PreFilterPlugin   = &Native{}
	_ fwk.FilterPlugin      = &Native{}
	_ fwk.ScorePlugin       = &Native{}
	_ fwk.SignPlugin        = &Native{}
	_ fwk.EnqueueExtensions = &Native{}
)

// Factory makes the plugin under a name, so that a profile can have several.
func Factory(name string) func(context.Context, runtime.Object, fwk.Handle) (fwk.Plugin, error) {
	return func(context.Context, runtime.Object, fwk.Handle) (fwk.Plugin, error) { return &Native{name}, nil }
}

// Name implements fwk.Plugin.
func (n *Native) Name() string { return n.name }

const wishesKey fwk.StateKey = Name

// Clone implements fwk.StateData.
func (w *wishes) Clone() fwk.StateData { return w }

// EventsToRegister implements fwk.EnqueueExtensions.
func (*Native) EventsToRegister(context.Context) ([]fwk.ClusterEventWithHint, error) {
	return []fwk.ClusterEventWithHint{
		{Event: fwk.ClusterEvent{Resource: fwk.Node, ActionType: fwk.Add | fwk.UpdateNodeLabel | fwk.UpdateNodeTaint}},
		{Event: fwk.ClusterEvent{Resource: fwk.Pod, ActionType: fwk.UpdatePodLabel}},
	}, nil
}

// SignPod implements fwk.SignPlugin: pods that are equal here may be scheduled
// as one batch.
func (*Native) SignPod(_ context.Context, pod *v1.Pod) ([]fwk.SignFragment, *fwk.Status) {
	return []fwk.SignFragment{
		{Key: Name + ".team", Value: pod.Labels[TeamLabel]},
		{Key: Name + ".spot", Value: pod.Labels[SpotLabel]},
	}, nil // NodeResourcesFit signs the requests
}

// PreFilter implements fwk.PreFilterPlugin.
func (*Native) PreFilter(_ context.Context, state fwk.CycleState, pod *v1.Pod, _ []fwk.NodeInfo) (*fwk.PreFilterResult, *fwk.Status) {
	w, err := newWishes(pod)
	if err != nil {
		return nil, fwk.AsStatus(err)
	}
	state.Write(wishesKey, w)
	return nil, nil
}

// PreFilterExtensions implements fwk.PreFilterPlugin.
func (*Native) PreFilterExtensions() fwk.PreFilterExtensions { return nil }

// Filter implements fwk.FilterPlugin.
func (*Native) Filter(_ context.Context, state fwk.CycleState, _ *v1.Pod, ni fwk.NodeInfo) *fwk.Status {
	data, err := state.Read(wishesKey)
	if err != nil {
		return fwk.AsStatus(err)
	}
	if reason := data.(*wishes).refuses(ni.Node()); reason != "" {
		return fwk.NewStatus(fwk.UnschedulableAndUnresolvable, reason)
	}
	return nil
}

// Score implements fwk.ScorePlugin.
func (*Native) Score(_ context.Context, state fwk.CycleState, _ *v1.Pod, ni fwk.NodeInfo) (int64, *fwk.Status) {
	data, err := state.Read(wishesKey)
	if err != nil {
		return 0, fwk.AsStatus(err)
	}
	all, used := ni.GetAllocatable(), ni.GetRequested()
	return data.(*wishes).cost(ni.Node(),
		amount{all.GetMilliCPU(), used.GetMilliCPU()}, amount{all.GetMemory(), used.GetMemory()}), nil
}

// ScoreExtensions implements fwk.ScorePlugin.
func (n *Native) ScoreExtensions() fwk.ScoreExtensions { return n }

// NormalizeScore gives the best node 100, in steps of 10 as an extender's scores
// are.
func (*Native) NormalizeScore(_ context.Context, _ fwk.CycleState, _ *v1.Pod, scores fwk.NodeScoreList) *fwk.Status {
	best := int64(0)
	for _, s := range scores {
		best = cheapest(best, s.Score)
	}
	for i, s := range scores {
		scores[i].Score = 10 * tenths(best, s.Score)
	}
	return nil
}
