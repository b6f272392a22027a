// SPDX-License-Identifier: Apache-2.0

package run

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/framework"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/answers"
	"github.com/berth-scheduler/berth/host/guest"
	"github.com/berth-scheduler/berth/host/hosttest"
)

// twins are the same cluster with a memo and without.
func twins(t *testing.T, s settings) (with, without *cluster) {
	s.memo = 8
	with = newCluster(t, s)
	s.memo = 0
	without = newCluster(t, s)
	without.nodes = with.nodes
	return with, without
}

// fuel is what the instances of cycles have spent.
func (x *cluster) fuel() (sum uint64) {
	for _, v := range x.versions {
		sum += v.own.inst.SpentFuel()
	}
	return sum
}

// A memo changes no answer, whatever changes between cycles.
func TestMemoAnswers(t *testing.T) {
	with, without := twins(t, settings{nodes: 300, wasm: purePools, policies: 2})
	pods := []*v1.Pod{hosttest.ClusterPod("a", "a1"), hosttest.ClusterPod("a", "a2"), hosttest.ClusterPod("b", "b1")}
	big := hosttest.ClusterPod("a", "big")
	big.Spec.Containers[0].Resources.Requests["cpu"] = resource.MustParse("13")
	pods = append(pods, big)
	for round := range 24 {
		pod := pods[round%len(pods)]
		switch round % 5 {
		case 1: // a heartbeat: another generation, the same record
			info := with.nodes[round].(*framework.NodeInfo)
			info.SetNode(info.Node().DeepCopy())
		case 2:
			hosttest.AddPod(t, with.nodes[round], fmt.Sprint("more-", round), "9")
		case 3: // a label
			info := with.nodes[round].(*framework.NodeInfo)
			node := info.Node().DeepCopy()
			node.Labels["example.com/pool"] = "web"
			info.SetNode(node)
		case 4: // a node goes, another one comes in its slot
			list := append([]fwk.NodeInfo{}, with.nodes[1:]...)
			list = append(list, hosttest.ClusterNodes(t, 301+round, false)[300+round])
			with.nodes, without.nodes = list, list
		}
		look := len(with.nodes) - round*7
		want, got := without.mustSchedule(pod, look, 1), with.mustSchedule(pod, look, 1)
		if diff := cmp.Diff(want, got); diff != "" {
			t.Fatalf("round %d: -without memo +with\n%s", round, diff)
		}
	}
}

// A pod that looks like one before costs no guest call but for the nodes that
// changed.
func TestMemoSaves(t *testing.T) {
	x := newCluster(t, settings{nodes: 300, wasm: purePools, memo: 8})
	first := x.mustSchedule(hosttest.ClusterPod("a", "a1"), 300, 1)
	for name, c := range map[string]struct {
		pod    *v1.Pod
		change func()
		free   bool
	}{
		"another pod of the kind": {hosttest.ClusterPod("a", "a2"), func() {}, true},
		"a heartbeat": {hosttest.ClusterPod("a", "a3"), func() {
			info := x.nodes[7].(*framework.NodeInfo)
			info.SetNode(info.Node().DeepCopy())
		}, true},
		"another kind":   {hosttest.ClusterPod("b", "b1"), func() {}, false},
		"a changed node": {hosttest.ClusterPod("a", "a4"), func() { hosttest.AddPod(t, x.nodes[3], "new", "1") }, false},
	} {
		t.Run(name, func(t *testing.T) {
			c.change()
			before := x.fuel()
			got := x.mustSchedule(c.pod, 300, 1)
			if free := x.fuel() == before; free != c.free {
				t.Errorf("want no guest call: %t, got %t", c.free, free)
			}
			if len(got) != len(first) {
				t.Errorf("want %d answers, got %d", len(first), len(got))
			}
		})
	}
}

// What may not be kept is asked for anew: the answers of policies that aren't
// pure, of nodes that aren't the snapshot's, of a state that was changed.
func TestMemoBypass(t *testing.T) {
	pod := hosttest.ClusterPod("a", "a")
	impure := newCluster(t, settings{nodes: 100, wasm: impurePools, memo: 8})
	for range 2 {
		before := impure.fuel()
		if impure.mustSchedule(pod, 100, 1); impure.fuel() == before {
			t.Error("impure: want the guest asked")
		}
	}
	x := newCluster(t, settings{nodes: 100, wasm: purePools, memo: 8})
	x.mustSchedule(pod, 100, 1)
	ask := func(name string, use func(state fwk.CycleState)) {
		t.Helper()
		state := framework.NewCycleState()
		x.plugin.PreFilter(t.Context(), state, pod, x.nodes)
		before := x.fuel()
		if use(state); x.fuel() == before {
			t.Errorf("%s: want the guest asked", name)
		}
	}
	ask("a copy of a node", func(state fwk.CycleState) { x.plugin.Filter(t.Context(), state, pod, x.nodes[0].Snapshot()) })
	ask("a changed state", func(state fwk.CycleState) {
		info, err := framework.NewPodInfo(hosttest.Pod("victim"))
		if err != nil {
			t.Fatal(err)
		}
		clone := state.Clone()
		x.plugin.RemovePod(t.Context(), clone, pod, info, x.nodes[0])
		x.plugin.Filter(t.Context(), clone, pod, x.nodes[0])
	})
	group := groupState(framework.NewCycleState())
	x.plugin.PreFilter(t.Context(), group, pod, x.nodes)
	if before := x.fuel(); x.plugin.Filter(t.Context(), group, pod, x.nodes[0]) == nil && x.fuel() == before {
		t.Error("a pod group's simulation: want the guest asked")
	}
}

// Faults aren't kept, and charged as without a memo.
func TestMemoFaults(t *testing.T) {
	with, without := twins(t, settings{nodes: 150, wasm: purePools, fields: "config: {remembers: trap}\nfailurePolicy: Fail\n"})
	for range 3 {
		for _, x := range []*cluster{with, without} {
			x.start = 0
		}
		want, wantErr := without.schedule(hosttest.ClusterPod("a", "a"), 150, 1)
		got, gotErr := with.schedule(hosttest.ClusterPod("a", "a"), 150, 1)
		if diff := cmp.Diff(want, got); diff != "" || fmt.Sprint(wantErr) != fmt.Sprint(gotErr) {
			t.Fatalf("-without memo +with\n%s\n%v\n%v", diff, wantErr, gotErr)
		}
	}
}

// The memo keeps within its bytes: the kinds of pods that came last.
func TestMemoBounded(t *testing.T) {
	x := newCluster(t, settings{nodes: 1000, wasm: purePools, memo: 1})
	m := &x.versions[0].memo.kept
	m.limit /= 4
	for i := range 60 {
		x.mustSchedule(hosttest.ClusterPod(fmt.Sprint("kind-", i), "p"), 1000, 1)
		sum := 0
		for _, r := range m.rows {
			sum += rowBytes + len(r.key) + r.Bytes() + r.said
		}
		if m.bytes > m.limit || m.bytes != sum || len(m.rows) != m.used.Len() {
			t.Fatalf("%d kinds: want at most %d bytes, and as many as are counted, %d, got %d", i+1, m.limit, sum, m.bytes)
		}
	}
	if n := len(m.rows); n < 10 || n > 50 {
		t.Errorf("want as many kinds as there is room for, got %d", n)
	}
	before := x.fuel()
	if x.mustSchedule(hosttest.ClusterPod("kind-59", "p"), 1000, 1); x.fuel() != before {
		t.Error("want the last kind known")
	}
	if x.mustSchedule(hosttest.ClusterPod("kind-0", "p"), 1000, 1); x.fuel() == before {
		t.Error("want the first kind forgotten")
	}
	// A few pages fit: the rest is kept for the cycle only, and nothing is asked twice.
	m.memo.lock()
	m.clear()
	m.limit = 4600
	m.memo.mu.Unlock()
	x.mustSchedule(hosttest.ClusterPod("large", "p"), 1000, 1)
	if m.bytes > m.limit || m.bytes < answers.PageBytes {
		t.Errorf("want some pages kept, got %d bytes", m.bytes)
	}
	if asked := x.filterTwice("large"); asked > 1000 {
		t.Errorf("want each node asked for once, got %d", asked)
	}
}

// A tenant whose pods are all different doesn't have the answers for others forgotten.
func TestMemoShares(t *testing.T) {
	x := newCluster(t, settings{nodes: 1000, wasm: purePools, memo: 1})
	x.mustSchedule(hosttest.ClusterPod("steady", "p"), 1000, 1)
	for i := range 60 {
		pod := hosttest.ClusterPod(fmt.Sprint("kind-", i), "p")
		pod.Namespace = "tenant"
		x.mustSchedule(pod, 1000, 1)
	}
	before := x.fuel()
	if x.mustSchedule(hosttest.ClusterPod("steady", "p"), 1000, 1); x.fuel() != before {
		t.Error("want the answers for another namespace known")
	}
}

// Nor does a tenant for whose pods the policy has ever new reasons.
func TestMemoReasonsOfOthers(t *testing.T) {
	x := newCluster(t, settings{nodes: 100, wasm: purePools, memo: 1})
	x.mustSchedule(hosttest.ClusterPod("steady", "p"), 100, 1)
	pod := hosttest.ClusterPod("quoted", "p")
	pod.Namespace = "tenant"
	for i := range 5000 {
		cs := x.host.cycles.Begin(framework.NewCycleState(), "berth", pod, x.nodes)
		cs.Policies[0].known.verdicts.Number(guest.Verdict{Code: abi.Unschedulable, Reasons: []string{fmt.Sprintf("%500d", i)}}, "p")
		if m := &x.versions[0].memo.kept; m.bytes > m.limit {
			t.Fatalf("want at most %d bytes, got %d", m.limit, m.bytes)
		}
	}
	before := x.fuel()
	if x.mustSchedule(hosttest.ClusterPod("steady", "p"), 100, 1); x.fuel() != before {
		t.Error("want the answers for another namespace known")
	}
}

// filterTwice asks for each node twice in one cycle, and returns how often the
// guest had to be asked.
func (x *cluster) filterTwice(kind string) uint32 {
	state := framework.NewCycleState()
	pod := hosttest.ClusterPod(kind, "p")
	x.plugin.PreFilter(x.tb.Context(), state, pod, x.nodes)
	for range 2 {
		for _, ni := range x.nodes {
			x.plugin.Filter(x.tb.Context(), state, pod, ni)
		}
	}
	return StateOf(state).Policies[0].askedAt(abi.Filter).Load()
}

// A policy that keeps its promise is asked more and more rarely.
func TestAuditPauses(t *testing.T) {
	var a audit
	now, audits := hosttest.Now, []time.Duration{}
	for range 20 * 60 {
		if a.add(sample{}, nil, now) != nil {
			audits = append(audits, now.Sub(hosttest.Now))
			a.done()
		}
		now = now.Add(time.Second)
	}
	want := []time.Duration{0, 30 * time.Second, 90 * time.Second, 210 * time.Second, 450 * time.Second, 930 * time.Second}
	if !slices.Equal(audits, want) {
		t.Errorf("want audits at %v, got %v", want, audits)
	}
}

// An author's wrong word is found out: the memo is off, and the status says so.
func TestAudit(t *testing.T) {
	for name, want := range map[string]string{
		"nothing": "",
		"garbage": "", // more than there is room for, if nobody collects it
		"filter":  "filter said",
		"score":   "score said",
	} {
		t.Run(name, func(t *testing.T) {
			const nodes = 10
			x := newCluster(t, settings{nodes: nodes, wasm: purePools, memo: 8, fields: "config: {remembers: " + name + "}\n"})
			x.host.world.Sampling = 64 // each look-up
			now := hosttest.Now
			x.host.world.Clock = func() time.Time { return now }
			v := x.versions[0]
			for i := 0; i < 12 && v.memo.whyOff() == ""; i++ {
				x.start = 0
				_, _ = x.schedule(hosttest.ClusterPod("a", "p"), nodes, 1) // a liar may well fail
				x.host.world.Closing.Wait()
				now = now.Add(auditAtMost)
			}
			why := v.memo.whyOff()
			if (why == "") != (want == "") || !strings.Contains(why, want) {
				t.Fatalf("want the memo off for %q, got %q", want, why)
			}
			if want == "" {
				return
			}
			x.start = 0
			before := x.fuel()
			_, _ = x.schedule(hosttest.ClusterPod("a", "p"), nodes, 1)
			if x.fuel() == before || v.memo.kept.bytes != 0 {
				t.Error("want nothing kept and the guest asked")
			}
			if _, said := v.Remarks(false); !strings.Contains(strings.Join(said, ""), "declared pure, but gives different answers") {
				t.Errorf("want the status to say so, got %q", said)
			}
		})
	}
}

// A tenant's pod may need more work for one node than a call about this node alone may do. It gets its
// answer in a chunk, and that doesn't make the policy impure for everybody.
func TestAuditOutOfFuel(t *testing.T) {
	const nodes, place = 127, 100
	x := newCluster(t, settings{nodes: nodes, wasm: purePools, fit: true, memo: 8, fields: "limits: {fuel: {base: 500000}}"})
	node, pod := x.nodes[place].Node().DeepCopy(), hosttest.ClusterPod("a", "a")
	node.Spec.Taints = slices.Repeat([]v1.Taint{{Key: "k", Effect: v1.TaintEffectNoSchedule}}, 50)
	pod.Spec.Tolerations = append(slices.Repeat(pod.Spec.Tolerations, 100), v1.Toleration{Key: "k", Operator: v1.TolerationOpExists})
	x.nodes[place].SetNode(node)
	x.host.world.Sampling = 0
	if said := x.mustSchedule(pod, nodes, 1)[node.Name]; strings.Contains(said, ":") {
		t.Fatalf("want the node accepted, got %s", said)
	}
	x.start, x.host.world.Sampling = place, 64 // each look-up
	x.mustSchedule(pod, 1, 1)
	x.host.world.Closing.Wait()
	if why := x.versions[0].memo.whyOff(); why != "" {
		t.Errorf("want the answers kept, got %q", why)
	}
}

// The audit has room for the state of each pod that a cycle has room for. Else a tenant's large pods
// would make the policy impure for everybody.
func TestAuditOfLargeStates(t *testing.T) {
	x := newCluster(t, settings{nodes: maxSamples, wasm: tolerantGuest, memo: 8, fields: "config: {clones: true}"})
	now, v, pod := hosttest.Now, x.versions[0], tolerantPod(40_000)
	x.host.world.Clock, x.host.world.Sampling = func() time.Time { return now }, 64 // each look-up
	for _, pause := range []time.Duration{0, 0, 0, auditAtMost} {
		now = now.Add(pause)
		x.mustSchedule(pod, maxSamples, 1)
		x.host.world.Closing.Wait()
	}
	if why := v.memo.whyOff(); why != "" || v.audit.pause <= auditAfter {
		t.Errorf("want a second audit, and the answers kept, got %q", why)
	}
}

// A sample that uses up the fuel doesn't keep the others from being checked.
func TestAuditGoesOn(t *testing.T) {
	x := newCluster(t, settings{nodes: 2, wasm: purePools, fit: true, memo: 8, fields: "limits: {fuel: {base: 500000}}"})
	v, light, heavy := x.versions[0], hosttest.ClusterPod("a", "a"), hosttest.ClusterPod("a", "b")
	node := x.nodes[0].Node().DeepCopy()
	node.Spec.Taints = slices.Repeat([]v1.Taint{{Key: "k", Effect: v1.TaintEffectNoSchedule}}, 50)
	heavy.Spec.Tolerations = append(slices.Repeat(heavy.Spec.Tolerations, 100), v1.Toleration{Key: "k", Operator: v1.TolerationOpExists})
	x.nodes[0].SetNode(node)
	of := func(pod *v1.Pod, ni fwk.NodeInfo, said abi.Code) sample {
		podRecord, podErr := v.views.records.encoder.Pod(nil, pod)
		nodeRecord, err := v.views.records.encoder.Node(nil, ni)
		if err := errors.Join(podErr, err); err != nil {
			t.Fatal(err)
		}
		return sample{pod: podRecord, node: nodeRecord, verdict: &guest.Verdict{Code: said}}
	}
	batch := append(slices.Repeat([]sample{of(heavy, x.nodes[0], abi.Success)}, 100), of(light, x.nodes[1], abi.Unschedulable))
	if v.auditSamples(slices.Clone(batch), v.views.table(), time.Now().Add(-time.Second)); v.memo.whyOff() != "" {
		t.Error("want nothing checked after the audit's time")
	}
	v.Suspended.Store(true)
	if v.auditSamples(slices.Clone(batch), v.views.table(), time.Now().Add(time.Hour)); v.memo.whyOff() != "" {
		t.Error("want nothing checked while the policy is off")
	}
	v.Suspended.Store(false)
	if v.auditSamples(batch, v.views.table(), time.Now().Add(time.Hour)); !strings.Contains(v.memo.whyOff(), "filter said") {
		t.Errorf("want the wrong answer found, got %q", v.memo.whyOff())
	}
}

// The scheduler keeps the reasons of all pods of a group, for each set of nodes. They have one table.
func TestGroupSharesVerdicts(t *testing.T) {
	x := newCluster(t, settings{nodes: 1, wasm: purePools, memo: 1})
	group, other := framework.NewCycleState(), framework.NewCycleState()
	crowd := func(state fwk.CycleState) *answers.Verdicts {
		table := x.host.cycles.Begin(state, "berth", hosttest.ClusterPod("a", "p"), x.nodes).Policies[0].known.verdicts
		for i := 0; !table.Crowded(); i++ {
			table.Number(guest.Verdict{Code: abi.Unschedulable, Reasons: []string{fmt.Sprintf("%500d", i)}}, "p")
		}
		return table
	}
	first := crowd(groupState(group))
	if same, next := crowd(groupState(group)), crowd(groupState(other)); same != first || next == first {
		t.Errorf("want one table per group, got the same within it %t, and for the next one %t", same == first, next == first)
	}
}
