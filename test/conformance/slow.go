// SPDX-License-Identifier: Apache-2.0

package conformance

import (
	"fmt"
	"testing"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/kubernetes/pkg/features"
	st "k8s.io/kubernetes/pkg/scheduler/testing"

	"github.com/berth-scheduler/berth/host"
)

// dawdling is a policy for the namespace "default" that takes 50 ms or more for a node.
func dawdling(t *testing.T, how string) Policy {
	return Policy{Name: "slow", Module: goGuest(t, spender), Config: "{how: " + how + "}", Fields: "limits: {fuel: {base: 500000000}}\n" + inNamespace("default")}
}

// testSlowAttempts has pods of a high priority whose attempts take longer together than their back-off. One
// of them is always first in the queue.
func testSlowAttempts(t *testing.T, e Engine) {
	const slow = 100
	for name, grouped := range map[string]bool{"pods": false, "pod groups": true} {
		t.Run(name, func(t *testing.T) {
			n1 := node("n1", "a", 8)
			n1.Labels["open"] = "yes"
			all, pods := objects(n1), make([]*v1.Pod, slow)
			for i := range pods {
				name := fmt.Sprint("slow-", i)
				p := pod(name).Priority(1)
				if grouped {
					all = append(all, st.MakePodGroup().Namespace("default").Name(name).UID(types.UID(name)).MinCount(1).Priority(1).Obj())
					p.PodGroupName(name)
				}
				pods[i] = p.Obj()
			}
			if grouped {
				gates(t, features.GenericWorkload)
			}
			w := e.NewWorld(t, Setting{Run: true, Gang: grouped, Objects: all})
			w.Load(dawdling(t, "dawdle and fail"), Policy{Name: "gate", Module: goGuest(t, queueing)})
			w.Create(pods...)
			w.Eventually("the first attempt", func() bool { return w.Events.has("slow-", "FailedScheduling") })
			other := pod("other").Namespace("other").Obj()
			w.Create(other)
			w.Bound(other)
			if !w.Events.has("slow-", "SchedulingDelayed: other pods go first", w.Named("slow")) {
				t.Errorf("want an event that names the policy, got %s", w.Events.all())
			}
			w.Remove("slow")
			for _, p := range pods {
				w.Bound(p)
			}
		})
	}
}

// testSlowPlacements has a group for which all sets of nodes would take a minute or more. It gets one of the first.
func testSlowPlacements(t *testing.T, e Engine) {
	const zones, size = 256, 4
	gates(t, features.GenericWorkload, features.TopologyAwareWorkloadScheduling)
	all := append(objects(), gang("g", size))
	for i := range zones {
		all = append(all, node(fmt.Sprint("n", i), fmt.Sprint("z", i), 8))
	}
	w := e.NewWorld(t, Setting{Run: true, Gang: true, Generator: host.PlacementName, Objects: all})
	slow := dawdling(t, "dawdle")
	slow.Fields += "\nfailurePolicy: Ignore" // so that its own limit rejects no set
	w.Load(Policy{Name: "zones", Module: goGuest(t, placer), Fields: "permissions: [{action: evict}]\nlimits: {fuel: {base: 100000000}}"}, slow)
	pods := members("g", size)
	w.Create(pods...)
	for _, p := range pods {
		if got, want := w.Bound(p), w.Bound(pods[0]); got != want {
			t.Errorf("want all pods on %s, got one on %s", want, got)
		}
	}
	if n := w.calls(w.Named("zones"), "filter"); n == 0 || n >= zones*size {
		t.Errorf("want only some of the %d calls, got %v", zones*size, n)
	}
}

// testGroupAfterSuspension has a policy that is just quick enough for its limits. A group's attempt would take half a minute or more.
func testGroupAfterSuspension(t *testing.T, e Engine) {
	const size = 600
	gates(t, features.GenericWorkload)
	n1 := node("n1", "a", 1000)
	n1.Status.Allocatable[v1.ResourcePods] = *resource.NewQuantity(size, resource.DecimalSI)
	w := e.NewWorld(t, Setting{Run: true, Gang: true, Objects: append(objects(n1), gang("g", size))})
	slow := dawdling(t, "dawdle")
	w.Load(slow)
	pods := members("g", size)
	w.Create(pods...)
	w.Eventually("the attempt", func() bool { return w.calls(w.Named("slow"), "filter") > 0 })
	slow.Fields += "\nsuspend: true"
	w.Load(slow)
	for _, p := range pods {
		w.Bound(p)
	}
	if !w.Events.has("", "FailedScheduling", "turned off during this attempt") {
		t.Error("want the first attempt ended because the policy is off, got no such event")
	}
}
