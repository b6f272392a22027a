// SPDX-License-Identifier: Apache-2.0

package conformance

import (
	"fmt"
	"testing"

	v1 "k8s.io/api/core/v1"
	resourceapi "k8s.io/api/resource/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	st "k8s.io/kubernetes/pkg/scheduler/testing"

	"github.com/berth-scheduler/berth/host/hosttest"
)

// testWaitingMemory has pods wait, for which kube-scheduler's plugins have looked at many nodes, pods, devices and volumes.
func testWaitingMemory(t *testing.T, e Engine) {
	const warmUp, measured, most = 10, 40, 100 << 10
	for name, needs := range map[string]func([]*v1.Pod) []runtime.Object{
		"devices": needDevices, "new volumes": needVolumes, "many volumes": needOneOfMany, "spread": needSpread,
	} {
		t.Run(name, func(t *testing.T) {
			pods := workers("default", "g", 1, warmUp+measured)
			all := needs(pods)
			for i := range manyNodes {
				all = append(all, node(fmt.Sprint("n", i), "a", 8))
			}
			w := e.NewWorld(t, Setting{Run: true, Claims: true, Affinities: true, Objects: all})
			w.Load(binding(t, "default", "{permit: wait}", ""))
			heapWith := func(pods []*v1.Pod) int64 {
				for _, p := range pods {
					w.Waiting(p)
				}
				return hosttest.LiveHeap()
			}
			before := heapWith(pods[:warmUp])
			each := (heapWith(pods[warmUp:]) - before) / measured
			if t.Logf("%d KiB per pod", each>>10); each > most {
				t.Errorf("want at most %d KiB per pod; see host/searchdata.go", most>>10)
			}
		})
	}
}

const manyNodes = 2000

// needDevices gives each pod a claim, in a cluster with eight allocated devices per node.
func needDevices(pods []*v1.Pod) (all []runtime.Object) {
	for i := range manyNodes {
		claim := &resourceapi.ResourceClaim{ObjectMeta: stored("other", fmt.Sprint("n", i))}
		claim.Status.Allocation = &resourceapi.AllocationResult{}
		for n := range 8 {
			devices := &claim.Status.Allocation.Devices
			devices.Results = append(devices.Results, resourceapi.DeviceRequestAllocationResult{Driver: "example.com", Pool: claim.Name, Device: fmt.Sprint(n)})
		}
		all = append(all, claim)
	}
	for _, p := range pods {
		claim := &resourceapi.ResourceClaim{ObjectMeta: stored("default", p.Name)}
		claim.Spec.Devices.Config = make([]resourceapi.DeviceClaimConfiguration, 8) // the result for each node repeats them
		claiming(p, claim.Name)
		all = append(all, claim)
	}
	return all
}

// needVolumes gives each pod claims to provision.
func needVolumes(pods []*v1.Pod) []runtime.Object {
	class := &storagev1.StorageClass{ObjectMeta: stored("", "late"), Provisioner: "example.com", VolumeBindingMode: new(storagev1.VolumeBindingWaitForFirstConsumer)}
	all := []runtime.Object{class}
	for _, p := range pods {
		for i := range 8 {
			name := fmt.Sprint(p.Name, "-", i)
			all = append(all, &v1.PersistentVolumeClaim{ObjectMeta: stored("default", name), Spec: v1.PersistentVolumeClaimSpec{StorageClassName: &class.Name}})
			p.Spec.Volumes = append(p.Spec.Volumes, st.MakePod().PVC(name).Spec.Volumes...)
		}
	}
	return all
}

// needOneOfMany leaves each pod one claim and one node, in a cluster with many volumes of its class.
func needOneOfMany(pods []*v1.Pod) []runtime.Object {
	all := needVolumes(pods)
	for i := range 10 * manyNodes {
		all = append(all, &v1.PersistentVolume{ObjectMeta: stored("", fmt.Sprint(i)), Spec: v1.PersistentVolumeSpec{StorageClassName: "late"}})
	}
	for _, p := range pods {
		p.Spec.Volumes, p.Spec.NodeSelector = p.Spec.Volumes[:1], map[string]string{v1.LabelHostname: "n0"}
	}
	return all
}

// needSpread has each pod spread over the nodes, and near a pod that each node has.
func needSpread(pods []*v1.Pod) (all []runtime.Object) {
	for i := range manyNodes {
		all = append(all, pod(fmt.Sprint("near-", i)).Label("near", "").Node(fmt.Sprint("n", i)).Obj())
	}
	spec := st.MakePod().PodAffinityExists("near", v1.LabelHostname, st.PodAffinityWithRequiredPreferredReq).
		SpreadConstraint(1, v1.LabelHostname, v1.DoNotSchedule, &metav1.LabelSelector{}, nil, nil, nil, nil).Spec
	for _, p := range pods {
		p.Spec.Affinity, p.Spec.TopologySpreadConstraints = spec.Affinity, spec.TopologySpreadConstraints
	}
	return all
}
