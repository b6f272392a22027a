// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"slices"
	"sync"

	v1 "k8s.io/api/core/v1"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/framework/plugins/nodeports"
	"k8s.io/kubernetes/pkg/scheduler/framework/plugins/volumerestrictions"
	"k8s.io/kubernetes/pkg/scheduler/util"

	"github.com/berth-scheduler/berth/host/run"
)

// kube-scheduler compares each of a pod's host ports with each address of a node, and each of its disks with each volume there.
// One node can take an hour, and no deadline ends that. Berth gets the same result from an index, unless the ports are few.
const fewCompared = 8

// quickPorts is NodePorts.
type quickPorts struct {
	*nodeports.NodePorts
	cycles *run.Cycles
}

func (p *quickPorts) Filter(ctx context.Context, state fwk.CycleState, pod *v1.Pod, ni fwk.NodeInfo) *fwk.Status {
	var wanted []v1.ContainerPort
	if len(ni.GetUsedPorts()) > fewCompared && p.cycles.HasPolicies() {
		wanted = util.GetHostPorts(pod)
	}
	switch {
	case len(wanted) <= fewCompared:
		return p.NodePorts.Filter(ctx, state, pod, ni)
	case portsTaken(wanted, ni.GetUsedPorts()):
		return fwk.NewStatus(fwk.Unschedulable, nodeports.ErrReason)
	}
	return nil
}

// portsTaken goes through the shorter list at each address, so a pod doesn't pay for the many ports of another.
func portsTaken(wanted []v1.ContainerPort, used fwk.HostPortInfo) bool {
	everywhere := fwk.HostPortInfo{}
	for _, p := range wanted {
		if p.HostIP == "" || p.HostIP == fwk.DefaultBindAllHostIP {
			everywhere.Add(fwk.DefaultBindAllHostIP, string(p.Protocol), p.HostPort)
		} else if used.CheckConflict(p.HostIP, string(p.Protocol), p.HostPort) {
			return true
		}
	}
	for _, many := range used {
		few := everywhere[fwk.DefaultBindAllHostIP]
		if len(few) > len(many) {
			few, many = many, few
		}
		for p := range few {
			if _, taken := many[p]; taken {
				return true
			}
		}
	}
	return false
}

func (p *ownNamespace) Filter(ctx context.Context, state fwk.CycleState, pod *v1.Pod, ni fwk.NodeInfo) *fwk.Status {
	if !p.cycles.HasPolicies() || diskEntries(pod) == 0 { // even one monitor is hashed again for each volume of the node
		return p.VolumeRestrictions.Filter(ctx, state, pod, ni)
	}
	if disksTaken(pod, ni.GetPods()) {
		return fwk.NewStatus(fwk.Unschedulable, volumerestrictions.ErrReasonDiskConflict)
	}
	diskless := *pod
	diskless.Spec.Volumes = nil // its claims are in the state
	return p.VolumeRestrictions.Filter(ctx, state, &diskless, ni)
}

// disk names an inline volume. Two pods of a node have the same disk if they also share one of its servers.
type disk struct{ kind, name, pool string }

// oneServer is for disks that name none.
var oneServer = []string{""}

// diskOf has no servers for a volume that any pods can share.
func diskOf(v *v1.Volume) (_ disk, servers []string, exclusive bool) {
	switch {
	case v.GCEPersistentDisk != nil:
		return disk{kind: "gce", name: v.GCEPersistentDisk.PDName}, oneServer, !v.GCEPersistentDisk.ReadOnly
	case v.AWSElasticBlockStore != nil:
		return disk{kind: "ebs", name: v.AWSElasticBlockStore.VolumeID}, oneServer, true
	case v.ISCSI != nil:
		return disk{kind: "iscsi", name: v.ISCSI.IQN}, oneServer, !v.ISCSI.ReadOnly
	case v.RBD != nil:
		return disk{"rbd", v.RBD.RBDImage, v.RBD.RBDPool}, v.RBD.CephMonitors, !v.RBD.ReadOnly
	}
	return disk{}, nil, false
}

func diskEntries(pod *v1.Pod) (n int) {
	for i := range pod.Spec.Volumes {
		_, servers, _ := diskOf(&pod.Spec.Volumes[i])
		n += len(servers)
	}
	return n
}

// disksOf says for each disk and server whether the pod needs it for itself. One key for both would hash a long name for each server.
func disksOf(pod *v1.Pod) map[disk]map[string]bool {
	disks := map[disk]map[string]bool{}
	for i := range pod.Spec.Volumes {
		d, servers, exclusive := diskOf(&pod.Spec.Volumes[i])
		at := disks[d]
		if at == nil {
			at = map[string]bool{}
			disks[d] = at
		}
		for _, s := range servers {
			at[s] = at[s] || exclusive
		}
	}
	return disks
}

func disksTaken(pod *v1.Pod, placed []fwk.PodInfo) bool {
	wanted := sync.OnceValue(func() map[disk]map[string]bool { return disksOf(pod) }) // most nodes have no disk
	for _, other := range placed {
		volumes := other.GetPod().Spec.Volumes
		for i := range volumes {
			d, servers, exclusive := diskOf(&volumes[i])
			if len(servers) == 0 {
				continue
			}
			at := wanted()[d]
			if slices.ContainsFunc(servers, func(s string) bool { alone, shared := at[s]; return shared && (alone || exclusive) }) {
				return true
			}
		}
	}
	return false
}
