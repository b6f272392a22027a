// SPDX-License-Identifier: Apache-2.0

package simulator

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	v1 "k8s.io/api/core/v1"
	resourceapi "k8s.io/api/resource/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	utilfeature "k8s.io/apiserver/pkg/util/feature"
	featuregatetesting "k8s.io/component-base/featuregate/testing"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/features"
	"k8s.io/kubernetes/pkg/scheduler/framework"
	st "k8s.io/kubernetes/pkg/scheduler/testing"
)

const fits = "fits"

// wantDecision checks a part of what is decided about a pod, or of the error.
func wantDecision(t *testing.T, s *Simulator, p *st.PodWrapper, want string) {
	t.Helper()
	got := fits
	if d, err := s.Decide(t.Context(), p.Obj()); err != nil {
		got = err.Error()
	} else if d.Node == "" {
		got = d.Message
	}
	if !strings.Contains(got, want) {
		t.Errorf("%s: want %q, got %q", p.GetName(), want, got)
	}
}

// TestCorrections covers the parts of host.Correct that need no running scheduler.
func TestCorrections(t *testing.T) {
	corrected := withPolicy(t, "./testdata/limit", "")
	t.Run("scores", func(t *testing.T) { correctedScores(t, corrected) })
	t.Run("volumes", func(t *testing.T) { correctedVolumes(t, corrected) })
	t.Run("devices", func(t *testing.T) { correctedDevices(t, corrected) })
	t.Run("gates", func(t *testing.T) { correctedGate(t, corrected) })
	t.Run("repeated claims", func(t *testing.T) { correctedRepeats(t, corrected) })
	t.Run("extended resources", func(t *testing.T) { correctedExtended(t, corrected) })
	t.Run("claims of placed pods", func(t *testing.T) { correctedPlacedClaims(t, corrected) })
	t.Run("disks", func(t *testing.T) { correctedDisks(t, corrected) })
	t.Run("terms for nodes", correctedNodeTerms)
	t.Run("requests", func(t *testing.T) { correctedRequests(t, corrected) })
	t.Run("hints", func(t *testing.T) { correctedHints(t, corrected) })
	t.Run("cache", func(t *testing.T) { correctedCache(t, corrected) })
	t.Run("reasons", func(t *testing.T) { correctedReasons(t, corrected) })
	t.Run("spread", func(t *testing.T) { correctedSpread(t, corrected) })
	t.Run("spread without a policy", func(t *testing.T) { correctedSpread(t, stock) })
	t.Run("workloads", correctedWorkloads)
	t.Run("affinity", func(t *testing.T) { correctedAffinity(t, corrected) })
	t.Run("terms", func(t *testing.T) { correctedTerms(t, corrected) })
	t.Run("terms of a group", func(t *testing.T) { correctedGroupTerms(t, corrected) })
	t.Run("conflicts", correctedConflicts)
	t.Run("names", correctedNames)
	t.Run("timeout", func(t *testing.T) { correctedTimeout(t, corrected) })
}

func correctedScores(t *testing.T, corrected string) {
	featuregatetesting.SetFeatureGatesDuringTest(t, utilfeature.DefaultFeatureGate, featuregatetesting.FeatureOverrides{
		features.GenericWorkload: true, features.TopologyAwareWorkloadScheduling: true,
	})
	wrapping := pod("evil", "1").Node("a").Req(map[v1.ResourceName]string{"memory": "18446742974197923840"}) // 2^64 - 1Ti
	objects := []runtime.Object{node("a", "4").Obj(), node("b", "4").Capacity(map[v1.ResourceName]string{"cpu": "4", "memory": "256Gi", "pods": "1"}).Obj(), wrapping.Obj()}
	wantDecision(t, of(t, stock, objects...), pod("small", "1"), "invalid score")
	s := of(t, strings.Replace(corrected, `"enabled"`, `"disabled": [{"name": "PodGroupPodsCount"}], "enabled"`, 1), objects...) // it needs a real group
	wantDecision(t, s, pod("small", "1"), fits)
	wantDecision(t, s, pod("large", "1").Req(map[v1.ResourceName]string{"memory": "256Gi"}), fits) // for the score of balance
	nodes, _ := s.snapshot.List()
	_, status := s.scheduler.Profiles[v1.DefaultSchedulerName].RunPlacementScorePlugins(t.Context(), framework.NewCycleState(), &framework.PodGroupInfo{},
		[]*fwk.PodGroupAssignments{{Placement: &fwk.Placement{Nodes: nodes}}}, []fwk.PlacementCycleState{framework.NewCycleState()})
	if !status.IsSuccess() {
		t.Errorf("want a set of nodes scored, got %v", status)
	}
}

// correctedVolumes has two claims that crash kube-scheduler: "unsized" and "annotated".
func correctedVolumes(t *testing.T, corrected string) {
	objects := []runtime.Object{node("a", "4").Obj(), node("b", "4").Obj(), st.MakeCSIDriver().Name("example.com").StorageCapacity(new(true)).Obj()}
	for name, size := range map[string]string{"unsized": "1Gi", "annotated": "1Gi", "huge": "1e31"} {
		class := st.MakeStorageClass().Name(name).Provisioner("example.com").VolumeBindingMode(storagev1.VolumeBindingWaitForFirstConsumer).Obj()
		requests := v1.ResourceList{"storage": resource.MustParse(size)}
		claim := st.MakePersistentVolumeClaim().Namespace("default").Name(name).StorageClassName(&name).Resources(v1.VolumeResourceRequirements{Requests: requests}).Obj()
		capacity := &storagev1.CSIStorageCapacity{ObjectMeta: claim.ObjectMeta, StorageClassName: name, NodeTopology: &metav1.LabelSelector{}, MaximumVolumeSize: requests.Storage()}
		if name == "annotated" {
			claim.Annotations, claim.Spec.StorageClassName, capacity.Capacity = map[string]string{v1.BetaStorageClassAnnotation: name}, nil, requests.Storage()
		}
		objects = append(objects, class, claim, capacity)
	}
	s := of(t, corrected, objects...)
	for name, want := range map[string]string{"unsized": fits, "annotated": fits, "huge": "claim huge: want a size of at most"} {
		wantDecision(t, s, pod(name, "1").PVC(name), want)
	}
}

func claiming(claim string) *st.PodWrapper {
	return pod(claim, "1").PodResourceClaims(v1.PodResourceClaim{ResourceClaimName: &claim})
}

// withCopies has a pod that lists so many copies of a claim, and a cluster with these copies.
func withCopies(t *testing.T, configuration string, claim *resourceapi.ResourceClaim, n int, objects ...runtime.Object) (*Simulator, *st.PodWrapper) {
	p := pod(fmt.Sprint(claim.Name, " ", n), "1")
	for i := range n {
		c := claim.DeepCopy()
		c.Name = fmt.Sprint("copy-", i)
		objects = append(slices.Clip(objects), c)
		p.PodResourceClaims(v1.PodResourceClaim{ResourceClaimName: &c.Name})
	}
	return of(t, configuration, objects...), p
}

// correctedRepeats has claims without requests.
func correctedRepeats(t *testing.T, corrected string) {
	empty := st.MakeResourceClaim().Namespace("default").Name("empty").Obj()
	for n, want := range map[int]string{512: fits, 513: "at most 512 requests"} {
		s, p := withCopies(t, corrected, empty, n, node("a", "4").Obj())
		wantDecision(t, s, p, want)
	}
	twice := func(claim string) *st.PodWrapper {
		return claiming(claim).PodResourceClaims(claiming(claim).Spec.ResourceClaims...)
	}
	objects := []runtime.Object{node("a", "4").Obj(), empty, st.MakeResourceClaim().Namespace("default").Name("allocated").Allocation(&resourceapi.AllocationResult{}).Obj()}
	wantDecision(t, of(t, stock, objects...), twice("empty"), fits)
	s := of(t, corrected, objects...)
	wantDecision(t, s, twice("empty"), "claim empty: want it listed once")
	wantDecision(t, s, twice("allocated"), fits)
}

func correctedExtended(t *testing.T, corrected string) {
	s := of(t, corrected, node("a", "4").Obj(), st.MakeResourceSlice("a", "example.com").Device("d").Obj(), &resourceapi.DeviceClass{Name: "gpu"})
	for containers, want := range map[int]string{64: fits, 65: "at most 64 requests in all containers"} {
		p := pod("p", "1")
		for range containers {
			p.InitReq(map[v1.ResourceName]string{"deviceclass.resource.kubernetes.io/gpu": "1", "cpu": "1"})
		}
		wantDecision(t, s, p, want)
	}
}

// correctedDisks has a node that can attach one disk.
func correctedDisks(t *testing.T, corrected string) {
	with := func(name string, bytes int) *st.PodWrapper {
		return pod(name, "1").Volume(v1.Volume{AWSElasticBlockStore: &v1.AWSElasticBlockStoreVolumeSource{VolumeID: "aws://z/vol-" + strings.Repeat("a", bytes)}})
	}
	limits := st.MakeCSINode().Name("a").Driver(storagev1.CSINodeDriver{Name: "ebs.csi.aws.com", Allocatable: &storagev1.VolumeNodeResources{Count: new(int32(1))}})
	beside := func(configuration string, bytes int) *Simulator {
		return of(t, configuration, node("a", "4").Obj(), limits.Obj(), with("placed", bytes).Node("a").Obj())
	}
	const full = "exceed max volume count"
	wantDecision(t, beside(stock, 1024), with("without a policy", 1), full)
	wantDecision(t, beside(corrected, 1000), with("beside a valid disk", 1), full)
	s := beside(corrected, 1024)
	wantDecision(t, s, with("short", 1), fits)
	wantDecision(t, s, with("long", 1025), "want at most 1024 bytes")
}

// correctedPlacedClaims has a node that can attach two volumes. Its pods share one claim, and list many that are missing.
func correctedPlacedClaims(t *testing.T, corrected string) {
	const pods, volumes = 50, 100
	objects := []runtime.Object{node("a", "4").Obj(), st.MakeStorageClass().Name("class").Provisioner("d").VolumeBindingMode(storagev1.VolumeBindingWaitForFirstConsumer).Obj(),
		st.MakeCSINode().Name("a").Driver(storagev1.CSINodeDriver{Name: "d", Allocatable: &storagev1.VolumeNodeResources{Count: new(int32(2))}}).Obj()}
	for _, name := range []string{"shared", "x", "y"} {
		objects = append(objects, st.MakePersistentVolumeClaim().Namespace("default").Name(name).StorageClassName(new("class")).Obj())
	}
	for i := range pods {
		p := pod(fmt.Sprint(i), "0").Node("a")
		for j := range volumes / 2 {
			p.PVC("shared").PVC(fmt.Sprint("missing", j))
		}
		objects = append(objects, p.Obj())
	}
	allocations := func(configuration string) float64 {
		s := of(t, configuration, objects...)
		wantDecision(t, s, pod("shares", "1").PVC("shared").PVC("x"), fits)
		wantDecision(t, s, pod("two", "1").PVC("x").PVC("y"), "exceed max volume count")
		n := testing.AllocsPerRun(1, func() { wantDecision(t, s, pod("one", "1").PVC("x"), fits) })
		late := st.MakePersistentVolumeClaim().Namespace("default").Name("missing0").StorageClassName(new("class")).Obj()
		if err := s.objects.Core().V1().PersistentVolumeClaims().Informer().GetStore().Add(late); err != nil {
			t.Fatal(err)
		}
		wantDecision(t, s, pod("after another claim", "1").PVC("x"), "exceed max volume count")
		return n
	}
	if got, without := allocations(corrected), allocations(stock); got > without/4 {
		t.Errorf("want under a quarter of kube-scheduler's %v allocations, got %v", without, got)
	}
}

func correctedNodeTerms(t *testing.T) {
	s := of(t, withSpec(t, "./testdata/limit", "", "spec: {failurePolicy: Ignore}"), node("a", "4").Obj())
	for terms, want := range map[int]string{5000: fits, 5001: "at most 5000 required terms"} {
		p := pod("p", "1").NodeAffinityIn(metav1.ObjectNameField, []string{"a"}, st.NodeSelectorTypeMatchFields)
		required := p.Spec.Affinity.NodeAffinity.RequiredDuringSchedulingIgnoredDuringExecution
		required.NodeSelectorTerms = slices.Repeat(required.NodeSelectorTerms, terms)
		wantDecision(t, s, p, want)
	}
}

// correctedDevices has each request once by itself, and once as an alternative.
func correctedDevices(t *testing.T, corrected string) {
	type request = resourceapi.DeviceSubRequest
	selecting := func(expression string) request {
		return request{Selectors: []resourceapi.DeviceSelector{{CEL: &resourceapi.CELDeviceSelector{Expression: expression}}}}
	}
	needing := func(amount string) request {
		return request{Capacity: &resourceapi.CapacityRequirements{Requests: map[resourceapi.QualifiedName]resource.Quantity{"memory": resource.MustParse(amount)}}}
	}
	const none = "cannot allocate"
	cases := map[string]struct {
		request
		stock, want string // stock is empty if it would take hours
	}{
		"capacity":         {needing("1e29"), none, none},
		"huge capacity":    {needing("1e31"), none, "want a size of at most 1e30"},
		"quantity":         {selecting(`isQuantity("1Gi") && !isQuantity("x") && quantity("1Gi").isLessThan(quantity("1e99"))`), fits, fits},
		"invalid quantity": {selecting(`quantity("x").isInteger()`), "must match", "must match"},
		"large quantity":   {selecting(`!quantity("1e" + "100").isInteger()`), fits, fits},
		"slow selector":    {selecting(`quantity("1e999999999").isLessThan(quantity("1"))`), "", "selector that needs at most 1s"},
		"other device":     {selecting(`device.driver == "other.io"`), none, none},
	}
	objects := []runtime.Object{node("a", "4").Obj(), st.MakeResourceSlice("a", "example.com").Device("d").Obj(), &resourceapi.DeviceClass{Name: "gpu"}}
	claims := map[string]*resourceapi.ResourceClaim{}
	for name, c := range cases {
		c.Name, c.DeviceClassName, c.AllocationMode = "first", "gpu", resourceapi.DeviceAllocationModeAll
		exact, first := st.MakeResourceClaim().Namespace("default").Name(name).Request("gpu").Obj(), st.MakeResourceClaim().Namespace("default").Name(name+" first").Obj()
		e := exact.Spec.Devices.Requests[0].Exactly
		e.Selectors, e.Capacity = c.Selectors, c.Capacity
		first.Spec.Devices.Requests = []resourceapi.DeviceRequest{{Name: "r", FirstAvailable: []request{c.request}}}
		allocated := exact.DeepCopy()
		allocated.Name, allocated.Status.Allocation = name+" allocated", &resourceapi.AllocationResult{}
		objects, claims[exact.Name], claims[first.Name] = append(objects, exact, first, allocated), exact, first
	}
	plain, s := of(t, stock, objects...), of(t, corrected, objects...)
	for name, c := range cases {
		if c.stock != "" {
			wantDecision(t, plain, claiming(name), c.stock)
		}
		wantDecision(t, s, claiming(name), c.want)
		wantDecision(t, s, claiming(name+" first"), c.want)
		wantDecision(t, s, claiming(name+" allocated"), fits)
	}
	for name, most := range map[string]int{"capacity": 256, "capacity first": 256, "quantity": 170, "quantity first": 170} {
		for n, want := range map[int]string{most: none, most + 1: "at most 512 requests"} {
			s, p := withCopies(t, corrected, claims[name], n, objects...)
			wantDecision(t, s, p, want)
		}
	}
}

// correctedTimeout has an allocated claim, so that the plugin's own timeout doesn't apply. The one worker has the time of 16.
func correctedTimeout(t *testing.T, corrected string) {
	objects := []runtime.Object{st.MakeResourceClaim().Namespace("default").Name("c").Allocation(&resourceapi.AllocationResult{}).Obj()}
	for i := range 20 {
		objects = append(objects, node(fmt.Sprint(i), "4").Obj())
	}
	for timeout, want := range map[string]string{"1ns": "want at most 16ns for all nodes", "0s": fits} {
		const list = `"pluginConfig": [`
		configuration := strings.Replace(corrected, list, list+`{"name": "DynamicResources", "args": {"filterTimeout": "`+timeout+`"}}, `, 1)
		wantDecision(t, of(t, configuration, objects...), claiming("c"), want)
	}
}
