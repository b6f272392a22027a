// SPDX-License-Identifier: Apache-2.0

package view

import (
	"strings"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/component-helpers/storage/ephemeral"

	"github.com/berth-scheduler/berth/abi"
)

// Template is what the sections show of a waiting pod, except pod.identity. Pods with
// equal templates look the same to every policy that doesn't read who they are.
type Template struct {
	Namespace           string
	Labels, Annotations map[string]string
	Owners              []metav1.OwnerReference
	Spec                v1.PodSpec // without volumes
	Volumes             []volume
}

// volume is what pod.volumes shows of a volume.
type volume struct{ Name, Claim, Kind, Image string }

// TemplateOf is a pod's template. It shares memory with the pod.
func TemplateOf(pod *v1.Pod) Template {
	s := &pod.Spec
	t := Template{
		Namespace: pod.Namespace, Labels: pod.Labels, Annotations: pod.Annotations, Owners: pod.OwnerReferences,
		Spec: v1.PodSpec{
			SchedulerName: s.SchedulerName, Priority: s.Priority, PriorityClassName: s.PriorityClassName, PreemptionPolicy: s.PreemptionPolicy,
			HostNetwork: s.HostNetwork, RuntimeClassName: s.RuntimeClassName, ServiceAccountName: s.ServiceAccountName,
			Resources: s.Resources, Overhead: s.Overhead,
			NodeSelector: s.NodeSelector, Affinity: s.Affinity, Tolerations: s.Tolerations, TopologySpreadConstraints: s.TopologySpreadConstraints,
			SchedulingGates: s.SchedulingGates, SchedulingGroup: s.SchedulingGroup,
			InitContainers: containerTemplates(s.InitContainers), Containers: containerTemplates(s.Containers),
		},
		Volumes: make([]volume, len(s.Volumes)),
	}
	for i := range s.Volumes {
		t.Volumes[i] = volumeOf(pod, &s.Volumes[i])
	}
	return t
}

// containerTemplates leaves out what no section shows: commands, variables, mounts, probes.
func containerTemplates(list []v1.Container) []v1.Container {
	out := make([]v1.Container, len(list))
	for i := range list {
		c := &list[i]
		out[i] = v1.Container{Name: c.Name, Image: c.Image, RestartPolicy: c.RestartPolicy, Resources: c.Resources, Ports: c.Ports}
	}
	return out
}

// ClaimOf is the name of a volume's PersistentVolumeClaim, "" if it has none.
func ClaimOf(pod *v1.Pod, v *v1.Volume) string {
	switch {
	case v.PersistentVolumeClaim != nil:
		return v.PersistentVolumeClaim.ClaimName
	case v.Ephemeral != nil:
		return ephemeral.VolumeClaimName(pod, v)
	}
	return ""
}

func volumeOf(pod *v1.Pod, v *v1.Volume) volume {
	out := volume{Name: v.Name, Kind: volumeKind(&v.VolumeSource), Claim: ClaimOf(pod, v)}
	switch {
	case v.Projected != nil && strings.HasPrefix(v.Name, abi.TokenVolume+"-"):
		out.Name = abi.TokenVolume
	case v.Image != nil:
		out.Image = v.Image.Reference
	}
	return out
}
