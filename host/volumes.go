// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"fmt"
	"reflect"

	v1 "k8s.io/api/core/v1"
	fwk "k8s.io/kube-scheduler/framework"
	pluginnames "k8s.io/kubernetes/pkg/scheduler/framework/plugins/names"
	"k8s.io/kubernetes/pkg/scheduler/framework/plugins/volumebinding"
	"k8s.io/kubernetes/pkg/scheduler/framework/plugins/volumerestrictions"

	"github.com/berth-scheduler/berth/host/run"
	"github.com/berth-scheduler/berth/host/view"
)

// quickClaims is VolumeBinding, which reads each unbound claim again for each node and volume. A long
// selector or a huge size would stop all scheduling for minutes.
type quickClaims struct {
	*volumebinding.VolumeBinding
	cycles *run.Cycles
}

// The unbound claims of one pod may have this much together.
const (
	maxClaimTerms     = 512     // access modes, selector keys and selector values
	maxClaimSelectors = 4 << 10 // bytes
)

func (p *quickClaims) PreFilter(ctx context.Context, state fwk.CycleState, pod *v1.Pod, nodes []fwk.NodeInfo) (*fwk.PreFilterResult, *fwk.Status) {
	result, status := p.VolumeBinding.PreFilter(ctx, state, pod, nodes)
	if status.IsSuccess() && p.cycles.HasPolicies() {
		claims := volumeClaimsIn(state)
		if err := checkUnbound(unboundOf(claims)); err != nil {
			return nil, fwk.NewStatus(fwk.UnschedulableAndUnresolvable, err.Error())
		}
		p.Binder.(*volumeBinder).index(claims)
	}
	return result, status
}

func volumeClaimsIn(state fwk.CycleState) *volumebinding.PodVolumeClaims {
	return valueOf[*volumebinding.PodVolumeClaims](privateField(state, pluginnames.VolumeBinding, "podVolumeClaims"))
}

// unboundOf are the plugin's versions of the claims that need a volume.
func unboundOf(claims *volumebinding.PodVolumeClaims) []*v1.PersistentVolumeClaim {
	return valueOf[[]*v1.PersistentVolumeClaim](fieldOf(reflect.ValueOf(claims), "unboundClaimsDelayBinding"))
}

func checkUnbound(claims []*v1.PersistentVolumeClaim) error {
	terms, bytes := 0, 0
	for _, claim := range claims {
		if view.Wild(claim.Spec.Resources.Requests.Storage()) {
			return wildClaim(claim.Name)
		}
		terms += len(claim.Spec.AccessModes)
		if s := claim.Spec.Selector; s != nil {
			terms += 2 * len(s.MatchLabels)
			for _, e := range s.MatchExpressions {
				terms += 1 + len(e.Values)
			}
		}
		if terms > maxClaimTerms {
			return fmt.Errorf("unbound claims: want at most %d access modes, selector keys and values, got at least %d; use shorter selectors", maxClaimTerms, terms)
		}
		if bytes += claim.Spec.Selector.Size(); bytes > maxClaimSelectors {
			return fmt.Errorf("unbound claims: want selectors of at most %d bytes, got at least %d; use shorter selectors", maxClaimSelectors, bytes)
		}
	}
	return nil
}

// wildClaim is the error for a claim of volumes or devices that requests more than unprintable.MaxQuantity.
func wildClaim(name string) error {
	return fmt.Errorf("claim %s: want a size of at most 1e30, got more; create a smaller claim", name)
}

// ownNamespace is VolumeRestrictions, which knows the claims of victims only by name. A pod whose ReadWriteOncePod
// claim is in use would evict pods of other namespaces in vain. Its Filter is in conflicts.go.
type ownNamespace struct {
	*volumerestrictions.VolumeRestrictions
	cycles *run.Cycles
}

func (p *ownNamespace) PreFilterExtensions() fwk.PreFilterExtensions { return p }

func (p *ownNamespace) AddPod(ctx context.Context, state fwk.CycleState, pod *v1.Pod, other fwk.PodInfo, ni fwk.NodeInfo) *fwk.Status {
	if other.GetPod().Namespace != pod.Namespace && p.cycles.HasPolicies() {
		return nil
	}
	return p.VolumeRestrictions.AddPod(ctx, state, pod, other, ni)
}

func (p *ownNamespace) RemovePod(ctx context.Context, state fwk.CycleState, pod *v1.Pod, other fwk.PodInfo, ni fwk.NodeInfo) *fwk.Status {
	if other.GetPod().Namespace != pod.Namespace && p.cycles.HasPolicies() {
		return nil
	}
	return p.VolumeRestrictions.RemovePod(ctx, state, pod, other, ni)
}
