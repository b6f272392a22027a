// SPDX-License-Identifier: Apache-2.0

package run

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/component-base/metrics/testutil"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/framework"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/answers"
	"github.com/berth-scheduler/berth/host/engine"
	"github.com/berth-scheduler/berth/host/guest"
	"github.com/berth-scheduler/berth/host/hosttest"
	"github.com/berth-scheduler/berth/host/metrics"
	"github.com/berth-scheduler/berth/host/policy"
	"github.com/berth-scheduler/berth/host/view"
)

// answered begins a cycle whose verdicts are all there.
func answered(t testing.TB, policies, nodes int, verdict guest.Verdict) (*plugin, fwk.CycleState, []fwk.NodeInfo) {
	var entries []*Entry
	for i := range policies {
		entries = append(entries, entryOf(testVersion(t, fmt.Sprint("p", i), "", abi.Filter)))
	}
	h, b, _ := testHost(entries...)
	list := hosttest.Numbered(nodes)
	state := framework.NewCycleState()
	cs := h.cycles.Begin(state, "berth", hosttest.Pod("p"), list)
	for _, cp := range cs.Policies {
		number, _ := cp.known.verdicts.Number(verdict, "")
		for _, ni := range list {
			slot, _ := h.world.Index.Slot(ni.Node().Name)
			cp.known.keepVerdict(slot, cp.known.versions.Show(slot, ni.GetGeneration(), answers.WhollyChanged), number, false, false)
		}
	}
	return b, state, list
}

// A look-up of an accepted node allocates nothing.
func TestFilterAllocations(t *testing.T) {
	b, state, list := answered(t, 3, 100, guest.Verdict{})
	pod, i := hosttest.Pod("p"), 0
	filter := testing.AllocsPerRun(1000, func() {
		if s := b.Filter(context.Background(), state, pod, list[i%len(list)]); s != nil {
			t.Fatal(s)
		}
		i++
	})
	if filter != 0 {
		t.Errorf("want no allocations, got %v", filter)
	}
}

func BenchmarkFilter(b *testing.B) {
	for _, policies := range []int{1, 3} {
		for name, verdict := range map[string]guest.Verdict{"accepted": {}, "rejected": {Code: abi.Unschedulable, Reasons: []string{"p: no"}}} {
			b.Run(fmt.Sprintf("%d/%s", policies, name), func(b *testing.B) {
				plugin, state, list := answered(b, policies, 5000, verdict)
				pod, i := hosttest.Pod("p"), 0
				b.ReportAllocs()
				for b.Loop() {
					plugin.Filter(context.Background(), state, pod, list[i%len(list)])
					i++
				}
			})
		}
	}
}

// A verdict counts while pointer and generation are those of the look-up.
func TestFilterAnswerIsOfThisNode(t *testing.T) {
	b, state, list := answered(t, 1, 2, guest.Verdict{Code: abi.Unschedulable, Reasons: []string{"p0: cached"}})
	cs := StateOf(state)
	if s := b.Filter(context.Background(), state, cs.Pod, list[0]); s.Message() != "p0: cached" {
		t.Fatalf("want the cached verdict, got %v", s)
	}
	s := b.Filter(context.Background(), state, cs.Pod, list[0])
	s.AppendReason("written by the framework")
	if again := b.Filter(context.Background(), state, cs.Pod, list[0]); again.Message() != "p0: cached" {
		t.Errorf("want statuses that nobody else writes to, got %v", again)
	}
	cs.Policies[0].giveUp(&guest.Fault{Cause: guest.Trap, Err: fmt.Errorf("asked anew")})
	for name, ni := range map[string]fwk.NodeInfo{"a copy": list[0].Snapshot(), "a changed one": list[1]} {
		if name == "a changed one" {
			info, err := framework.NewPodInfo(hosttest.Pod("other"))
			if err != nil {
				t.Fatal(err)
			}
			ni.AddPodInfo(info)
		}
		if s := b.Filter(context.Background(), state, cs.Pod, ni); s.Code() != fwk.Error {
			t.Errorf("%s: want the guest asked, got %v", name, s)
		}
	}
	clone := state.Clone()
	StateOf(clone).changed = true
	if s := b.Filter(context.Background(), clone, cs.Pod, list[0]); s.Code() != fwk.Error {
		t.Errorf("a changed state: want the guest asked, got %v", s)
	}
}

// Which nodes go along in a call: those that will be asked for next and have no
// verdict, once each.
func TestPick(t *testing.T) {
	v := testVersion(t, "p", "", abi.Filter)
	h, _, _ := testHost(entryOf(v))
	list := hosttest.Numbered(8)
	for name, c := range map[string]struct {
		allowed []string
		chunk   int
		alone   bool
		asked   []int // in this order
		want    []string
	}{
		"one at first":           {nil, 1, false, []int{3}, []string{"[n3]"}},
		"behind it, around":      {nil, 4, false, []int{6, 2, 4}, []string{"[n6 n7 n0 n1]", "[n2 n3 n4 n5]", "[n4]"}},
		"more than there are":    {nil, 64, false, []int{5, 5}, []string{"[n5 n6 n7 n0 n1 n2 n3 n4]", "[n5]"}},
		"alone after a fault":    {nil, 64, true, []int{1}, []string{"[n1]"}},
		"those that are allowed": {[]string{"n1", "n4", "n6", "ghost"}, 2, false, []int{6, 4, 4}, []string{"[n6 n1]", "[n4]", "[n4]"}},
		"none is allowed":        {[]string{"ghost"}, 4, false, []int{2}, []string{"[n2]"}},
	} {
		t.Run(name, func(t *testing.T) {
			cs := h.cycles.Begin(framework.NewCycleState(), "berth", hosttest.Pod("p"), list)
			cp := cs.Policies[0]
			cp.chunk.next.Store(int32(c.chunk))
			cp.alone.Store(c.alone)
			if c.allowed != nil {
				cs.Order = h.world.Index.Places(sets.New(c.allowed...))
			}
			for i, at := range c.asked {
				slot, _ := h.world.Index.SlotOf(list[at])
				talk := cs.Part(0).talk(abi.Filter)
				talk.pick(slot, list[at])
				var got []string
				for _, n := range talk.pending {
					got = append(got, n.node.Node().Name)
					cp.known.keepVerdict(n.slot, cp.known.versions.Show(n.slot, n.node.GetGeneration(), answers.WhollyChanged), 0, false, false)
				}
				talk.end()
				if fmt.Sprint(got) != c.want[i] {
					t.Errorf("asked for n%d: want %s, got %v", at, c.want[i], got)
				}
			}
		})
	}
}

// A policy that makes its reasons up fills no pod's condition.
func TestReasonsBounded(t *testing.T) {
	metrics.Register()
	cp := &CyclePolicy{Version: testVersion(t, "p", "")}
	limited := func() float64 {
		n, err := testutil.GetCounterMetricValue(metrics.Limits.WithLabelValues("p", metrics.LimitReasons))
		if err != nil {
			t.Fatal(err)
		}
		return n
	}
	before := limited()
	seen := map[string]int{}
	for range 2 {
		for i := range 1000 {
			v := cp.bounded(guest.Verdict{Code: abi.Unschedulable, Reasons: []string{fmt.Sprint("p: node ", i)}})
			if v.Code != abi.Unschedulable || len(v.Reasons) != 1 {
				t.Fatalf("want the verdict as it was, got %+v", v)
			}
			seen[v.Reasons[0]]++
		}
	}
	if len(seen) != policy.MaxReasons+1 || seen["p: other reasons"] != 2*(1000-policy.MaxReasons) || seen["p: node 0"] != 2 {
		t.Errorf("want %d reasons and the rest as others, got %d: %v", policy.MaxReasons, len(seen), seen)
	}
	if n := limited() - before; n != 1 {
		t.Errorf("want it counted once an attempt, got %v", n)
	}
	one := &CyclePolicy{Version: testVersion(t, "p", "limits: {reasons: 1}")}
	one.bounded(guest.Verdict{Code: abi.Unschedulable, Reasons: []string{"p: a"}})
	if v := one.bounded(guest.Verdict{Code: abi.Unschedulable, Reasons: []string{"p: b"}}); v.Reasons[0] != "p: other reasons" {
		t.Errorf("want as many as its policy.yaml says, got %v", v)
	}
	// A hundred sets of eight reasons are eight reasons.
	few := &CyclePolicy{Version: testVersion(t, "p", "")}
	for i := range 100 {
		v := guest.Verdict{Code: abi.Unschedulable}
		for bit := range 8 {
			if i+1>>bit&1 == 1 {
				v.Reasons = append(v.Reasons, fmt.Sprint("p: reason ", bit))
			}
		}
		if got := few.bounded(v); !slices.Equal(got.Reasons, v.Reasons) {
			t.Errorf("want the reasons as they were, %v, got %v", v.Reasons, got.Reasons)
		}
	}
	mixed := cp.bounded(guest.Verdict{Code: abi.Unschedulable, Reasons: []string{"p: node 3", "p: new", "p: newer"}})
	if want := []string{"p: node 3", "p: other reasons"}; !slices.Equal(mixed.Reasons, want) {
		t.Errorf("want %v, got %v", want, mixed.Reasons)
	}
	if v := cp.bounded(guest.Verdict{}); v.Reasons != nil {
		t.Errorf("want an accepted node without reasons, got %v", v)
	}
}

// A user's objects may be too large to be shown. That is no fault of the policy, of
// the other nodes, or of other pods: neither is turned off or away for it.
func TestTooLarge(t *testing.T) {
	large := map[string]string{"example.com/pool": "batch"}
	for i := range view.MaxRecordBytes / 8 {
		large[fmt.Sprint("l", i)] = ""
	}
	for name, s := range map[string]settings{
		"an instance":  {nodes: 100, wasm: impurePools, fit: true},
		"many, a memo": {nodes: 100, wasm: purePools, fit: true, most: 3, memo: 1},
	} {
		t.Run(name, func(t *testing.T) {
			x := newCluster(t, s)
			const place = 7
			node := x.nodes[place].Node().DeepCopy()
			node.Labels = large
			x.nodes[place].SetNode(node)
			health := func() int {
				return x.versions[0].Health.counted()
			}
			for i := range QuarantineAfter + 1 {
				pod := hosttest.ClusterPod("large", fmt.Sprint("large-", i))
				pod.Labels = large
				_, s := x.plugin.PreFilter(t.Context(), framework.NewCycleState(), pod, x.nodes)
				if want := "pools-0: pod \"" + pod.Name + "\" is too large for the policy: want at most 65536 "; s.Code() != fwk.UnschedulableAndUnresolvable || !strings.HasPrefix(s.Message(), want) {
					t.Errorf("want a pod that can't be shown refused, got %v", s)
				}
			}
			if n := health(); n != 0 {
				t.Errorf("want no fault of the policy, got %d", n)
			}
			for i := range 3 {
				for n, said := range x.mustSchedule(hosttest.ClusterPod("a", fmt.Sprint("a-", i)), len(x.nodes), 4) {
					if refused := strings.HasSuffix(said, "node "+n+": "+unseenReason); refused != (n == node.Name) || !refused && strings.Contains(said, ":") {
						t.Errorf("%s: got %s", n, said)
					}
				}
			}
			if n := health(); n != 0 {
				t.Errorf("want no fault of the policy, got %d", n)
			}
		})
	}
}

// The scheduler also tries a node outside of a policy's set, if another policy has nominated it.
func TestOutsideOfSet(t *testing.T) {
	x := newCluster(t, settings{fields: "config: {nodes: [allowed]}", wasm: func() (*guestModule, error) {
		return loadGuest("../../../test/conformance/guests/nodesets", "", engine.NewWazero())
	}})
	nodes, state := hosttest.Nodes("other", "allowed"), framework.NewCycleState()
	if _, s := x.plugin.PreFilter(t.Context(), state, hosttest.Pod("p"), nodes); s != nil {
		t.Fatal(s)
	}
	for i, want := range []fwk.Code{fwk.UnschedulableAndUnresolvable, fwk.Success} {
		for _, ni := range []fwk.NodeInfo{nodes[i], nodes[i].Snapshot()} {
			if s := StateOf(state).Filter(ni); s.Code() != want {
				t.Errorf("%s: want %s, got %v", ni.Node().Name, want, s)
			}
		}
	}
}

// A pod that is too large to be shown doesn't get around a point that has Fail.
func TestTooLargeForNeeded(t *testing.T) {
	x := newCluster(t, settings{nodes: 1, wasm: purePools, fields: "failurePolicy: Ignore\nfailurePolicies: {filter: Fail}"})
	pod := hosttest.ClusterPod("large", "p")
	for i := range view.MaxRecordBytes / 8 {
		pod.Labels[fmt.Sprint("l", i)] = ""
	}
	if _, s := x.plugin.PreFilter(t.Context(), framework.NewCycleState(), pod, x.nodes); !s.IsRejected() {
		t.Errorf("want it refused, got %v", s)
	}
}

// The first nodes that can't be shown are named, each time that they are asked about. The policy
// keeps all of its own reasons.
func TestUnseenNamed(t *testing.T) {
	const named = maxUnseenNamed
	x := newCluster(t, settings{nodes: 3 * named, wasm: impurePools})
	v := x.versions[0]
	for range 2 { // attempts
		cp := &CyclePolicy{Version: v, Entry: entryOf(v)}
		for range 2 {
			for i, ni := range x.nodes {
				want := "pools-0: " + unseenReason
				if i < named {
					want = "pools-0: node " + ni.Node().Name + ": " + unseenReason
				}
				if got := cp.unseen(nil, ni); got.Code != abi.Unschedulable || len(got.Reasons) != 1 || got.Reasons[0] != want {
					t.Fatalf("want %q, got %v", want, got)
				}
			}
		}
		for i := range v.Policy.Limits.Reasons {
			if got, whole := cp.bound(guest.Verdict{Code: abi.Unschedulable, Reasons: []string{fmt.Sprint("own ", i)}}); !whole {
				t.Errorf("want the policy's reason %d kept, got %v", i, got)
			}
		}
	}
}

// Whatever the order of the nodes, an attempt names those that the pod's condition names: with
// another message the scheduler would patch the pod again.
func TestUnseenNamedAgain(t *testing.T) {
	x, pod := neighbourhood(t, "Fail"), hosttest.PodOn("", "victim", "p", nil)
	for i := 1; i < len(x.nodes); i++ {
		x.place(i, "evil", "filter")
	}
	_, _ = x.schedule(pod, len(x.nodes), 1) // finds the cause
	var want outcome
	for range 4 {
		x.start += 5
		got := x.mustSchedule(pod, len(x.nodes), 1)
		if diff := cmp.Diff(want, got); want != nil && diff != "" {
			t.Fatalf("-before +now\n%s", diff)
		}
		want = got
		failed := framework.FitError{Pod: pod, NumAllNodes: len(x.nodes), Diagnosis: framework.Diagnosis{NodeToStatus: framework.NewDefaultNodeToStatus()}}
		for node, said := range got {
			failed.Diagnosis.NodeToStatus.Set(node, fwk.NewStatus(fwk.Unschedulable, strings.TrimPrefix(said, "Unschedulable: ")))
		}
		pod = pod.DeepCopy()
		pod.Status.Conditions = []v1.PodCondition{{Type: v1.PodScheduled, Message: failed.Error()}}
	}
}
