// SPDX-License-Identifier: Apache-2.0

package conformance

import (
	"context"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	dynamicfake "k8s.io/client-go/dynamic/fake"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/features"
	st "k8s.io/kubernetes/pkg/scheduler/testing"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host"
	"github.com/berth-scheduler/berth/host/points"
)

// attemptPoints are the points of an attempt, in an order in which one run can pass them.
var attemptPoints = []abi.Point{
	abi.PreEnqueue, abi.PreFilter, abi.AddPod, abi.RemovePod, abi.Filter, abi.PostFilter, abi.PreScore, abi.Score, abi.NormalizeScore,
	abi.Reserve, abi.Permit, abi.PreBindPreFlight, abi.PreBind, abi.Bind, abi.PostBind, abi.Unreserve,
}

// otherPoints are the others at which testTenant asks policies, and groupPoints those of a
// pod group. Events need a scheduler that runs.
var (
	otherPoints = []abi.Point{abi.QueueKey, abi.SignPod}
	groupPoints = []abi.Point{abi.GeneratePlacements, abi.ScorePlacement, abi.NormalizePlacementScore, abi.PodGroupPostFilter}
	tenantCases = map[abi.Point]func(*testing.T, Engine){abi.QueueingHint: tenantEvents}
)

// witnesses are the policies of testTenant, each for a namespace of its name.
var witnesses = []struct{ name, guest, failurePolicy string }{
	{"victim", witness, "Fail"},
	{"lenient", witnessCustom, "Ignore"},
}

// queued has the plugins of the queue look at a pod, as when it is created.
func (w *World) queued(p *v1.Pod) string {
	fw, said := w.framework(p), ""
	w.Eventually("an answer about the queue", func() bool {
		for _, plugin := range fw.PreEnqueuePlugins() {
			if said = describe(plugin.PreEnqueue(w.ctx, p)); said != "" {
				break
			}
		}
		return !strings.HasSuffix(said, "waiting for the policy's answer")
	})
	return said
}

// groupAttempt runs the points of a pod group whose pods, or which itself, somebody
// changed.
func (w *World) groupAttempt(pods func(p *v1.Pod), labels map[string]string) map[string]string {
	w.Refresh()
	pg := st.MakePodGroup().Namespace("groups").Name("group").UID("group").MinCount(2).Obj()
	pg.Labels = labels
	var members []*v1.Pod
	for _, name := range []string{"m-0", "m-1"} {
		p := pod(name).Namespace("groups").PodGroupName("group").Obj()
		pods(p)
		members = append(members, p)
	}
	r := w.trialOf(pg, members...)
	placements, generated := r.generate()
	_, status := w.plugin().PodGroupPostFilter(w.ctx, r.state, r.info, func(context.Context) (*fwk.PodGroupAssignments, *fwk.Status) { return nil, nil })
	return map[string]string{"generate_placements": generated, "score_placement": r.score(placements), "pod_group_post_filter": describe(status)}
}

// scoreOf is what policies give a node among all, whether it fits or not.
func (w *World) scoreOf(namespace, node string) (sum int64) {
	w.Refresh()
	r := w.newRun(namespace, "p")
	r.at(abi.PreFilter)
	r.at(abi.PreScore)
	all, status := w.framework(r.pod).RunScorePlugins(w.ctx, r.state, r.pod, r.nodes)
	if !status.IsSuccess() {
		w.Fatal(describe(status))
	}
	for _, s := range all[slices.IndexFunc(all, func(n fwk.NodePluginScores) bool { return n.Name == node })].Scores {
		if s.Name == host.Name || s.Name == host.RemainderName {
			sum += s.Score
		}
	}
	return sum
}

// faultless wants no fault of a policy, at any point.
func (w *World) faultless(t *testing.T, policy string) {
	t.Helper()
	for _, i := range points.Table() {
		for _, cause := range []string{"trap", "fuel", "memory", "bad_result", "lost_state"} {
			if n := w.faults(policy, i.Point.String(), cause); n != 0 {
				t.Errorf("%s: %s: want no fault, got %v of cause %s", policy, i.Point, n, cause)
			}
		}
	}
}

// testTenant has objects of a tenant with too much of something, on a node and to be
// scheduled. At no point does it change what others get, or count as the policy's fault.
func testTenant(t *testing.T, e Engine) {
	asked := slices.Concat(attemptPoints, otherPoints, groupPoints)
	for _, i := range points.Table() {
		if _, elsewhere := tenantCases[i.Point]; slices.Contains(asked, i.Point) == elsewhere {
			t.Errorf("%s: want a tenant's objects played, here or elsewhere", i.Point)
		}
	}
	for point, run := range tenantCases {
		t.Run(point.String(), func(t *testing.T) { run(t, e) })
	}
	gates(t, features.GenericWorkload, features.TopologyAwareWorkloadScheduling)
	policies := []Policy{
		{Name: "zones", Module: goGuest(t, placer), Config: "{nodes: [n1, n2]}", Fields: "permissions: [{action: evict}]\n" + inNamespace("groups")},
		{Name: "signer", Module: goGuest(t, signer), Fields: inNamespace("signed")},
	}
	var own []runtime.Object
	for _, x := range witnesses {
		fields := "permissions: [{resource: example.com/v1/odds}, {action: bind}]\nfailurePolicy: " + x.failurePolicy + "\n" + inNamespace(x.name)
		policies, own = append(policies, Policy{Name: x.name, Module: goGuest(t, x.guest), Fields: fields}), append(own, odd(x.name, "own", ""))
	}
	declared := dynamicfake.NewSimpleDynamicClientWithCustomListKinds(runtime.NewScheme(), map[schema.GroupVersionResource]string{odds: "OddList"}, own...)
	w := e.NewWorld(t, Setting{Gang: true, Generator: host.PlacementName, Sort: true, Options: host.Options{Dynamic: declared}})
	w.AddNodes(node("n1", "a", 4), node("n2", "b", 4))
	w.Load(policies...)
	name := w.Named("victim")
	w.Eventually("the start gate opens", w.gateOpen) // else pre_enqueue asks nobody
	// attempts has what each witness says at each point, of a run that somebody changed.
	attempts := func(pod string, change func(*pointRun)) map[string]map[string]string {
		all := map[string]map[string]string{}
		for _, x := range witnesses {
			w.Refresh()
			run := w.newRun(x.name, pod)
			change(run)
			said := map[string]string{"queue_key": w.queued(run.pod)}
			for _, p := range attemptPoints {
				if said[p.String()] = run.at(p); p == abi.Filter {
					n2, _ := w.snapshot.Get("n2")
					said["filter with nominated pods"] = describe(w.framework(run.pod).RunFilterPluginsWithNominatedPods(w.ctx, run.state, run.pod, n2))
				}
			}
			all[x.name] = said
		}
		return all
	}
	unchanged, usual := func(*v1.Pod) {}, func(*pointRun) {}
	wantGroup := w.groupAttempt(unchanged, nil)
	want, instances := attempts("before", usual), map[string]float64{}
	for _, x := range witnesses {
		if got := want[x.name]["post_filter"]; !strings.HasSuffix(got, ": seen") {
			t.Fatalf("%s: want nodes shown in post_filter, got %q", x.name, got)
		}
		instances[x.name] = w.instances(w.Named(x.name))
	}
	if w.calls(w.Named("lenient"), "normalize_score") == 0 {
		t.Fatal("want a policy asked at normalize_score, got none")
	}
	quiet := func(t *testing.T) {
		t.Helper()
		if diff := cmp.Diff(want, attempts("p", usual)); diff != "" {
			t.Errorf("another pod: want the same as before (-), got (+):\n%s", diff)
		}
		if diff := cmp.Diff(wantGroup, w.groupAttempt(unchanged, nil)); diff != "" {
			t.Errorf("another group: want the same as before (-), got (+):\n%s", diff)
		}
		for _, p := range policies {
			w.faultless(t, w.Named(p.Name))
		}
		for policy, before := range instances {
			if n := w.instances(w.Named(policy)) - before; n != 0 {
				t.Errorf("%s: want the first instances all the time, got %v more", policy, n)
			}
		}
	}
	for _, x := range excesses {
		t.Run(x.name, func(t *testing.T) {
			large := func(name, node string) *v1.Pod {
				p := pod(strings.ReplaceAll(x.name, " ", "-") + "-" + name).Namespace("tenant").Node(node).Obj()
				x.of(p)
				return p
			}
			placed := large("0", "n1")
			w.AddPods(placed, large("1", "n1"), large("2", "n1"))
			quiet(t)
			nominated := large("nominated", "")
			w.Nominate(nominated, "n2")
			added := w.calls(name, "add_pod")
			if diff := cmp.Diff(want, attempts("p", func(r *pointRun) { r.other = placed })); diff != "" {
				t.Errorf("added, removed and nominated: want the same as without (-), got (+):\n%s", diff)
			}
			if n := w.calls(name, "add_pod") - added; n != 2 {
				t.Errorf("want the placed and the nominated pod added, got %v calls", n)
			}
			w.Scheduler.SchedulingQueue.DeleteNominatedPodIfExists(nominated)
			if diff := cmp.Diff(wantGroup, w.groupAttempt(x.of, nil)); diff != "" {
				t.Errorf("in a pod group: want the same as without (-), got (+):\n%s", diff)
			}
			signed := pod("own").Namespace("signed").Obj()
			x.of(signed)
			w.framework(signed).SignPod(w.ctx, signed)
			if x.name != "labels" { // which alone can be too many to be shown
				if diff := cmp.Diff(want, attempts("own", func(r *pointRun) { x.of(r.pod) })); diff != "" {
					t.Errorf("its own attempt: want the same as without (-), got (+):\n%s", diff)
				}
				quiet(t)
				return
			}
			own, ignored := w.newRun("victim", "own").pod, w.newRun("lenient", "own") // what the policies match
			x.of(own)
			x.of(ignored.pod)
			for range 6 { // five faults in a row would be a quarantine
				a := w.Evaluate(own)
				if lacks := holds(a.PreFilter, "UnschedulableAndUnresolvable: ", name, `pod "own" is too large for the policy: want at most `, " entries, got "); lacks != nil {
					t.Errorf("want the pod refused by name, got %+v", a.Outcome())
				}
				if a := w.Evaluate(ignored.pod); len(a.feasible) != 2 || a.Score != "" {
					t.Errorf("with Ignore: want the pod to fit both nodes, got %+v", a.Outcome())
				}
			}
			quiet(t)
		})
	}
	for _, x := range witnesses {
		if got := w.scoreOf(x.name, "n2"); got == 0 {
			t.Errorf("%s: want a score for the node without pods, got 0", x.name)
		}
	}
	t.Run("labels of a pod group", func(t *testing.T) {
		if diff := cmp.Diff(wantGroup, w.groupAttempt(unchanged, numbered("l", 118_000))); diff != "" {
			t.Errorf("want the same as without (-), got (+):\n%s", diff)
		}
		quiet(t)
	})
	page, err := os.ReadFile("../../docs/failures.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, x := range burdens {
		t.Run(x.name, func(t *testing.T) {
			if !regexp.MustCompile(`(?m)^\| ` + x.row + `.* \| no \| `).Match(page) {
				t.Errorf("docs/failures.md: want a row %q that is no failure", x.row)
			}
			x.of(w, declared)
			if x.hides { // as those behind it do
				want["victim"]["filter"] = "Unschedulable: " + name + ": node n1: the node's data exceeds the policy's limit of 1 MiB"
				for _, x := range witnesses {
					if got := w.scoreOf(x.name, "n1"); got != 0 { // the policy would prefer a node on which it sees no pods
						t.Errorf("%s: want the lowest score for the node, got %d", x.name, got)
					}
				}
			}
			quiet(t)
		})
	}
}

// tenantEvents has a tenant create each kind of large pod, and a large node come, while pods of others wait for events.
func tenantEvents(t *testing.T, e Engine) {
	const pending = 5
	w, policy, _ := e.waitingFor(t, pending, 1)
	event := func(what string, create func()) {
		before := w.calls(policy, "queueing_hint")
		create()
		w.Eventually("the policy is asked about "+what, func() bool { return w.calls(policy, "queueing_hint") >= before+pending })
	}
	tried := w.calls(policy, "filter")
	for i, x := range excesses {
		p := pod(fmt.Sprint("large-", i)).Namespace("tenant").Node("n1").Obj()
		x.of(p)
		event(x.name, func() { w.Create(p) })
	}
	if n := w.calls(policy, "filter") - tried; n != 0 {
		t.Errorf("want no pod tried for events that don't help, got %v calls of filter", n)
	}
	n := node("n3", "c", 4)
	n.Labels, n.Annotations = numbered("l", 80_000), numbered("a", 43_000)
	event("a node", func() {
		if _, err := w.Client.CoreV1().Nodes().Create(w.ctx, n, metav1.CreateOptions{}); err != nil {
			t.Fatal(err)
		}
	})
	w.Create(pod("db").Namespace("tenant").Label("db", "").Node("n2").Obj())
	w.Bound(pod("p-0").Namespace("team").Obj())
	w.faultless(t, policy)
}

// testTenantFaults has a tenant that knows pods on which a policy fails. The policy is
// quarantined for this tenant, and goes on for others, also if they come later.
func testTenantFaults(t *testing.T, e Engine) {
	for _, before := range []bool{true, false} {
		t.Run(fmt.Sprint("others came before ", before), func(t *testing.T) {
			w := e.NewWorld(t, Setting{})
			w.AddNodes(node("n1", "a", 4))
			name := w.Load(Policy{Name: "panics", Module: goGuest(t, chameleon), Config: "{filter: panic, when: bad}"})
			other := func() {
				t.Helper()
				if a := w.Evaluate(pod("p").Namespace("other").Obj()); a.Nodes["n1"] != "" || a.PreFilter != "" {
					t.Errorf("want pods of others decided about, got %+v", a.Outcome())
				}
			}
			says := name + ": quarantined after repeated faults"
			if before {
				other()
				says += " with pods of this namespace"
			}
			for range 2 * quarantineAfter {
				w.Evaluate(pod("bad").Namespace("tenant").Label("bad", "").Obj())
			}
			if got := w.Evaluate(pod("p").Namespace("tenant").Obj()).PreFilter; !strings.Contains(got, says) {
				t.Errorf("want the tenant told %q, got %q", says, got)
			}
			if n := w.faults(name, "filter", "trap"); n != quarantineAfter {
				t.Errorf("want %d faults, got %v", quarantineAfter, n)
			}
			other()
		})
	}
	t.Run("pod groups", func(t *testing.T) {
		gates(t, features.GenericWorkload, features.TopologyAwareWorkloadScheduling)
		w := e.NewWorld(t, Setting{Gang: true, Generator: host.PlacementName})
		w.zoned()
		name := w.Load(Policy{Name: "zones", Module: goGuest(t, placer), Fields: "permissions: [{action: evict}]"})
		generate := func(ns, do string) string {
			w.Refresh()
			pg := st.MakePodGroup().Namespace(ns).Name("group").UID(types.UID(ns)).MinCount(1).Obj()
			pg.Labels = map[string]string{"do": do}
			_, got := w.trialOf(pg, pod(ns).Namespace(ns).PodGroupName("group").Obj()).generate()
			return got
		}
		for range 2 * quarantineAfter {
			generate("tenant", "panic")
		}
		if n := w.faults(name, "generate_placements", "trap"); n != quarantineAfter {
			t.Errorf("want %d faults, got %v", quarantineAfter, n)
		}
		if got := generate("other", ""); got != "a=a1+a2 b=b1+b2 c=c1" {
			t.Errorf("want the groups of others decided about, got %s", got)
		}
	})
}

// testReadsInChunks has a tenant's pods take so much fuel to read that a call about many nodes fails, but none about one.
// That costs another namespace at most one attempt.
func testReadsInChunks(t *testing.T, e Engine) {
	many := slices.Repeat([]v1.EnvVar{{Name: "a", Value: "b"}}, 300)
	long := func(n int) []v1.EnvVar { return []v1.EnvVar{{Name: "a", Value: strings.Repeat("x", n)}} }
	t.Run("many values", func(t *testing.T) { readInChunks(t, e, 10, many, many, many) })
	t.Run("long values", func(t *testing.T) { readInChunks(t, e, 4, long(900_000), long(300_000), nil) }) // which must leave no garbage
}

// readInChunks gives the pods of some nodes these environments.
func readInChunks(t *testing.T, e Engine, every int, envs ...[]v1.EnvVar) {
	w := e.NewWorld(t, Setting{})
	for i := range 300 {
		n := node(fmt.Sprint("n", i), "a", 8)
		w.AddNodes(n)
		for j, env := range envs {
			p := pod(fmt.Sprint("p-", i, "-", j)).Namespace("honest").Node(n.Name).Container("x").Obj()
			if i%every == 0 {
				p.Namespace, p.Spec.Containers[0].Env = "evil", env
			}
			w.AddPods(p)
		}
	}
	for _, at := range []string{"filter", "pre_filter"} {
		want := map[string]int{"filter": 0, "pre_filter": 1}[at] // the calls of filter grow, and a read is refused first
		name, failed := w.Load(Policy{Name: "nosy", Module: goGuest(t, nosy), Fields: "failurePolicy: Fail\nconfig: {at: " + at + "}"}), 0
		for i := range 10 {
			if _, _, err := w.Schedule(pod(fmt.Sprint(at, i)).Namespace("victim").Obj()); err != nil {
				failed++
			}
		}
		if faults := w.faults(name, at, "fuel"); failed != want || int(faults) != want {
			t.Errorf("%s: want %d faults and failed attempts, got %v and %d", at, want, faults, failed)
		}
	}
}
