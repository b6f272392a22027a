// SPDX-License-Identifier: Apache-2.0

package view_test

import (
	"fmt"
	"slices"
	"testing"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/klog/v2"
	fwk "k8s.io/kube-scheduler/framework"
	st "k8s.io/kubernetes/pkg/scheduler/testing"

	"github.com/berth-scheduler/berth/abi/dump"
	"github.com/berth-scheduler/berth/host/intern"
	"github.com/berth-scheduler/berth/host/view"
)

// Made-up resources don't hide what another namespace requests on the node, and empty requests hide nothing.
func TestStraysOfOthers(t *testing.T) {
	const seat = "example.com/seat"
	madeUp := func(namespace, uid string, names int, amount, seats string) *v1.Pod {
		requests := map[v1.ResourceName]string{seat: seats}
		for i := range names {
			requests[v1.ResourceName(fmt.Sprint("a.io/", uid, "-", i))] = amount
		}
		return st.MakePod().Namespace(namespace).Name(uid).UID(uid).Req(requests).Obj()
	}
	for name, c := range map[string]struct {
		pods, names int
		amount      string
		gone, full  bool
	}{
		"empty requests": {pods: 1, names: 2000, amount: "0"},
		"a deleted pod":  {pods: 1, names: 2000, amount: "1", gone: true},
		"one pod":        {pods: 1, names: 2000, amount: "1"},
		"many pods":      {pods: 200, names: 15, amount: "1"},
		"used-up names":  {full: true},
	} {
		ni, table := nodeInfo(&v1.Node{}), intern.New(1<<20, 1000)
		for i := range c.pods {
			pod := madeUp("evil", fmt.Sprint("e", i), c.names, c.amount, "0")
			if ni.AddPod(pod); c.gone && ni.RemovePod(klog.Background(), pod) != nil {
				t.Fatal("want the pod removed")
			}
		}
		for i := 0; c.full && i < table.MaxLen(); i++ {
			table.IDOf("node.resources", fmt.Sprint(i))
		}
		ni.AddPod(madeUp("honest", "h", c.names, "0", "3"))
		for _, ni := range []fwk.NodeInfo{ni, view.Sketch(ni.Node(), nil, ni.Pods)} {
			rec, err := view.NewEncoder(table, []string{"node.resources"}).Node(nil, ni)
			if err != nil || view.Misleads(rec) {
				t.Fatalf("%s: want the node shown, got %v", name, err)
			}
			r, err := dump.View(rec, table.Since(0))
			if err != nil {
				t.Fatal(err)
			}
			rows := plain(r)["node.resources"]
			if len(rows) > 2*view.MaxPodResources || !slices.ContainsFunc(rows, func(f fields) bool { return f["name"] == seat && f["requested"] == int64(3) }) {
				t.Errorf("%s: want a few rows, and 3 seats taken, got %v", name, rows)
			}
		}
	}
}

// A node's unused resources make no room for more made-up ones.
func TestStraysBounded(t *testing.T) {
	offered, requests := map[v1.ResourceName]string{}, map[v1.ResourceName]string{}
	for name := range numbered(view.MaxPodResources + 1) {
		offered[v1.ResourceName("node.io/"+name)], requests[v1.ResourceName("pod.io/"+name)] = "1", "1"
	}
	node, e := st.MakeNode().Capacity(offered).Obj(), view.NewEncoder(newTable(), []string{"node.resources"})
	empty, _ := e.Node(nil, nodeInfo(node))
	if got, err := e.Node(nil, nodeInfo(node, st.MakePod().Req(requests).Obj())); len(got) != len(empty) || err != nil {
		t.Errorf("want no further rows, got %d bytes more, %v", len(got)-len(empty), err)
	}
}

// Limits can also come from a pod's status, without requests.
func TestLimitsInStatus(t *testing.T) {
	limits := v1.ResourceList{}
	for i := range 10_000 {
		limits[v1.ResourceName(fmt.Sprint("a.io/", i))] = resource.MustParse("1")
	}
	pod := st.MakePod().Namespace("evil").Container("c").Obj()
	pod.Status.ContainerStatuses = []v1.ContainerStatus{{Name: pod.Spec.Containers[0].Name, Resources: &v1.ResourceRequirements{Limits: limits}}}
	rec, err := view.NewEncoder(newTable(), []string{"node.pods"}).Node(nil, nodeInfo(&v1.Node{}, slices.Repeat([]*v1.Pod{pod}, 10)...))
	if err != nil || view.Misleads(rec) {
		t.Errorf("want the node shown with all its pods, got it incomplete or %v", err)
	}
}

// A second container chooses the last 64 bits of the tamed sum. Policies never see them.
func TestWildRequestByRole(t *testing.T) {
	pod := st.MakePod().Req(map[v1.ResourceName]string{"cpu": "1329227995784915882327555517655814048m"}).Req(map[v1.ResourceName]string{"cpu": "1189614616333745389567m"}).Obj()
	table := newTable()
	e := view.NewEncoder(table, []string{"pod.resources"})
	pending, _ := e.Pod(nil, pod)
	ni := nodeInfo(&v1.Node{}, pod)
	other, _ := e.OtherPod(nil, firstOf(ni))
	for want, rec := range map[int64][]byte{1 << 53: pending, ni.Requested.MilliCPU: other} {
		r, err := dump.View(rec, table.Since(0))
		if err != nil {
			t.Fatal(err)
		}
		if cpu := plain(r)["pod.resources"][0]; cpu["request"] != want {
			t.Errorf("want %d, got %v", want, cpu)
		}
	}
}
