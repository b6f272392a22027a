// SPDX-License-Identifier: Apache-2.0

package conformance

import (
	"fmt"
	"testing"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"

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

// testGPULoans has a borrower on each GPU of a node, whose sum has room. A borrower of a higher priority wants the freed GPU, too.
func testGPULoans(t *testing.T, e Engine) {
	const milli, gpus = "example.com/gpu-milli", 5
	share := func(namespace, name, amount string, priority int32) *v1.Pod {
		return pod(name).Namespace(namespace).Label("policy", "quota").Label("slow", "").Priority(priority).Req(map[v1.ResourceName]string{milli: amount}).Obj()
	}
	n := node("n", "a", 8)
	n.Status.Allocatable[milli] = resource.MustParse("5000")
	w := e.NewWorld(t, Setting{
		Run: true, Fit: true, Objects: objects(n),
		Options: host.Options{Dynamic: withQuotas(milli, map[string]string{"owner": "5000", "borrower": "0"})},
	})
	w.Load(Policy{Name: "quota", Module: goGuest(t, quotas), Fields: shippedFor(t, "quota")},
		Policy{Name: "gpus", Module: goGuest(t, gpuShare), Fields: "permissions: [{action: patch}]"})
	letGo, borrowers := w.lingering("slow"), make([]*v1.Pod, gpus)
	for i := range borrowers {
		borrowers[i] = share("borrower", fmt.Sprint("b", i), "600", int32(20+i))
		w.Create(borrowers[i])
		w.Bound(borrowers[i])
	}
	owner, next := share("owner", "owner", "1000", 10), share("borrower", "next", "100", 15)
	w.Create(owner)
	w.Pending(owner, "nominated to node n")
	w.Create(next)
	w.Pending(next, "kept for another namespace's minimum")
	letGo(borrowers[0])
	if w.Bound(owner); len(w.evicted()) != 1 {
		t.Errorf("want one borrower evicted, got %v", w.evicted())
	}
}
