// SPDX-License-Identifier: Apache-2.0

package conformance

import (
	"fmt"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/features"
	"k8s.io/kubernetes/pkg/scheduler/framework"
	st "k8s.io/kubernetes/pkg/scheduler/testing"
)

// testGang schedules pod groups in a running scheduler: its simulation assumes
// pods in the snapshot, reserves them, and reverts or commits. A gang that fits
// is placed as a Go plugin places it; of one that doesn't, no pod is bound.
func testGang(t *testing.T, e Engine) {
	gates(t, features.GenericWorkload)
	for name, c := range map[string]struct {
		twin twin
		fits int
	}{
		"state":       {statefulTwin(t, 2), 4},
		"node's pods": {countTwin(t), 6},
	} {
		t.Run(name, func(t *testing.T) {
			setting := Setting{Run: true, Gang: true, Objects: append(objects(node("a1", "a", 8), node("a2", "a", 8), node("b1", "b", 8)),
				gang("whole", c.fits), gang("over", c.fits+1))}
			compare(t, e, setting, c.twin, func(w *World) any {
				// The one that doesn't fit comes first, so that what it was
				// simulated with must be gone.
				over := members("over", c.fits+1)
				w.Create(over...)
				for _, p := range over {
					w.Pending(p)
				}
				whole := members("whole", c.fits)
				w.Create(whole...)
				zones := map[string]int{}
				for _, p := range whole {
					zones[w.Bound(p)[:1]]++
				}
				for _, p := range over {
					if n := w.boundTo(p.Namespace, p.Name); n != "" {
						w.Errorf("want no pod of the gang that doesn't fit bound, got %s on %s", p.Name, n)
					}
				}
				if w.Host != nil {
					w.Eventually("one instance is left", func() bool { return liveInstances(w, w.Named("twin")) == 1 })
				}
				return fmt.Sprint("pods by zone: ", zones)
			})
		})
	}
}

// testGroupCommit is about Reserve and Permit after a group's simulation has succeeded.
func testGroupCommit(t *testing.T, e Engine) {
	gates(t, features.GenericWorkload)
	t.Run("each pod sees those before it", func(t *testing.T) {
		const size = 3
		n1 := node("n1", "a", 8)
		n1.Status.Allocatable[gpuMilli] = resource.MustParse("4000")
		w := e.NewWorld(t, Setting{Run: true, Gang: true, Objects: append(objects(n1), gang("g", size))})
		w.Load(Policy{Name: "gpus", Module: goGuest(t, gpuShare), Config: "{packing: BestFit}", Fields: "permissions: [{action: patch}]"})
		pods, given := members("g", size), sets.New[string]()
		for _, p := range pods {
			p.Spec.Containers = []v1.Container{{Name: "c", Resources: v1.ResourceRequirements{Requests: v1.ResourceList{gpuMilli: resource.MustParse("1000")}}}}
		}
		w.Create(pods...)
		for _, p := range pods {
			w.Bound(p)
			bound, err := w.Client.CoreV1().Pods(p.Namespace).Get(w.ctx, p.Name, metav1.GetOptions{})
			if err != nil {
				t.Fatal(err)
			}
			given.Insert(bound.Annotations["example.com/gpu-index"])
		}
		if len(given) != size {
			t.Errorf("want a whole GPU for each pod, got %q", sets.List(given))
		}
	})
	t.Run("a member that no policy matches waits for a rejected one", func(t *testing.T) {
		w := e.NewWorld(t, Setting{Run: true, Gang: true, Objects: append(objects(node("n1", "a", 8)), gang("g", 2))})
		w.Load(Policy{Name: "no", Module: goGuest(t, brittle), Fields: "permissions: [{action: bind}]\nmatch: {podSelector: {matchLabels: {veto: permit}}}"})
		pods := members("g", 2)
		waits, rejected := pods[0], pods[1]
		rejected.Labels = map[string]string{"veto": "permit"}
		w.Create(waits, rejected)
		w.Pending(rejected)
		w.remove(rejected)
		w.Eventually("it waits, and the queue keeps no events for it", func() bool {
			w.relabel("n1", "version", nextVersion())
			return w.waitingPods() == 1 && len(w.Scheduler.SchedulingQueue.InFlightPods()) == 0
		})
		w.remove(waits)
		w.Eventually("the group is empty", func() bool {
			group, err := w.Scheduler.Cache.PodGroupStates().Get("default", "g")
			return err == nil && group.AllPodsCount() == 0
		})
	})
	t.Run("a member is deleted while it loses its node", func(t *testing.T) {
		w := e.NewWorld(t, Setting{Gang: true, Watch: true})
		w.Load(binding(t, "default", "{}", ""))
		info, _ := framework.NewPodInfo(members("g", 1)[0])
		w.Scheduler.Cache.AddPodGroupMember(info.Pod)
		w.Scheduler.FailureHandler(w.ctx, w.Scheduler.Profiles[profile], &framework.QueuedPodInfo{PodInfo: info}, fwk.NewStatus(fwk.Unschedulable, "removed"), nil, time.Now())
		if group, err := w.Scheduler.Cache.PodGroupStates().Get("default", "g"); err == nil {
			t.Errorf("want the group forgotten, got %d pods in it", group.AllPodsCount())
		}
	})
	t.Run("a rejected group lets others go first", func(t *testing.T) {
		w := e.NewWorld(t, Setting{Run: true, Gang: true, Objects: append(objects(node("n1", "a", 8)), gang("g", 1))})
		w.Load(Policy{Name: "no", Module: goGuest(t, binder), Config: "{permit: reject}", Fields: "permissions: [{action: bind}, {action: patch}, {action: event}]\n" + inNamespace("default")})
		rejected, other := members("g", 1)[0], pod("other").Namespace("other").Obj()
		w.Create(rejected)
		w.Pending(rejected)
		w.Create(other)
		w.Bound(other)
	})
}

// gang is a pod group that is scheduled as a whole.
func gang(name string, pods int) runtime.Object {
	return st.MakePodGroup().Namespace("default").Name(name).UID(types.UID(name)).MinCount(int32(pods)).Obj()
}

func members(gang string, n int) []*v1.Pod {
	var pods []*v1.Pod
	for i := range n {
		pods = append(pods, pod(fmt.Sprint(gang, "-", i)).Label("group", gang).PodGroupName(gang).Obj())
	}
	return pods
}
