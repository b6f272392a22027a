// SPDX-License-Identifier: Apache-2.0

package host

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/client-go/kubernetes/fake"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/tools/events"
	"k8s.io/klog/v2"
	"k8s.io/kubernetes/pkg/scheduler"
	"k8s.io/kubernetes/pkg/scheduler/framework"
)

// slowHandler takes 60 ms for a pod of the namespace "slow", and 50 µs for others. It wants each event to begin where the last one ended.
type slowHandler struct {
	*testing.T
	known map[string]*v1.Pod
	log   []string
	at    map[string]time.Time // of each pod's last event
	busy  atomic.Bool
}

func (h *slowHandler) OnAdd(pod any, _ bool) { h.take("add", nil, pod.(*v1.Pod)) }
func (h *slowHandler) OnUpdate(a, b any)     { h.take("update", a.(*v1.Pod), b.(*v1.Pod)) }
func (h *slowHandler) OnDelete(pod any) {
	if _, missed := pod.(cache.DeletedFinalStateUnknown); missed {
		h.take("missed", lastKnown(pod).(*v1.Pod), nil)
		return
	}
	h.take("delete", pod.(*v1.Pod), nil)
}

func (h *slowHandler) take(what string, before, after *v1.Pod) {
	if h.busy.Swap(true) {
		h.Error("want one event at a time")
	}
	defer h.busy.Store(false)
	pod := podEvent{before: before, after: after}.pod()
	name := pod.Namespace + "/" + pod.Name
	if !sameVersion(h.known[name], before) {
		h.Errorf("%s %s: want it to begin with %v, got %v", what, name, h.known[name], before)
	}
	if h.known[name] = after; after == nil {
		delete(h.known, name)
	}
	if before != nil && before.Status.NominatedNodeName != "" && (after == nil || after.Status.NominatedNodeName != before.Status.NominatedNodeName) {
		what += " from " + before.Status.NominatedNodeName
	}
	h.log, h.at[name] = append(h.log, what+" "+name), time.Now()
	if time.Sleep(50 * time.Microsecond); pod.Namespace == "slow" {
		time.Sleep(60 * time.Millisecond)
	}
}

// sameVersion ignores the nomination.
func sameVersion(a, b *v1.Pod) bool {
	return a == b || a != nil && b != nil && reflect.DeepEqual(nominatedTo("", a), nominatedTo("", b))
}

// informed has the pods of an informer.
type informed struct {
	*podEvents
	got     *slowHandler
	pods    map[string]*v1.Pod
	serial  int
	without atomic.Bool // policies
}

func newInformed(t *testing.T) *informed {
	x := &informed{got: &slowHandler{T: t, known: map[string]*v1.Pod{}, at: map[string]time.Time{}}, pods: map[string]*v1.Pod{}}
	x.podEvents = &podEvents{handler: x.got, limited: func() bool { return !x.without.Load() }}
	x.assumed = func(pod *v1.Pod) bool { return pod.Labels["assumed"] != "" }
	x.wake = func(pod *v1.Pod) { x.got.log = append(x.got.log, "wake for "+pod.Status.NominatedNodeName) }
	return x
}

// put creates or updates a pod.
func (x *informed) put(name string, changes ...func(*v1.Pod)) {
	x.serial++
	namespace, own, _ := strings.Cut(name, "/")
	old := x.pods[name]
	pod := &v1.Pod{Namespace: namespace, Name: own, UID: types.UID(strconv.Itoa(x.serial))}
	if old != nil {
		pod = old.DeepCopy()
	}
	pod.ResourceVersion = strconv.Itoa(x.serial)
	for _, change := range changes {
		change(pod)
	}
	if x.pods[name] = pod; old == nil {
		x.OnAdd(pod, false)
	} else {
		x.OnUpdate(old, pod)
	}
}

func (x *informed) delete(name string, missed bool) {
	if pod := x.pods[name]; pod != nil && missed {
		x.OnDelete(cache.DeletedFinalStateUnknown{Obj: pod})
	} else if pod != nil {
		x.OnDelete(pod)
	}
	delete(x.pods, name)
}

// settle waits for all events, and forgets their log.
func (x *informed) settle() (log []string) {
	synctest.Sleep(time.Hour)
	if !maps.Equal(x.pods, x.got.known) {
		x.got.Errorf("want the handler to know the %d newest pods, got %d others", len(x.pods), len(x.got.known))
	}
	if b := x.backlog.RLock(); !reflect.ValueOf(*b).IsZero() {
		x.got.Errorf("want nothing kept, got %+v", *b)
	}
	x.backlog.RUnlock()
	log, x.got.log = x.got.log, nil
	return log
}

func onNode(p *v1.Pod)     { p.Spec.NodeName = "n" }
func withNewUID(p *v1.Pod) { p.UID += "'" }
func ending(p *v1.Pod)     { p.DeletionTimestamp = &metav1.Time{} }
func withGate(p *v1.Pod)   { p.Spec.SchedulingGates = []v1.PodSchedulingGate{{Name: "g"}} }
func noGate(p *v1.Pod)     { p.Spec.SchedulingGates = nil }

func nominee(node string) func(*v1.Pod) {
	return func(p *v1.Pod) { p.Status.NominatedNodeName = node }
}

func infeasible(p *v1.Pod) {
	p.Status.Conditions = []v1.PodCondition{{Type: v1.PodResizePending, Reason: v1.PodReasonInfeasible}}
}

// reported is a kubelet's report.
func reported(cpus string) func(*v1.Pod) {
	return func(p *v1.Pod) {
		p.Status.ContainerStatuses = []v1.ContainerStatus{{AllocatedResources: v1.ResourceList{v1.ResourceCPU: resource.MustParse(cpus)}}}
	}
}

func larger(p *v1.Pod) {
	p.Spec.Containers = append(p.Spec.Containers, v1.Container{Resources: v1.ResourceRequirements{Requests: v1.ResourceList{v1.ResourceCPU: resource.MustParse("1")}}})
}

func TestPodEventsTakeTurns(t *testing.T) {
	for _, pods := range []int{2, 1000} {
		inBubble(t, fmt.Sprint(pods), func(t *testing.T) {
			x := newInformed(t)
			for i := range 3000 {
				x.put(fmt.Sprint("slow/", i%pods), nominee([]string{"", "n"}[i/pods%2]))
				time.Sleep(time.Millisecond)
			}
			begun := time.Now()
			for i := range 1000 {
				x.put(fmt.Sprint("other/", i))
			}
			if log := x.settle(); len(log) > 1000+pods+51 {
				t.Errorf("want the waiting events of a pod to become one, got %d events", len(log))
			}
			if took := x.got.at["other/999"].Sub(begun); took > 200*time.Millisecond {
				t.Errorf("want 1,000 new pods to wait for at most two slow events, got %s", took)
			}
		})
	}
}

// Bindings come faster than they are handled. They delay a new pod no more than in kube-scheduler, and slow updates don't stop them.
func TestUrgentPodEventsShareTime(t *testing.T) {
	inBubble(t, "a new pod", func(t *testing.T) {
		x, begun := newInformed(t), time.Now()
		for i := range 1000 {
			if x.put(fmt.Sprint("slow/", i), onNode); i == 3 {
				x.put("other/new")
			}
			x.put("slow/patched")
			time.Sleep(10 * time.Millisecond)
		}
		if x.settle(); x.got.at["other/new"].Sub(begun) > time.Second {
			t.Errorf("want it to wait only for earlier bindings, got %s", x.got.at["other/new"].Sub(begun))
		}
	})
	inBubble(t, "a binding", func(t *testing.T) {
		x, begun := newInformed(t), time.Now()
		for i := range 1000 {
			x.put(fmt.Sprint("slow/", i))
		}
		for i := range 1000 {
			x.put(fmt.Sprint("other/", i), onNode)
		}
		if x.settle(); x.got.at["other/999"].Sub(begun) > 200*time.Millisecond {
			t.Errorf("want 1,000 bindings to wait for at most two slow events, got %s", x.got.at["other/999"].Sub(begun))
		}
	})
}

func TestOrderOfPodEvents(t *testing.T) {
	const first, last = "add slow/first", "add other/new"
	for name, c := range map[string]struct {
		do   func(*informed)
		want []string
	}{
		"patched":       {func(x *informed) { x.put("slow/a"); x.put("slow/a") }, []string{last, "update slow/a"}},
		"bound":         {func(x *informed) { x.put("slow/a"); x.put("slow/a", onNode) }, []string{"update slow/a", last}},
		"nominated":     {func(x *informed) { x.put("slow/a", nominee("n")) }, []string{last, "update slow/a"}},
		"resized":       {func(x *informed) { x.put("slow/a", larger) }, []string{"update slow/a", last}},
		"replaced":      {func(x *informed) { x.put("slow/a", withNewUID) }, []string{"update slow/a", last}},
		"deleted":       {func(x *informed) { x.put("slow/a"); x.delete("slow/a", false) }, []string{"delete slow/a", last}},
		"missed":        {func(x *informed) { x.delete("slow/a", true) }, []string{"missed slow/a", last}},
		"came and went": {func(x *informed) { x.put("slow/c"); x.delete("slow/c", false) }, []string{last}},
		"came placed":   {func(x *informed) { x.put("slow/c"); x.put("slow/c", onNode) }, []string{"add slow/c", last}},
		"terminating":   {func(x *informed) { x.put("slow/a", ending); x.put("slow/a") }, []string{"update slow/a", last, "update slow/a"}},
		"started":       {func(x *informed) { x.put("slow/a", reported("1")) }, []string{last, "update slow/a"}},
		"resize done":   {func(x *informed) { x.put("slow/b", reported("1")) }, []string{"update slow/b", last}},
		"no resize":     {func(x *informed) { x.put("slow/b", infeasible) }, []string{"update slow/b", last}},
		"ungated": {
			func(x *informed) { x.put("other/g", withGate); x.put("slow/a", onNode); x.put("other/g", noGate) },
			[]string{"update slow/a", "add other/g", last},
		},
		"no policies": {func(x *informed) { x.without.Store(true); x.put("slow/a") }, []string{last, "update slow/a"}},
	} {
		inBubble(t, name, func(t *testing.T) {
			x := newInformed(t)
			x.put("slow/a")
			x.put("slow/b", onNode, reported("8"))
			x.settle()
			x.put("slow/first")
			synctest.Wait()
			c.do(x)
			x.put("other/new")
			if diff := cmp.Diff(slices.Concat([]string{first}, c.want), x.settle()); diff != "" {
				t.Errorf("-want +got:\n%s", diff)
			}
		})
	}
}

// The scheduler wakes pods, and forgets a nomination, only if an event shows its end.
func TestJoinedEventsShowEndOfNomination(t *testing.T) {
	for nodes, want := range map[string]string{ // the handler knows the first; "-" is none, and "." a deletion
		"- - -":       "update",
		"- a a":       "update",
		"a - a":       "update",
		"- a -":       "update from a",
		"- a - - -":   "update from a",
		"- a b":       "update from a",
		"a b a":       "update from b",
		"a b - a":     "update from b",
		"a b - b":     "update from a",
		"- a a b c a": "update from c",
		"a b - - -":   "update from b",
		"- a .":       "delete from a",
	} {
		inBubble(t, nodes, func(t *testing.T) {
			x := newInformed(t)
			for i, node := range strings.Fields(nodes) {
				if node == "." {
					x.delete("slow/a", false)
				} else if x.put("slow/a", nominee(strings.Trim(node, "-"))); i == 0 {
					x.settle()
					x.put("slow/first")
					synctest.Wait()
				}
			}
			if diff := cmp.Diff([]string{"add slow/first", want + " slow/a"}, x.settle()); diff != "" {
				t.Errorf("-want +got:\n%s", diff)
			}
		})
	}
}

func TestEndOfNominationOfPlacedPod(t *testing.T) {
	assumed := func(p *v1.Pod) { p.Labels = map[string]string{"assumed": "yes"} }
	bound := func(p *v1.Pod) { p.Spec.NodeName, p.Status.NominatedNodeName = "n", "" }
	for name, c := range map[string]struct {
		changes []func(*v1.Pod)
		wakes   bool
	}{
		"bound elsewhere":        {[]func(*v1.Pod){nominee("a"), nominee(""), bound}, true},
		"bound after a wait":     {[]func(*v1.Pod){nominee("a"), nominee("n"), bound}, true},
		"assumed":                {[]func(*v1.Pod){nominee("a"), nominee(""), assumed}, true},
		"bound to the same node": {[]func(*v1.Pod){nominee("n"), bound}, false},
		"pending":                {[]func(*v1.Pod){nominee("a"), nominee("")}, false},
	} {
		inBubble(t, name, func(t *testing.T) {
			x := newInformed(t)
			x.put("slow/a")
			x.settle()
			x.put("slow/first")
			synctest.Wait()
			for _, change := range c.changes {
				x.put("slow/a", change)
			}
			if log := x.settle(); strings.HasPrefix(log[len(log)-1], "wake") != c.wakes || c.wakes && log[len(log)-1] != "wake for a" {
				t.Errorf("want pods woken for node a: %t, got %v", c.wakes, log)
			}
		})
	}
}

func TestPodEventsWithoutPolicies(t *testing.T) {
	inBubble(t, "", func(t *testing.T) {
		x := newInformed(t)
		x.without.Store(true)
		x.put("slow/a")
		if x.put("slow/a"); len(x.got.log) != 2 {
			t.Errorf("want each event handled at once, got %v", x.got.log)
		}
	})
}

func TestAnyPodEvents(t *testing.T) {
	changes := []func(*v1.Pod){onNode, nominee("n"), nominee(""), withNewUID, ending, larger, withGate, noGate}
	for seed := range uint64(200) {
		synctest.Test(t, func(t *testing.T) {
			x, r := newInformed(t), rand.New(rand.NewPCG(seed, 0))
			for range 200 {
				name := fmt.Sprint([]string{"slow", "a", "b"}[r.IntN(3)], "/", r.IntN(4))
				switch n := r.IntN(22); {
				case n < len(changes):
					x.put(name, changes[n])
				case n < 12:
					x.delete(name, n == 11)
				case n < 14:
					time.Sleep(time.Duration(r.IntN(100)) * time.Millisecond)
				case n == 14:
					x.without.Store(r.IntN(3) == 0)
				default:
					x.put(name)
				}
			}
			x.settle()
		})
	}
}

func TestPodEventsOfScheduler(t *testing.T) {
	client := fake.NewClientset()
	s, err := scheduler.New(t.Context(), client, scheduler.NewInformerFactory(client, 0, nil), nil, func(string) events.EventRecorderLogger { return &events.FakeRecorder{} })
	if err != nil {
		t.Fatal(err)
	}
	h, _, _ := testHost()
	Wrap(h, s)
	first := fieldOf(reflect.ValueOf(s), "registeredHandlers").Index(0).Elem()
	handler := valueOf[*podEvents](fieldOf(first, "handler"))
	handler.OnAdd(&v1.Pod{Name: "p", UID: "p", Spec: v1.PodSpec{NodeName: "n"}}, true)
	if n, err := s.Cache.PodCount(); n != 1 || err != nil {
		t.Errorf("want the pod in the scheduler's cache, got %d pods, %v", n, err)
	}

	logger, queue := klog.Background(), s.SchedulingQueue
	queue.Add(t.Context(), &v1.Pod{Name: "waits", UID: "waits", Spec: v1.PodSpec{SchedulerName: v1.DefaultSchedulerName}})
	entity, _ := queue.Pop(logger)
	waits := entity.(*framework.QueuedPodInfo)
	waits.UnschedulablePlugins = sets.New("NodePorts")
	waits.Pod.Spec.Containers = []v1.Container{{Ports: []v1.ContainerPort{{HostPort: 80}}}}
	moved := &v1.Pod{Name: "moved", UID: "moved", Spec: v1.PodSpec{NodeName: "other", Containers: waits.Pod.Spec.Containers}}
	if err := errors.Join(queue.AddUnschedulablePodIfNotPresent(logger, waits, queue.SchedulingCycle()), s.Cache.AssumePod(logger, moved)); err != nil {
		t.Fatal(err)
	}
	pending := &v1.Pod{Name: "moved", UID: "moved", Spec: v1.PodSpec{Containers: moved.Spec.Containers}}
	before := len(queue.UnschedulablePods())
	handler.wakeIfPlaced(podEvent{before: nominatedTo("n", pending), after: pending})
	if after := len(queue.UnschedulablePods()); before != 1 || after != 0 {
		t.Errorf("want a pod woken for the room that an assumed pod gives up, got %d and then %d waiting pods", before, after)
	}
}
