// SPDX-License-Identifier: Apache-2.0

package conformance

import (
	"errors"
	"fmt"
	"reflect"
	"sync/atomic"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	resourceapi "k8s.io/api/resource/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	clienttesting "k8s.io/client-go/testing"
	"k8s.io/client-go/tools/cache"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/features"
	"k8s.io/kubernetes/pkg/scheduler/framework/plugins/dynamicresources"
	st "k8s.io/kubernetes/pkg/scheduler/testing"
	"k8s.io/kubernetes/pkg/scheduler/util/assumecache"
)

// testDevices has tenants use the errors of DynamicResources that host/devices.go corrects.
func testDevices(t *testing.T, e Engine) {
	t.Run("claims for extended resources", func(t *testing.T) { extendedClaims(t, e) })
	t.Run("a group has shared and own claims", func(t *testing.T) { mixedClaims(t, e) })
	t.Run("a claim is replaced in PreBind", func(t *testing.T) { replacedClaim(t, e) })
	t.Run("the claim for an extended resource is deleted in PreBind", func(t *testing.T) { deletedExtendedClaim(t, e, false) })
	t.Run("the cache of claims is late with that deletion", func(t *testing.T) { deletedExtendedClaim(t, e, true) })
	t.Run("another pod needs the device of a claim that is deleted in PreBind", func(t *testing.T) { freedInPreBind(t, e) })
	t.Run("PreBind fails after it has written a claim", func(t *testing.T) { halfWritten(t, e) })
}

func (w *World) tracker() fwk.ResourceClaimTracker {
	return w.Scheduler.Profiles[profile].SharedDRAManager().ResourceClaims()
}

// taken counts the devices that the scheduler gives to no further claim. It is -1 during a change.
func (w *World) taken() int {
	devices, err := w.tracker().ListAllAllocatedDevices()
	if err != nil {
		return -1
	}
	return len(devices)
}

// extendedClaims has a claim that looks as if the scheduler had made it for a pod. Only a real one is deleted.
func extendedClaims(t *testing.T, e Engine) {
	for name, c := range map[string]struct {
		namespace, user   string
		requests, deleted bool
	}{
		"of an earlier attempt": {"default", "", true, true},
		"reserved for the pod":  {"default", "p", true, true},
		"used by another pod":   {"default", "running", true, false},
		"of another namespace":  {"evil", "", true, false},
		"without requests":      {"default", "", false, false},
	} {
		t.Run(name, func(t *testing.T) {
			p := pod("p").Req(map[v1.ResourceName]string{"deviceclass.resource.kubernetes.io/gpu": "1"}).Obj()
			claim := &resourceapi.ResourceClaim{ObjectMeta: stored(c.namespace, "old")}
			claim.Annotations = map[string]string{resourceapi.ExtendedResourceClaimAnnotation: "true"}
			claim.OwnerReferences = []metav1.OwnerReference{{Name: p.Name, UID: p.UID, Controller: new(true)}}
			if c.requests {
				claim.Spec = st.MakeResourceClaim().Request("gpu").Spec
			}
			claim.Status.Allocation = &resourceapi.AllocationResult{}
			if c.user != "" {
				claim.Status.ReservedFor = []resourceapi.ResourceClaimConsumerReference{{Resource: "pods", Name: c.user, UID: "other"}}
			}
			if c.user == p.Name {
				claim.Status.ReservedFor[0].UID = p.UID
			}
			w := withDevices(t, e, Setting{Objects: []runtime.Object{claim}}, "unused")
			w.Load(binding(t, "default", "{permit: wait}", ""))
			w.Waiting(p)
			if _, err := w.tracker().Get(c.namespace, claim.Name); (err != nil) != c.deleted || w.taken() != 1 {
				t.Errorf("want one device taken and the claim deleted: %t, got %d and %v", c.deleted, w.taken(), err)
			}
		})
	}
}

// deletedExtendedClaim has the claim gone before the plugin sees it. The plugin would wait for two minutes, with the device.
// The device must stay taken until the cache that counts devices has seen the deletion. It would else be freed twice.
func deletedExtendedClaim(t *testing.T, e Engine, late bool) {
	const lag = 100 * time.Millisecond // of the cache behind the requests, and of these behind the informer
	w, next := withDevices(t, e, Setting{}, "next"), claiming(pod("next").Obj(), "next")
	w.Load(binding(t, "other", "{}", ""))
	w.react("create", "resourceclaims", func(a clienttesting.Action) (bool, runtime.Object, error) {
		claim := a.(clienttesting.CreateAction).GetObject().(*resourceapi.ResourceClaim)
		claim.Name, claim.UID, claim.ResourceVersion = "made", "made", nextVersion()
		return true, claim, errors.Join(w.Client.Tracker().Add(claim), w.Client.Tracker().Delete(a.GetResource(), claim.Namespace, claim.Name))
	})
	w.react("update", "resourceclaims", func(a clienttesting.Action) (bool, runtime.Object, error) {
		if a.(clienttesting.UpdateAction).GetObject().(apiObject).GetName() != "made" {
			return false, nil, nil
		}
		if !late && a.GetSubresource() == "status" { // it is tried after the deletion, while the device is still taken
			if err := w.Client.Tracker().Add(next); err != nil {
				return true, nil, err
			}
		}
		time.Sleep(lag)
		return true, a.(clienttesting.UpdateAction).GetObject(), nil // as if the deletion came later
	})
	p, begun := pod("p").Req(map[v1.ResourceName]string{"deviceclass.resource.kubernetes.io/gpu": "1"}).Obj(), time.Now()
	if late {
		assumed := (*assumecache.AssumeCache)(reflect.ValueOf(w.tracker()).Elem().FieldByName("cache").UnsafePointer())
		assumed.AddEventHandler(cache.ResourceEventHandlerFuncs{AddFunc: func(claim any) {
			if claim.(apiObject).GetName() != "made" {
				return
			}
			if time.Sleep(4 * lag); w.taken() == 0 {
				t.Error("want the device taken while the cache is behind, got it free")
			}
		}})
	}
	w.Create(p)
	w.Bound(p)
	if waited := time.Since(begun); waited >= dynamicresources.AssumeExtendedResourceTimeoutDefaultSeconds*time.Second {
		t.Errorf("want the wait ended by the deletion, got the plugin's timeout after %s", waited)
	}
	if late {
		w.Create(next)
	}
	w.Bound(next)
}

// mixedClaims has each pod name the shared claim between two of its own.
func mixedClaims(t *testing.T, e Engine) {
	gates(t, features.GenericWorkload)
	names := []string{"shared", "a0", "b0", "a1", "b1"}
	w := withDevices(t, e, Setting{Gang: true, Objects: []runtime.Object{gang("g", 2)}}, names...)
	w.Load(binding(t, "default", "{permit: wait}", ""))
	pods := members("g", 2)
	for i, p := range pods {
		for _, name := range []string{fmt.Sprint("a", i), "shared", fmt.Sprint("b", i)} {
			p.Spec.ResourceClaims = append(p.Spec.ResourceClaims, v1.PodResourceClaim{Name: name, ResourceClaimName: &name})
		}
	}
	w.Create(pods...)
	w.Eventually("both pods wait", func() bool { return w.waits(pods[0]) && w.waits(pods[1]) })
	if w.taken() != len(names) {
		t.Errorf("want %d devices taken, got %d", len(names), w.taken())
	}
}

// waitsForDevice has a pod wait in PreBind for the binding conditions of the only device, with the claim "c". The claim "other" has no pod yet.
func waitsForDevice(t *testing.T, e Engine, policy Policy) (*World, *v1.Pod) {
	slice := st.MakeResourceSlice("n1", "slow.example.com").Device("gpu").Obj()
	slice.Spec.Devices[0].BindingConditions, slice.Spec.Devices[0].BindingFailureConditions = []string{"Ready"}, []string{"Broken"}
	objects := []runtime.Object{slice}
	for _, name := range []string{"c", "other"} {
		claim := st.MakeResourceClaim().Request("gpu").Obj()
		claim.ObjectMeta = stored("default", name)
		objects = append(objects, claim)
	}
	w, p := withDevices(t, e, Setting{Objects: objects}), claiming(pod("p").Obj(), "c")
	w.Load(policy)
	w.Create(p)
	w.Eventually("the pod waits for its device", func() bool { return w.Events.has("p: ", "waiting for binding conditions") })
	return w, p
}

// freedInPreBind has the event of the deletion come while the device is still taken.
func freedInPreBind(t *testing.T, e Engine) {
	w, _ := waitsForDevice(t, e, binding(t, "other", "{}", ""))
	next := claiming(pod("next").Obj(), "other")
	w.Create(next)
	w.Pending(next, "cannot allocate all claims")
	if err := w.Client.ResourceV1().ResourceClaims("default").Delete(w.ctx, "c", metav1.DeleteOptions{}); err != nil {
		t.Fatal(err)
	}
	w.Eventually("the next pod has the device", func() bool { return w.claim("other").Status.Allocation != nil })
}

// replacedClaim has a new claim say that the binding conditions have failed.
func replacedClaim(t *testing.T, e Engine) {
	w, p := waitsForDevice(t, e, binding(t, "default", "{}", ""))
	claim := w.claim("c")
	next := w.claim(claim.Name)
	device := next.Status.Allocation.Devices.Results[0]
	next.UID, next.Status.Devices = "next", []resourceapi.AllocatedDeviceStatus{{
		Driver: device.Driver, Pool: device.Pool, Device: device.Device, Conditions: []metav1.Condition{{Type: "Broken", Status: metav1.ConditionTrue}},
	}}
	w.put(next)
	w.Pending(p, "binding failed")
	if w.tracker().GetPendingAllocation(claim.UID) != nil {
		t.Error("want the old claim's device free, got it taken")
	}
	if users := w.claim(claim.Name).Status.ReservedFor; len(users) > 0 {
		t.Errorf("want the new claim free, got it reserved for %v", users)
	}
}

// halfWritten has the write of a pod's second claim fail. The informer hasn't shown the first write, as if the cache had skipped it.
func halfWritten(t *testing.T, e Engine) {
	w, p := withDevices(t, e, Setting{}, "written", "refused"), claiming(pod("p").Obj(), "written")
	p.Spec.ResourceClaims = append(p.Spec.ResourceClaims, v1.PodResourceClaim{Name: "second", ResourceClaimName: new("refused")})
	w.Load(binding(t, "other", "{}", ""))
	var written atomic.Bool
	w.react("update", "resourceclaims", func(a clienttesting.Action) (bool, runtime.Object, error) {
		claim := a.(clienttesting.UpdateAction).GetObject().(*resourceapi.ResourceClaim)
		if claim.Name == "refused" || a.GetSubresource() == "status" && written.Swap(true) {
			return true, nil, errors.New("the write is refused")
		}
		claim.ResourceVersion = nextVersion()
		return true, claim, nil
	})
	w.react("patch", "resourceclaims", func(clienttesting.Action) (bool, runtime.Object, error) {
		return true, &resourceapi.ResourceClaim{}, nil
	})
	w.Create(p)
	w.Pending(p, "the write is refused")
	if claim, err := w.tracker().Get("default", "written"); err != nil || claim.Status.Allocation == nil {
		t.Errorf("want the written claim's device still taken, got %v and the error %v", claim, err)
	}
}
