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
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/kubernetes/pkg/features"
	st "k8s.io/kubernetes/pkg/scheduler/testing"
)

// testClaims runs policies together with kube-scheduler's plugins for volumes and devices.
func testClaims(t *testing.T, e Engine) {
	t.Run("a claim named twice", func(t *testing.T) { repeatedClaim(t, e) })
	t.Run("a nominated pod without its claim", func(t *testing.T) { missingClaim(t, e) })
	t.Run("a device on a lost node", func(t *testing.T) {
		w := strandedDevice(t, e, pod("p").Obj(), room(t, "room", "{how: unresolvable}", ""))
		w.Eventually("an event has both reasons", func() bool { return w.Events.has("p: ", "told to end it", "deallocation") })
	})
	t.Run("a group's device on a lost node", func(t *testing.T) {
		gates(t, features.GenericWorkload)
		group := gang("g", 1).(apiObject)
		group.SetLabels(map[string]string{"fail": "pod_group_post_filter"})
		strandedDevice(t, e, members("g", 1)[0], Policy{Name: "fails", Module: goGuest(t, brittle), Fields: "permissions: [{action: bind}]"}, group)
	})
}

func stored(namespace, name string) metav1.ObjectMeta {
	return metav1.ObjectMeta{Namespace: namespace, Name: name, UID: types.UID(nextVersion()), ResourceVersion: nextVersion()}
}

// repeatedClaim has two volumes for two claims, whose pods both get as far as Permit.
func repeatedClaim(t *testing.T, e Engine) {
	class := &storagev1.StorageClass{ObjectMeta: stored("", "local"), VolumeBindingMode: new(storagev1.VolumeBindingWaitForFirstConsumer)}
	all := append(objects(node("n1", "a", 4)), class)
	for i := range 2 {
		name := fmt.Sprint("v", i)
		all = append(all,
			&v1.PersistentVolumeClaim{ObjectMeta: stored("default", name), Spec: v1.PersistentVolumeClaimSpec{StorageClassName: &class.Name}},
			&v1.PersistentVolume{
				ObjectMeta: stored("", name), Spec: v1.PersistentVolumeSpec{StorageClassName: class.Name},
				Status: v1.PersistentVolumeStatus{Phase: v1.VolumeAvailable},
			})
	}
	w := e.NewWorld(t, Setting{Run: true, Claims: true, Objects: all})
	w.Load(binding(t, "default", "{permit: wait}", ""))
	w.Waiting(pod("greedy").PVC("v0").PVC("v0").Obj())
	w.Waiting(pod("modest").PVC("v1").Obj())
}

// missingClaim ends PreFilter before any policy. DynamicResources then ends PostFilter with an error.
func missingClaim(t *testing.T, e Engine) {
	old := pod("old").Req(cpus(2)).PVC("deleted").NominatedNodeName("n1").Obj()
	w := e.NewWorld(t, Setting{Run: true, Fit: true, Claims: true, Objects: append(objects(node("n1", "a", 2)), old), First: []Policy{binding(t, "default", "{}", "")}})
	w.Pending(old, "not found")
	other := pod("other").Namespace("other").Req(cpus(1)).Obj()
	w.Create(other)
	w.Bound(other)
}

// strandedDevice has a policy end PostFilter for a pod whose claim an earlier attempt has allocated.
func strandedDevice(t *testing.T, e Engine, p *v1.Pod, policy Policy, groups ...runtime.Object) *World {
	claim := &resourceapi.ResourceClaim{ObjectMeta: stored("default", "gpu")}
	claim.Status.Allocation = &resourceapi.AllocationResult{NodeSelector: st.MakeNodeSelector().In("metadata.name", []string{"lost"}, st.NodeSelectorTypeMatchFields).Obj()}
	p.Spec.ResourceClaims = []v1.PodResourceClaim{{Name: "gpu", ResourceClaimName: &claim.Name}}
	w := e.NewWorld(t, Setting{Run: true, Claims: true, Gang: len(groups) > 0, Objects: append(groups, node("n1", "a", 4), claim)})
	w.Load(policy)
	w.Create(p)
	w.Eventually("the device is free", func() bool {
		now, err := w.Client.ResourceV1().ResourceClaims(claim.Namespace).Get(w.ctx, claim.Name, metav1.GetOptions{})
		return err == nil && (now.Status.Allocation == nil || now.Status.Allocation.NodeSelector == nil)
	})
	return w
}
