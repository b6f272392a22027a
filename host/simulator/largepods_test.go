// SPDX-License-Identifier: Apache-2.0

package simulator

import (
	"errors"
	"fmt"
	"maps"
	"runtime"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	v1 "k8s.io/api/core/v1"
	resourceapi "k8s.io/api/resource/v1"
	storagev1 "k8s.io/api/storage/v1"
	apimeta "k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	apiruntime "k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/client-go/kubernetes/scheme"
	"k8s.io/klog/v2"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/backend/cache"
	"k8s.io/kubernetes/pkg/scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/framework/plugins/names"
	st "k8s.io/kubernetes/pkg/scheduler/testing"
)

// correctedRequests looks at pods as the informer has them, and as a command passes them.
func correctedRequests(t *testing.T, corrected string) {
	wild := pod("wild", "1e9999").Node("a")
	wild.ManagedFields = make([]metav1.ManagedFieldsEntry, 1)
	requests := map[v1.ResourceName]string{}
	for i := range 128 {
		requests[v1.ResourceName(fmt.Sprint("example.com/r", i))] = "0"
	}
	withInit := func(name string, n int) *st.PodWrapper {
		p := pod(name, "1").SidecarReq(requests)
		p.Spec.InitContainers = append(p.Spec.InitContainers, make([]v1.Container, n-1)...)
		return p
	}
	s := of(t, corrected, node("a", "4").Obj(), node("b", "4").Obj(), wild.Obj(), withInit("more", 129).Obj())
	heard := func(name string) *v1.Pod {
		p, err := s.objects.Core().V1().Pods().Lister().Pods("default").Get(name)
		if err != nil {
			t.Fatal(err)
		}
		return p
	}
	if p := heard("wild"); p.Spec.Containers[0].Resources.Requests.Cpu().String() != "1e99" || p.ManagedFields != nil {
		t.Errorf("want 1e99 CPUs and no managed fields, got %v", p)
	}
	if got := heard("more").Spec.InitContainers[0].Resources.Requests; len(got) > 0 {
		t.Errorf("want the sidecar's resources added up, got %v", got)
	}
	wantDecision(t, s, withInit("most", 128), fits)
	wantDecision(t, s, withInit("more", 129), "too large for the policy: want at most 16384")
}

// correctedReasons has pods whose reasons have 512 bytes, and one more.
func correctedReasons(t *testing.T, corrected string) {
	lacking := func(bytes int) *st.PodWrapper {
		name := "kubernetes.io/" + strings.Repeat("x", bytes-len("Insufficient cpu"+"Insufficient kubernetes.io/"))
		return pod("p", "8").Req(map[v1.ResourceName]string{v1.ResourceName(name): "1"})
	}
	s := of(t, corrected, node("a", "4").Obj())
	wantDecision(t, s, lacking(512), "Insufficient cpu")
	wantDecision(t, s, lacking(513), "too many to list")
	wantDecision(t, of(t, stock, node("a", "4").Obj()), lacking(513), "Insufficient cpu")
}

// without selects the pods that lack so many labels.
func without(labels int) *metav1.LabelSelector {
	s := st.MakeLabelSelector()
	for i := range labels {
		s.NotExist(fmt.Sprint("k", i))
	}
	return s.Obj()
}

// correctedHints has events that don't help the pending pod.
func correctedHints(t *testing.T, corrected string) {
	term := func(entries int) *st.PodWrapper {
		return pod("p", "1").PodAffinity("zone", without(entries-1), st.PodAffinityWithRequiredReq)
	}
	long := func() *st.PodWrapper { // in each part
		return term(33).ContainerPort(make([]v1.ContainerPort, 33)).Tolerations(make([]v1.Toleration, 257)).SpreadConstraint(1, "zone", v1.DoNotSchedule, without(32), nil, nil, nil, nil)
	}
	type event struct {
		fwk.ClusterEvent
		before, after any
	}
	deleted := func(p *st.PodWrapper) event {
		return event{framework.EventAssignedPodDelete, p.Node("a").UID("other").Obj(), nil}
	}
	changed := func(p *st.PodWrapper, how fwk.ActionType) event {
		return event{fwk.ClusterEvent{Resource: fwk.AssignedPod, ActionType: how}, p.Node("a").UID("other").Obj(), p.Obj()}
	}
	added := func(r fwk.EventResource, object any) event {
		return event{fwk.ClusterEvent{Resource: r, ActionType: fwk.Add}, nil, object}
	}
	useless := added(fwk.Node, node("a", "0").Taints([]v1.Taint{{Key: "k", Value: "v", Effect: v1.TaintEffectNoSchedule}}).Obj())
	claim := added(fwk.PersistentVolumeClaim, &v1.PersistentVolumeClaim{})
	plain, s := of(t, stock), of(t, corrected)
	for i, c := range []struct {
		plugin  string
		pending *st.PodWrapper
		event
		tried bool
	}{
		{names.DynamicResources, long(), event{fwk.ClusterEvent{Resource: fwk.ResourceClaim, ActionType: fwk.Delete}, &resourceapi.ResourceClaim{}, nil}, true},
		{names.InterPodAffinity, term(32), deleted(term(32)), false},
		{names.InterPodAffinity, term(33), deleted(term(1)), true},
		{names.InterPodAffinity, term(1), deleted(term(33).Namespace("other")), true},
		{names.InterPodAffinity, term(1), changed(long(), fwk.UpdatePodLabel), false},
		{names.NodeAffinity, long().NodeSelector(map[string]string{"k": "v"}), useless, true},
		{names.NodePorts, term(33), deleted(term(33)), false},
		{names.NodePorts, long(), deleted(term(1)), true},
		{names.NodePorts, term(1), deleted(long()), true},
		{names.NodeResourcesFit, long(), useless, true},
		{names.NodeResourcesFit, term(1), changed(long(), fwk.UpdatePodScaleDown), true},
		{names.NodeVolumeLimits, long(), claim, true},
		{names.NodeVolumeLimits, term(1), deleted(long()), true},
		{names.PodTopologySpread, long(), deleted(term(1).Label("k0", "")), true},
		{names.PodTopologySpread, term(1), changed(long(), fwk.UpdatePodLabel), true},
		{names.PodTopologySpread, long(), added(fwk.AssignedPod, term(1).UID("other").Namespace("other").Node("a").Obj()), false},
		{names.TaintToleration, long(), useless, true},
		{names.VolumeBinding, long(), claim, true},
		{names.VolumeRestrictions, long(), claim, true},
		{names.VolumeRestrictions, term(1), deleted(term(33)), true},
		{names.VolumeRestrictions, long(), deleted(long().Namespace("other")), false},
		{names.VolumeZone, long(), claim, true},
	} {
		for s, want := range map[*Simulator]bool{plain: false, s: c.tried} {
			q := s.scheduler.SchedulingQueue
			q.Add(t.Context(), c.pending.Obj())
			next, _ := q.Pop(klog.Logger{})
			info := next.(*framework.QueuedPodInfo)
			info.UnschedulablePlugins = sets.New(c.plugin)
			err := q.AddUnschedulablePodIfNotPresent(klog.Logger{}, info, q.SchedulingCycle())
			q.MoveAllToActiveOrBackoffQueue(klog.Logger{}, c.ClusterEvent, c.before, c.after, nil)
			if tried := len(q.UnschedulablePods()) == 0; tried != want || err != nil {
				t.Errorf("case %d, %s: want the pod tried again: %t, got %t, %v", i, c.plugin, want, tried, err)
			}
			q.Delete(klog.Logger{}, info.Pod)
		}
	}
}

// correctedGate has pods whose last claim is missing, and one with many scheduling gates.
func correctedGate(t *testing.T, corrected string) {
	for _, c := range []struct {
		config string
		claims int
		gated  bool
	}{{corrected, 64, true}, {corrected, 65, false}, {stock, 65, true}} {
		p, s := pod("p", "1"), of(t, c.config, node("a", "4").Obj())
		for i := range c.claims - 1 { // which need none
			name := fmt.Sprint("c", i)
			p.Spec.ResourceClaims = append(p.Spec.ResourceClaims, v1.PodResourceClaim{Name: name, ResourceClaimTemplateName: &name})
			p.Status.ResourceClaimStatuses = append(p.Status.ResourceClaimStatuses, v1.PodResourceClaimStatus{Name: name})
		}
		p.Spec.ResourceClaims = append(p.Spec.ResourceClaims, v1.PodResourceClaim{Name: "last", ResourceClaimName: new("missing")})
		q := s.scheduler.SchedulingQueue
		if q.Add(t.Context(), p.Obj()); c.gated != (len(q.PodsInActiveQ()) == 0) {
			t.Errorf("%d claims: want the pod gated: %t, got the opposite", c.claims, c.gated)
		}
		if _, status, _ := s.scheduler.Profiles[v1.DefaultSchedulerName].RunPreFilterPlugins(t.Context(), framework.NewCycleState(), p.Obj()); !strings.Contains(status.Message(), "missing") {
			t.Errorf("%d claims: want an attempt to find the missing claim, got %v", c.claims, status)
		}
	}
	q := of(t, corrected).scheduler.SchedulingQueue
	if q.Add(t.Context(), pod("p", "1").SchedulingGates(make([]string, 65)).Obj()); len(q.UnschedulablePods()) != 1 {
		t.Error("want a pod with many scheduling gates to wait")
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
		for config, want := range map[string]string{stock: "0 [x.io/shared]", corrected: "1 [x.io/shared]"} {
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

// correctedWorkloads has a Service and a ReplicaSet that keep their pods apart, unless their selectors are too long.
func correctedWorkloads(t *testing.T) {
	for entries, want := range map[int]string{256: "b", 257: "a"} {
		own := map[string]string{}
		for i := range entries {
			own[fmt.Sprint("k", i)] = ""
		}
		meta := metav1.ObjectMeta{Namespace: "default", Name: "w", Annotations: own}
		for _, workload := range []apiruntime.Object{
			&v1.Service{ObjectMeta: meta, Spec: v1.ServiceSpec{Selector: own}},
			&v1.ReplicationController{ObjectMeta: meta, Spec: v1.ReplicationControllerSpec{Selector: own}},
			&appsv1.ReplicaSet{ObjectMeta: meta, Spec: appsv1.ReplicaSetSpec{Selector: &metav1.LabelSelector{MatchLabels: own}}},
			&appsv1.StatefulSet{ObjectMeta: meta, Spec: appsv1.StatefulSetSpec{Selector: &metav1.LabelSelector{MatchLabels: own}}},
		} {
			kinds, _, _ := scheme.Scheme.ObjectKinds(workload)
			s := of(t, stock, workload, node("a", "4").Label(v1.LabelHostname, "a").Obj(), node("b", "4").Label(v1.LabelHostname, "b").Obj(),
				pod("own", "1").Node("a").Labels(own).Obj(), pod("other", "1").Node("b").Obj())
			if d, err := s.Decide(t.Context(), pod("p", "1").Labels(own).OwnerReference("w", kinds[0]).Obj()); err != nil || d.Node != want {
				t.Errorf("%s with %d entries: want node %s, got %+v, %v", kinds[0].Kind, entries, want, d, err)
			}
			resource, _ := apimeta.UnsafeGuessKindToResource(kinds[0])
			informer, _ := s.objects.ForResource(resource)
			if kept, err := informer.Lister().Get("default/w"); err != nil || kept.(metav1.Object).GetAnnotations() != nil {
				t.Errorf("%s: want only the selector kept, got more, or %v", kinds[0].Kind, err)
			}
		}
	}
}

// correctedSpread has pods that avoid a node only because of their matchLabelKeys. kube-scheduler chooses the same nodes.
func correctedSpread(t *testing.T, config string) {
	s := of(t, config, node("a", "4").Label("zone", "a").Obj(), node("b", "4").Label("zone", "b").Obj(),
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
		allocations(nil, "a", "a", "avoid")
		const long = 2000
		for avoid, want := range map[string]string{"a": "b", "b": "a"} {
			allocations(without(0), avoid, want, "avoid", "missing")
			if more := allocations(without(long), avoid, want, "avoid", "missing") - allocations(without(long), avoid, "a"); more > long != (config == stock) {
				t.Errorf("%s: want a copy for each expression only without a policy, got %v more allocations", action, more)
			}
		}
	}
}

func correctedAffinity(t *testing.T, corrected string) {
	s := of(t, corrected, node("a", "4").Obj(), node("b", "4").Obj())
	invalid, longest := slices.Repeat([]string{"?"}, 9), strings.Repeat("x", 63)
	for want, values := range map[string][]string{fits: {longest}, "at most 63 bytes, got 64": {longest + "x"}, "values[8]": invalid[:8], "and 8 more errors": invalid} {
		in := v1.NodeSelectorRequirement{Key: "k", Operator: v1.NodeSelectorOpIn, Values: append([]string{"valid"}, values...)}
		p := pod("p", "1")
		p.Spec.Affinity = &v1.Affinity{NodeAffinity: &v1.NodeAffinity{PreferredDuringSchedulingIgnoredDuringExecution: []v1.PreferredSchedulingTerm{
			{Weight: 1, Preference: v1.NodeSelectorTerm{MatchExpressions: []v1.NodeSelectorRequirement{in}}},
		}}}
		wantDecision(t, s, p, want)
	}
}

// correctedNames has a placed pod that refers to a claim, a volume and a class by very long names.
func correctedNames(t *testing.T) {
	long := strings.Repeat("x", 8<<20)
	limits := st.MakeCSINode().Name("a").Driver(storagev1.CSINodeDriver{Name: "d", Allocatable: &storagev1.VolumeNodeResources{Count: new(int32(1))}})
	s := of(t, stock, node("a", "4").Obj(), limits.Obj(), pod("placed", "1").Node("a").PVC(long).PVC("odd").Obj(),
		st.MakePersistentVolumeClaim().Namespace("default").Name("odd").VolumeName(long).StorageClassName(&long).Obj(),
		st.MakePersistentVolumeClaim().Namespace("default").Name("own").StorageClassName(new("class")).Obj(),
		st.MakeStorageClass().Name("class").Provisioner("d").VolumeBindingMode(storagev1.VolumeBindingWaitForFirstConsumer).Obj())
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	wantDecision(t, s, pod("p", "1").PVC("own"), fits)
	if runtime.ReadMemStats(&after); after.TotalAlloc-before.TotalAlloc > uint64(len(long)) {
		t.Errorf("want no name copied, got %d bytes allocated", after.TotalAlloc-before.TotalAlloc)
	}
}

// correctedConflicts has a node for which each of the two plugins of kube-scheduler needs more than a quarter of an hour.
func correctedConflicts(t *testing.T) {
	large := func(name string, ip func(int) string, protocols ...v1.Protocol) *st.PodWrapper {
		p, ports := pod(name, "0"), []v1.ContainerPort(nil)
		for i := range 60_000 {
			for _, protocol := range protocols {
				ports = append(ports, v1.ContainerPort{HostIP: ip(i), HostPort: int32(1 + i), Protocol: protocol})
			}
			p.Volume(v1.Volume{RBD: &v1.RBDVolumeSource{RBDImage: name, CephMonitors: []string{"m"}}})
		}
		return p.ContainerPort(ports)
	}
	objects := []apiruntime.Object{node("a", "4").Obj()}
	for n := range 8 {
		objects = append(objects, large(fmt.Sprint("placed-", n), func(i int) string { return fmt.Sprintf("::%x:%x", n, i) }, v1.ProtocolUDP).Node("a").Obj())
	}
	s := of(t, withSpec(t, "./testdata/limit", "", "spec: {failurePolicy: Ignore}"), objects...)
	wantDecision(t, s, large("p", func(int) string { return "" }, v1.ProtocolTCP, v1.ProtocolSCTP), fits)
}

func correctedTerms(t *testing.T, corrected string) {
	const placed, most = 2048, 2048
	objects := []apiruntime.Object{node("a", "4").Obj(), node("b", "4").Obj()}
	for i := range placed {
		objects = append(objects, pod(fmt.Sprint("placed-", i), "0").Node("a").Obj(), &v1.Namespace{Name: fmt.Sprint("ns-", i)})
	}
	selecting := func(entries int) *st.PodWrapper {
		p := pod("p", "1").PodAffinity("zone", nil, st.PodAffinityWithPreferredReq)
		p.Spec.Affinity.PodAffinity.PreferredDuringSchedulingIgnoredDuringExecution[0].PodAffinityTerm.NamespaceSelector = without(entries)
		return p
	}
	with := func(terms int) *st.PodWrapper {
		p := pod("p", "1")
		for range terms {
			p.PodAntiAffinity("zone", nil, st.PodAntiAffinityWithRequiredReq)
		}
		return p
	}
	s := of(t, corrected, objects...)
	wantDecision(t, s, with(most), fits)
	wantDecision(t, s, with(most+1), "times placed pods to be at most 4194304, got 2049 terms")
	wantDecision(t, s, selecting(most/2), fits)
	wantDecision(t, s, selecting(most+1), "times namespaces to be at most 4194304, got 2049 entries")
	wantDecision(t, of(t, stock, objects...), with(most+1), fits)
}

// correctedGroupTerms has members that each stay far below the limit of one pod. The scheduler keeps all their states.
func correctedGroupTerms(t *testing.T, corrected string) {
	const namespaces, terms, most = 2048, 256, 8
	objects := []apiruntime.Object{node("a", "4").Obj()}
	for i := range namespaces {
		objects = append(objects, &v1.Namespace{Name: fmt.Sprint("ns-", i)})
	}
	s := of(t, corrected, objects...)
	wantDecision(t, s, pod("p", "1"), fits) // for the snapshot
	admitted := func(selector *metav1.LabelSelector) (n int) {
		member, group := pod("p", "1"), framework.NewCycleState()
		member.Spec.Affinity = &v1.Affinity{PodAntiAffinity: &v1.PodAntiAffinity{
			RequiredDuringSchedulingIgnoredDuringExecution: slices.Repeat([]v1.PodAffinityTerm{{TopologyKey: "zone", NamespaceSelector: selector}}, terms),
		}}
		for range most + 1 {
			state := framework.NewCycleState()
			state.SetPodGroupSchedulingCycle(group)
			if _, status, _ := s.scheduler.Profiles[v1.DefaultSchedulerName].RunPreFilterPlugins(t.Context(), state, member.Obj()); status.IsSuccess() {
				n++
			} else if !strings.Contains(status.Message(), "namespaces for the whole group") {
				t.Fatal(status)
			}
		}
		return n
	}
	if got := admitted(without(1)); got != most {
		t.Errorf("want %d members that select all namespaces, got %d", most, got)
	}
	if got := admitted(st.MakeLabelSelector().Exists("rare").Obj()); got != most+1 {
		t.Errorf("want all members that select few namespaces, got %d", got)
	}
}
