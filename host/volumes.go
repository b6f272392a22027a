// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"fmt"

	v1 "k8s.io/api/core/v1"
	csitranslation "k8s.io/csi-translation-lib"
	"k8s.io/klog/v2"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/framework"
	pluginnames "k8s.io/kubernetes/pkg/scheduler/framework/plugins/names"
	"k8s.io/kubernetes/pkg/scheduler/framework/plugins/nodevolumelimits"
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

// maxClaimTerms is how many access modes, selector keys and selector values the unbound claims of one pod may have together.
const maxClaimTerms = 512

func (p *quickClaims) PreFilter(ctx context.Context, state fwk.CycleState, pod *v1.Pod, nodes []fwk.NodeInfo) (*fwk.PreFilterResult, *fwk.Status) {
	result, status := p.VolumeBinding.PreFilter(ctx, state, pod, nodes)
	if status.IsSuccess() && p.cycles.HasPolicies() {
		if err := checkUnbound(unboundIn(state)); err != nil {
			return nil, fwk.NewStatus(fwk.UnschedulableAndUnresolvable, err.Error())
		}
	}
	return result, status
}

// unboundIn are the plugin's versions of the claims that need a volume.
func unboundIn(state fwk.CycleState) []*v1.PersistentVolumeClaim {
	return valueOf[[]*v1.PersistentVolumeClaim](privateField(state, pluginnames.VolumeBinding, "podVolumeClaims", "unboundClaimsDelayBinding"))
}

func checkUnbound(claims []*v1.PersistentVolumeClaim) error {
	terms := 0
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

// tolerantLimits is NodeVolumeLimits, which ends the whole attempt if any pod on a node has a faulty volume.
type tolerantLimits struct {
	*nodevolumelimits.CSILimits
	cycles *run.Cycles
}

func (p *tolerantLimits) Filter(ctx context.Context, state fwk.CycleState, pod *v1.Pod, ni fwk.NodeInfo) *fwk.Status {
	if status := p.CSILimits.Filter(ctx, state, pod, ni); !status.IsError() || !p.cycles.HasPolicies() {
		return status
	}
	return p.CSILimits.Filter(ctx, state, pod, soundVolumes{ni})
}

// soundVolumes is a node whose pods have only volumes that can be counted. A claim counts whoever its owner is.
// An inline volume that can't be translated isn't attached either.
type soundVolumes struct{ fwk.NodeInfo }

func (n soundVolumes) GetPods() (pods []fwk.PodInfo) {
	for _, info := range n.NodeInfo.GetPods() {
		pod := info.GetPod()
		sound := &v1.Pod{ObjectMeta: pod.ObjectMeta}
		for _, v := range pod.Spec.Volumes {
			if claim := view.ClaimOf(pod, &v); claim != "" {
				v.VolumeSource = v1.VolumeSource{PersistentVolumeClaim: &v1.PersistentVolumeClaimVolumeSource{ClaimName: claim}}
			} else if untranslatable(&v, pod.Namespace) {
				continue
			}
			sound.Spec.Volumes = append(sound.Spec.Volumes, v)
		}
		pods = append(pods, &framework.PodInfo{Pod: sound})
	}
	return pods
}

func untranslatable(v *v1.Volume, namespace string) bool {
	switch bytes := diskBytes(v); {
	case bytes == 0:
		return false
	case bytes > maxDiskBytes:
		return true
	}
	_, err := csitranslation.New().TranslateInTreeInlineVolumeToCSI(klog.Logger{}, v, namespace)
	return err != nil
}

// maxDiskBytes is twice what the longest name of a cloud's disk needs. The API server takes a megabyte.
const maxDiskBytes = 1 << 10

// diskBytes is 0 unless NodeVolumeLimits translates the volume.
func diskBytes(v *v1.Volume) int {
	return v.AWSElasticBlockStore.Size() + v.AzureDisk.Size() + v.Cinder.Size() + v.GCEPersistentDisk.Size() + v.PortworxVolume.Size()
}

// shortDisks makes longer ones faulty. The plugin parses the disks of all placed pods in the attempts of others.
type shortDisks struct {
	nodevolumelimits.InTreeToCSITranslator
	cycles *run.Cycles
}

func (t shortDisks) TranslateInTreeInlineVolumeToCSI(logger klog.Logger, v *v1.Volume, namespace string) (*v1.PersistentVolume, error) {
	if bytes := diskBytes(v); bytes > maxDiskBytes && t.cycles.HasPolicies() {
		return nil, fmt.Errorf("want at most %d bytes, got %d; check the disk's name", maxDiskBytes, bytes)
	}
	return t.InTreeToCSITranslator.TranslateInTreeInlineVolumeToCSI(logger, v, namespace)
}
