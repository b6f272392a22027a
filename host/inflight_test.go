// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"runtime"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/kubernetes/fake"
	"k8s.io/klog/v2"
	fwk "k8s.io/kube-scheduler/framework"
	upstream "k8s.io/kubernetes/pkg/scheduler/backend/queue"
	"k8s.io/kubernetes/pkg/scheduler/framework"
	schedulermetrics "k8s.io/kubernetes/pkg/scheduler/metrics"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/hosttest"
	"github.com/berth-scheduler/berth/host/run/runtest"
	"github.com/berth-scheduler/berth/host/world"
)

// The queue keeps events as long as a pod is in flight. One of a policy that has its node isn't for long, and loses no wake-up by that.
func TestKeptEvents(t *testing.T) {
	schedulermetrics.Register()
	for _, c := range []struct {
		matched  bool
		events   int
		inFlight bool
		by       string
	}{
		{true, keptEvents - 2, true, "event"}, {true, keptEvents, false, "event"}, {false, 2 * keptEvents, true, "event"},
		{true, keptEvents, false, "activation"}, {true, keptEvents, false, "update"},
	} {
		e, pod, logger := runtest.Entry(runtest.Version(t, "p", "", abi.Permit)), hosttest.Pod("p"), klog.Background()
		h, _, _ := testHost(e)
		h.world.Handle = knowing(pod)
		event := fwk.ClusterEvent{Resource: fwk.Node, ActionType: fwk.Add}
		q := boundQueue(h, upstream.NewTestQueue(t.Context(), (&QueueSort{host: h}).Less,
			upstream.WithQueueingHintMapPerProfile(upstream.QueueingHintMapPerProfile{pod.Spec.SchedulerName: {event: {{PluginName: "another"}}}})))
		q.Add(t.Context(), pod)
		popped, err := q.Pop(logger)
		if err != nil {
			t.Fatal(err)
		}
		state := framework.NewCycleState()
		if c.matched {
			h.cycles.Begin(state, "berth", pod, nil)
		}
		(&wrapped{Framework: permitting{}, cycles: q.way.cycles, cache: &freeing{}, queue: q, way: q.way}).RunPermitPlugins(t.Context(), state, pod, "n")
		for range c.events {
			switch c.by {
			case "activation":
				q.Activate(logger, map[string]*v1.Pod{pod.Name: pod})
			case "update":
				q.Update(t.Context(), pod, pod)
			default:
				q.MoveAllToActiveOrBackoffQueue(logger, event, nil, hosttest.Nodes("n")[0].Node(), nil)
			}
		}
		if got := len(q.InFlightPods()) == 1; got != c.inFlight {
			t.Errorf("%+v: got in flight %t", c, got)
		}
		changed := pod.DeepCopy() // one more event
		changed.Labels = map[string]string{"changed": ""}
		q.Update(t.Context(), pod, changed)
		info := popped.(*framework.QueuedPodInfo)
		info.Pod, info.UnschedulablePlugins = changed, sets.New(Name)
		h.desk.Rejections.Add(pod, e)
		if err := q.AddUnschedulablePodIfNotPresent(logger, info, q.SchedulingCycle()); err != nil {
			t.Fatal(err)
		}
		if got := h.desk.Rejections.OfPolicy("p", ""); len(got) != 1 || got[0] != changed {
			t.Errorf("%+v: want the policy asked about the pod as it is now", c)
		}
		left := q.flight.Lock()
		if waits := len(q.UnschedulablePods()) == 1; waits != c.inFlight || len(left.ended)+len(left.placed) > 0 {
			t.Errorf("%+v: want it to wait for an event only if none was dropped, and nothing kept; got waiting %t", c, waits)
		}
	}
}

// claims is a plugin that gates pods until it is told not to.
type claims struct{ gates bool }

func (*claims) Name() string { return "Claims" }

func (c *claims) PreEnqueue(context.Context, *v1.Pod) *fwk.Status {
	if c.gates {
		return fwk.NewStatus(fwk.UnschedulableAndUnresolvable)
	}
	return nil
}

// A late answer brings a rejected pod back at once, but one with an error only after its back-off.
func TestErrorKeepsBackOff(t *testing.T) {
	for by, atOnce := range map[string]int{Name: 1, "": 0} {
		inBubble(t, "rejected by "+by, func(t *testing.T) {
			e := runtest.Entry(runtest.Version(t, "p", "", abi.Filter))
			h, b, _ := testHost(e)
			h.gate.release()
			late := &claims{}
			q, pod := boundQueue(h, upstreamQueue(t.Context(), t, b, &QueueSort{host: h}, late)), hosttest.Pod("p")
			h.world.Handle, pod.Spec.SchedulerName = lockingHandle{knowing(pod), &sync.Mutex{}, q}, "berth"
			go h.desk.Waker.Run(t.Context())
			q.Add(t.Context(), pod)
			entity, _ := q.Pop(klog.Background())
			p := entity.(*framework.QueuedPodInfo)
			p.UnschedulablePlugins, late.gates = sets.New(strings.Fields(by)...), true
			h.desk.Rejections.Add(pod, e)
			if err := q.AddUnschedulablePodIfNotPresent(klog.Background(), p, q.SchedulingCycle()); err != nil {
				t.Fatal(err)
			}
			late.gates = false
			h.desk.TryAgain("p", []*v1.Pod{pod})
			for _, want := range []int{atOnce, 1} {
				if len(q.PodsInActiveQ()) != want {
					t.Errorf("want %d pods ready, got %d", want, len(q.PodsInActiveQ()))
				}
				time.Sleep(time.Minute)
			}
		})
	}
}

// inBubble runs a subtest with a clock of its own.
func inBubble(t *testing.T, name string, test func(*testing.T)) {
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			t.Cleanup(func() { time.Sleep(time.Minute) }) // until all have seen that the context has ended
			test(t)
		})
	})
}

// upstreamQueue is kube-scheduler's queue with a profile's plugins, without back-off.
func upstreamQueue(ctx context.Context, t testing.TB, b *Berth, order *QueueSort, others ...fwk.PreEnqueuePlugin) upstream.SchedulingQueue {
	t.Helper()
	schedulermetrics.Register()
	events, err := b.EventsToRegister(ctx)
	if err != nil {
		t.Fatal(err)
	}
	hints, gates := upstream.QueueingHintMap{}, map[string]fwk.PreEnqueuePlugin{Name: b, SortName: order}
	for _, e := range events {
		hints[e.Event] = []*upstream.QueueingHintFunction{{PluginName: Name, QueueingHintFn: e.QueueingHintFn}}
	}
	for _, p := range others {
		gates[p.Name()] = p
		if p, ok := p.(*hinting); ok {
			hints[p.event] = append(hints[p.event], &upstream.QueueingHintFunction{PluginName: p.Name(), QueueingHintFn: p.hint})
			continue
		}
		hints[claimAdded] = append(hints[claimAdded], &upstream.QueueingHintFunction{PluginName: p.Name(), QueueingHintFn: func(klog.Logger, *v1.Pod, any, any) (fwk.QueueingHint, error) {
			return fwk.Queue, nil
		}})
	}
	return upstream.NewPriorityQueue(order.Less, informers.NewSharedInformerFactory(fake.NewSimpleClientset(), 0),
		upstream.WithMetricsRecorder(schedulermetrics.NewMetricsAsyncRecorder(1000, time.Second, ctx.Done())), // as the scheduler's
		upstream.WithPodInitialBackoffDuration(0), upstream.WithPodMaxBackoffDuration(0),
		upstream.WithQueueingHintMapPerProfile(upstream.QueueingHintMapPerProfile{"berth": hints}),
		upstream.WithPreEnqueuePluginMap(map[string]map[string]fwk.PreEnqueuePlugin{"berth": gates}))
}

// hinting is such a plugin with its own event and hint.
type hinting struct {
	claims
	event fwk.ClusterEvent
	hint  fwk.QueueingHintFn
}

// claimAdded is the event for which the other plugins of upstreamQueue wait.
var claimAdded = fwk.ClusterEvent{Resource: fwk.ResourceClaim, ActionType: fwk.Add}

// rejectQueued has Berth, and other plugins, reject all pods of the active queue.
func rejectQueued(t testing.TB, q upstream.SchedulingQueue, turnDown func(*v1.Pod), others ...string) {
	t.Helper()
	for range q.PodsInActiveQ() {
		popped, err := q.Pop(klog.Background())
		if err != nil {
			t.Fatal(err)
		}
		info := popped.(*framework.QueuedPodInfo)
		turnDown(info.Pod)
		info.UnschedulablePlugins = sets.New(others...).Insert(Name)
		if err := q.AddUnschedulablePodIfNotPresent(klog.Background(), info, q.SchedulingCycle()); err != nil {
			t.Fatal(err)
		}
	}
}

// knowing is a handle whose informer has some pods.
func knowing(pods ...*v1.Pod) *hosttest.Handle {
	factory := informers.NewSharedInformerFactory(fake.NewSimpleClientset(), 0)
	for _, pod := range pods {
		_ = factory.Core().V1().Pods().Informer().GetStore().Add(pod)
	}
	return &hosttest.Handle{Factory: factory}
}

// lockingHandle is a framework's handle that waits for the queue's lock, as Activate
// does.
type lockingHandle struct {
	fwk.Handle
	lock  *sync.Mutex
	queue upstream.SchedulingQueue
}

func (h lockingHandle) Activate(logger klog.Logger, pods map[string]*v1.Pod) {
	h.lock.Lock()
	defer h.lock.Unlock()
	h.queue.Activate(logger, pods)
}

// The handler that counts pods may get an event long after the queue. Here it gets none.
func TestCountedBeforeQueued(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newStreet(t, "")
		w, counts := l.way.world, []abi.PodCount{{Label: "app", By: "rack"}}
		nodes := l.handle.Factory.Core().V1().Nodes().Informer().GetStore()
		l.handle.Factory.Start(t.Context().Done())
		w.Count(t.Context(), &world.Client{Desc: &abi.Description{}, Counts: counts})
		node, pod := hosttest.Nodes("n")[0].Node(), hosttest.Pod("p")
		node.Labels, pod.Labels, pod.Spec.NodeName = map[string]string{"rack": "r"}, map[string]string{"app": "a"}, node.Name
		event := func(name string, before, after any, want int) {
			l.MoveAllToActiveOrBackoffQueue(klog.Background(), framework.EventAssignedPodDelete, before, after, nil)
			if got, err := (&world.Scene{World: w, Pod: pod}).PodCounts(counts); err != nil || got[0].Pods["r"] != want {
				t.Errorf("%s: want %d pods in the rack, got %v, %v", name, want, got, err)
			}
		}
		l.must(nodes.Add(node))
		event("new node", nil, node, 0)
		l.must(l.store.Add(pod))
		event("new pod", nil, pod, 1)
		event("lost answer to its binding", pod, nil, 1)
		l.must(l.store.Delete(pod))
		event("deleted pod", pod, nil, 0)
		event("late update", pod, pod, 0)
	})
}

// A pod goes while the scheduler copies it after its attempt. Behind a gate it would stay in the queue for ever.
func TestDeletedOnTheWayBack(t *testing.T) {
	for name, c := range map[string]struct {
		successor func(*v1.Pod)
		want      int
	}{
		"deleted":  {},
		"bound":    {func(pod *v1.Pod) { pod.Spec.NodeName = "n" }, 0},
		"replaced": {func(pod *v1.Pod) { pod.UID = "next" }, 1},
	} {
		inBubble(t, name, func(t *testing.T) {
			l := newStreet(t, "a")
			p, next := l.next(), l.pods[0].DeepCopy()
			l.must(l.store.Delete(p.Pod))
			if l.Delete(klog.Background(), p.Pod); c.successor != nil {
				c.successor(next)
				l.must(l.store.Add(next))
			}
			l.must(l.AddUnschedulablePodIfNotPresent(klog.Background(), p, l.SchedulingCycle()))
			if c.want > 0 {
				l.Add(t.Context(), next)
			}
			if pods, summary := l.PendingPods(); len(pods) != c.want || len(l.InFlightPods()) > 0 {
				t.Errorf("want %d pods in the queue and none in flight, got %s and %d", c.want, summary, len(l.InFlightPods()))
			}
		})
	}
}

// overtaken is a queue in which something happens just before a pod is added again.
type overtaken struct {
	upstream.SchedulingQueue
	by func()
}

func (q overtaken) AddUnschedulablePodIfNotPresent(logger klog.Logger, pod *framework.QueuedPodInfo, cycle int64) error {
	q.by()
	return q.SchedulingQueue.AddUnschedulablePodIfNotPresent(logger, pod, cycle)
}

// The deletion comes after the last look at the informer, on each of the two ways back.
func TestDeletedAtTheLastMoment(t *testing.T) {
	for name, back := range map[string]func(*street){
		"after an attempt": func(l *street) { l.reject(nil) },
		"it gives way":     func(l *street) { l.way.handBack(klog.Background(), l.next(), 0) },
	} {
		inBubble(t, name, func(t *testing.T) {
			l, deleted := newStreet(t, "a"), make(chan struct{}, 1)
			l.way.queue = overtaken{l.way.queue, func() {
				l.must(l.store.Delete(l.pods[0]))
				go func() {
					l.Delete(klog.Background(), l.pods[0])
					deleted <- struct{}{}
				}()
				for len(deleted) == 0 && l.way.putBacks.TryRLock() { // until it is done, or waits
					l.way.putBacks.RUnlock()
					runtime.Gosched()
				}
			}}
			back(l)
			<-deleted
			if pods, summary := l.PendingPods(); len(pods) > 0 {
				t.Errorf("want an empty queue, got %s", summary)
			}
		})
	}
}
