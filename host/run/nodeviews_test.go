// SPDX-License-Identifier: Apache-2.0

package run

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	v1 "k8s.io/api/core/v1"
	"k8s.io/klog/v2"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/framework"

	"github.com/berth-scheduler/berth/host/answers"
	"github.com/berth-scheduler/berth/host/hosttest"
	"github.com/berth-scheduler/berth/host/view"
	"github.com/berth-scheduler/berth/host/world"
)

// A pod that can't be shown to a policy doesn't change what the policy sees of another pod, which
// is on its way to a node: 45,000 tolerations are 450 KB in etcd, and fewer entries than view.MaxEntries.
func TestPodRecordAfterLargePod(t *testing.T) {
	x := newCluster(t, settings{nodes: 3, wasm: purePools, memo: 8})
	v := x.versions[0]
	record := func(id uint64, pod *v1.Pod) ([]byte, error) {
		r := v.views.lock()
		defer v.views.mu.Unlock()
		b, err := r.podOf(&world.Scene{World: &x.host.world, ID: id, Pod: pod})
		return bytes.Clone(b), err
	}
	victim := hosttest.ClusterPod("a", "victim")
	want, err := record(1000, victim)
	if err != nil {
		t.Fatal(err)
	}
	evil := hosttest.ClusterPod("evil", "evil")
	evil.Namespace = "evil"
	for range 45_000 {
		evil.Spec.Tolerations = append(evil.Spec.Tolerations, v1.Toleration{Operator: v1.TolerationOpExists})
	}
	if err := view.Fits(evil); err != nil {
		t.Fatal(err)
	}
	if _, err := record(1001, evil); err == nil {
		t.Fatal("want the large pod refused")
	}
	got, err := record(1000, victim)
	if err != nil || !bytes.Equal(got, want) {
		t.Errorf("victim's record: want as before, got another one (err %v)\n%x\n%x", err, want, got)
	}
}

// The attempt that notices a deleted node waits for no policy that doesn't match its pod.
func TestGoneNodes(t *testing.T) {
	x := newCluster(t, settings{nodes: 3, wasm: purePools, fields: "match: {podSelector: {matchExpressions: [{key: other, operator: DoesNotExist}]}}"})
	v, other := x.versions[0], hosttest.ClusterPod("a", "other")
	other.Labels["other"] = "yes"
	x.mustSchedule(hosttest.ClusterPod("a", "a"), 3, 1)
	x.host.cycles.EndAttempt()
	slot, _ := x.host.world.Index.SlotOf(x.nodes[0])
	x.nodes = x.nodes[1:]
	busy := v.lock()
	x.host.cycles.Begin(framework.NewCycleState(), "berth", other, x.nodes)
	had := busy.inst.Ref(slot)
	busy.unlock()
	x.mustSchedule(hosttest.ClusterPod("a", "b"), 2, 1)
	if has := v.own.inst.Ref(slot); has == had {
		t.Errorf("want the node's view dropped by the policy's next cycle, got %+v before and %+v after it", had, has)
	}
}

// Pods that tour the nodes leave no memory behind, whether or not an attempt looks at their nodes again.
func TestViewsShrink(t *testing.T) {
	const nodes = 8
	for _, lookAgain := range []bool{true, false} {
		x := newCluster(t, settings{nodes: nodes, wasm: brittle})
		now, pod, views := hosttest.Now, hosttest.ClusterPod("a", "a"), &x.versions[0].views
		x.host.world.Clock = func() time.Time { return now }
		size := func(ni fwk.NodeInfo) int {
			slot, _ := x.host.world.Index.SlotOf(ni)
			return cap(views.records.nodes[slot].packed)
		}
		for i := range 30 * nodes {
			hosttest.AddPod(t, x.nodes[i%nodes], fmt.Sprintf("%0253d", i), "1m")
		}
		x.mustSchedule(pod, nodes, 1)
		left, kept := x.nodes[nodes-1], x.nodes[nodes-2]
		for _, p := range slices.Clone(left.GetPods()) {
			if err := left.RemovePod(klog.Background(), p.GetPod()); err != nil {
				t.Fatal(err)
			}
		}
		if lookAgain {
			x.mustSchedule(pod, nodes, 1)
		} else {
			for range 2 {
				now = now.Add(RestAfter)
				x.host.cycles.Begin(framework.NewCycleState(), "berth", pod, x.nodes)
			}
		}
		if size(left) > largeView || size(kept) <= largeView {
			t.Errorf("looked at again: %t: want a small view of the node that pods have left, and a large one of the other, got %d and %d bytes", lookAgain, size(left), size(kept))
		}
		x.mustSchedule(pod, nodes, 1)
	}
}

// A node that changes between any two attempts keeps its view, of which the next one is made.
func TestBusyViewStays(t *testing.T) {
	x := newCluster(t, settings{nodes: 2, wasm: brittle})
	now, pod, busy := hosttest.Now, hosttest.ClusterPod("a", "a"), x.nodes[1]
	x.host.world.Clock = func() time.Time { return now }
	for round := range 3 {
		x.mustSchedule(pod, 2, 1)
		for i := range 30 {
			hosttest.AddPod(t, busy, fmt.Sprintf("%d%0252d", round, i), "1m")
		}
		now = now.Add(RestAfter)
		x.host.cycles.Begin(framework.NewCycleState(), "berth", pod, x.nodes)
		if slot, _ := x.host.world.Index.SlotOf(busy); x.versions[0].views.records.nodes[slot].packed == nil {
			t.Fatalf("round %d: want the view kept, got none", round)
		}
	}
}

// A Filter that reads nothing that pods change isn't asked again when they do, but when the node does.
func TestStaticVerdicts(t *testing.T) {
	const nodes = 40
	s := settings{nodes: nodes, wasm: purePools, memo: 8, fit: true, fields: "config: {overbooks: true}"}
	x, pod := newCluster(t, s), hosttest.ClusterPod("a", "a")
	x.mustSchedule(pod, nodes, 1)
	s.memo = 0
	fresh := newCluster(t, s)
	fresh.nodes = x.nodes
	check := func(what string, calls int) {
		t.Helper()
		inst := x.versions[0].own.inst
		before := inst.Calls()
		if diff := cmp.Diff(fresh.mustSchedule(pod, nodes, 1), x.mustSchedule(pod, nodes, 1)); diff != "" {
			t.Errorf("%s: -without kept answers +with them\n%s", what, diff)
		}
		if got := inst.Calls() - before; got != calls {
			t.Errorf("%s: want %d calls, got %d", what, calls, got)
		}
	}
	for round, pool := range []string{"web", "batch"} {
		node := x.nodes[0].Node().DeepCopy()
		node.Labels["example.com/pool"] = pool
		x.nodes[0].SetNode(node)
		check("a node came to the pool "+pool, 1+round) // Filter, and Score if it passes
		for i, ni := range x.nodes[:10] {
			hosttest.AddPod(t, ni, fmt.Sprint("new-", round, "-", i), "3")
		}
		check("pods came", 1) // Score
	}
}

// A node that can't be shown is rejected, whatever was known of it.
func TestStaticVerdictOfCrowdedNode(t *testing.T) {
	x := views{records: records{meters: newMeters("p"), memory: 64 << 20, versions: new(answers.Versions)}}
	x.begin([]string{"node.pods"})
	ni, table := hosttest.Nodes("n")[0], answers.New(x.records.versions, 1)
	x.refresh(0, ni)
	table.PutVerdict(0, x.records.versions.Newest(), 0, true)
	for i, name := range []string{"ordinary", strings.Repeat("x", view.MaxRecordBytes)} {
		hosttest.AddPod(t, ni, name, "1")
		x.refresh(0, ni)
		if _, known := table.Verdict(0, ni.GetGeneration()); known != (i == 0) {
			t.Errorf("a pod with a name of %d bytes: got known %t", len(name), known)
		}
	}
}
