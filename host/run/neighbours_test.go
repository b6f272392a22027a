// SPDX-License-Identifier: Apache-2.0

package run

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	v1 "k8s.io/api/core/v1"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/framework"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/engine"
	"github.com/berth-scheduler/berth/host/guest"
	"github.com/berth-scheduler/berth/host/hosttest"
	"github.com/berth-scheduler/berth/host/view"
)

var brittle = sync.OnceValues(func() (*guestModule, error) { return loadGuest("brittle", "", engine.NewWazero()) })

// neighbourhood has 20 nodes with honest pods. The policy has worked for another namespace.
func neighbourhood(t *testing.T, failure string) *cluster {
	x := newCluster(t, settings{nodes: 20, wasm: brittle, fields: "failurePolicy: " + failure})
	x.versions[0].own.restarts.Most = time.Hour // on a busy machine, too
	for i := range x.nodes {
		x.nodes[i] = hosttest.Nodes(fmt.Sprint("n", i))[0]
		x.place(i, "daemons", "never")
	}
	x.mustSchedule(hosttest.PodOn("", "third", "p", nil), 20, 1)
	return x
}

func (x *cluster) place(node int, namespace, fails string) *v1.Pod {
	pod := hosttest.PodOn("", namespace, fmt.Sprint(namespace, node), map[string]string{"fails": fails})
	x.nodes[node].(*framework.NodeInfo).AddPod(pod)
	return pod
}

// In mode Shadow, such a failure isn't reported as a pod without a node: the pod would be tried again.
func TestJudgeNeighbour(t *testing.T) {
	x := neighbourhood(t, "Ignore")
	x.place(1, "evil", "filter")
	cs := x.host.cycles.Begin(framework.NewCycleState(), x.plugin.profile, hosttest.PodOn("", "victim", "p", nil), x.nodes)
	if said, why := cs.Judge(0, x.nodes[1]); said != Blind {
		t.Errorf("want the pod not compared, got judgement %d: %s", said, why)
	}
}

// Placed pods on which a policy fails cost other namespaces one attempt and these nodes, however many they are.
func TestNeighbours(t *testing.T) {
	const rejected = "Unschedulable: pools-0: " + avoidedReason
	for _, c := range []struct{ at, failure, want string }{
		{"filter", "Fail", rejected}, {"score", "Fail", "0"}, {"range", "Fail", "0"},
		{"pre_filter", "Ignore", "0"}, {"filter", "Ignore", "0"}, {"score", "Ignore", "0"},
	} {
		t.Run(c.at+"/"+c.failure, func(t *testing.T) {
			x, want := neighbourhood(t, c.failure), outcome{}
			v, victim := x.versions[0], hosttest.PodOn("", "victim", "p", nil)
			for i := range x.nodes {
				if want[fmt.Sprint("n", i)] = "50"; i%2 == 1 {
					x.place(i, "evil", c.at)
					want[fmt.Sprint("n", i)] = c.want
				}
			}
			if got, err := x.schedule(victim, 20, 4); err == nil && !strings.HasPrefix(got["n1"], "Error") {
				t.Fatal("want the first attempt ended, not the policy ignored")
			}
			for range 2 * QuarantineAfter {
				got, named := x.mustSchedule(victim, 20, 4), 0
				for node, said := range got {
					if got[node] = strings.Replace(said, "node "+node+": ", "", 1); got[node] != said {
						named++
					}
				}
				if diff := cmp.Diff(want, got); diff != "" {
					t.Fatalf("-want +got\n%s", diff)
				}
				if c.want == rejected && named != maxUnseenNamed {
					t.Fatalf("want %d nodes named, got %d", maxUnseenNamed, named)
				}
			}
			if _, said := v.Remarks(false); !slices.Contains(said, "fails on placed pods of namespaces: evil") {
				t.Errorf("want the namespace named, and none isolated, got %q", said)
			}
			if left := v.avoided.all(hosttest.Now.Add(avoidTime)); len(left) > 0 {
				t.Errorf("want an end to it, got %v", left)
			}
		})
	}
}

// The search for a neighbour puts the pending pod on a node, whatever that pod has.
func TestNeighbourOfPodWithPort(t *testing.T) {
	x, victim := neighbourhood(t, "Fail"), hosttest.PodOn("", "victim", "p", nil)
	x.place(1, "evil", "filter")
	victim.Spec.Containers = []v1.Container{{Ports: []v1.ContainerPort{{HostPort: 443}}}}
	_, _ = x.schedule(victim, 20, 1)
	if got := x.mustSchedule(victim, 20, 1); got["n0"] != "50" || !strings.Contains(got["n1"], avoidedReason) {
		t.Errorf("want only n1 avoided, got %v", got)
	}
}

// fails says whether an attempt for a pod of a namespace ends with an error.
func (x *cluster) fails(namespace string, labels map[string]string) bool {
	got, err := x.schedule(hosttest.PodOn("", namespace, "p", labels), 20, 1)
	return err != nil || slices.ContainsFunc(slices.Collect(maps.Values(got)), func(said string) bool { return strings.HasPrefix(said, "Error") })
}

// When time is short, a placed pod costs only a few namespaces a restart and a search.
func TestNeighbourOfAll(t *testing.T) {
	x := neighbourhood(t, "Fail")
	x.place(1, "evil", "filter")
	x.versions[0].own.restarts.useUp(2)
	for i := range 3 * quorum {
		if got := x.fails(fmt.Sprint("team-", i), nil); got != (i < quorum) {
			t.Errorf("namespace %d: want a failure for the first %d alone, got %t", i, quorum, got)
		}
	}
	if got := x.mustSchedule(hosttest.PodOn("", "last", "p", nil), 20, 1); got["n0"] != "50" || !strings.Contains(got["n1"], avoidedReason) {
		t.Errorf("want only n1 avoided, got %v", got)
	}
	if !x.fails("evil", nil) {
		t.Error("want its own pods still shown to the namespace")
	}
}

// It takes both a quorum and a lack of time to have honest pods avoided by others.
func TestFramedByFew(t *testing.T) {
	for _, framing := range []int{quorum - 1, 2 * quorum} {
		x := neighbourhood(t, "Fail")
		if framing < quorum {
			x.versions[0].own.restarts.useUp(2)
		}
		for i := range framing {
			x.fails(fmt.Sprint("evil-", i), map[string]string{"hates": "never"})
		}
		if n := len(x.versions[0].avoided.all(hosttest.Now)); n != framing {
			t.Errorf("want the daemons blamed %d times, got %d", framing, n)
		}
		if got := x.mustSchedule(hosttest.PodOn("", "victim", "p", nil), 20, 1); got["n0"] != "50" {
			t.Errorf("%d namespaces: want the nodes used, got %v", framing, got)
		}
	}
}

// Each cause costs one attempt: also one behind an avoided node, an invalid action, and a namespace that was blamed at another point.
func TestNeighbourAgain(t *testing.T) {
	x := neighbourhood(t, "Fail")
	for i, c := range [][2]string{{"a", "range"}, {"b", "range"}, {"a", "filter"}, {"b", "action"}} {
		x.place(i, c[0], c[1])
		if first, second := x.fails("victim", nil), x.fails("victim", nil); !first || second {
			t.Fatalf("%s: want only the first attempt to fail, got %t, %t", c, first, second)
		}
	}
}

// A pending pod can't blame one namespace after the other.
func TestFewNeighbours(t *testing.T) {
	x := neighbourhood(t, "Fail")
	for i := range maxAvoided + 1 {
		x.place(i, fmt.Sprint("honest-", i), "hated")
		x.fails("third", nil)
		x.fails("evil", map[string]string{"hates": "hated"})
	}
	if got, want := x.versions[0].tenants(), "isolated namespaces: evil; fails on placed pods of namespaces: honest-0, honest-1, honest-2"; got != want {
		t.Errorf("want %q, got %q", want, got)
	}
}

// Pods that take long to copy, on other nodes, don't keep the search from finding the cause.
func TestNeighbourBehindDecoys(t *testing.T) {
	x, decoy := neighbourhood(t, "Fail"), hosttest.PodOn("", "evil", "decoy", nil)
	for i := range 50_000 {
		claim := &v1.PersistentVolumeClaimVolumeSource{ClaimName: fmt.Sprint(i)}
		decoy.Spec.Volumes = append(decoy.Spec.Volumes, v1.Volume{PersistentVolumeClaim: claim})
	}
	for _, ni := range x.nodes[9:] {
		info, _ := framework.NewPodInfo(decoy)
		ni := ni.(*framework.NodeInfo)
		ni.Pods = append(ni.Pods, slices.Repeat([]fwk.PodInfo{info}, 50)...)
	}
	x.place(8, "evil", "filter")
	_, _ = x.schedule(hosttest.PodOn("", "victim", "p", nil), 20, 1)
	if got := x.versions[0].tenants(); got != "fails on placed pods of namespaces: evil" {
		t.Errorf("want the cause found, got %q", got)
	}
}

// Berth itself leaves out the labels of a namespace that has used its share of the strings.
func TestNeighbourWithoutLabels(t *testing.T) {
	x := neighbourhood(t, "Fail")
	table := x.versions[0].views.table()
	for _, text := range []string{strings.Repeat("x", 1000), ""} {
		for room := true; room; {
			_, room = table.IDOf("evil", fmt.Sprint(table.Len(), text))
		}
	}
	x.place(1, "evil", "a value for which there is no room")
	needsLabels := map[string]string{"hates": "", "fails": "never"}
	if first, second := x.fails("victim", needsLabels), x.fails("victim", needsLabels); !first || second {
		t.Errorf("want only the first attempt to fail, got %t, %t", first, second)
	}
	if got := x.versions[0].tenants(); got != "fails on placed pods of namespaces: evil" {
		t.Errorf("want the cause found, got %q", got)
	}
}

// removes says what becomes of a node from which preemption takes a pod.
func (x *cluster) removes(pod, victim *v1.Pod, without fwk.NodeInfo) *fwk.Status {
	state := framework.NewCycleState()
	x.plugin.PreFilter(x.tb.Context(), state, pod, x.nodes)
	cs := StateOf(state.Clone())
	if s := cs.Change(abi.RemovePod, view.Placed(victim), without, -1); s != nil {
		return s
	}
	return cs.Filter(without)
}

// With Fail, no pod is evicted unless the policy can be told of it.
func TestNeighbourInPreemption(t *testing.T) {
	for _, c := range []struct {
		at, failure string
		usable      bool
	}{{"filter", "Fail", true}, {"remove_pod", "Ignore", true}, {"remove_pod", "Fail", false}} {
		x, pod := neighbourhood(t, c.failure), hosttest.PodOn("", "victim", "p", nil)
		without := x.nodes[0].Snapshot()
		bad := x.place(0, "evil", c.at)
		if !x.fails("victim", nil) && x.removes(pod, bad, without) == nil {
			t.Errorf("%v: want a failure first", c)
		}
		if got := x.removes(pod, bad, without); got.IsSuccess() != c.usable || !c.usable && got.Message() != "pools-0: "+avoidedReason {
			t.Errorf("%v: got %v", c, got)
		}
	}
}

// A namespace that has honest pods blamed doesn't get past their protection.
func TestFramedStaysProtected(t *testing.T) {
	x := neighbourhood(t, "Fail")
	without := x.nodes[0].Snapshot()
	honest := x.place(0, "honest", "hated")
	x.fails("evil", map[string]string{"hates": "hated"})
	got := x.removes(hosttest.PodOn("", "evil", "p", map[string]string{"style": "protects"}), honest, without)
	if said := x.versions[0].tenants(); !strings.HasSuffix(said, "honest") || !strings.Contains(got.Message(), "protects hated") {
		t.Errorf("want the policy asked about the blamed pod, got %v after %q", got, said)
	}
}

// The search plays a cycle as the scheduler does, and isn't misled by what its own trials leave in the policy.
func TestInquestReplays(t *testing.T) {
	for _, c := range [][2]string{{"skips", "reserve"}, {"rejects", "remove_pod"}, {"plain", "permit"}, {"counts", "reserve"}, {"remembers", "reserve"}} {
		x, pod, state := neighbourhood(t, "Fail"), hosttest.PodOn("", "victim", "p", map[string]string{"style": c[0]}), framework.NewCycleState()
		ni, without := x.nodes[0], x.nodes[0].Snapshot()
		if bad := x.place(0, "evil", c[1]); c[1] == "remove_pod" {
			x.removes(pod, bad, without)
		} else {
			x.plugin.PreFilter(t.Context(), state, pod, x.nodes)
			cs := StateOf(state)
			cs.Reserve(pod, func() (fwk.NodeInfo, error) { return ni, nil })
			cs.Ask(0, abi.Permit, func(t *Talk) (*fwk.Status, error) { return t.About(ni) })
		}
		if got := x.versions[0].tenants(); got != "fails on placed pods of namespaces: evil" {
			t.Errorf("%s: want the cause found, got %q", c, got)
		}
	}
}

// A namespace can't pass its own faults on to the pods of others.
func TestNoNeighbour(t *testing.T) {
	for name, labels := range map[string]map[string]string{"a pending pod": {"touchy": ""}, "a placed pod": nil} {
		x := neighbourhood(t, "Fail")
		if labels == nil {
			x.place(3, "evil", "filter")
		}
		_, _ = x.schedule(hosttest.PodOn("", "evil", "p", labels), 20, 1)
		if got := x.versions[0].tenants(); got != "isolated namespaces: evil" {
			t.Errorf("%s: want its own namespace isolated, got %q", name, got)
		}
	}
}

// With Fail, a policy that doesn't filter must not agree to a node that it sees only in part.
func TestNeighbourWithoutFilter(t *testing.T) {
	for _, c := range []struct {
		at      abi.Point
		failure string
		want    []bool // the node twice, then another
	}{
		{abi.Reserve, "Fail", []bool{false, false, true}},
		{abi.Reserve, "Ignore", []bool{false, true, true}},
		{abi.PreFilter, "Fail", []bool{false, false, false}}, // which may sum up all nodes
		{abi.PreFilter, "Ignore", []bool{false, true, true}},
	} {
		x, victim := neighbourhood(t, c.failure), hosttest.PodOn("", "victim", "p", nil)
		clear(x.versions[0].Points[:])
		x.versions[0].Points[c.at] = true
		x.place(1, "evil", c.at.String())
		gets := func(ni fwk.NodeInfo) bool {
			state := framework.NewCycleState()
			_, s := x.plugin.PreFilter(t.Context(), state, victim, x.nodes)
			cs := StateOf(state)
			return (s.IsSkip() || s == nil && cs.Filter(ni) == nil) && cs.Reserve(cs.Pod, func() (fwk.NodeInfo, error) { return ni, nil }) == nil
		}
		if diff := cmp.Diff(c.want, []bool{gets(x.nodes[1]), gets(x.nodes[1]), gets(x.nodes[0])}); diff != "" {
			t.Errorf("%s, %s: -want +got\n%s", c.at, c.failure, diff)
		}
	}
}

// A score out of range doesn't come back from the memo when its node is avoided.
func TestNeighbourInMemo(t *testing.T) {
	x, victim := neighbourhood(t, "Fail"), hosttest.PodOn("", "victim", "p", nil)
	v := x.versions[0]
	v.views.records.memoised, v.memo.kept.limit = true, 1<<20
	x.place(1, "evil", "range")
	_, _ = x.schedule(victim, 20, 1)
	if got := x.mustSchedule(victim, 20, 1); got["n1"] != "0" || v.memo.size() == 0 {
		t.Errorf("want the least score with a memo, got %v", got)
	}
}

// A pending pod that is made to fail on honest pods doesn't have the policy ignored for their namespace.
func TestFramedNeighbour(t *testing.T) {
	x, state := neighbourhood(t, "Ignore"), framework.NewCycleState()
	x.plugin.PreFilter(t.Context(), state, hosttest.PodOn("", "daemons", "p", nil), x.nodes)
	x.plugin.Reserve(t.Context(), state, nil, "n0")
	_, _ = x.schedule(hosttest.PodOn("", "evil", "p", map[string]string{"hates": "never"}), 20, 1)
	talk := StateOf(state).Part(0).talk(abi.PreBind)
	defer talk.end()
	if talk.Cp.OnFault(abi.PreBind, talk.lose()) == nil {
		t.Error("want a pod that lost its state tried again, got it bound without the policy")
	}
}

// The search for the cause ends in time also within a node, which may take a call for each of its pods.
func TestInquestEnds(t *testing.T) {
	x := neighbourhood(t, "Fail")
	x.place(0, "evil", "remove_pod")
	q := inquest{Version: x.versions[0], strings: x.versions[0].views.table(), scene: &x.reserve(hosttest.PodOn("", "victim", "p", nil)).Scene, point: abi.RemovePod}
	defer q.close()
	if err := q.start(); err != nil {
		t.Fatal(err)
	}
	late := q.fails(x.nodes[0])
	if q.until = time.Now().Add(time.Hour); late || !q.fails(x.nodes[0]) {
		t.Error("want calls only while there is time")
	}
}

// The scheduler's end frees the states of a cycle that may still run. The policy isn't called without them.
func TestNoFaultAtTheEnd(t *testing.T) {
	x, state := neighbourhood(t, "Ignore"), framework.NewCycleState()
	x.plugin.PreFilter(t.Context(), state, hosttest.PodOn("", "late", "p", map[string]string{"touchy": ""}), x.nodes)
	v := x.versions[0]
	v.World.Closed.Store(true)
	if got := StateOf(state).Filter(x.nodes[0]); !strings.Contains(got.Message(), ErrClosed.Error()) || v.tenants() != "" {
		t.Errorf("want %q and nobody isolated, got %v and %q", ErrClosed, got, v.tenants())
	}
}

// A pod past Reserve gets the instance right after the step in which another namespace has crashed it.
func TestCrashInConversation(t *testing.T) {
	x, honest, evil := neighbourhood(t, "Ignore"), framework.NewCycleState(), framework.NewCycleState()
	x.plugin.PreFilter(t.Context(), honest, hosttest.PodOn("", "honest", "p", nil), x.nodes)
	x.plugin.Reserve(t.Context(), honest, nil, "n0")
	x.plugin.PreFilter(t.Context(), evil, hosttest.PodOn("", "evil", "p", nil), x.nodes)
	q := Conversation{Part: StateOf(evil).Part(0), Point: abi.PodGroupPostFilter} // the module lacks it, which kills the instance
	if _, err := q.step(&guest.Call{Phase: abi.Begin}, nil, new(uint64)); err == nil || !x.versions[0].own.inst.Dead() {
		t.Fatalf("want a crash, got %v", err)
	}
	talk := StateOf(honest).Part(0).talk(abi.PreBind)
	defer talk.end()
	if err := talk.live("honest"); err != nil || talk.Cp.OnFault(abi.PreBind, talk.lose()) == nil {
		t.Errorf("want a pod that lost its state tried again, got it bound without the policy (%v)", err)
	}
	if got, want := x.versions[0].tenants(), "isolated namespaces: evil"; got != want {
		t.Errorf("want %q, got %q", want, got)
	}
}

// A crash in state_free counts for whom the instance has served last.
func TestFreeServesOwner(t *testing.T) {
	x, state := neighbourhood(t, "Ignore"), framework.NewCycleState()
	x.plugin.PreFilter(t.Context(), state, hosttest.PodOn("", "owner", "p", nil), x.nodes)
	restarts := &x.versions[0].own.restarts
	restarts.served = "a pod past Reserve"
	if StateOf(state).Part(0).free(); restarts.served != "owner" {
		t.Errorf("want the state's namespace, got %q", restarts.served)
	}
}
