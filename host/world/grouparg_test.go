// SPDX-License-Identifier: Apache-2.0

package world

import (
	"fmt"
	"strings"
	"testing"

	v1 "k8s.io/api/core/v1"
	schedulingv1beta1 "k8s.io/api/scheduling/v1beta1"
	utilfeature "k8s.io/apiserver/pkg/util/feature"
	featuretesting "k8s.io/component-base/featuregate/testing"
	"k8s.io/kubernetes/pkg/features"
	internalcache "k8s.io/kubernetes/pkg/scheduler/backend/cache"
	"k8s.io/kubernetes/pkg/scheduler/framework"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/fuel"
	"github.com/berth-scheduler/berth/host/guest"
	"github.com/berth-scheduler/berth/host/hosttest"
	"github.com/berth-scheduler/berth/host/policy"
	"github.com/berth-scheduler/berth/host/view"
)

// The pods of a group come a few at a time, which always fit a record, whatever
// limits.read says; one with too many labels comes without them.
func TestGroupPods(t *testing.T) {
	w, _ := testWorld(nil)
	c := &Scene{Info: &framework.PodGroupInfo{Namespace: "ns", Name: "group"}}
	for i := range 2 * GroupList {
		c.Pods = append(c.Pods, hosttest.LongPod(i, view.MaxPodLabels+i/GroupList))
	}
	r := Reading{World: w, Client: testClient(t, "a", "limits: {read: 1}"), Point: abi.GeneratePlacements, Scene: c}
	read := func(place string) abi.Value {
		t.Helper()
		record, code, _ := r.Read(abi.ReadGroupPods, place)
		if record == nil {
			t.Fatalf("from %q: want pods, got answer %d", place, code)
		}
		list, err := abi.OpenValue(record)
		if err != nil {
			t.Fatal(err)
		}
		return list
	}
	for from, labels := range map[int]int{0: view.MaxPodLabels, GroupList: 0} {
		list := read(fmt.Sprint(from))
		if list.Len() != GroupList {
			t.Fatalf("from %d: want %d pods, got %d", from, GroupList, list.Len())
		}
		for i := range list.Len() {
			uid, _ := list.At(i).Get("uid")
			got, _ := list.At(i).Get("labels")
			cut, _ := list.At(i).Get("incomplete")
			if uid.Text() != string(c.Pods[from+i].UID) || got.Len() != labels || cut.Bool() != (labels == 0) {
				t.Errorf("pod %d: want it with %d labels, got %s with %d, incomplete %t", from+i, labels, uid.Text(), got.Len(), cut.Bool())
			}
		}
	}
	for _, place := range []string{fmt.Sprint(2 * GroupList), "9999999"} {
		if n := read(place).Len(); n != 0 {
			t.Errorf("from %s: want no pod, got %d", place, n)
		}
	}
	for _, place := range []string{"", "-1", "x", "99999999999999999999"} {
		if record, code, _ := r.Read(abi.ReadGroupPods, place); record != nil || code != abi.ReadAbsent {
			t.Errorf("from %q: want nothing, got %d", place, code)
		}
	}
	if _, code, _ := r.Read(abi.ReadAssignments, "0"); code != abi.ReadRefused {
		t.Errorf("assignments: want them at score_placement only, got %d", code)
	}
	r.Scene = &Scene{}
	if _, code, _ := r.Read(abi.ReadGroupPods, "0"); code != abi.ReadRefused {
		t.Errorf("in a pod's own cycle: want it refused, got %d", code)
	}
}

// A group that no record has room for is its own matter.
func TestGroupTooLarge(t *testing.T) {
	pg := &schedulingv1beta1.PodGroup{}
	pg.Labels = hosttest.LongPod(0, view.MaxPodLabels+1).Labels
	c := &Scene{Info: &framework.PodGroupInfo{Namespace: "ns", Name: "group", PodGroup: pg}}
	if _, err := c.GroupArg(nil); err != nil {
		t.Errorf("many labels: want them left out, got %v", err)
	}
	pg.Spec.PriorityClassName = strings.Repeat("x", abi.MaxValueBytes)
	if _, err := c.GroupArg(nil); err == nil || !guest.IsUnfit(err) || !strings.Contains(err.Error(), `pod group "ns/group": value record: want at most 1048576 bytes`) {
		t.Errorf("want an error that names the group and is no fault of a policy, got %v", err)
	}
}

// Reading a group costs by its size. A call about one of its pods can afford that.
func TestGroupPaid(t *testing.T) {
	featuretesting.SetFeatureGateDuringTest(t, utilfeature.DefaultFeatureGate, features.GenericWorkload, true)
	group := &schedulingv1beta1.PodGroup{Namespace: "default", Name: "g"}
	pods := make([]*v1.Pod, 4000)
	for i := range pods {
		pods[i] = hosttest.Pod(fmt.Sprintf("%036d", i))
		pods[i].Spec.SchedulingGroup = &v1.PodSchedulingGroup{PodGroupName: &group.Name}
	}
	w, _ := testWorld(&hosttest.Handle{Snapshot: internalcache.NewTestSnapshotWithPodGroups(pods, nil, []*schedulingv1beta1.PodGroup{group})})
	r := Reading{World: w, Client: testClient(t, "a", ""), Scene: &Scene{}}
	for more, want := range map[uint64]int64{0: abi.ReadTooLarge, w.GroupFuel(pods[0]): 0} {
		r.purse = fuel.NewPurse(int64(policy.DefaultFuelBase+more) / 2)
		if _, code := r.answer(abi.ReadGroup, "default\x00g"); code != want {
			t.Errorf("with %d more units: want answer %d, got %d", more, want, code)
		}
	}
}

// Policies count a group for each of its pods, so the work must not grow with their number.
func TestGroupSize(t *testing.T) {
	featuretesting.SetFeatureGateDuringTest(t, utilfeature.DefaultFeatureGate, features.GenericWorkload, true)
	group := &schedulingv1beta1.PodGroup{Namespace: "default", Name: "g"}
	group.Spec.PriorityClassName = "batch"
	cost := func(n int) (work int64, allocs float64) {
		pods := make([]*v1.Pod, n)
		for i := range pods {
			pods[i] = hosttest.Pod(fmt.Sprint("p", i))
			pods[i].Spec.SchedulingGroup = &v1.PodSchedulingGroup{PodGroupName: &group.Name}
		}
		pods[0].Spec.NodeName = "n1"
		w, _ := testWorld(&hosttest.Handle{Snapshot: internalcache.NewTestSnapshotWithPodGroups(pods, nil, []*schedulingv1beta1.PodGroup{group})})
		r := Reading{World: w, Client: testClient(t, "a", ""), Scene: &Scene{}}
		var record []byte
		allocs = testing.AllocsPerRun(10, func() { record, _, work = r.Read(abi.ReadGroupSize, "default\x00g") })
		got, err := abi.OpenValue(record)
		if err != nil {
			t.Fatal(err)
		}
		all, _ := got.Get("pods")
		placed, _ := got.Get("placed")
		spec, _ := got.Get("spec")
		if class, _ := spec.Get("priorityClassName"); all.Int() != int64(n) || placed.Int() != 1 || class.Text() != "batch" {
			t.Errorf("want %d pods, 1 placed and the spec, got %d, %d and class %q", n, all.Int(), placed.Int(), class.Text())
		}
		return work, allocs
	}
	work, allocs := cost(2)
	if w, a := cost(1000); w != work || a > 2*allocs {
		t.Errorf("1,000 pods: want %d units and about %.0f allocations, as for 2, got %d and %.0f", work, allocs, w, a)
	}
}
