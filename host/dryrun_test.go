// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/kubernetes/fake"
	fwk "k8s.io/kube-scheduler/framework"
	internalcache "k8s.io/kubernetes/pkg/scheduler/backend/cache"
	"k8s.io/kubernetes/pkg/scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/framework/parallelize"
	schedulermetrics "k8s.io/kubernetes/pkg/scheduler/metrics"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/guest"
	"github.com/berth-scheduler/berth/host/hosttest"
	"github.com/berth-scheduler/berth/host/run"
	"github.com/berth-scheduler/berth/host/run/runtest"
	"github.com/berth-scheduler/berth/host/world"
)

// The framework's success is nil. What others say is cut.
func TestStatusTree(t *testing.T) {
	long := strings.Repeat("ä", world.ShownReason)
	for _, c := range []struct {
		status  *fwk.Status
		code    int
		reasons []string
	}{
		{nil, 0, []string{}},
		{fwk.NewStatus(fwk.Unschedulable, "full", "not UTF-8: \xff"), 2, []string{"full", "not UTF-8: ?"}},
		{fwk.NewStatus(fwk.Unschedulable, long, "x"+long, "3", "4", "5"), 2, []string{long[:world.ShownReason], "x" + long[:world.ShownReason-2], "3", "4"}},
	} {
		if diff := cmp.Diff(map[string]any{"code": c.code, "reasons": c.reasons}, world.StatusTree(c.status)); diff != "" {
			t.Errorf("%.100v: want (-), got (+):\n%s", c.status, diff)
		}
	}
}

// parallelHandle is a handle that can only do things at the same time.
type parallelHandle struct{ fwk.Handle }

func (parallelHandle) Parallelizer() fwk.Parallelizer { return parallelize.NewParallelizer(2) }

// oneNode is a lister of a node n1.
type oneNode struct{ fwk.NodeInfoLister }

func (oneNode) Get(string) (fwk.NodeInfo, error) {
	ni := framework.NewNodeInfo()
	ni.SetNode(&v1.Node{Name: "n1"})
	return ni, nil
}

func dryRunOf(t *testing.T, questions ...any) abi.Value {
	record, err := abi.EncodeValue(map[string]any{"dry_run": questions})
	if err != nil {
		t.Fatal(err)
	}
	root, err := abi.OpenValue(record)
	if err != nil {
		t.Fatal(err)
	}
	return root.At(0)
}

// A policy can't have the host ask all filters about more nodes, or for longer,
// than its limits say.
func TestDryRunsBounded(t *testing.T) {
	schedulermetrics.Register()
	questions := func(n int) abi.Value {
		list := make([]any, n)
		for i := range list {
			list[i] = map[string]any{"node": "n1"}
		}
		return dryRunOf(t, list...)
	}
	statuses := framework.NewDefaultNodeToStatus()
	statuses.Set("n1", fwk.NewStatus(fwk.UnschedulableAndUnresolvable, "told"))
	q := &postFilter{Berth: &Berth{handle: parallelHandle{}}, ctx: t.Context(), cs: &run.CycleState{Cycle: &run.Cycle{Statuses: statuses}}, nodes: oneNode{}}
	later, before := time.Now().Add(time.Minute), time.Now().Add(-time.Second)
	if answers, err := q.dryRuns(questions(abi.MaxDryRuns), later); err != nil || len(answers) != abi.MaxDryRuns {
		t.Errorf("want %d questions answered, got %d, %v", abi.MaxDryRuns, len(answers), err)
	}
	if _, err := q.dryRuns(questions(abi.MaxDryRuns+1), later); err == nil || err.Error() != "dry_run: want at most 256 questions, got 257" {
		t.Errorf("want it said how many there may be, got %v", err)
	}
	_, err := q.dryRuns(questions(1), before)
	if !errors.Is(err, run.ErrSlow) || !strings.Contains(err.Error(), "within 10s") {
		t.Errorf("want it said how long they may take, got %v", err)
	}
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	q.ctx = ended
	if _, err := q.dryRuns(questions(1), later); errors.Is(err, run.ErrSlow) {
		t.Error("want no fault of the policy's where the scheduler ends")
	}
}

// fullNodes are nodes that have rejected a pod, with some pods on each.
func fullNodes(nodes, podsEach int) (*hosttest.Handle, *framework.NodeToStatus) {
	var pods []*v1.Pod
	var list []*v1.Node
	statuses := framework.NewDefaultNodeToStatus()
	for i := range nodes {
		name := fmt.Sprint("n", i)
		list = append(list, &v1.Node{Name: name})
		statuses.Set(name, fwk.NewStatus(fwk.Unschedulable, "full").WithPlugin("NodeResourcesFit"))
		for j := range podsEach {
			p := hosttest.Pod(fmt.Sprint(name, "-", j))
			p.Spec.NodeName = name
			pods = append(pods, p)
		}
	}
	return &hosttest.Handle{Factory: informers.NewSharedInformerFactory(fake.NewSimpleClientset(), 0), Snapshot: internalcache.NewSnapshot(pods, list)}, statuses
}

// fullCluster has full nodes, and a pod for which policies make room. Evicted pods stay on their nodes.
type fullCluster struct {
	*cluster
	handle   onePod
	pod      *v1.Pod
	statuses *framework.NodeToStatus
}

func newFullCluster(t *testing.T, nodes, podsEach, policies int) fullCluster {
	x := newCluster(t, settings{
		wasm:   func() (*guestModule, error) { return loadGuest("../test/conformance/guests/preemptor", "") },
		fields: "permissions: [{action: evict}]\n", policies: policies,
	})
	handle, statuses := fullNodes(nodes, podsEach)
	pod := hosttest.Pod("x")
	x.host.options.Evict, x.plugin.handle, pod.Spec.Priority = func([]*v1.Pod) {}, onePod{handle}, new(int32(100))
	return fullCluster{x, onePod{handle}, pod, statuses}
}

func (x fullCluster) begin() (fwk.CycleState, *run.CycleState) {
	list, _ := x.handle.Snapshot.List()
	state := framework.NewCycleState()
	return state, x.host.cycles.Begin(state, "berth", x.pod, list)
}

func (x fullCluster) attempt(t *testing.T) (*fwk.PostFilterResult, *fwk.Status) {
	state, cs := x.begin()
	defer cs.End()
	return x.plugin.PostFilter(t.Context(), state, x.pod, x.statuses)
}

// tarpit is onePod with pods that are slow to remove.
type tarpit struct {
	onePod
	only string // the node on which that helps, if not on all
}

func (h tarpit) RunPreFilterExtensionRemovePod(_ context.Context, _ fwk.CycleState, _ *v1.Pod, _ fwk.PodInfo, ni fwk.NodeInfo) *fwk.Status {
	if time.Sleep(10 * time.Millisecond); h.only != "" && h.only != ni.Node().Name {
		return fwk.NewStatus(fwk.Error, "no")
	}
	return nil
}

// Pods that are slow to simulate don't keep a policy from making room, however many there are.
func TestSlowVictims(t *testing.T) {
	schedulermetrics.Register()
	for _, c := range []struct {
		nodes, pods, attempts int
		onlyLast              bool
	}{
		{1, 100, 1, false},
		{100, 20, 1, false},
		{300, 1, 2, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			x := newFullCluster(t, c.nodes, c.pods, 1)
			slow := tarpit{onePod: x.handle}
			if list, _ := x.handle.Snapshot.List(); c.onlyLast {
				slow.only = list[len(list)-1].Node().Name
			}
			x.plugin.handle = slow
			for left := c.attempts; left > 0; left-- {
				_, s := x.attempt(t)
				code, want := fwk.Success, fmt.Sprintf("evicting %d pods", c.pods)
				if left > 1 {
					code, want = fwk.UnschedulableAndUnresolvable, "no time to look for victims"
				}
				if s.Code() != code || !strings.Contains(s.Message(), want) {
					t.Fatalf("%d nodes: want %v and %q, got %v", c.nodes, code, want, s)
				}
				if _, again := x.host.desk.Waker.Agenda.Pods[x.pod.UID]; left > 1 && !again {
					t.Errorf("%d nodes: want the pod tried again", c.nodes)
				}
			}
			x.host.podGone(x.pod)
			if _, kept := x.host.searches.Load(x.pod.UID); kept {
				t.Error("want a deleted pod forgotten")
			}
		})
	}
}

// If another policy has no time for dry runs, the pod's reason says so.
func TestSearchOutOfTime(t *testing.T) {
	schedulermetrics.Register()
	x := newFullCluster(t, 1, 1, 2)
	x.versions[1].Points[abi.PostFilter] = false
	state, cs := x.begin()
	defer cs.End()
	_ = cs.Part(1).Blame(abi.Filter, &guest.Fault{Cause: guest.Fuel, Long: true, Strict: true, Err: run.ErrSlow})
	const want = "pools-0: the search for victims ended early: pools-1: "
	if _, s := x.plugin.PostFilter(t.Context(), state, x.pod, x.statuses); !s.IsRejected() || !strings.HasPrefix(s.Message(), want) {
		t.Errorf("want a rejection with %q, got %v", want, s)
	}
}

// watched is onePod with a function that each removal calls.
type watched struct {
	onePod
	removing func()
}

func (h watched) RunPreFilterExtensionRemovePod(context.Context, fwk.CycleState, *v1.Pod, fwk.PodInfo, fwk.NodeInfo) *fwk.Status {
	h.removing()
	return nil
}

// Other policies charge dry runs to the policy that asks for them.
func TestSearcherIsKnown(t *testing.T) {
	schedulermetrics.Register()
	x, searchers := newFullCluster(t, 1, 1, 1), sets.New[*string]()
	x.plugin.handle = watched{x.handle, func() { searchers.Insert(x.host.world.Searcher.Load()) }}
	state, cs := x.begin()
	defer cs.End()
	x.plugin.PostFilter(t.Context(), state, x.pod, x.statuses)
	if after := x.host.world.Searcher.Load(); !searchers.Equal(sets.New(&cs.Policies[0].Name)) || after != nil {
		t.Errorf("want the policy's name during its dry runs and none after them, got %v and %v", searchers, after)
	}
}

// gone is a plugin's state: the names of the pods that it was told are removed.
type gone struct{ sets.Set[string] }

func (g gone) Clone() fwk.StateData { return gone{g.Set.Clone()} }

func goneIn(state fwk.CycleState) gone {
	d, _ := state.Read("gone")
	return d.(gone)
}

// noting is a handle whose filter names the pods that are gone, and counts those that are left.
type noting struct {
	onePod
	added *int
}

func (noting) RunPreFilterExtensionRemovePod(_ context.Context, state fwk.CycleState, _ *v1.Pod, p fwk.PodInfo, _ fwk.NodeInfo) *fwk.Status {
	goneIn(state).Insert(p.GetPod().Name)
	return nil
}

func (h noting) RunPreFilterExtensionAddPod(_ context.Context, state fwk.CycleState, _ *v1.Pod, p fwk.PodInfo, _ fwk.NodeInfo) *fwk.Status {
	*h.added++
	goneIn(state).Delete(p.GetPod().Name)
	return nil
}

func (noting) RunFilterPluginsWithNominatedPods(_ context.Context, state fwk.CycleState, _ *v1.Pod, ni fwk.NodeInfo) *fwk.Status {
	return fwk.NewStatus(fwk.Unschedulable, fmt.Sprint(sets.List(goneIn(state).Set), len(ni.GetPods())))
}

// A dry run that goes on from the last one answers as a new one does.
func TestDryRunsGoOn(t *testing.T) {
	schedulermetrics.Register()
	for putsBack, points := range map[bool][]abi.Point{true: {abi.RemovePod, abi.AddPod}, false: {abi.RemovePod}} {
		handle, statuses := fullNodes(2, 8)
		nodes, _ := handle.Snapshot.List()
		cycle := &run.Cycle{Statuses: statuses, Policies: []*run.CyclePolicy{{Version: runtest.Version(t, "p", "", points...)}}}
		added, r := 0, rand.New(rand.NewPCG(1, 2))
		q := &postFilter{
			Berth: &Berth{handle: noting{onePod{handle}, &added}}, ctx: t.Context(), cs: &run.CycleState{Cycle: cycle},
			state: framework.NewCycleState(), nodes: handle.Snapshot,
		}
		q.state.Write("gone", gone{sets.New[string]()})
		for i := range 500 {
			node, remove := nodes[i/10%2], []any{}
			for _, ni := range nodes {
				for _, p := range ni.GetPods() {
					if n := r.IntN(40); n == 0 || ni == node && n < 30 {
						remove = append(remove, map[string]any{"node": ni.Node().Name, "uid": string(p.GetPod().UID)})
					}
				}
			}
			question, until := map[string]any{"node": node.Node().Name, "remove": remove}, time.Now().Add(time.Minute)
			got, err := q.dryRuns(dryRunOf(t, question), until)
			want, _ := q.dryRuns(dryRunOf(t, question, question), until) // these have copies of their own
			if err != nil || !cmp.Equal(want[0], got[0]) {
				t.Fatalf("question %d: want %v, got %v, %v", i, want, got, err)
			}
		}
		if added > 0 != putsBack {
			t.Errorf("%v: want pods put back only with add_pod, got %d", points, added)
		}
	}
}

// A state keeps all its changes, so a long search needs new ones.
func TestDraftWearsOut(t *testing.T) {
	const pods = 4
	handle, _ := fullNodes(1, pods)
	node, _ := handle.Snapshot.Get("n0")
	all := trial{node: node}
	for _, p := range node.GetPods() {
		all.remove = append(all.remove, world.PlacedPod{Node: node, Pod: p})
	}
	for changes, want := range map[int]bool{draftChanges * pods: true, draftChanges*pods + 1: false} {
		if d := (draft{nodes: map[string]fwk.NodeInfo{"n0": node}, changes: changes}); d.serves(all, 1) != want {
			t.Errorf("after %d changes: want it used again %t", changes, want)
		}
	}
}

// Bisection finds the victims that putting back each pod in turn finds.
func TestReprieve(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for range 1000 {
		room, sizes, want, all := r.IntN(200), make([]int, r.IntN(30)), []int{}, 0
		left := room
		for i := range sizes {
			sizes[i] = 1 + r.IntN(30)
			if all += sizes[i]; sizes[i] > left {
				want = append(want, i)
			} else {
				left -= sizes[i]
			}
		}
		got := reprieve(t.Context(), len(sizes), func(without []int) bool {
			used := all
			for _, i := range without {
				used -= sizes[i]
			}
			return used <= room
		})
		if diff := cmp.Diff(want, got); diff != "" {
			t.Fatalf("%v in %d: want (-), got (+):\n%s", sizes, room, diff)
		}
	}
}

// crowding is a handle whose filter has one answer for a node with pods.
type crowding struct {
	onePod
	code fwk.Code
}

func (h crowding) RunFilterPluginsWithNominatedPods(_ context.Context, _ fwk.CycleState, _ *v1.Pod, ni fwk.NodeInfo) *fwk.Status {
	if len(ni.GetPods()) == 0 {
		return nil
	}
	return fwk.NewStatus(h.code)
}

// Victims are named by their places in the question, even if it repeats a pod. An error makes no pod a victim.
func TestPlacesOfVictims(t *testing.T) {
	schedulermetrics.Register()
	handle, statuses := fullNodes(1, 2)
	node, _ := handle.Snapshot.Get("n0")
	q := &postFilter{
		Berth: &Berth{}, ctx: t.Context(), cs: &run.CycleState{Cycle: &run.Cycle{Statuses: statuses}},
		state: framework.NewCycleState(), nodes: handle.Snapshot,
	}
	var remove []any
	for _, i := range []int{0, 0, 1} {
		remove = append(remove, map[string]any{"node": "n0", "uid": string(node.GetPods()[i].GetPod().UID)})
	}
	for code, want := range map[fwk.Code]map[string]any{
		fwk.Unschedulable: {"code": 0, "reasons": []string{}, "victims": []any{0, 2}},
		fwk.Success:       {"code": 0, "reasons": []string{}, "victims": []any{}},
		fwk.Error:         {"code": 1, "reasons": []string{}},
	} {
		q.handle = crowding{onePod{handle}, code}
		got, err := q.dryRuns(dryRunOf(t, map[string]any{"node": "n0", "remove": remove, "fewest": true}), time.Now().Add(time.Minute))
		if err != nil || !cmp.Equal([]any{want}, got) {
			t.Errorf("%v: want %v, got %v and %v", code, want, got, err)
		}
	}
}
