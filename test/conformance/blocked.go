// SPDX-License-Identifier: Apache-2.0

package conformance

import (
	"fmt"
	"testing"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/kubernetes/pkg/features"
	st "k8s.io/kubernetes/pkg/scheduler/testing"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host"
	"github.com/berth-scheduler/berth/host/run"
)

// testBlocked has a policy that can't be asked, and so has no version in a cycle, before and after
// policies that have every point and search for victims. Only its own pods stay pending.
func testBlocked(t *testing.T, e Engine) {
	gates(t, features.GenericWorkload, features.TopologyAwareWorkloadScheduling)
	w := e.NewWorld(t, Setting{
		Run: true, Fit: true, Gang: true, Sort: true, Generator: host.PlacementName,
		Objects: append(objects(node("n1", "a", 4), node("n2", "b", 1)), pod("low").Node("n1").Priority(1).Req(cpus(2)).Obj()),
	})
	w.Load(
		Policy{Name: "all-points", Module: goGuest(t, brittle), Fields: "permissions: [{action: bind}]"},
		Policy{Name: "group-room", Module: goGuest(t, placer), Config: "{nodes: [n1]}", Fields: "permissions: [{action: evict}]"},
		room(t, "room", "{}", ""),
	)
	for _, c := range []struct {
		name        string
		order       int
		quarantined bool
	}{{"failed-first", 1, false}, {"failed-last", 200, false}, {"quarantined-first", 1, true}, {"quarantined-last", 200, true}} {
		own := func(name string) *st.PodWrapper { return pod(c.name+"-"+name).Label("blocked", c.name) }
		blocked := Policy{Name: c.name, Module: []byte("no module"), Fields: fmt.Sprintf("order: %d\nmatch: {podSelector: {matchLabels: {blocked: %s}}}", c.order, c.name)}
		why := "no version can run"
		if c.quarantined {
			blocked.Module, blocked.Config, why = handmadeGuest(t, "faulty"), fmt.Sprintf("{after: 0, at: %d, cause: 1}", abi.Filter), run.QuarantineReason
			blocked.Fields += "\nfailurePolicy: Ignore\nfailurePolicies: {filter: Fail}" // or its pre_enqueue would keep the pods out of cycles
			name := w.Load(blocked)
			for i := range quarantineAfter {
				w.Create(own(fmt.Sprint("fault-", i)).Obj())
			}
			w.Eventually(name+" is quarantined", func() bool { return w.state(name, "Quarantined") })
		} else {
			w.Refuse(blocked)
		}
		pods := []*v1.Pod{
			own("lone").Obj(),
			own("preemptor").Priority(10).Req(cpus(4)).Obj(),
			own("nominated").Priority(20).NominatedNodeName("n1").Obj(),
		}
		w.Create(pods...)
		for first := range 2 { // of the members that match: the gang's attempt ends at it
			name := fmt.Sprint(c.name, "-gang-", first)
			group := st.MakePodGroup().Namespace("default").Name(name).UID(types.UID(name)).MinCount(2).Priority(10).Obj()
			group.Labels = map[string]string{"do": "preempt"}
			if _, err := w.Client.SchedulingV1beta1().PodGroups("default").Create(w.ctx, group, metav1.CreateOptions{}); err != nil {
				t.Fatal(err)
			}
			all := members(name, 2)
			for i, p := range all {
				if p.Spec.Priority = group.Spec.Priority; i >= first {
					p.Labels["blocked"] = c.name
				}
			}
			w.Create(all...)
			pods = append(pods, all[first])
		}
		for _, p := range pods {
			w.Pending(p, w.Named(c.name)+": "+why)
		}
		other := pod(c.name + "-other").Obj()
		w.Create(other)
		w.Bound(other)
		for _, p := range pods {
			if got := w.boundTo(p.Namespace, p.Name); got != "" {
				t.Errorf("want pod %s pending, got it bound to %s", p.Name, got)
			}
		}
	}
	if got := w.evicted(); got.Len() > 0 {
		t.Errorf("want no victims for pods that can't be placed, got %v", got.UnsortedList())
	}
}
