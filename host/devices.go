// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"reflect"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"
	resourceapi "k8s.io/api/resource/v1"
	"k8s.io/apimachinery/pkg/types"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/framework/plugins/dynamicresources"
	pluginnames "k8s.io/kubernetes/pkg/scheduler/framework/plugins/names"
	"k8s.io/kubernetes/pkg/scheduler/util/assumecache"

	"github.com/berth-scheduler/berth/host/queue"
	"github.com/berth-scheduler/berth/host/run"
)

// devices is DynamicResources with Berth's corrections. They need private fields: see RATIONALE.md.
type devices struct {
	*dynamicresources.DynamicResources
	cycles  *run.Cycles
	claims  *ownClaims
	timeout time.Duration // for all nodes; 0 is none

	selectors *claimSelectors
	manager   fwk.SharedDRAManager
}

func correctDevices(plugin *dynamicresources.DynamicResources, cycles *run.Cycles, selectors *claimSelectors, slower int) fwk.Plugin {
	field := fieldOf(reflect.ValueOf(plugin), "draManager")
	m := valueOf[fwk.SharedDRAManager](field)
	if m == nil { // the feature is off
		return plugin
	}
	*selectors = selectorsOf(plugin, m.DeviceClasses()) // that of the last profile serves all
	timeout := valueOf[time.Duration](fieldOf(reflect.ValueOf(plugin), "filterTimeout"))
	p := &devices{plugin, cycles, newOwnClaims(m.ResourceClaims(), cycles.HasPolicies), timeout * time.Duration(slower), selectors, m}
	// Not the informer, which can be ahead of this cache. The cache would free the claim's devices again, after another claim has got them.
	if assumed := valueOf[*assumecache.AssumeCache](fieldOf(reflect.ValueOf(m.ResourceClaims()), "cache")); assumed != nil {
		p.claims.watch(assumed)
	}
	field.Set(reflect.ValueOf(withOwnClaims{m, p.claims}))
	return p
}

func (p *devices) PreFilter(ctx context.Context, state fwk.CycleState, pod *v1.Pod, nodes []fwk.NodeInfo) (*fwk.PreFilterResult, *fwk.Status) {
	if !p.cycles.HasPolicies() {
		return p.DynamicResources.PreFilter(ctx, state, pod, nodes)
	}
	p.claims.pod.Store(pod)
	defer p.claims.pod.Store(nil)
	result, status := p.DynamicResources.PreFilter(ctx, state, pod, nodes)
	if !status.IsSuccess() {
		return result, status
	}
	claims := claimsIn(state)
	err := checkUnallocated(claims)
	if err == nil && len(claims) > len(claimUIDs(state)) { // the plugin has made one
		err = checkExtended(pod, p.manager)
	}
	if err != nil {
		return nil, fwk.NewStatus(fwk.UnschedulableAndUnresolvable, err.Error())
	}
	p.selectors.setApart(state, pod.Namespace, claims)
	state.Write(deviceSearchKey, searchOf(state, pod))
	return result, status
}

func (p *devices) Reserve(ctx context.Context, state fwk.CycleState, pod *v1.Pod, node string) *fwk.Status {
	if queue.InGroup(pod) && p.cycles.HasPolicies() {
		orderAllocations(state, node)
	}
	return p.DynamicResources.Reserve(ctx, state, pod, node)
}

func (p *devices) PreBind(ctx context.Context, state fwk.CycleState, pod *v1.Pod, node string) *fwk.Status {
	if p.cycles.HasPolicies() {
		defer p.freeReplaced(state, claimUIDs(state))
	}
	return p.DynamicResources.PreBind(ctx, state, pod, node)
}

// claimsIn are the plugin's versions of a pod's claims. The one for extended resources is the last.
func claimsIn(state fwk.CycleState) []*resourceapi.ResourceClaim {
	return valueOf[[]*resourceapi.ResourceClaim](privateField(state, pluginnames.DynamicResources, "claims", "claims"))
}

// orderAllocations is called before Reserve, which takes a node's allocations in the order of the claims. Filter puts
// those last that the pod shares with earlier pods of its group. It would get devices that still count as free.
func orderAllocations(state fwk.CycleState, node string) {
	notes, byNode := privateField(state, pluginnames.DynamicResources, "informationsForClaim"), privateField(state, pluginnames.DynamicResources, "nodeAllocations")
	if notes.Kind() != reflect.Slice || byNode.Kind() != reflect.Map {
		return
	}
	var shared []*resourceapi.AllocationResult // nil for the pod's own
	for i, claim := range claimsIn(state) {
		if claim.Status.Allocation == nil {
			shared = append(shared, valueOf[*resourceapi.AllocationResult](fieldOf(notes.Index(i), "allocation")))
		}
	}
	found := byNode.MapIndex(reflect.ValueOf(node))
	if !found.IsValid() || !slices.Contains(shared, nil) { // as after an earlier Reserve
		return
	}
	entry := reflect.New(found.Type()) // that of a map has no address
	entry.Elem().Set(found)
	results := valueOf[[]resourceapi.AllocationResult](fieldOf(entry, "allocationResults"))
	own := slices.Clone(results)
	for i := range min(len(results), len(shared)) {
		if shared[i] != nil {
			results[i] = *shared[i]
		} else {
			results[i], own = own[0], own[1:]
		}
	}
}

// claimUIDs are those of the claims that a pod names.
func claimUIDs(state fwk.CycleState) (uids []types.UID) {
	named := valueOf[int](privateField(state, pluginnames.DynamicResources, "claims", "numUserOwned"))
	for _, claim := range claimsIn(state)[:named] {
		uids = append(uids, claim.UID)
	}
	return uids
}

// freeReplaced is called after PreBind, which reads claims again by name. If a user has replaced one,
// Unreserve knows only the new claim. The devices of the old one would stay taken until a restart.
func (p *devices) freeReplaced(state fwk.CycleState, before []types.UID) {
	for i, uid := range claimUIDs(state) {
		if uid != before[i] {
			p.claims.MaybeRemoveClaimPendingAllocation(before[i], false)
		}
	}
}
