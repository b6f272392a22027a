// SPDX-License-Identifier: Apache-2.0

package host

import (
	"cmp"
	"context"
	"errors"
	"slices"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/apis/config"
	"k8s.io/kubernetes/pkg/scheduler/framework"
	pluginnames "k8s.io/kubernetes/pkg/scheduler/framework/plugins/names"

	"github.com/berth-scheduler/berth/host/view"
)

// claimPlugins are kube-scheduler's plugins for volumes and devices, where policies make a further call necessary.
// Each is nil if the profile doesn't need that.
type claimPlugins struct {
	volumes      fwk.PreFilterPlugin
	devices      fwk.PostFilterPlugin
	groupDevices fwk.PodGroupPostFilterPlugin
	tracker      fwk.ResourceClaimTracker // for allocations.go and devices.go
}

func claimPluginsOf(f framework.Framework, enabled *config.Plugins) (c claimPlugins) {
	if enables(enabled.Reserve, pluginnames.DynamicResources) && f.SharedDRAManager() != nil {
		c.tracker = f.SharedDRAManager().ResourceClaims()
	}
	for _, p := range f.EnqueueExtensions() {
		if p.Name() == pluginnames.VolumeBinding && enables(enabled.PreFilter, p.Name()) {
			c.volumes, _ = p.(fwk.PreFilterPlugin)
		}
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

// oneVolumeEach has VolumeBinding prepare for a pod anew if it names a claim several times. The plugin would take
// a volume for each time, and a pod that waits would keep them all, while quotas count one.
func (c claimPlugins) oneVolumeEach(ctx context.Context, state fwk.CycleState, pod *v1.Pod) error {
	once, seen := *pod, sets.New[string]()
	once.Spec.Volumes = slices.DeleteFunc(slices.Clone(pod.Spec.Volumes), func(v v1.Volume) bool {
		name := view.ClaimOf(pod, &v)
		repeated := name != "" && seen.Has(name)
		seen.Insert(name)
		return repeated
	})
	if c.volumes == nil || len(once.Spec.Volumes) == len(pod.Spec.Volumes) {
		return nil
	}
	_, status := c.volumes.PreFilter(ctx, state, &once, nil)
	return cmp.Or(status.AsError(), checkUnbound(unboundIn(state)))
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
