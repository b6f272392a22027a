// SPDX-License-Identifier: Apache-2.0

package record

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sort"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/kubernetes/fake"
	"k8s.io/client-go/tools/events"
	"k8s.io/klog/v2"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler"
	st "k8s.io/kubernetes/pkg/scheduler/testing"
)

// notes are the Events that a scheduler writes.
type notes struct {
	events.FakeRecorder
	mu     sync.Mutex
	failed map[string]string // of pods that fit nowhere, the first one's text
}

func (n *notes) WithLogger(klog.Logger) events.EventRecorderLogger { return n }

func (n *notes) Eventf(about, _ runtime.Object, _, reason, _, note string, _ ...any) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if pod, ok := about.(*v1.Pod); ok && reason == "FailedScheduling" && n.failed[pod.Namespace+"/"+pod.Name] == "" {
		n.failed[pod.Namespace+"/"+pod.Name] = note
	}
}

func (n *notes) of(pod string) string {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.failed[pod]
}

// schedule has a stock scheduler place pods. It returns the record, and the Events of those that fit nowhere.
func schedule(t *testing.T, pods []*v1.Pod, objects ...runtime.Object) (*Record, *notes) {
	t.Helper()
	for _, p := range pods {
		objects = append(objects, p)
	}
	ctx, r, heard, _ := start(t, objects...)
	var got *Record
	err := wait.PollUntilContextCancel(ctx, 10*time.Millisecond, true, func(context.Context) (bool, error) {
		tried := map[string]bool{}
		for _, a := range read(t, r, "").Attempts {
			tried[a.Pod] = a.Node != "" || heard.of(a.Pod) != ""
		}
		done := len(tried) == len(pods) && !slices.Contains(slices.Collect(maps.Values(tried)), false)
		if done {
			r.catchUp()
			got = read(t, r, "")
		}
		return done, nil
	})
	if err != nil {
		t.Fatalf("want an attempt for each of %d pods: %v", len(pods), err)
	}
	return got, heard
}

// start starts a stock scheduler with a record.
func start(t *testing.T, objects ...runtime.Object) (context.Context, *Recorder, *notes, kubernetes.Interface) {
	t.Helper()
	ctx, cancel := context.WithTimeout(klog.NewContext(t.Context(), klog.Logger{}), time.Minute)
	t.Cleanup(cancel)
	client := fake.NewClientset(objects...)
	factory := scheduler.NewInformerFactory(client, 0, nil)
	heard := &notes{failed: map[string]string{}}
	s, err := scheduler.New(ctx, client, factory, nil, func(string) events.EventRecorderLogger { return heard })
	if err != nil {
		t.Fatal(err)
	}
	r := newRecorder(ctx, DefaultBytes, 1000) // loses no attempt on a busy machine
	r.Watch(s)
	factory.Start(ctx.Done())
	factory.WaitForCacheSync(ctx.Done())
	if err := s.WaitForHandlersSync(ctx); err != nil {
		t.Fatal(err)
	}
	go s.Run(ctx)
	return ctx, r, heard, client
}

// The event that had a pod tried again is in the record, with the object that it was about.
func TestWoken(t *testing.T) {
	ctx, r, heard, client := start(t, node("small", "1").Obj(), pod("waiting", "2").Obj())
	attempts := func() (list []*Attempt) { return read(t, r, "default/waiting").Attempts }
	until := func(what string, done func() bool) {
		t.Helper()
		if err := wait.PollUntilContextCancel(ctx, 10*time.Millisecond, true, func(context.Context) (bool, error) { return done(), nil }); err != nil {
			t.Fatalf("want %s, got %v: %v", what, attempts(), err)
		}
	}
	until("the pod pending", func() bool { return heard.of("default/waiting") != "" })
	if _, err := client.CoreV1().Nodes().Create(ctx, node("large", "4").Obj(), metav1.CreateOptions{}); err != nil {
		t.Fatal(err)
	}
	until("the pod placed", func() bool { a := attempts(); return len(a) > 1 && a[len(a)-1].Node == "large" })
	if a := attempts(); a[0].Woken != "" || a[len(a)-1].Woken != "NodeAdd large" {
		t.Errorf("want it tried again for node large alone, got %q and %q", a[0].Woken, a[len(a)-1].Woken)
	}
}

// catchUp returns when all that was handed over is in the record.
func (r *Recorder) catchUp() {
	done := make(chan struct{})
	r.events <- done
	<-done
}

func read(t *testing.T, r *Recorder, pod string) *Record {
	t.Helper()
	var file bytes.Buffer
	if err := r.Write(&file, pod, true); err != nil {
		t.Fatal(err)
	}
	got, err := Read(&file, pod)
	if err != nil {
		t.Fatal(err)
	}
	return got
}

func node(name, cpu string) *st.NodeWrapper {
	return st.MakeNode().Name(name).Capacity(map[v1.ResourceName]string{v1.ResourceCPU: cpu, v1.ResourcePods: "110"})
}

func pod(name, cpu string) *st.PodWrapper {
	return st.MakePod().Namespace("default").Name(name).UID("uid-" + name).SchedulerName(v1.DefaultSchedulerName).Req(map[v1.ResourceName]string{v1.ResourceCPU: cpu})
}

// The record has each node's refusal, the choice, and the scores that led to it.
func TestAttempts(t *testing.T) {
	got, _ := schedule(t, []*v1.Pod{pod("fits", "2").Obj(), pod("huge", "9").Obj()},
		node("a", "4").Obj(), node("b", "4").Obj(), node("small", "1").Obj(),
		node("tainted", "16").Taints([]v1.Taint{{Key: "gpu", Effect: v1.TaintEffectNoSchedule}}).Obj())
	byPod := map[string]*Attempt{}
	for _, a := range got.Attempts {
		byPod[a.Pod] = a
	}
	fits, huge := byPod["default/fits"], byPod["default/huge"]
	if fits == nil || huge == nil {
		t.Fatalf("want an attempt for each pod, got %v", byPod)
	}
	if fits.Node != "a" && fits.Node != "b" || len(fits.Scores) != 2 || fits.Scores[0].Total != fits.Scores[1].Total {
		t.Errorf("fits: want node a or b with equal scores, got %q with %v", fits.Node, fits.Scores)
	}
	if fits.Nodes != 4 || fits.Number != 1 || fits.Queued.IsZero() || fits.First.IsZero() || fits.Time.Before(fits.Queued) {
		t.Errorf("fits: want the first attempt, among 4 nodes, with its times, got %+v", fits)
	}
	want := map[string]string{
		"small": "NodeResourcesFit: Insufficient cpu, final", "a": "NodeResourcesFit: Insufficient cpu, final", "b": "NodeResourcesFit: Insufficient cpu, final",
		"tainted": "TaintToleration: node(s) had untolerated taint(s), final",
	}
	refusals := map[string]string{}
	for _, r := range huge.Rejected {
		for node := range r.Nodes.All() {
			refusals[node] = r.Reasons[0].Plugin + ": " + r.Reasons[0].Reason
			if r.Final {
				refusals[node] += ", final"
			}
		}
	}
	if diff := cmp.Diff(want, refusals); diff != "" {
		t.Errorf("huge: -want +got\n%s", diff)
	}
	if huge.Node != "" || !strings.Contains(huge.Failure, "Preemption is not helpful") {
		t.Errorf("huge: want no node, and what preemption came to, got %q and %q", huge.Node, huge.Failure)
	}
}

// In random clusters the reasons, counted by nodes, are those of the Event FailedScheduling, and
// the scores add up to the choice.
func TestRandomClusters(t *testing.T) {
	for seed := range uint64(6) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			r := rand.New(rand.NewPCG(seed, 1))
			var nodes []runtime.Object
			for i := range 1 + r.IntN(150) {
				n := node(fmt.Sprintf("node-%03d", i), fmt.Sprint(1+r.IntN(4))).Label("zone", fmt.Sprint(r.IntN(3)))
				if r.IntN(3) == 0 {
					n.Taints([]v1.Taint{{Key: fmt.Sprint("taint-", r.IntN(2)), Effect: v1.TaintEffectNoSchedule}})
				}
				nodes = append(nodes, n.Obj())
			}
			var pods []*v1.Pod
			for i := range 20 {
				p := pod(fmt.Sprint("pod-", i), fmt.Sprint(1+r.IntN(6)))
				switch r.IntN(6) {
				case 0:
					p.NodeSelector(map[string]string{"zone": fmt.Sprint(r.IntN(4))})
				case 1:
					p.NodeAffinityIn("metadata.name", []string{"node-000"}, st.NodeSelectorTypeMatchFields)
				}
				pods = append(pods, p.Obj())
			}
			got, events := schedule(t, pods, nodes...)
			for _, a := range got.Attempts {
				if a.Node == "" {
					if a.Number == 1 && a.Message() != events.of(a.Pod) {
						t.Errorf("pod %s: want the Event's words\n%s\ngot\n%s", a.Pod, events.of(a.Pod), a.Message())
					}
					continue
				}
				for i, s := range a.Scores {
					var sum int64
					for _, part := range s.Parts {
						sum += part.Score
					}
					if sum != s.Total || i < bestNodes && s.Total > a.Scores[0].Total {
						t.Errorf("pod %s: want scores that add up, the best first, got %v", a.Pod, a.Scores)
					}
				}
				chosen := slices.IndexFunc(a.Scores, func(s Score) bool { return s.Node == a.Node })
				if len(a.Scores) > 0 && (chosen < 0 || a.Scores[chosen].Total != a.Scores[0].Total) {
					t.Errorf("pod %s: want node %s with the highest score, got %v", a.Pod, a.Node, a.Scores)
				}
			}
		})
	}
}

// A full record forgets the oldest attempts, and stays within its size.
func TestBound(t *testing.T) {
	const bytes = 1 << 20
	r := New(t.Context(), bytes)
	for i := range 20_000 {
		w := &watched{attempt: Attempt{Pod: fmt.Sprint("default/pod-", i), UID: "1", Nodes: 10}}
		r.add(w)
	}
	got := read(t, r, "").Attempts
	size := r.ring.Lock().size
	r.ring.Unlock()
	if last := got[len(got)-1].Pod; last != "default/pod-19999" || size > bytes || size < bytes/4*3 {
		t.Errorf("want the last attempts in %d bytes, got up to %s in %d bytes", bytes, last, size)
	}
	names := make([]string, len(got))
	for i, a := range got {
		names[i] = a.Pod
	}
	sort.Strings(names)
	if len(slices.Compact(names)) != len(got) {
		t.Error("want each attempt once")
	}
}

func TestFailuresBounded(t *testing.T) {
	const bytes, pods = 1 << 20, 500
	r := New(t.Context(), bytes)
	for i := range pods {
		r.add(&watched{attempt: Attempt{UID: types.UID(fmt.Sprint(i))}})
	}
	for i := range pods {
		r.fail(&failure{pod: types.UID(fmt.Sprint(i)), status: fwk.NewStatus(fwk.Error, strings.Repeat("x", 10_000))})
	}
	defer r.ring.Unlock()
	if size := r.ring.Lock().size; size > bytes {
		t.Errorf("want at most %d bytes, got %d", bytes, size)
	}
}

// Neither many attempts nor large pods of one tenant take the place of what is known of others.
func TestRecordShares(t *testing.T) {
	r := New(t.Context(), 1<<20)
	if err := r.Follow(scheduler.NewInformerFactory(fake.NewClientset(), 0, nil)); err != nil {
		t.Fatal(err)
	}
	r.add(&watched{attempt: Attempt{Pod: "default/own", UID: "own"}})
	r.history.deleted(pod("own", "1").Obj())
	for i := range 5000 {
		chosen := []Deciding{{Policy: fmt.Sprint(i % 50)}} // by labels, so that no policy has much
		r.add(&watched{attempt: Attempt{Pod: fmt.Sprint("tenant/pod-", i), Policies: chosen, PreFilter: strings.Repeat("x", i)}})
	}
	for i := range 50 {
		r.history.deleted(pod(fmt.Sprint("large-", i), "2").Node("a").Annotation("text", strings.Repeat("x", 1<<20)).Obj())
	}
	got := read(t, r, "")
	if first, last := got.Attempts[0].Pod, got.Attempts[len(got.Attempts)-1].Pod; first != "default/own" || last != "tenant/pod-4999" || len(got.Attempts) > 200 {
		t.Errorf("want the other's attempt and the tenant's last ones, got %d from %s to %s", len(got.Attempts), first, last)
	}
	if len(got.Objects) != 51 || got.Objects[0].Cut {
		t.Fatalf("want all deleted pods, the first one whole, got %d", len(got.Objects))
	}
	if o := got.Objects[1]; !o.Cut || o.Pod.Spec.NodeName != "a" || o.Pod.Spec.Containers[0].Resources.Requests.Cpu().Value() != 2 {
		t.Errorf("want node and requests of a large pod, got %+v", o.Pod.Spec)
	}
}

// A policy's long reasons don't take the place of attempts in which it has no say.
func TestRecordSharesOfPolicies(t *testing.T) {
	for _, namespaces := range []int{1, 8, 20} { // each has more than its share, about as much, less
		r := New(t.Context(), 1<<20)
		for i := range 20 {
			r.add(&watched{attempt: Attempt{Pod: "ns0/own", Number: i, Policies: []Deciding{{Policy: "all"}}}})
		}
		for i := range 1000 {
			r.add(&watched{attempt: Attempt{
				Pod: fmt.Sprintf("ns%d/pod", i%namespaces), Policies: []Deciding{{Policy: "all"}, {Policy: "loud"}}, PreFilter: strings.Repeat("x", 2000),
			}})
		}
		if got := len(r.Attempts("ns0/own")); got != 20 {
			t.Errorf("policy in %d namespaces: want 20 attempts of the other pod, got %d", namespaces, got)
		}
	}
}

// Attempts name the right nodes while nodes come and go, and however many refusals differ.
func TestNodesComeAndGo(t *testing.T) {
	const nodes = 20
	r := New(t.Context(), DefaultBytes)
	for i := range 10 {
		w := &watched{attempt: Attempt{Pod: "default/p"}, refusals: refusals{of: make([]uint16, nodes)}}
		for slot := range nodes {
			w.names = append(w.names, fmt.Sprint("node-", 7*i+slot))
			w.refusals.note(uint32(slot), fwk.NewStatus(fwk.Unschedulable, w.names[slot]))
		}
		r.add(w)
	}
	for _, a := range read(t, r, "").Attempts {
		for i := range nodes {
			if got, want := slices.Collect(a.Rejected[i].Nodes.All()), a.Rejected[i].Reasons[0].Reason; !slices.Equal(got, []string{want}) {
				t.Errorf("want %s, got %v", want, got)
			}
		}
	}
}
