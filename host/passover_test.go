// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	v1 "k8s.io/api/core/v1"
	schedulingv1beta1 "k8s.io/api/scheduling/v1beta1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"
	utilfeature "k8s.io/apiserver/pkg/util/feature"
	featuregatetesting "k8s.io/component-base/featuregate/testing"
	"k8s.io/klog/v2"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/features"
	upstream "k8s.io/kubernetes/pkg/scheduler/backend/queue"
	"k8s.io/kubernetes/pkg/scheduler/framework"
	schedulermetrics "k8s.io/kubernetes/pkg/scheduler/metrics"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/hosttest"
	"github.com/berth-scheduler/berth/host/queue"
	"github.com/berth-scheduler/berth/host/run"
	"github.com/berth-scheduler/berth/host/run/runtest"
)

// The queue passes over many pods that wait for policies alone. They lose no event by that, nor do others.
func TestPassedOver(t *testing.T) {
	const many = queue.MaxMoved + 1
	nodeAdded, logger := eventTable[0].event(), klog.Background()
	for name, c := range map[string]struct {
		pods          int
		others        []string // plugins that rejected them, too
		gated         bool     // by another plugin, since
		small         int      // of the pods are in a namespace of their own
		event         fwk.ClusterEvent
		check         upstream.PreEnqueueCheck
		atOnce, later int
	}{
		"few":                {pods: many - 1, event: nodeAdded, atOnce: many - 1, later: many - 1},
		"many":               {pods: many, event: nodeAdded, later: many},
		"a small namespace":  {pods: many, small: queue.MaxWalked / 2, event: nodeAdded, atOnce: queue.MaxWalked / 2, later: many},
		"beyond its part":    {pods: many, small: queue.MaxWalked/2 + 1, event: nodeAdded, later: many},
		"some are left out":  {pods: many, event: nodeAdded, check: func(p *v1.Pod) bool { return p.Name != "p0" }, later: many - 1},
		"not read":           {pods: many, event: fwk.ClusterEvent{Resource: fwk.AssignedPod, ActionType: fwk.Add}},
		"not registered":     {pods: many, event: claimAdded},
		"a wildcard":         {pods: many, event: framework.EventUnschedulableTimeout, atOnce: many, later: many},
		"rejected by others": {pods: many, others: []string{"Claims"}, event: claimAdded, atOnce: many, later: many},
		"gated by others":    {pods: many, gated: true, event: claimAdded, atOnce: many, later: many},
	} {
		test := func(t *testing.T, object any, piled bool) {
			e, other := runtest.Entry(runtest.Version(t, "p", "", abi.Filter)), &claims{}
			h, b, _ := testHost(e)
			h.gate.release()
			q := boundQueue(h, upstreamQueue(t.Context(), t, b, &QueueSort{host: h}, other))
			pods := map[string]*v1.Pod{}
			for i := range c.pods {
				pod := hosttest.Pod(fmt.Sprint("p", i))
				pod.Spec.SchedulerName, pods[pod.Name] = "berth", pod
				if i < c.small {
					pod.Namespace = "small"
				}
				q.Add(t.Context(), pod)
			}
			handle := lockingHandle{knowing(q.PodsInActiveQ()...), &sync.Mutex{}, q}
			h.world.Handle = handle
			go h.desk.Waker.Run(t.Context())
			rejectQueued(t, q, func(pod *v1.Pod) { h.desk.Rejections.Add(pod, e) }, c.others...)
			for _, pod := range pods { // as after the patch of its condition
				q.Update(t.Context(), pod, pod.DeepCopy())
			}
			if other.gates = c.gated; c.gated {
				q.Activate(logger, pods)
				other.gates = false
			}
			handle.lock.Lock()
			if send := func() { q.MoveAllToActiveOrBackoffQueue(logger, c.event, object, nil, c.check) }; piled {
				inOneRound(q, func() { send(); send() })
			} else {
				send()
			}
			if got := len(q.PodsInActiveQ()); got != c.atOnce {
				t.Errorf("want %d pods moved at once, got %d", c.atOnce, got)
			}
			handle.lock.Unlock()
			time.Sleep(time.Minute)
			if got := len(q.PodsInActiveQ()); got != c.later {
				t.Errorf("want %d pods moved in the end, got %d", c.later, got)
			}
			for _, pod := range pods {
				q.Delete(logger, pod)
			}
			if h.desk.Rejections.Crowd(nil) != nil {
				t.Error("want no pod counted that has left the queue")
			}
		}
		inBubble(t, name, func(t *testing.T) { test(t, &v1.Node{}, false) })
		inBubble(t, name+", piled up", func(t *testing.T) { test(t, &v1.Node{}, true) })
		inBubble(t, name+", without the shortcut", func(t *testing.T) { test(t, nil, false) })
	}
}

// A pod moves for the first change of a pile, and nobody asks its hints about the others. They may have outdated a late answer that gates it.
func TestPileDoubtsAnswers(t *testing.T) {
	for events, wantKept := range map[int]bool{1: true, 2: false} {
		t.Run(fmt.Sprint(events), func(t *testing.T) {
			x, s := newCluster(t, settings{wasm: queueingGuest, fields: "config: {gate: true}\n"}), newSifted(t, false, 0)
			x.host.world.Handle = s.handle
			q := boundQueue(x.host, s.SchedulingQueue)
			s.SchedulingQueue, s.hint = q, func(string, *v1.Pod) (fwk.QueueingHint, error) { return fwk.Queue, nil }
			s.add(1, func(_ int, pod *v1.Pod) {
				pod.Labels = map[string]string{"gated": strings.Repeat("x", run.HeavyText+1)} // so the answer is always late
			})
			pod := s.PodsInActiveQ()[0]
			s.rejectAll("A")
			x.host.desk.AskQueued(x.versions[0], abi.PreEnqueue, pod)
			x.host.world.Closing.Wait()
			inOneRound(q, func() {
				for range events {
					s.event()
				}
			})
			if _, kept := x.host.desk.AskQueued(x.versions[0], abi.PreEnqueue, pod); kept != wantKept || len(s.PodsInActiveQ()) != 1 {
				t.Errorf("want the pod moved and the answer kept %t, got %v and %t", wantKept, s.places(), kept)
			}
		})
	}
}

// seenNode notes when somebody asks whose it is, as a hearing does.
type seenNode struct {
	*v1.Node
	seen atomic.Bool
}

func (n *seenNode) GetNamespace() string {
	n.seen.Store(true)
	return ""
}

// When the time for a pile is over, policies don't hear of its further changes. The crowd is tried instead.
func TestHearingCutShort(t *testing.T) {
	const crowd = queue.MaxMoved + 1
	for takes, c := range map[time.Duration]struct {
		heard bool // the second change
		tried int
	}{roundTime / 2: {true, 0}, 2 * roundTime: {false, crowd}} {
		inBubble(t, takes.String(), func(t *testing.T) {
			x := newCluster(t, settings{wasm: queueingGuest})
			x.versions[0].Points = [64]bool{abi.Filter: true, abi.QueueingHint: true}
			entries := x.host.cycles.Active.Load().Entries
			x.host.cycles.Active.Store(run.NewActiveSet(2, entries))
			x.host.gate.release()
			q := boundQueue(x.host, upstreamQueue(t.Context(), t, x.plugin, &QueueSort{host: x.host}))
			for i := range crowd {
				pod := hosttest.Pod(fmt.Sprint("p", i))
				pod.Spec.SchedulerName = "berth"
				q.Add(t.Context(), pod)
			}
			x.host.world.Handle = waking{knowing(q.PodsInActiveQ()...), q}
			rejectQueued(t, q, func(pod *v1.Pod) { x.host.desk.Rejections.Add(pod, entries[0]) })
			labelled, second := fwk.ClusterEvent{Resource: fwk.Node, ActionType: fwk.UpdateNodeLabel}, &seenNode{Node: &v1.Node{}}
			slow := sync.OnceFunc(func() { time.Sleep(takes) }) // when the crowd is listed
			p := pile{{event: labelled, after: &v1.Node{}}, {event: labelled, after: second}}
			q.hear(p, q.desk.Rejections.Crowd(func(*v1.Pod) bool { slow(); return true }))
			go x.host.desk.Waker.Run(t.Context())
			time.Sleep(time.Minute)
			if heard, tried := second.seen.Load(), len(q.PodsInActiveQ()); heard != c.heard || tried != c.tried {
				t.Errorf("want the second change heard of %t and %d pods tried, got %t and %d", c.heard, c.tried, heard, tried)
			}
		})
	}
}

// gateFunc is a plugin that gates pods.
type gateFunc struct {
	name  string
	gates func(*v1.Pod) bool
}

func (g gateFunc) Name() string { return g.name }

func (g gateFunc) PreEnqueue(ctx context.Context, pod *v1.Pod) *fwk.Status {
	return (&claims{g.gates(pod)}).PreEnqueue(ctx, pod)
}

// looking is a queue that notes at which pods and groups it looks for an event.
type looking struct {
	upstream.SchedulingQueue
	at sets.Set[string]
}

func (q looking) MoveAllToActiveOrBackoffQueue(logger klog.Logger, event fwk.ClusterEvent, before, after any, check upstream.PreEnqueueCheck) {
	q.SchedulingQueue.MoveAllToActiveOrBackoffQueue(logger, event, before, after, func(pod *v1.Pod) bool {
		q.at.Insert(entityName(pod))
		return check == nil || check(pod)
	})
}

func entityName(pod *v1.Pod) string {
	if queue.InGroup(pod) {
		return *pod.Spec.SchedulingGroup.PodGroupName
	}
	return pod.Name
}

// gatehouse is a queue with the gates of a policy and of the plugin Claims.
type gatehouse struct {
	*boundedQueue
	inner  looking
	host   *Host
	policy *run.Entry
	added  int
}

func newGatehouse(t *testing.T, policy, other func(*v1.Pod) bool, helps func() bool) *gatehouse {
	featuregatetesting.SetFeatureGateDuringTest(t, utilfeature.DefaultFeatureGate, features.GenericWorkload, true)
	schedulermetrics.Register()
	h, _, _ := testHost()
	g, handle, records := &gatehouse{host: h, policy: &run.Entry{Name: "p"}}, knowing(), &h.desk.Rejections
	byPolicy := func(pod *v1.Pod) bool {
		if !policy(pod) {
			records.Ungate(pod.UID)
			return false
		}
		records.Gate(pod, g.policy)
		records.WaitsAlone(pod.UID)
		return true
	}
	hint := func(klog.Logger, *v1.Pod, any, any) (fwk.QueueingHint, error) {
		if helps() {
			return fwk.Queue, nil
		}
		return fwk.QueueSkip, nil
	}
	named := func(klog.Logger, any, any) (fwk.PreQueueingHintResult, error) {
		return fwk.PreQueueingHintResult{Pods: []types.NamespacedName{{Namespace: "default", Name: "c0"}}}, nil
	}
	g.inner = looking{upstream.NewPriorityQueue((&QueueSort{host: h}).Less, handle.Factory,
		upstream.WithPodLister(handle.Factory.Core().V1().Pods().Lister()),
		upstream.WithMetricsRecorder(schedulermetrics.NewMetricsAsyncRecorder(1000, time.Second, t.Context().Done())),
		upstream.WithPodInitialBackoffDuration(0), upstream.WithPodMaxBackoffDuration(0),
		upstream.WithQueueingHintMapPerProfile(upstream.QueueingHintMapPerProfile{"": {claimAdded: {
			{PluginName: Name, QueueingHintFn: hint}, {PluginName: "Claims", QueueingHintFn: hint, PreQueueingHintFn: named},
		}}}),
		upstream.WithPreEnqueuePluginMap(map[string]map[string]fwk.PreEnqueuePlugin{"": {
			Name: gateFunc{Name, byPolicy}, "Claims": gateFunc{"Claims", other},
		}})), sets.New[string]()}
	h.world.Handle = waking{handle, g.inner}
	g.boundedQueue = eventsHave(boundQueue(h, g.inner.SchedulingQueue), time.Hour)
	g.SchedulingQueue = g.inner
	g.inner.AddPodGroup(klog.Background(), &schedulingv1beta1.PodGroup{Namespace: "default", Name: "group"})
	return g
}

func (g *gatehouse) add(name string, member bool) *v1.Pod {
	pod := hosttest.Pod(name)
	if pod.UID, g.added = types.UID(fmt.Sprint(g.added)), g.added+1; member {
		pod.Spec.SchedulingGroup = &v1.PodSchedulingGroup{PodGroupName: new("group")}
	}
	_ = g.host.world.Handle.SharedInformerFactory().Core().V1().Pods().Informer().GetStore().Add(pod)
	g.inner.Add(context.Background(), pod)
	return pod
}

func ofCrowd(pod *v1.Pod) bool { return pod.Name[0] == 'c' }

func (g *gatehouse) addCrowd() {
	for i := range queue.MaxMoved + 1 {
		g.add(fmt.Sprint("c", i), false)
	}
}

func (g *gatehouse) event(check upstream.PreEnqueueCheck) (lookedAt sets.Set[string]) {
	clear(g.inner.at)
	g.move(change{event: claimAdded, after: &v1.Node{}, check: func(pod *v1.Pod) bool {
		g.inner.at.Insert(entityName(pod)) // the sieve looks, too
		return check == nil || check(pod)
	}})
	return g.inner.at
}

// One gated member makes a crowd of a large group. The others are tried if somebody else binds it.
func TestGroupAsCrowd(t *testing.T) {
	inBubble(t, "bound", func(t *testing.T) {
		g := newGatehouse(t, ofCrowd, func(*v1.Pod) bool { return false }, func() bool { return true })
		go g.desk.Waker.Run(t.Context())
		gated := g.add("c", true)
		for i := range queue.MaxMoved + 1 {
			g.add(fmt.Sprint("p", i), true)
		}
		if len(g.event(nil)) > 0 {
			t.Error("want no look at the group")
		}
		g.Delete(klog.Background(), gated)
		if time.Sleep(time.Minute); len(g.UnschedulablePods()) > 0 {
			t.Error("want the others tried")
		}
	})
}

// Beside a crowd, an event reaches a group if it concerns any member. With their feature gate, other plugins name the pods themselves.
func TestNamedMembers(t *testing.T) {
	for enabled, want := range map[bool]int{false: 50, true: 0} {
		t.Run(fmt.Sprint(enabled), func(t *testing.T) {
			featuregatetesting.SetFeatureGateDuringTest(t, utilfeature.DefaultFeatureGate, features.SchedulerPreQueueingHints, enabled)
			closed := true
			g := newGatehouse(t, ofCrowd, func(pod *v1.Pod) bool { return closed && !ofCrowd(pod) }, func() bool { return true })
			g.addCrowd()
			for i := range 50 {
				g.add(fmt.Sprint("p", i), true)
			}
			closed = false
			if at := g.event(func(pod *v1.Pod) bool { return pod.Name == "p7" }); len(g.PodsInActiveQ()) != want || at.Has("group") == enabled {
				t.Errorf("want %d pods moved, got %d after a look at %v", want, len(g.PodsInActiveQ()), sets.List(at))
			}
		})
	}
}

// Pods that were put off wait for no event, unless a policy has gated them before. All come back.
func TestPutOffNeedsNoEvent(t *testing.T) {
	inBubble(t, "lone", func(t *testing.T) {
		h, b, _ := testHost(runtest.Entry(runtest.Version(t, "p", "match: {namespaces: [other]}", abi.PreEnqueue)))
		h.gate.release()
		q := boundQueue(h, upstreamQueue(t.Context(), t, b, &QueueSort{host: h}))
		h.world.Handle = waking{knowing(), q}
		h.desk.Served(hosttest.Pod("p"), 2*queue.ServedAtOnce)
		h.desk.LineUp(hosttest.Pod("first"))
		synctest.Wait()     // the desk pauses
		for i := range 20 { // either plugin may be the first
			pod := hosttest.Pod(fmt.Sprint("p", i))
			pod.Spec.SchedulerName = "berth"
			q.Add(t.Context(), pod)
			if info, _ := q.GetPod(pod.Name, pod.Namespace, nil); !info.Gated() || len(info.GatingPluginEvents) > 0 {
				t.Fatalf("want a gate without events, got %q with %v", info.GatingPlugin, info.GatingPluginEvents)
			}
		}
		gated, _ := q.GetPod("p0", "default", nil)
		if h.desk.LastInLine(gated) {
			t.Error("want only the last pod known to be in line")
		}
		h.desk.Rejections.Gate(gated.Pod, &run.Entry{})
		gated.GatingPlugin = Name
		if q.move(change{event: framework.EventUnschedulableTimeout, after: gated.Pod}); len(gated.GatingPluginEvents) == 0 {
			t.Error("want events for a pod that a policy has gated")
		}
		if got := len(q.UnschedulablePods()); got != 20 { // its lock also puts the reads above before the desk's writes
			t.Errorf("want all pods put off, got %d", got)
		}
		if time.Sleep(time.Second); len(q.PodsInActiveQ()) != 20 {
			t.Errorf("want all pods back, got %d", len(q.PodsInActiveQ()))
		}
	})
}

// Beside a crowd, pods come, go and get gates at random. The queue looks at exactly those that don't wait for policies alone.
func TestShortcut(t *testing.T) {
	r, logger := rand.New(rand.NewPCG(1, 2)), klog.Background()
	q := newGatehouse(t,
		func(pod *v1.Pod) bool { return ofCrowd(pod) || r.IntN(3) == 0 },
		func(pod *v1.Pod) bool { return !ofCrowd(pod) && r.IntN(4) == 0 },
		func() bool { return r.IntN(5) == 0 })
	inner, records := q.inner, &q.desk.Rejections
	q.addCrowd()
	var pods [8]*v1.Pod
	remove := func(pod *v1.Pod) {
		if q.Delete(logger, pod); r.IntN(2) == 0 { // the desk may hear of it after a namesake
			records.Drop(pod.UID)
		}
	}
	for step := range 1000 {
		switch i, what := r.IntN(len(pods)), r.IntN(8); {
		case pods[i] == nil:
			pods[i] = q.add(fmt.Sprint("p", i), i < 2)
		case what == 0:
			remove(pods[i])
			pods[i] = nil
		case what == 1:
			q.Update(t.Context(), pods[i], pods[i].DeepCopy())
		default:
			q.Activate(logger, map[string]*v1.Pod{"": pods[i]})
		}
		for _, pod := range q.PodsInActiveQ() {
			for i := range pods {
				if queue.InGroup(pod) && pods[i] != nil && pods[i].UID == pod.UID {
					remove(pod)
					pods[i] = nil
				}
			}
		}
		rejectQueued(t, inner, func(pod *v1.Pod) { records.Clear(pod); records.Add(pod, q.policy) }, []string{"Claims"}[:r.IntN(2)]...)
		want, ours := sets.New[string](), sets.New[string]()
		for _, pod := range q.UnschedulablePods() {
			info, _ := q.GetPod(pod.Name, pod.Namespace, pod.Spec.SchedulingGroup)
			if want.Insert(entityName(pod)); info.GatingPlugin == Name || !queue.InGroup(pod) && !info.UnschedulablePlugins.Has("Claims") {
				ours.Insert(entityName(pod))
			}
		}
		if got := q.event(nil); !got.Equal(want.Difference(ours)) {
			t.Fatalf("step %d: want a look at %v, got %v", step, sets.List(want.Difference(ours)), sets.List(got))
		}
	}
}
