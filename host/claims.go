// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"errors"
	"slices"

	v1 "k8s.io/api/core/v1"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/apis/config"
	"k8s.io/kubernetes/pkg/scheduler/framework"
	pluginnames "k8s.io/kubernetes/pkg/scheduler/framework/plugins/names"
)

// claimPlugins are the parts of DynamicResources where policies make a further call necessary.
// Each is nil if the profile doesn't need that.
type claimPlugins struct {
	devices      fwk.PostFilterPlugin
	groupDevices fwk.PodGroupPostFilterPlugin
	tracker      fwk.ResourceClaimTracker // for allocations.go
}

func claimPluginsOf(f framework.Framework, enabled *config.Plugins) (c claimPlugins) {
	if enables(enabled.Reserve, pluginnames.DynamicResources) && f.SharedDRAManager() != nil {
		c.tracker = f.SharedDRAManager().ResourceClaims()
	}
	for _, p := range f.EnqueueExtensions() {
		if p.Name() == pluginnames.DynamicResources && followsBerth(enabled.PostFilter, p.Name()) {
			c.devices, _ = p.(fwk.PostFilterPlugin)
		}
		if p.Name() == pluginnames.DynamicResources && followsBerth(enabled.PodGroupPostFilter, p.Name()) {
			c.groupDevices, _ = p.(fwk.PodGroupPostFilterPlugin)
		}
	}
	return c
}

func followsBerth(set config.PluginSet, name string) bool {
	i := slices.IndexFunc(set.Enabled, func(p config.Plugin) bool { return p.Name == Name })
	return i >= 0 && enables(config.PluginSet{Enabled: set.Enabled[i:]}, name)
}

// DynamicResources frees the devices of a pod that can't use their node, in PostFilter. If a policy ends that chain
// without making room, the pod would stay tied to this node and keep the devices from others.
// The plugin can't simply come first: it ends the chain with an error if its PreFilter didn't run.

func (c claimPlugins) freeDevices(ctx context.Context, state fwk.CycleState, pod *v1.Pod, nodes fwk.NodeToStatusReader, chain *fwk.Status) *fwk.Status {
	if c.devices == nil || !endedByPolicy(chain) {
		return chain
	}
	_, status := c.devices.PostFilter(ctx, state, pod, nodes)
	return withReasons(chain, status)
}

func (c claimPlugins) freeGroupDevices(ctx context.Context, state *framework.CycleState, group fwk.PodGroupInfo, chain *fwk.Status) *fwk.Status {
	if c.groupDevices == nil || !endedByPolicy(chain) {
		return chain
	}
	if _, status := c.groupDevices.PodGroupPostFilter(ctx, state, group, nil); status.IsError() { // it reports freed claims even if there are none
		return withReasons(chain, status)
	}
	return chain
}

func endedByPolicy(chain *fwk.Status) bool {
	return !chain.IsSuccess() && chain.Code() != fwk.Unschedulable && chain.Plugin() == Name
}

// withReasons adds what the plugin did or couldn't do, unless its PreFilter didn't run.
func withReasons(chain, plugin *fwk.Status) *fwk.Status {
	if plugin.Message() != "" && !errors.Is(plugin.AsError(), fwk.ErrNotFound) {
		chain = chain.Clone()
		chain.AppendReason(plugin.Message())
	}
	return chain
}
