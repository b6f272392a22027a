// SPDX-License-Identifier: Apache-2.0

package conformance

import (
	"fmt"
	"strings"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	resourceapi "k8s.io/api/resource/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes/scheme"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/framework"
)

type apiObject interface {
	metav1.Object
	runtime.Object
}

// testPremises changes a pod or its claims during its attempt, or while it waits.
func testPremises(t *testing.T, e Engine) {
	const thePod, volume, device, fromTemplate, unrelated = 0, 1, 2, 3, 4
	w := e.NewWorld(t, Setting{Watch: true, Args: "maxPermitWaitSeconds: 30"})
	w.AddNodes(node("n1", "a", 4))
	w.Refresh()
	w.Load(binding(t, "requests", "{permit: wait}", ""), binding(t, "claim", "{permit: wait}", ""),
		binding(t, "timed", fmt.Sprintf("{permit: wait, timeout: %d}", 300*time.Millisecond), ""))
	edit := func(o apiObject) { o.SetGeneration(1); w.put(o) }
	resize := func(o apiObject) { o.(*v1.Pod).Spec.Containers = pod("").Req(cpus(1)).Spec.Containers; edit(o) }
	limit := func(o apiObject) { o.(*v1.Pod).Spec.ActiveDeadlineSeconds = new(int64(60)); edit(o) }
	replace := func(o apiObject) { o.SetUID(types.UID(nextVersion())); w.put(o) }
	for name, c := range map[string]struct {
		object int
		change func(apiObject)
		want   string // a word of why the wait ends, and the pod's namespace
	}{
		"resized":                    {thePod, resize, "requests"},
		"a deadline":                 {thePod, limit, "requests"},
		"another change of its spec": {thePod, edit, "timed"},
		"volume claim deleted":       {volume, w.remove, "claim"},
		"volume claim replaced":      {volume, replace, "claim"},
		"volume claim edited":        {volume, edit, "timed"},
		"resource claim deleted":     {device, w.remove, "claim"},
		"resource claim replaced":    {fromTemplate, replace, "claim"},
		"another claim deleted":      {unrelated, w.remove, "timed"},
	} {
		for _, duringAttempt := range []bool{true, false} {
			id := "p" + nextVersion()
			p := pod(id).PVC(id + "-1").PodResourceClaims(v1.PodResourceClaim{ResourceClaimName: new(id + "-2")}).Obj()
			p.Status.ResourceClaimStatuses = []v1.PodResourceClaimStatus{{ResourceClaimName: new(id + "-3")}}
			all := []apiObject{p, &v1.PersistentVolumeClaim{}, &resourceapi.ResourceClaim{}, &resourceapi.ResourceClaim{}, &v1.PersistentVolumeClaim{}}
			for i, o := range all {
				o.SetNamespace(c.want)
				o.SetName(fmt.Sprint(id, "-", i))
				replace(o)
			}
			change := func() { c.change(all[c.object].DeepCopyObject().(apiObject)) }
			fw, state := w.Scheduler.Profiles[profile], framework.NewCycleState()
			w.Eventually("plugins see the claims", func() bool {
				_, err := fw.SharedDRAManager().ResourceClaims().Get(c.want, all[fromTemplate].GetName())
				return err == nil
			})
			if fw.RunPreFilterPlugins(w.ctx, state, p); duringAttempt {
				change()
			}
			fw.RunReservePluginsReserve(w.ctx, state, p, "n1")
			waits, _ := fw.RunPermitPlugins(w.ctx, state, p, "n1")
			if fw.AddWaitingPod(p, waits); !duringAttempt {
				change()
			}
			got := fw.WaitOnPermit(w.ctx, p)
			if !strings.Contains(got.Message(), " "+c.want+" ") || got.IsRejected() != (c.want == "timed") {
				t.Errorf("%s, during the attempt: %t: want the wait ended with %q, got %s", name, duringAttempt, c.want, describe(got))
			}
			fw.RunReservePluginsUnreserve(w.ctx, state, p, "n1")
		}
	}
}

// testOldWait starts a scheduler with a pod that was waiting on a node, doesn't fit any more, and never preempts.
func testOldWait(t *testing.T, e Engine) {
	old := pod("old").Req(cpus(3)).PreemptionPolicy(v1.PreemptNever).NominatedNodeName("n1").Obj()
	w := e.NewWorld(t, Setting{Run: true, Fit: true, Objects: append(objects(node("n1", "a", 2)), old), First: []Policy{binding(t, "default", "{}", "")}})
	w.Pending(old)
	other := pod("other").Namespace("other").Req(cpus(1)).Obj()
	w.Create(other)
	w.Bound(other)
}

// testAbandonedWait has a pod fail between Permit and its wait. Its next attempt needs no approval.
func testAbandonedWait(t *testing.T, e Engine) {
	w := e.NewWorld(t, Setting{Run: true, Objects: objects(node("n1", "a", 2))})
	w.Load(binding(t, "default", "{permit: wait, flight: error}", "failurePolicy: Fail"))
	deleted, stays := pod("deleted").Obj(), pod("stays").Obj()
	w.Create(deleted, stays)
	w.Eventually("both pods fail", func() bool {
		return w.Events.has("deleted", "PreBindPreFlight") && w.Events.has("stays", "PreBindPreFlight")
	})
	w.remove(deleted)
	w.Load(binding(t, "default", "{}", ""))
	w.Bound(stays)
	w.Eventually("no pod waits", func() bool { return w.waitingPods() == 0 })
}

// testBoundWhileWaiting has somebody else bind a waiting pod. kube-scheduler ends no wait when a pod with a node is deleted.
func testBoundWhileWaiting(t *testing.T, e Engine) {
	w := e.NewWorld(t, Setting{Run: true, Objects: objects(node("n1", "a", 2))})
	w.Load(binding(t, "default", "{permit: wait}", ""))
	p := pod("p").Obj()
	w.Create(p)
	w.Eventually("the pod waits", func() bool { return w.waitingPods() == 1 })
	p.Spec.NodeName = "n1"
	w.put(p)
	w.remove(p)
	w.Eventually("no pod waits", func() bool { return w.waitingPods() == 0 })
}

// waitingPods counts those in the framework's list.
func (w *World) waitingPods() (n int) {
	w.Scheduler.Profiles[profile].IterateOverWaitingPods(func(fwk.WaitingPod) { n++ })
	return n
}

// put and remove return when the scheduler's informer has the change.
func (w *World) put(o apiObject)    { w.setVersion(o, nextVersion()) }
func (w *World) remove(o apiObject) { w.setVersion(o, "") }

func (w *World) setVersion(o apiObject, version string) {
	kinds, _, _ := scheme.Scheme.ObjectKinds(o)
	resource, _ := meta.UnsafeGuessKindToResource(kinds[0])
	informer, err := w.Informers.ForResource(resource)
	if err != nil {
		w.Fatal(err)
	}
	o.SetResourceVersion(version)
	if objects := w.Client.Tracker(); version == "" {
		err = objects.Delete(resource, o.GetNamespace(), o.GetName())
	} else if objects.Update(resource, o, o.GetNamespace()) != nil {
		err = objects.Add(o)
	}
	if err != nil {
		w.Fatal(err)
	}
	w.Eventually("the scheduler sees "+o.GetName(), func() bool {
		seen, err := informer.Lister().ByNamespace(o.GetNamespace()).Get(o.GetName())
		return err != nil && version == "" || err == nil && seen.(apiObject).GetResourceVersion() == version
	})
}
