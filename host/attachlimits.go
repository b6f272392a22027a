// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	coreinformers "k8s.io/client-go/informers/core/v1"
	"k8s.io/client-go/tools/cache"
	csitranslation "k8s.io/csi-translation-lib"
	"k8s.io/klog/v2"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/framework/plugins/nodevolumelimits"

	"github.com/berth-scheduler/berth/host/run"
	"github.com/berth-scheduler/berth/host/view"
)

// tolerantLimits is NodeVolumeLimits, which ends the whole attempt if any pod on a node has a faulty volume. It also looks up
// each volume of each pod on the node, and preemption repeats that for each of these pods. [measured] 900 pods took over 70 seconds.
type tolerantLimits struct {
	*nodevolumelimits.CSILimits
	cycles          *run.Cycles
	claims, volumes cache.Store
	known           atomic.Pointer[sync.Map] // UID → countable, in this attempt, for pods with more than fewVolumes; nil in a profile without PreFilter
}

const fewVolumes = 4

func tolerant(p *nodevolumelimits.CSILimits, cycles *run.Cycles, core coreinformers.Interface) *tolerantLimits {
	return &tolerantLimits{CSILimits: p, cycles: cycles, claims: core.PersistentVolumeClaims().Informer().GetStore(), volumes: core.PersistentVolumes().Informer().GetStore()}
}

func (p *tolerantLimits) PreFilter(ctx context.Context, state fwk.CycleState, pod *v1.Pod, nodes []fwk.NodeInfo) (*fwk.PreFilterResult, *fwk.Status) {
	p.known.Store(&sync.Map{})
	return p.CSILimits.PreFilter(ctx, state, pod, nodes)
}

func (p *tolerantLimits) Filter(ctx context.Context, state fwk.CycleState, pod *v1.Pod, ni fwk.NodeInfo) *fwk.Status {
	if p.cycles.HasPolicies() {
		ni = soundVolumes{ni, p}
	}
	return p.CSILimits.Filter(ctx, state, pod, ni)
}

// countable are the volumes of a pod that can be attached. A claim counts whoever its owner is, if it exists and can get its volume.
type countable struct {
	claims []*v1.PersistentVolumeClaim // each once
	disks  []v1.Volume                 // inline ones that can be translated
}

func (p *tolerantLimits) countable(pod *v1.Pod) (c countable) {
	if known := p.known.Load(); known != nil && len(pod.Spec.Volumes) > fewVolumes {
		if found, ok := known.Load(pod.UID); ok {
			return found.(countable)
		}
		defer func() { known.Store(pod.UID, c) }()
	}
	seen := sets.New[string]()
	for i := range pod.Spec.Volumes {
		v := &pod.Spec.Volumes[i]
		switch name := cutName(view.ClaimOf(pod, v)); {
		case name == "" && translatable(v, pod.Namespace):
			c.disks = append(c.disks, *v)
		case name != "" && !seen.Has(name):
			seen.Insert(name)
			if claim, ok, _ := p.claims.GetByKey(pod.Namespace + "/" + name); ok && !p.taken(claim.(*v1.PersistentVolumeClaim)) { // a lister would format an error
				c.claims = append(c.claims, claim.(*v1.PersistentVolumeClaim))
			}
		}
	}
	return c
}

// taken says whether a claim names a volume that belongs to another claim. Such a claim needs no quota of the volume's class.
func (p *tolerantLimits) taken(claim *v1.PersistentVolumeClaim) bool {
	volume, ok, _ := p.volumes.GetByKey(cutName(claim.Spec.VolumeName))
	if !ok {
		return false
	}
	owner := volume.(*v1.PersistentVolume).Spec.ClaimRef
	return owner != nil && (owner.Namespace != claim.Namespace || owner.Name != claim.Name)
}

// soundVolumes is a node with one pod for each namespace. That has the countable volumes, and each claim once.
type soundVolumes struct {
	fwk.NodeInfo
	limits *tolerantLimits
}

func (n soundVolumes) GetPods() (pods []fwk.PodInfo) {
	placed := n.NodeInfo.GetPods()
	seen, namespaces := make(sets.Set[*v1.PersistentVolumeClaim], len(placed)), map[string]countable{}
	for _, info := range placed {
		c, all := n.limits.countable(info.GetPod()), namespaces[info.GetPod().Namespace]
		for _, claim := range c.claims {
			if !seen.Has(claim) {
				seen.Insert(claim)
				all.claims = append(all.claims, claim)
			}
		}
		if all.disks = append(all.disks, c.disks...); len(all.claims)+len(all.disks) > 0 {
			namespaces[info.GetPod().Namespace] = all
		}
	}
	for namespace, all := range namespaces {
		pods = append(pods, &framework.PodInfo{Pod: &v1.Pod{Namespace: namespace, Spec: v1.PodSpec{Volumes: all.volumes()}}})
	}
	return pods
}

// volumes never grows its list, because a Volume is large. [measured: BenchmarkAttachLimits]
func (c countable) volumes() []v1.Volume {
	volumes, sources := make([]v1.Volume, len(c.claims), len(c.claims)+len(c.disks)), make([]v1.PersistentVolumeClaimVolumeSource, len(c.claims))
	for i, claim := range c.claims {
		sources[i].ClaimName, volumes[i].PersistentVolumeClaim = claim.Name, &sources[i]
	}
	return append(volumes, c.disks...)
}

func translatable(v *v1.Volume, namespace string) bool {
	if bytes := diskBytes(v); bytes == 0 || bytes > maxDiskBytes {
		return false
	}
	_, err := csitranslation.New().TranslateInTreeInlineVolumeToCSI(klog.Logger{}, v, namespace)
	return err == nil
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
