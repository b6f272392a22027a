// SPDX-License-Identifier: Apache-2.0

package conformance

import (
	"fmt"
	"strings"
	"testing"

	v1 "k8s.io/api/core/v1"
	resourceapi "k8s.io/api/resource/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	clienttesting "k8s.io/client-go/testing"
	"k8s.io/kubernetes/pkg/features"
	st "k8s.io/kubernetes/pkg/scheduler/testing"
)

// testClaims runs policies together with kube-scheduler's plugins for volumes and devices.
func testClaims(t *testing.T, e Engine) {
	t.Run("a claim named twice", func(t *testing.T) { repeatedClaim(t, e) })
	t.Run("a device is lost during the wait", func(t *testing.T) { lostDevice(t, e) })
	t.Run("a gang shares new claims", func(t *testing.T) { sharedClaims(t, e) })
	t.Run("large volume claims", func(t *testing.T) { largeVolumeClaims(t, e) })
	t.Run("large resource claims", func(t *testing.T) { largeResourceClaims(t, e) })
	t.Run("a group has claims", func(t *testing.T) {
		gates(t, features.GenericWorkload)
		w := withDevices(t, e, Setting{Gang: true, Objects: []runtime.Object{gang("g", 2)}}, "a", "b")
		w.Load(binding(t, "default", "{}", ""))
		pods := members("g", 2)
		w.Create(claiming(pods[0], "a"), claiming(pods[1], "b"))
		w.Bound(pods[0])
		if w.Bound(pods[1]); w.Events.has("", "no longer reserved") {
			t.Errorf("want no device lost, got %s", w.Events.all())
		}
	})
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

// localVolumes are a node, some free volumes, and the claims v0 and v1.
func localVolumes(volumes int) []runtime.Object {
	class := &storagev1.StorageClass{ObjectMeta: stored("", "local"), VolumeBindingMode: new(storagev1.VolumeBindingWaitForFirstConsumer)}
	all := append(objects(node("n1", "a", 4)), class)
	for _, name := range []string{"v0", "v1"} {
		all = append(all, &v1.PersistentVolumeClaim{ObjectMeta: stored("default", name), Spec: v1.PersistentVolumeClaimSpec{StorageClassName: &class.Name}})
	}
	for i := range volumes {
		all = append(all, &v1.PersistentVolume{
			ObjectMeta: stored("", fmt.Sprint("v", i)), Spec: v1.PersistentVolumeSpec{StorageClassName: class.Name},
			Status: v1.PersistentVolumeStatus{Phase: v1.VolumeAvailable},
		})
	}
	return all
}

// repeatedClaim has two volumes for two claims, whose pods both get as far as Permit.
func repeatedClaim(t *testing.T, e Engine) {
	w := e.NewWorld(t, Setting{Run: true, Claims: true, Objects: localVolumes(2)})
	w.Load(binding(t, "default", "{permit: wait}", ""))
	w.Waiting(pod("greedy").PVC("v0").PVC("v0").Obj())
	w.Waiting(pod("modest").PVC("v1").Obj())
}

// sharedClaims shows two limits in the README of the example gang. Only the first pod's PreBind would let the second go on.
func sharedClaims(t *testing.T, e Engine) {
	device, volume := workers("default", "device", 2, 2), workers("default", "volume", 2, 2)
	w := withDevices(t, e, Setting{Affinities: true, Objects: append(needVolumes(volume[:1]), node("n2", "a", 8))}, "shared")
	w.Load(exampleGang(t, ""))
	w.Waiting(claiming(device[0], "shared"))
	w.Create(claiming(device[1], "shared"))
	w.Pending(device[1], "in the process of being allocated")

	for i, p := range volume {
		p.Spec.Volumes, p.Spec.NodeSelector = volume[0].Spec.Volumes, map[string]string{v1.LabelHostname: fmt.Sprint("n", i+1)}
	}
	w.Waiting(volume[0])
	w.Create(volume[1])
	w.Pending(volume[1], "persistent volumes to bind")
}

const tooLargeClaims = "another pod with large claims waits"

// largeVolumeClaims has two pods share claims that are large only together. A third has one of them, and
// still needs the node of the first.
func largeVolumeClaims(t *testing.T, e Engine) {
	pods := workers("default", "g", 1, 3)
	all := needVolumes(pods[:1])
	for _, claim := range all[1:] {
		claim.(apiObject).SetAnnotations(map[string]string{"a": strings.Repeat("x", 100<<10)})
	}
	pods[1].Spec.Volumes, pods[2].Spec.Volumes = pods[0].Spec.Volumes, pods[0].Spec.Volumes[:1]
	pods[0].Spec.NodeSelector, pods[2].Spec.NodeSelector = map[string]string{v1.LabelHostname: "n1"}, map[string]string{v1.LabelHostname: "n2"}
	w := e.NewWorld(t, Setting{Run: true, Claims: true, Affinities: true, Objects: append(all, node("n1", "a", 8), node("n2", "a", 8))})
	w.Load(binding(t, "default", "{permit: wait}", ""))
	w.Waiting(pods[0])
	w.Create(pods[1])
	w.Pending(pods[1], tooLargeClaims)
	w.Create(pods[2])
	w.Pending(pods[2], "persistent volumes to bind")
	w.remove(pods[0])
	w.Eventually("the second pod waits", func() bool { return w.waits(pods[1]) })
}

// largeResourceClaims has a pod follow when the first with a large claim is bound.
func largeResourceClaims(t *testing.T, e Engine) {
	claim := &resourceapi.ResourceClaim{ObjectMeta: stored("default", "large")}
	claim.OwnerReferences, claim.Status.Allocation = []metav1.OwnerReference{{Name: strings.Repeat("x", 1<<20)}}, &resourceapi.AllocationResult{}
	w := withDevices(t, e, Setting{Objects: []runtime.Object{claim}})
	w.Load(exampleGang(t, "{timeoutSeconds: 600}"))
	pair, next := workers("default", "pair", 2, 2), claiming(pod("next").Obj(), claim.Name)
	w.Waiting(claiming(pair[0], claim.Name))
	w.Create(next)
	w.Pending(next, tooLargeClaims)
	w.Create(pair[1])
	w.Bound(next)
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
	w := e.NewWorld(t, Setting{Run: true, Claims: true, Gang: len(groups) > 0, Objects: append(groups, node("n1", "a", 4), claim)})
	w.Load(policy)
	w.Create(claiming(p, claim.Name))
	w.Eventually("the device is free", func() bool {
		now := w.claim(claim.Name).Status.Allocation
		return now == nil || now.NodeSelector == nil
	})
	return w
}

// lostDevice has a pod end that found a claim allocated, while another has allocated it anew and waits.
func lostDevice(t *testing.T, e Engine) {
	w := withDevices(t, e, Setting{}, "shared", "honest")
	w.Load(exampleGang(t, "{timeoutSeconds: 600, pauseSeconds: 1}"))
	runs, stale, pair := pod("runs").Obj(), workers("default", "stale", 2, 1)[0], workers("default", "pair", 2, 2)
	w.Create(claiming(runs, "shared"))
	w.Bound(runs)
	w.Waiting(claiming(stale, "shared"))

	w.remove(runs)
	shared := w.claim("shared")
	shared.Status = resourceapi.ResourceClaimStatus{} // as Kubernetes' controller does
	w.put(shared)
	allFree := func() bool { return w.taken() == 0 }
	w.Eventually("the claim is deallocated", allFree)
	w.Waiting(claiming(pair[0], "shared"))
	w.remove(stale)
	w.Eventually("kube-scheduler frees the device of the pod that waits; if not, host/allocations.go can go", allFree)

	honest := claiming(pod("honest").Obj(), "honest")
	w.Create(honest)
	w.Bound(honest)
	w.Create(pair[1])
	w.Bound(pair[0])
	device := func(claim string) string { return w.claim(claim).Status.Allocation.Devices.Results[0].Device }
	if device("shared") == device("honest") {
		t.Errorf("want a device for each claim, got %s for both", device("honest"))
	}
}

// withDevices runs a scheduler with some claims for a device, and as many devices.
func withDevices(t *testing.T, e Engine, s Setting, claims ...string) *World {
	slice := st.MakeResourceSlice("n1", "example.com")
	for i, name := range claims {
		slice.Device(fmt.Sprint("gpu-", i))
		claim := st.MakeResourceClaim().Request("gpu").Obj()
		claim.ObjectMeta = stored("default", name)
		s.Objects = append(s.Objects, claim)
	}
	s.Run, s.Claims = true, true
	s.Objects = append(s.Objects, node("n1", "a", 8), slice.Obj(), &resourceapi.DeviceClass{ObjectMeta: stored("", "gpu")})
	w := e.NewWorld(t, s)
	w.react("update", "resourceclaims", func(a clienttesting.Action) (bool, runtime.Object, error) {
		a.(clienttesting.UpdateAction).GetObject().(apiObject).SetResourceVersion(nextVersion())
		return false, nil, nil
	})
	return w
}

func claiming(p *v1.Pod, claim string) *v1.Pod {
	p.Spec.ResourceClaims = []v1.PodResourceClaim{{Name: "gpu", ResourceClaimName: &claim}}
	return p
}

func (w *World) claim(name string) *resourceapi.ResourceClaim {
	claim, err := w.Client.ResourceV1().ResourceClaims("default").Get(w.ctx, name, metav1.GetOptions{})
	if err != nil {
		w.Fatal(err)
	}
	return claim
}
