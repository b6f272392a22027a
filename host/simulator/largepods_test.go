// SPDX-License-Identifier: Apache-2.0

package simulator

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"testing"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/klog/v2"
	"k8s.io/kubernetes/pkg/scheduler/backend/cache"
	"k8s.io/kubernetes/pkg/scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/framework/plugins/names"
	st "k8s.io/kubernetes/pkg/scheduler/testing"
)

// correctedRequests looks at pods as the informer has them.
func correctedRequests(t *testing.T, corrected string) {
	wild := pod("wild", "1e9999").Node("a")
	wild.ManagedFields = make([]metav1.ManagedFieldsEntry, 1)
	requests := map[v1.ResourceName]string{}
	for i := range 128 {
		requests[v1.ResourceName(fmt.Sprint("example.com/r", i))] = "0"
	}
	withInit := func(name string, n int) *v1.Pod {
		p := pod(name, "1").SidecarReq(requests).Obj()
		p.Spec.InitContainers = append(p.Spec.InitContainers, make([]v1.Container, n-1)...)
		return p
	}
	s := of(t, corrected, node("a", "4").Obj(), node("b", "4").Obj(), wild.Obj(), withInit("most", 128), withInit("more", 129))
	heard := func(name string) *st.PodWrapper {
		p, err := s.objects.Core().V1().Pods().Lister().Pods("default").Get(name)
		if err != nil {
			t.Fatal(err)
		}
		return &st.PodWrapper{Pod: *p}
	}
	if p := heard("wild"); p.Spec.Containers[0].Resources.Requests.Cpu().String() != "1e99" || p.ManagedFields != nil {
		t.Errorf("want 1e99 CPUs and no managed fields, got %v", p)
	}
	if got := heard("more").Spec.InitContainers[0].Resources.Requests; len(got) > 0 {
		t.Errorf("want the sidecar's resources added up, got %v", got)
	}
	wantDecision(t, s, heard("most"), fits)
	wantDecision(t, s, heard("more"), "too large for the policy: want at most 16384")
}

// without selects the pods that lack so many labels.
func without(labels int) *metav1.LabelSelector {
	s := st.MakeLabelSelector()
	for i := range labels {
		s.NotExist(fmt.Sprint("k", i))
	}
	return s.Obj()
}

// correctedHints has a deletion that doesn't help the pending pod.
func correctedHints(t *testing.T, corrected string) {
	withEntries := func(n int) *v1.Pod {
		return pod("p", "1").PodAffinity("zone", without(n-1), st.PodAffinityWithRequiredReq).Obj()
	}
	for name, c := range map[string]struct {
		config, plugin   string
		pending, deleted int
		tried            bool
	}{
		"at most 32":     {corrected, names.InterPodAffinity, 32, 32, false},
		"pending pod":    {corrected, names.InterPodAffinity, 33, 1, true},
		"deleted pod":    {corrected, names.InterPodAffinity, 1, 33, true},
		"another plugin": {corrected, names.NodePorts, 1, 33, true},
		"another event":  {corrected, names.NodeAffinity, 33, 33, false},
		"no policy":      {stock, names.InterPodAffinity, 33, 33, false},
	} {
		q, deleted := of(t, c.config).scheduler.SchedulingQueue, withEntries(c.deleted)
		q.Add(t.Context(), withEntries(c.pending))
		next, _ := q.Pop(klog.Logger{})
		info := next.(*framework.QueuedPodInfo)
		info.UnschedulablePlugins, deleted.Spec.NodeName = sets.New(c.plugin), "a"
		err := q.AddUnschedulablePodIfNotPresent(klog.Logger{}, info, q.SchedulingCycle())
		q.MoveAllToActiveOrBackoffQueue(klog.Logger{}, framework.EventAssignedPodDelete, deleted, nil, nil)
		if tried := len(q.UnschedulablePods()) == 0; tried != c.tried || err != nil {
			t.Errorf("%s: want the pod tried again: %t, got %t, %v", name, c.tried, tried, err)
		}
	}
}

// correctedCache has a pod come and go that shares a port and a resource with another.
func correctedCache(t *testing.T, corrected string) {
	var l klog.Logger
	ours := pod("ours", "1").Node("a").HostPort(80).Req(map[v1.ResourceName]string{"x.io/shared": "1"}).Obj()
	p := ours.DeepCopy()
	p.Name, p.UID, p.Spec.Containers[1].Ports[0].HostIP = "p", "p", "0.0.0.0"
	p.Spec.Containers[2].Resources.Requests["x.io/invented"] = resource.MustParse("1")
	moved := p.DeepCopy()
	moved.Spec.NodeName = "unknown"
	for name, visit := range map[string]func(cache.Cache) []error{
		"named its node": func(c cache.Cache) []error { return []error{c.AddPod(l, p), c.RemovePod(l, p)} },
		"bound":          func(c cache.Cache) []error { return []error{c.AssumePod(l, p), c.AddPod(l, p), c.RemovePod(l, p)} },
		"rejected":       func(c cache.Cache) []error { return []error{c.AssumePod(l, p), c.ForgetPod(l, p)} },
		"deleted": func(c cache.Cache) []error {
			return []error{c.AssumePod(l, p), c.RemoveAssumedPod(l, p), c.ForgetPod(l, p)}
		},
		"bound elsewhere": func(c cache.Cache) []error {
			return []error{c.AssumePod(l, p), c.AddPod(l, moved), c.RemovePod(l, moved)}
		},
	} {
		for config, want := range map[string]string{stock: "0 [x.io/invented x.io/shared]", corrected: "1 [x.io/shared]"} {
			c := of(t, config, node("a", "4").Obj(), ours).scheduler.Cache
			check := func(want string, errs ...error) {
				n, err := c.Dump().Nodes["a"], errors.Join(errs...)
				if got := fmt.Sprint(n.UsedPorts.Len(), slices.Sorted(maps.Keys(n.Requested.ScalarResources))); got != want || err != nil {
					t.Errorf("%s: want the ports and resources %s, got %s, %v", name, want, got, err)
				}
			}
			if check(want, visit(c)...); config == corrected {
				check("0 []", c.RemovePod(l, ours))
			}
		}
	}
}

// correctedSpread has a short selector, which is left to the plugin, and a long one that selects the same pods.
func correctedSpread(t *testing.T) {
	s := of(t, stock, node("a", "4").Label("zone", "a").Obj(), node("b", "4").Label("zone", "b").Obj(),
		pod("a", "1").Node("a").Label("avoid", "a").Obj(), pod("b", "1").Node("b").Label("avoid", "b").Obj())
	for _, action := range []v1.UnsatisfiableConstraintAction{v1.DoNotSchedule, v1.ScheduleAnyway} {
		allocations := func(selector *metav1.LabelSelector, avoid, want string, keys ...string) float64 {
			p := pod("p", "1").Label("avoid", avoid).SpreadConstraint(1, "zone", action, selector, nil, nil, nil, keys).Obj()
			return testing.AllocsPerRun(1, func() {
				if d, err := s.Decide(t.Context(), p); err != nil || d.Node != want {
					t.Errorf("%s: want node %s, got %+v, %v", action, want, d, err)
				}
			})
		}
		allocations(nil, "a", "a", slices.Repeat([]string{"avoid"}, 40)...)
		const long = 2000
		for avoid, want := range map[string]string{"a": "b", "b": "a"} {
			allocations(without(1), avoid, want, "avoid", "missing")
			if more := allocations(without(long), avoid, want, "avoid", "missing") - allocations(without(long), avoid, "a"); more > long {
				t.Errorf("%s: want no copy for each expression, got %v more allocations", action, more)
			}
		}
	}
}
