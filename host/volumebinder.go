// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"reflect"
	"slices"
	"sync/atomic"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/klog/v2"
	"k8s.io/kubernetes/pkg/scheduler/framework/plugins/volumebinding"

	"github.com/berth-scheduler/berth/host/locked"
	"github.com/berth-scheduler/berth/host/run"
	"github.com/berth-scheduler/berth/host/view"
)

// volumeBinder is the part of VolumeBinding that chooses volumes. Each claim of a waiting pod keeps exactly one.
type volumeBinder struct {
	volumebinding.SchedulerVolumeBinder
	cycles *run.Cycles
	held   *heldVolumes
	local  atomic.Pointer[localStorage]
}

func (b *volumeBinder) GetPodVolumeClaims(logger klog.Logger, pod *v1.Pod) (*volumebinding.PodVolumeClaims, error) {
	if b.cycles.HasPolicies() {
		pod = eachClaimOnce(pod)
	}
	claims, err := b.SchedulerVolumeBinder.GetPodVolumeClaims(logger, pod)
	for _, ofClass := range volumesOf(claims) {
		b.held.showIn(ofClass)
	}
	return claims, err
}

// FindPodVolumes leaves out a CSIStorageCapacity on which Score would crash the scheduler: if only an annotation
// has the claim's class, or the capacity has only a maximumVolumeSize.
func (b *volumeBinder) FindPodVolumes(logger klog.Logger, pod *v1.Pod, claims *volumebinding.PodVolumeClaims, node *v1.Node) (*volumebinding.PodVolumes, volumebinding.ConflictReasons, error) {
	binder, claims := b.on(node, claims)
	chosen, reasons, err := binder.FindPodVolumes(logger, pod, claims, node)
	for _, p := range chosen.DynamicProvisions {
		if p.PVC.Spec.StorageClassName == nil || p.NodeCapacity != nil && p.NodeCapacity.Capacity == nil {
			p.NodeCapacity = nil
		}
	}
	return chosen, reasons, err
}

func (b *volumeBinder) AssumePodVolumes(logger klog.Logger, pod *v1.Pod, node string, chosen *volumebinding.PodVolumes) (bound bool, err error) {
	bound, err = b.SchedulerVolumeBinder.AssumePodVolumes(logger, pod, node, chosen)
	if !bound && err == nil && b.cycles.HasPolicies() {
		b.held.add(chosen)
	}
	return bound, err
}

func (b *volumeBinder) RevertAssumedPodVolumes(chosen *volumebinding.PodVolumes) {
	defer b.held.remove(chosen)
	b.SchedulerVolumeBinder.RevertAssumedPodVolumes(chosen)
}

func (b *volumeBinder) BindPodVolumes(ctx context.Context, pod *v1.Pod, chosen *volumebinding.PodVolumes) error {
	defer b.held.remove(chosen)
	return b.SchedulerVolumeBinder.BindPodVolumes(ctx, pod, chosen)
}

// eachClaimOnce leaves out the volumes that repeat a claim. The plugin would take a volume for each, and a pod
// that waits would keep them all, while quotas count one.
func eachClaimOnce(pod *v1.Pod) *v1.Pod {
	once, seen := *pod, sets.New[string]()
	once.Spec.Volumes = slices.DeleteFunc(slices.Clone(pod.Spec.Volumes), func(v v1.Volume) bool {
		name := view.ClaimOf(pod, &v)
		repeated := name != "" && seen.Has(name)
		seen.Insert(name)
		return repeated
	})
	return &once
}

// heldVolumes are reserved and not yet bound, in any profile. The plugin's own cache doesn't know for which pods. If two
// share a claim, the first to end frees its volume. The second then binds or frees it, whoever has it by then.
// It is safe for concurrent use.
type heldVolumes struct {
	byName locked.Value[map[string]heldVolume]
}

type heldVolume struct {
	volume *v1.PersistentVolume // with its claim
	by     sets.Set[*volumebinding.PodVolumes]
}

func newHeldVolumes() *heldVolumes { return &heldVolumes{locked.New(map[string]heldVolume{})} }

// is says whether a volume is still the version that was reserved. No pod can bind an older one.
func (h heldVolume) is(v *v1.PersistentVolume) bool {
	return h.volume != nil && h.volume.ResourceVersion == v.ResourceVersion
}

func (h *heldVolumes) showIn(volumes []*v1.PersistentVolume) {
	all := *h.byName.Lock()
	defer h.byName.Unlock()
	for i := 0; len(all) > 0 && i < len(volumes); i++ {
		if held := all[volumes[i].Name]; held.is(volumes[i]) {
			volumes[i] = held.volume
		}
	}
}

func (h *heldVolumes) add(chosen *volumebinding.PodVolumes) {
	all := *h.byName.Lock()
	defer h.byName.Unlock()
	for _, v := range volumesIn(chosen) {
		if !all[v.Name].is(v) {
			all[v.Name] = heldVolume{v, sets.New[*volumebinding.PodVolumes]()}
		}
		all[v.Name].by.Insert(chosen)
	}
}

func (h *heldVolumes) remove(chosen *volumebinding.PodVolumes) {
	all := *h.byName.Lock()
	defer h.byName.Unlock()
	for _, v := range volumesIn(chosen) {
		if all[v.Name].by.Delete(chosen).Len() == 0 {
			delete(all, v.Name)
		}
	}
}

func volumesIn(chosen *volumebinding.PodVolumes) (volumes []*v1.PersistentVolume) {
	for _, binding := range chosen.StaticBindings {
		if v := valueOf[*v1.PersistentVolume](fieldOf(reflect.ValueOf(binding), "pv")); v != nil {
			volumes = append(volumes, v)
		}
	}
	return volumes
}
