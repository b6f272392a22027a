// SPDX-License-Identifier: Apache-2.0

package simulator

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/dynamic/fake"
	clientset "k8s.io/client-go/kubernetes/fake"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/framework"
	st "k8s.io/kubernetes/pkg/scheduler/testing"

	"github.com/berth-scheduler/berth/host"
	"github.com/berth-scheduler/berth/host/hosttest"
	"github.com/berth-scheduler/berth/host/intern"
	"github.com/berth-scheduler/berth/host/record"
	"github.com/berth-scheduler/berth/host/view"
)

const stock = `{"apiVersion": "kubescheduler.config.k8s.io/v1", "kind": "KubeSchedulerConfiguration"}`

// hostOptions let the simulators of all tests share what they compile.
var hostOptions = host.Options{CompileInProcess: true}

func TestMain(m *testing.M) {
	var err error
	if hostOptions.CacheDir, err = os.MkdirTemp("", "berth-cache-"); err != nil {
		panic(err)
	}
	defer os.RemoveAll(hostOptions.CacheDir)
	m.Run()
}

// of is a simulator of a cluster with some objects.
func of(t testing.TB, configuration string, objects ...runtime.Object) *Simulator {
	t.Helper()
	cfg, err := ParseConfig([]byte(configuration))
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	t.Cleanup(cancel)
	s, err := New(ctx, Options{
		Config: cfg, Client: clientset.NewClientset(objects...), Dynamic: fake.NewSimpleDynamicClient(runtime.NewScheme()),
		Host: hostOptions, Now: began,
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Close)
	return s
}

func node(name, cpu string) *st.NodeWrapper {
	return st.MakeNode().Name(name).Label("zone", "a").Capacity(map[v1.ResourceName]string{v1.ResourceCPU: cpu, v1.ResourceMemory: "64Gi", v1.ResourcePods: "110"})
}

func pod(name, cpu string) *st.PodWrapper {
	return st.MakePod().Namespace("default").Name(name).UID(name).SchedulerName(v1.DefaultSchedulerName).Req(map[v1.ResourceName]string{v1.ResourceCPU: cpu})
}

// A decision has the scheduler's own words, and the reasons of each node.
func TestPending(t *testing.T) {
	s := of(t, stock,
		node("small", "1").Obj(), node("full", "4").Obj(), node("tainted", "8").Taints([]v1.Taint{{Key: "gpu", Effect: v1.TaintEffectNoSchedule}}).Obj(),
		pod("other", "3").Node("full").Obj())
	waiting := pod("waiting", "2").Obj()
	d, err := s.Decide(t.Context(), waiting)
	if err != nil {
		t.Fatal(err)
	}
	want := &Decision{
		Pod: "default/waiting", Scheduler: "default-scheduler", Nodes: 3,
		Message: "0/3 nodes are available: 1 node(s) had untolerated taint(s), 2 Insufficient cpu.",
		Rejected: []Rejection{
			{Node: "full", Reasons: []Reason{{Plugin: "NodeResourcesFit", Reason: "Insufficient cpu"}}},
			{Node: "small", Reasons: []Reason{{Plugin: "NodeResourcesFit", Reason: "Insufficient cpu"}}, Final: true},
			{Node: "tainted", Reasons: []Reason{{Plugin: "TaintToleration", Reason: "node(s) had untolerated taint(s)"}}, Final: true},
		},
	}
	if diff := cmp.Diff(want, d); diff != "" {
		t.Errorf("-want +got\n%s", diff)
	}
	changes, err := s.Changes(t.Context(), waiting, d)
	if err != nil {
		t.Fatal(err)
	}
	wantChanges := []Change{
		{What: []string{"with 1 of cpu requested instead of 2"}, Node: "full", Nodes: 2},
		{What: []string{"with a toleration for the taint gpu:NoSchedule"}, Node: "tainted", Nodes: 1},
	}
	if diff := cmp.Diff(wantChanges, changes, cmpopts.IgnoreUnexported(Change{})); diff != "" {
		t.Errorf("changes: -want +got\n%s", diff)
	}
}

// A pod that is being made smaller still takes what it has.
func TestChangesDuringResize(t *testing.T) {
	shrinking := pod("other", "1").Node("n").Obj()
	had := v1.ResourceList{v1.ResourceCPU: resource.MustParse("3")}
	shrinking.Status.ContainerStatuses = []v1.ContainerStatus{
		{Name: shrinking.Spec.Containers[0].Name, AllocatedResources: had, Resources: &v1.ResourceRequirements{Requests: had}},
	}
	s, waiting := of(t, stock, node("n", "4").Obj(), shrinking), pod("waiting", "2").Obj()
	d, err := s.Decide(t.Context(), waiting)
	if err != nil {
		t.Fatal(err)
	}
	changes, err := s.Changes(t.Context(), waiting, d)
	if err != nil || len(changes) != 1 || changes[0].What[0] != "with 1 of cpu requested instead of 2" {
		t.Errorf("want the free CPU proposed, got %v, %v", changes, err)
	}
}

// A pod can't add lines of its own to what an operator reads.
func TestChangesPrintable(t *testing.T) {
	waiting := pod("waiting", "1").SpreadConstraint(1, "zone\nNote: forged", v1.DoNotSchedule, nil, nil, nil, nil, nil).Obj()
	changes, err := of(t, stock, node("n", "4").Obj()).Changes(t.Context(), waiting, &Decision{})
	if want := "for zone?Note: forged"; err != nil || len(changes) != 1 || !strings.HasSuffix(changes[0].What[0], want) {
		t.Errorf("want a change that ends with %q, got %v, %v", want, changes, err)
	}
}

// Only an init container requests something.
func TestChangesOfInitContainer(t *testing.T) {
	waiting := pod("waiting", "9").Obj()
	waiting.Spec.InitContainers, waiting.Spec.Containers = waiting.Spec.Containers, []v1.Container{{Name: "main"}}
	s := of(t, stock, node("n", "4").Obj())
	changes, err := s.Changes(t.Context(), waiting, &Decision{})
	if want := "with 4 of cpu requested instead of 9"; err != nil || len(changes) != 1 || changes[0].What[0] != want {
		t.Errorf("want %q, got %v, %v", want, changes, err)
	}
	waiting.Spec.Overhead = v1.ResourceList{v1.ResourceCPU: resource.MustParse("1")}
	changes, err = s.Changes(t.Context(), waiting, &Decision{})
	if want := "with 4 of cpu requested instead of 10"; err != nil || len(changes) != 1 || changes[0].What[0] != want {
		t.Errorf("want %q, got %v, %v", want, changes, err)
	}
	waiting.Spec.Overhead[v1.ResourceCPU] = resource.MustParse("5")
	if changes, err := s.Changes(t.Context(), waiting, &Decision{}); err != nil || len(changes) != 0 {
		t.Errorf("want no change that helps against the overhead, got %v, %v", changes, err)
	}
}

// Memory is proposed in whole MiB, also for the largest request.
func TestChangesOfMemory(t *testing.T) {
	memory := func(name, size string) *st.PodWrapper {
		return pod(name, "1").Req(map[v1.ResourceName]string{v1.ResourceMemory: size})
	}
	s := of(t, stock, node("n", "4").Obj(), memory("other", "1G").Node("n").Obj())
	for _, size := range []string{"100G", "7Ei"} {
		waiting := memory("waiting", size).Obj()
		changes, err := s.Changes(t.Context(), waiting, &Decision{})
		if want := "with 64582Mi of memory requested instead of " + size; err != nil || len(changes) != 1 || changes[0].What[0] != want {
			t.Errorf("want %q, got %v, %v", want, changes, err)
		}
	}
}

// The scheduler repeats an attempt in which a call about several nodes was cut short. A decision is that of the second.
func TestStarvedAttempt(t *testing.T) {
	large := pod("large", "1").Namespace("tenant").Node("b").Obj()
	large.Spec.Containers[0].Env = []v1.EnvVar{{Name: "a", Value: strings.Repeat("x", 1_200_000)}}
	s := of(t, withSpec(t, "github.com/berth-scheduler/berth/test/conformance/guests/nosy", "", "spec: {config: {at: pre_filter}}\n"),
		node("a", "4").Obj(), node("b", "4").Obj(), large)
	if d, err := s.Decide(t.Context(), pod("p", "1").Obj()); err != nil || d.Node == "" || len(d.Policies) != 1 {
		t.Errorf("want a node by the policy, got %+v, %v", d, err)
	}
	if placed, err := s.Place(t.Context(), pod("q", "1").Namespace("other").Obj()); placed == nil {
		t.Errorf("want the pod placed, got %v", err)
	}
}

// On random clusters two simulators say the same, scores add up to the choice, and for nearly all
// pending pods there is a change with which the pod runs.
func TestRandomClusters(t *testing.T) {
	pending, helped := 0, 0
	defer func() {
		if 100*helped < 95*pending || pending < 50 {
			t.Errorf("want help for 95 of 100 pending pods, got it for %d of %d", helped, pending)
		}
	}()
	for seed := range uint64(8) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			r := rand.New(rand.NewPCG(seed, 1))
			var objects []runtime.Object
			for i := range 20 {
				n := node(fmt.Sprintf("node-%02d", i), fmt.Sprint(1+r.IntN(8)))
				n.Label("zone", fmt.Sprint(r.IntN(3)))
				if r.IntN(4) == 0 {
					n.Taints([]v1.Taint{{Key: fmt.Sprint("taint-", r.IntN(2)), Effect: v1.TaintEffectNoSchedule}})
				}
				objects = append(objects, n.Obj())
				if r.IntN(2) == 0 {
					objects = append(objects, pod(fmt.Sprint("running-", i), "1").Node(n.Obj().Name).Obj())
				}
			}
			a, b := of(t, stock, objects...), of(t, stock, objects...)
			for i := range 20 {
				p := pod(fmt.Sprint("pod-", i), fmt.Sprint(1+r.IntN(10)))
				if r.IntN(2) == 0 {
					p.NodeSelector(map[string]string{"zone": fmt.Sprint(r.IntN(4))})
				}
				d := check(t, a, b, p.Obj())
				if d.Node != "" {
					continue
				}
				pending++
				changes, err := a.Changes(t.Context(), p.Obj(), d)
				if err != nil {
					t.Fatal(err)
				}
				for _, c := range changes {
					if again, err := b.Decide(t.Context(), c.of(p.Obj())); err != nil || again.Node != c.Node {
						t.Errorf("pod %s %v: want node %s, got %+v, %v", p.Obj().Name, c.What, c.Node, again, err)
					}
				}
				helped += min(len(changes), 1)
			}
		})
	}
}

// check has both decide about a pod, and looks at what they say.
func check(t *testing.T, a, b *Simulator, p *v1.Pod) *Decision {
	t.Helper()
	d, err := a.Decide(t.Context(), p)
	if err != nil || d.Failure != "" {
		t.Fatal(d, err)
	}
	again, err := b.Decide(t.Context(), p)
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(d, again); diff != "" {
		t.Errorf("pod %s: want one answer, got two:\n%s", p.Name, diff)
	}
	for i, s := range d.Scores {
		var sum int64
		for _, part := range s.Parts {
			sum += part.Score
		}
		if sum != s.Total || i == 0 && s.Node != d.Node || s.Total > d.Scores[0].Total {
			t.Errorf("pod %s: want scores that add up to the choice of %s, got %v", p.Name, d.Node, d.Scores)
		}
	}
	if fits := max(len(d.Scores), min(len(d.Node), 1)); fits+len(d.Rejected) != d.Nodes {
		t.Errorf("pod %s: want a word about each of %d nodes, got %d that fit and %d that don't", p.Name, d.Nodes, fits, len(d.Rejected))
	}
	return d
}

// Pods that are placed take the room of those that come later, and are seen by other decisions.
func TestPlace(t *testing.T) {
	s := of(t, stock, node("a", "3").Obj(), node("b", "2").Obj())
	var got []string
	for i := range 4 {
		placed, err := s.Place(t.Context(), pod(fmt.Sprint("pod-", i), "2").Obj())
		if err != nil {
			t.Fatal(err)
		}
		if placed == nil {
			got = append(got, "none")
			continue
		}
		got = append(got, placed.Spec.NodeName)
	}
	if diff := cmp.Diff([]string{"a", "b", "none", "none"}, got); diff != "" {
		t.Errorf("-want +got\n%s", diff)
	}
	d, err := s.Decide(t.Context(), pod("small", "1").Obj())
	if err != nil {
		t.Fatal(err)
	}
	if d.Node != "a" || len(d.Rejected) != 1 {
		t.Errorf("want the rest of node a, got %+v", d)
	}
}

// Among equal nodes a seed chooses as evenly as chance, and the same again; without one it is the
// first by name.
func TestTies(t *testing.T) {
	nodes := map[string]int{}
	for i := range 4 {
		nodes[fmt.Sprint("node-", i)] = 0
	}
	choices := func(seed uint64) (list []string) {
		for i := range 400 {
			scores := make([]fwk.NodePluginScores, 0, len(nodes)+1)
			for name := range nodes { // in any order
				scores = append(scores, fwk.NodePluginScores{Name: name, TotalScore: 5})
			}
			scores = append(scores, fwk.NodePluginScores{Name: "a-worse", TotalScore: 4})
			settle(scores, types.UID(fmt.Sprint(i)), seed)
			list = append(list, framework.NewSortedScoredNodes(scores).Pop().Name)
		}
		return list
	}
	for _, name := range choices(0) {
		if name != "node-0" {
			t.Fatalf("without a seed: want node-0, got %s", name)
		}
	}
	first := choices(7)
	if diff := cmp.Diff(first, choices(7)); diff != "" {
		t.Errorf("want the same choices again, got others:\n%s", diff)
	}
	for _, name := range first {
		nodes[name]++
	}
	for name, n := range nodes {
		if n < 70 || n > 130 {
			t.Errorf("%s: want it chosen some 100 times of 400, got %d", name, n)
		}
	}
}

// withPolicy is a configuration with the policy of a package, which is named like it.
func withPolicy(t testing.TB, pkg, flags string) string { return withSpec(t, pkg, flags, "") }

// withSpec is withPolicy with more lines of policy.yaml.
func withSpec(t testing.TB, pkg, flags, spec string) string {
	wasm, err := hosttest.BuildGuest(pkg, flags)
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	if err := os.Mkdir(filepath.Join(dir, filepath.Base(pkg)), 0o700); err != nil {
		t.Fatal(err)
	}
	for name, text := range map[string][]byte{"policy.yaml": []byte("apiVersion: berth.dev/v1alpha1\nkind: SchedulerPolicy\n" + spec), "policy.wasm": wasm} {
		if err := os.WriteFile(filepath.Join(dir, filepath.Base(pkg), name), text, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return fmt.Sprintf(`{"apiVersion": "kubescheduler.config.k8s.io/v1", "kind": "KubeSchedulerConfiguration", "profiles": [{
		"plugins": {"multiPoint": {"enabled": [{"name": "Berth", "weight": 100}, {"name": "BerthScoreRemainder", "weight": 1}]}},
		"pluginConfig": [{"name": "Berth", "args": {"apiVersion": "berth.dev/v1alpha1", "kind": "BerthArgs", "policyDir": %q}}]}]}`, dir)
}

// The simulator doesn't take a policy's reason for an answer that is still to come.
func TestImitatedWait(t *testing.T) {
	d, err := of(t, withPolicy(t, "./testdata/waits", "")).Decide(t.Context(), pod("p", "1").Obj())
	if err != nil || len(d.Gates) != 1 || d.Gates[0].Plugin != "policy waits" {
		t.Errorf("want the policy's gate, got %+v, %v", d, err)
	}
}

// Policies are told the time of the snapshot, and in a replay that of the attempt, whenever that is
// asked.
func TestClock(t *testing.T) {
	configuration := withPolicy(t, "./testdata/clock", "")
	s, waiting := of(t, configuration, node("a", "1").Obj()), pod("waiting", "1").Obj()
	d, err := s.Decide(t.Context(), waiting)
	if err != nil || d.Failure != "" {
		t.Fatal(d, err)
	}
	if want := "clock: at 2026-12-22T09:00:00Z"; !strings.Contains(d.Message, want) {
		t.Errorf("want %q, got %q", want, d.Message)
	}
	p := newPast()
	p.tried(waiting, "")
	p.Objects = []*record.Object{{Node: node("a", "1").Obj()}, {Pod: waiting}}
	got, _ := replayed(t, configuration, &p.Record)
	if want := "clock: at 2026-12-22T09:00:01Z"; len(got) != 1 || !strings.Contains(got[0].Message, want) {
		t.Errorf("replay: want %q, got %v", want, got)
	}
}

// Once a pod is placed, policies see what was written in the end, not what reserve had promised.
func TestPromiseEnds(t *testing.T) {
	const spec = "spec: {config: {reserve: patch, preBind: patch}, permissions: [{action: patch}, {action: bind}, {action: event}]}"
	a := node("a", "1").Obj()
	s := of(t, withSpec(t, "../../test/conformance/guests/binder", "", spec), a)
	placed, err := s.Place(t.Context(), pod("p", "1").Obj())
	if placed == nil || placed.Annotations["node"] != "a" {
		t.Fatalf("want the pod placed with the annotation of pre_bind, got %v and %v", placed, err)
	}
	encoder := view.NewEncoder(intern.New(intern.MaxBytes, intern.MaxCount), []string{"node.pods/node"})
	shown := func(p *v1.Pod) []byte {
		record, err := encoder.Node(nil, view.Sketch(a, nil, []fwk.PodInfo{view.Placed(p)}))
		if err != nil {
			t.Fatal(err)
		}
		return record
	}
	if diff := cmp.Diff(shown(placed.DeepCopy()), shown(placed)); diff != "" {
		t.Errorf("the node's data (-want +got):\n%s", diff)
	}
}
