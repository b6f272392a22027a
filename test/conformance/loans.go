// SPDX-License-Identifier: Apache-2.0

package conformance

import (
	"fmt"
	"strings"
	"testing"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/kubernetes/pkg/features"
	st "k8s.io/kubernetes/pkg/scheduler/testing"

	"github.com/berth-scheduler/berth/host"
)

// testLoans has a pod take back a loan with the example quota. While the borrower ends, another
// namespace makes room on that node by evicting its own pod, which doesn't end.
func testLoans(t *testing.T, e Engine) {
	type requests = map[v1.ResourceName]string
	in := func(namespace, name string, priority int32, r requests) *v1.Pod {
		return pod(name).Namespace(namespace).Label("policy", "quota").Label("slow", "").Priority(priority).Req(r).Obj()
	}
	for name, c := range map[string]struct {
		follower *v1.Pod
		event    string
	}{
		"a part of the room": {in("evil", "follower", 10, cpus(1)), "evicting 2 pods"},
		"other room":         {in("evil", "follower", 20, requests{"memory": "64Gi"}), "nominated to node n"},
	} {
		t.Run(name, func(t *testing.T) {
			borrower, slow := in("borrower", "borrower", 0, cpus(2)), in("evil", "slow", 0, requests{"cpu": "1", "memory": "64Gi"})
			borrower.Spec.NodeName, slow.Spec.NodeName = "n", "n"
			w := e.NewWorld(t, Setting{
				Run: true, Fit: true, Objects: append(objects(node("n", "a", 3)), borrower, slow),
				Options: host.Options{Dynamic: withQuotas("cpu", map[string]string{"owner": "2", "evil": "2", "borrower": "0"})},
			})
			w.Load(Policy{Name: "quota", Module: goGuest(t, quotas), Fields: shippedFor(t, "quota")})
			letGo := w.lingering("slow")
			owner, next := in("owner", "owner", 10, cpus(2)), in("borrower", "next", 30, cpus(1))
			w.Create(owner)
			w.Pending(owner, "nominated to node n")
			w.Create(c.follower)
			w.Pending(c.follower, c.event)
			w.Create(next)
			w.Pending(next, "no other leaves anything to borrow")
			letGo(borrower)
			w.Bound(owner)
			if n := w.Events.count("owner: FailedScheduling: ", "nominated to node n"); n != 1 {
				t.Errorf("want the first nomination to last, got %d", n)
			}
		})
	}
}

// testGroupLoans has a PodGroup want the node of a pod that is within its minimum.
func testGroupLoans(t *testing.T, e Engine) {
	gates(t, features.GenericWorkload)
	for name, c := range map[string]struct {
		borrower, config string
		preempts         bool
	}{
		"with a quota":    {"default", "", false},
		"without a quota": {"another", "", true},
		"by config":       {"default", "podGroupsPreempt: true", true},
	} {
		t.Run(name, func(t *testing.T) {
			group := st.MakePodGroup().Namespace("default").Name("g").UID("g").MinCount(1).Priority(10).Obj()
			member := pod("member").PodGroupName("g").Priority(10).Req(cpus(1)).Obj()
			w := e.NewWorld(t, Setting{
				Run: true, Fit: true, Gang: true, Objects: append(objects(node("n", "a", 4)), group, pod("sure").Namespace("owner").Node("n").Req(cpus(4)).Obj()),
				Options: host.Options{Dynamic: withQuotas("cpu", map[string]string{"owner": "4", c.borrower: "0"})},
			})
			w.Load(Policy{
				Name: "quota", Module: goGuest(t, quotas), Config: "{" + c.config + "}",
				Fields: "permissions: [{resource: example.com/v1alpha1/quotas}, {action: evict}, {action: reclaim}]",
			})
			if w.Create(member); c.preempts {
				w.Bound(member)
				return
			}
			w.Eventually("the group's condition has the reason", func() bool {
				now, err := w.Client.SchedulingV1beta1().PodGroups("default").Get(w.ctx, "g", metav1.GetOptions{})
				return err == nil && strings.Contains(fmt.Sprint(now.Status.Conditions), "a pod group with a quota can't preempt")
			})
		})
	}
}

const gpuMilli = "example.com/gpu-milli"

// gpuPod is slow to end, if the test says so.
func gpuPod(namespace, name string, milli int, priority int32) *st.PodWrapper {
	return pod(name).Namespace(namespace).Label("policy", "quota").Label("slow", "").Priority(priority).Req(map[v1.ResourceName]string{gpuMilli: fmt.Sprint(milli)})
}

// withGPULoans has the examples quota and gpu-share place some pods on a node with three GPUs.
func withGPULoans(t *testing.T, e Engine, least map[string]string, placed ...*st.PodWrapper) *World {
	n := node("n", "a", 8)
	n.Status.Allocatable[gpuMilli] = resource.MustParse("3000")
	w := e.NewWorld(t, Setting{Run: true, Fit: true, Affinities: true, Objects: objects(n), Options: host.Options{Dynamic: withQuotas(gpuMilli, least)}})
	w.Load(Policy{Name: "quota", Module: goGuest(t, quotas), Fields: shippedFor(t, "quota")},
		Policy{Name: "gpus", Module: goGuest(t, gpuShare), Fields: "permissions: [{action: patch}]"})
	for _, p := range placed {
		w.Create(p.Obj())
		w.Bound(p.Obj())
	}
	return w
}

// testGPULoans has a pod take back a whole GPU from pods that share GPUs.
func testGPULoans(t *testing.T, e Engine) {
	for name, c := range map[string]struct {
		least   map[string]string
		placed  []*st.PodWrapper
		evicted int
	}{
		"the first pods have different GPUs": {map[string]string{"owner": "1000", "a": "2000"}, []*st.PodWrapper{
			gpuPod("a", "a0", 600, 0), gpuPod("a", "a1", 600, 1), gpuPod("a", "a2", 600, 2), gpuPod("a", "a3", 400, 0), gpuPod("a", "a4", 400, 1), gpuPod("a", "a5", 400, 2),
		}, 2},
		"the cheapest GPU is mostly guaranteed": {map[string]string{"owner": "2100", "a": "900", "b": "0"}, []*st.PodWrapper{
			gpuPod("a", "a0", 500, 0), gpuPod("a", "a1", 500, 0), gpuPod("b", "b0", 1000, 1), gpuPod("b", "b1", 1000, 1),
		}, 1},
	} {
		t.Run(name, func(t *testing.T) {
			if w := withGPULoans(t, e, c.least, append(c.placed, gpuPod("owner", "owner", 1000, 0))...); len(w.evicted()) != c.evicted {
				t.Errorf("want %d pods evicted, got %v", c.evicted, w.evicted())
			}
		})
	}
	t.Run("each GPU is mostly guaranteed", func(t *testing.T) {
		var halves []*st.PodWrapper
		for i := range 6 {
			halves = append(halves, gpuPod("a", fmt.Sprint("a", i), 500, int32(i)))
		}
		w, owner := withGPULoans(t, e, map[string]string{"owner": "1000", "a": "2900"}, halves...), gpuPod("owner", "owner", 1000, 0).Obj()
		w.Create(owner)
		w.Pending(owner, "no evictions help")
	})
	least := map[string]string{"owner": "3000", "a": "0"}
	t.Run("the node's sum has room", func(t *testing.T) {
		victim, owner, next := gpuPod("a", "a0", 600, 20), gpuPod("owner", "owner", 1000, 10).Obj(), gpuPod("a", "next", 100, 15).Obj()
		w := withGPULoans(t, e, least, victim, gpuPod("a", "a1", 600, 21), gpuPod("a", "a2", 600, 22))
		letGo := w.lingering("slow")
		w.Create(owner)
		w.Pending(owner, "nominated to node n")
		w.Create(next)
		w.Pending(next, "kept for another namespace's minimum")
		letGo(victim.Obj())
		if w.Bound(owner); len(w.evicted()) != 1 {
			t.Errorf("want one pod evicted, got %v", w.evicted())
		}
	})
	t.Run("own victims close no node", func(t *testing.T) {
		w := withGPULoans(t, e, least, gpuPod("owner", "own", 1, 0))
		w.lingering("slow")
		tiny, next := gpuPod("owner", "tiny", 1, 1).PodAntiAffinityExists("slow", v1.LabelHostname, st.PodAntiAffinityWithRequiredReq).Obj(), gpuPod("a", "next", 500, 2).Obj()
		w.Create(tiny)
		w.Pending(tiny, "nominated to node n")
		w.Create(next)
		w.Bound(next)
	})
}
