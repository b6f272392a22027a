// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	v1 "k8s.io/api/core/v1"
	schedulingv1beta1 "k8s.io/api/scheduling/v1beta1"
	"k8s.io/apimachinery/pkg/util/sets"
	utilfeature "k8s.io/apiserver/pkg/util/feature"
	featuregatetesting "k8s.io/component-base/featuregate/testing"
	"k8s.io/klog/v2"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/features"
	upstream "k8s.io/kubernetes/pkg/scheduler/backend/queue"
	"k8s.io/kubernetes/pkg/scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/framework/plugins/queuesort"
	schedulermetrics "k8s.io/kubernetes/pkg/scheduler/metrics"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/hosttest"
	"github.com/berth-scheduler/berth/host/queue"
	"github.com/berth-scheduler/berth/host/run"
	"github.com/berth-scheduler/berth/host/run/runtest"
)

// sifted is a queue whose pods wait for the plugins A, B and C. A also has a gate.
type sifted struct {
	upstream.SchedulingQueue
	t      testing.TB
	handle *hosttest.Handle
	hint   func(plugin string, pod *v1.Pod) (fwk.QueueingHint, error) // the name of the event's object follows that of the plugin
	gates  func(*v1.Pod) bool
}

var siftedEvents = []fwk.ClusterEvent{claimAdded, framework.EventAssignedPodDelete, {Resource: fwk.Node, ActionType: fwk.Add}}

func newSifted(t testing.TB, berth bool, backoff time.Duration) *sifted {
	schedulermetrics.Register()
	s := &sifted{t: t, handle: knowing(), gates: func(*v1.Pod) bool { return false }}
	of := func(plugins string) (hints []*upstream.QueueingHintFunction) {
		for _, p := range plugins {
			name := string(p)
			hints = append(hints, &upstream.QueueingHintFunction{PluginName: name, QueueingHintFn: func(_ klog.Logger, pod *v1.Pod, _, after any) (fwk.QueueingHint, error) {
				node, ok := after.(*v1.Node)
				if !ok {
					t.Errorf("want the event's object, got %T", after)
					return fwk.QueueSkip, nil
				}
				return s.hint(name+node.Name, pod)
			}})
		}
		return hints
	}
	gates := map[string]fwk.PreEnqueuePlugin{"A": gateFunc{"A", func(pod *v1.Pod) bool { return s.gates(pod) }}}
	s.SchedulingQueue = upstream.NewPriorityQueue((&queuesort.PrioritySort{}).Less, s.handle.Factory,
		upstream.WithPodLister(s.handle.Factory.Core().V1().Pods().Lister()),
		upstream.WithMetricsRecorder(schedulermetrics.NewMetricsAsyncRecorder(1000, time.Second, t.Context().Done())),
		upstream.WithPodInitialBackoffDuration(backoff), upstream.WithPodMaxBackoffDuration(backoff),
		upstream.WithPreEnqueuePluginMap(map[string]map[string]fwk.PreEnqueuePlugin{"": gates, "second": gates}),
		upstream.WithQueueingHintMapPerProfile(upstream.QueueingHintMapPerProfile{
			"":       {siftedEvents[0]: of("AB"), siftedEvents[1]: of("BC"), {Resource: fwk.Node, ActionType: fwk.All}: of("C")},
			"second": {siftedEvents[0]: of("AC"), {Resource: fwk.Pod, ActionType: fwk.Delete}: of("B")},
		}))
	if berth {
		h, _, _ := testHost(runtest.Entry(runtest.Version(t, "p", "match: {namespaces: [none]}", abi.Filter)))
		h.world.Handle = s.handle
		boundHints(s.SchedulingQueue, &h.cycles)
		s.SchedulingQueue = eventsHave(boundQueue(h, s.SchedulingQueue), time.Hour)
	}
	return s
}

func (s *sifted) add(n int, change func(int, *v1.Pod)) {
	for i := range n {
		pod := hosttest.Pod(fmt.Sprint("p", i))
		change(i, pod)
		_ = s.handle.Factory.Core().V1().Pods().Informer().GetStore().Add(pod)
		s.Add(context.Background(), pod)
	}
}

func (s *sifted) pop() *framework.QueuedPodInfo {
	e, err := s.Pop(klog.Logger{})
	if err != nil {
		s.t.Fatal(err)
	}
	return e.(*framework.QueuedPodInfo)
}

func (s *sifted) reject(p *framework.QueuedPodInfo, by ...string) {
	p.UnschedulablePlugins = sets.New(by...)
	if err := s.AddUnschedulablePodIfNotPresent(klog.Logger{}, p, s.SchedulingCycle()); err != nil {
		s.t.Fatal(err)
	}
}

func (s *sifted) rejectAll(by string) {
	for range s.PodsInActiveQ() {
		s.reject(s.pop(), by)
	}
}

func (s *sifted) event() {
	s.MoveAllToActiveOrBackoffQueue(klog.Logger{}, claimAdded, nil, &v1.Node{}, nil)
}

func (s *sifted) places() map[string]string {
	places := map[string]string{}
	for place, pods := range map[string][]*v1.Pod{"active": s.PodsInActiveQ(), "back-off": s.PodsInBackoffQ(), "unschedulable": s.UnschedulablePods()} {
		for _, pod := range pods {
			places[pod.Name] += place
		}
	}
	return places
}

// Random pods, groups, gates and hints end in the same places as in kube-scheduler's own queue, also if events are piled up.
func TestSieveLikeQueue(t *testing.T) {
	featuregatetesting.SetFeatureGateDuringTest(t, utilfeature.DefaultFeatureGate, features.GenericWorkload, true)
	play := func(t *testing.T, seed uint64, berth bool) (history []map[string]string) {
		s, step, events := newSifted(t, berth, time.Hour), 0, 1+int(seed/6)*2
		dice := func(n int, what string, pod *v1.Pod) int { // whatever the order of calls
			return rand.New(rand.NewPCG(seed, uint64(crc32.ChecksumIEEE(fmt.Append(nil, step, what, pod.Name))))).IntN(n)
		}
		some := func(oneOf int, what string, pod *v1.Pod) []string {
			return slices.DeleteFunc([]string{"A", "B", "C"}, func(plugin string) bool { return dice(oneOf, what+plugin, pod) > 0 })
		}
		s.gates = func(pod *v1.Pod) bool { return step == 0 && queue.InGroup(pod) || dice(6, "gate", pod) == 0 }
		s.hint = func(plugin string, pod *v1.Pod) (fwk.QueueingHint, error) {
			if dice(100, "error"+plugin, pod) == 0 {
				return fwk.QueueSkip, errors.New("broken")
			}
			return fwk.QueueingHint(dice(2, plugin, pod)), nil
		}
		s.add(5*queue.MaxMoved, func(i int, pod *v1.Pod) {
			pod.Spec.Priority, pod.Spec.SchedulerName = new(int32(i)), []string{"", "second"}[i/3%2]
			if name := fmt.Sprint("g", i/3); i < 90 {
				if pod.Spec.SchedulingGroup = (&v1.PodSchedulingGroup{PodGroupName: &name}); i%3 == 0 {
					s.AddPodGroup(klog.Logger{}, &schedulingv1beta1.PodGroup{Namespace: pod.Namespace, Name: name})
				}
			}
		})
		var inFlight []*framework.QueuedPodInfo
		for range s.PodsInActiveQ() {
			inFlight = append(inFlight, s.pop())
		}
		for step = 1; step < 9; step++ {
			for _, p := range inFlight[len(inFlight)/4:] {
				p.PendingPlugins = sets.New(some(5, "pending", p.Pod)...)
				s.reject(p, some(2, "rejects", p.Pod)...)
			}
			inFlight = inFlight[:len(inFlight)/4]
			check := []upstream.PreEnqueueCheck{func(pod *v1.Pod) bool { return dice(2, "check", pod) == 0 }, nil}[step%2]
			send := func() {
				for i := range events {
					s.MoveAllToActiveOrBackoffQueue(klog.Logger{}, siftedEvents[(step+int(seed))%len(siftedEvents)], nil, &v1.Node{Name: fmt.Sprint(i)}, check)
				}
			}
			if berth && events > 1 {
				inOneRound(s.SchedulingQueue.(*boundedQueue), send)
			} else {
				send()
			}
			history = append(history, s.places())
		}
		return history
	}
	for seed := range uint64(9) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) { // in a bubble, the queue would sleep for years after a hint's error
			if diff := cmp.Diff(play(t, seed, false), play(t, seed, true)); diff != "" {
				t.Errorf("places after each event (-kube-scheduler +Berth):\n%s", diff)
			}
		})
	}
}

// afterTurns is a queue that calls a function after each move.
type afterTurns struct {
	upstream.SchedulingQueue
	do func()
}

func (q afterTurns) MoveAllToActiveOrBackoffQueue(logger klog.Logger, event fwk.ClusterEvent, before, after any, check upstream.PreEnqueueCheck) {
	q.SchedulingQueue.MoveAllToActiveOrBackoffQueue(logger, event, before, after, check)
	q.do()
}

// A scheduler that takes all pods after each batch gets them by priority and age, and each once.
func TestBatches(t *testing.T) {
	inBubble(t, "lone pods", func(t *testing.T) {
		const pods = 2*queue.MaxMoved + 1
		s := newSifted(t, true, 0)
		s.hint = func(string, *v1.Pod) (fwk.QueueingHint, error) { return fwk.Queue, nil }
		s.add(pods, func(i int, pod *v1.Pod) { pod.Spec.Priority = new(int32(i % 3)) })
		var want, got []*framework.QueuedPodInfo
		for i := range pods {
			want = append(want, s.pop())
			s.reject(want[i], "A")
			time.Sleep(time.Millisecond)
		}
		q, most := s.SchedulingQueue.(*boundedQueue), 0
		q.SchedulingQueue = afterTurns{q.SchedulingQueue, func() {
			for i := range s.PodsInActiveQ() {
				got, most = append(got, s.pop()), max(most, i+1)
			}
		}}
		if s.event(); !slices.Equal(want, got) || most != movedAtOnce {
			t.Errorf("want %d pods in order, %d at once; got %d in order: %t, %d at once", pods, movedAtOnce, len(got), slices.Equal(want, got), most)
		}
		for _, p := range got {
			s.reject(p, "A")
		}
		if again := len(s.PodsInActiveQ()); again > 0 {
			t.Errorf("want no attempt because of a later batch, got %d", again)
		}
	})
}

// The next attempt is that of the helped pod, although another one is ready and a namespace has many slow hints.
func TestHeadStart(t *testing.T) {
	for name, priority := range map[string]int32{"higher priority": 2, "same priority": 1} {
		inBubble(t, name, func(t *testing.T) {
			s := newSifted(t, true, 0)
			s.add(500, func(_ int, pod *v1.Pod) { pod.Namespace, pod.Spec.Priority = "slow", new(int32(1)) })
			s.rejectAll("A")
			time.Sleep(time.Second)
			s.add(2, func(i int, pod *v1.Pod) { pod.UID, pod.Spec.Priority = pod.UID+"-own", new(int32(i)*priority) })
			helped := s.pop()
			s.reject(helped, "A")
			s.hint = func(_ string, pod *v1.Pod) (fwk.QueueingHint, error) {
				if time.Sleep(batchWait); pod == helped.Pod {
					return fwk.Queue, nil
				}
				return fwk.QueueSkip, nil
			}
			begun := time.Now()
			go s.event()
			synctest.Wait()
			if got, _ := s.SchedulingQueue.(*boundedQueue).way.next(klog.Logger{}); got != helped || time.Since(begun) != headStart {
				t.Errorf("want %s after %s, got %s after %s", helped.Pod.Name, headStart, got.GetName(), time.Since(begun))
			}
			time.Sleep(time.Second)
		})
	}
}

// timedLock has the sieve's turns timed.
type timedLock struct {
	sync.Locker
	begin func() (end func())
	end   func()
}

func (l *timedLock) Lock() {
	l.end = l.begin()
	l.Locker.Lock()
}

func (l *timedLock) Unlock() {
	l.Locker.Unlock()
	l.end()
}

// Without a policy, an event is one call of kube-scheduler's queue. With one, no turn at its lock reads all pods.
func TestTurnsOfEvent(t *testing.T) {
	s := newSifted(t, true, 0)
	s.hint = func(string, *v1.Pod) (fwk.QueueingHint, error) { return fwk.Queue, nil }
	s.add(1000, func(int, *v1.Pod) {})
	q, read, most := s.SchedulingQueue.(*boundedQueue), 0, 0
	q.sieve.lock = &timedLock{Locker: q.sieve.lock, begin: func() func() { return func() { read = 0 } }}
	for _, want := range []int{readAtOnce, 1000} {
		s.rejectAll("A")
		s.MoveAllToActiveOrBackoffQueue(klog.Logger{}, claimAdded, nil, &v1.Node{}, func(*v1.Pod) bool {
			read++
			most = max(most, read)
			return true
		})
		if most != want {
			t.Errorf("want %d pods read at once, got %d", want, most)
		}
		q.way.cycles.Active.Store(run.NewActiveSet(2, nil))
	}
}

// The host has no handle if no profile has its plugins.
func TestEventWithoutPlugins(t *testing.T) {
	s, bound := newSifted(t, true, 0), hosttest.Pod("bound")
	s.hint = func(string, *v1.Pod) (fwk.QueueingHint, error) { return fwk.Queue, nil }
	s.add(1, func(int, *v1.Pod) {})
	s.rejectAll("B")
	w := s.SchedulingQueue.(*boundedQueue).way
	w.cycles.Active.Store(run.NewActiveSet(2, nil))
	w.world.Handle, bound.Spec.NodeName = nil, "n"
	if s.MoveAllToActiveOrBackoffQueue(klog.Logger{}, framework.EventAssignedPodDelete, bound, &v1.Node{}, nil); len(s.PodsInActiveQ()) != 1 {
		t.Error("want the pod moved")
	}
}

// Events come at once while pods are tried. Each pod moves for the event that its plugin waits for.
func TestConcurrentEvents(t *testing.T) {
	const pods = 600
	s := newSifted(t, true, 0)
	s.hint = func(string, *v1.Pod) (fwk.QueueingHint, error) { return fwk.Queue, nil }
	s.add(pods, func(int, *v1.Pod) {})
	for range 10 {
		var inFlight []*framework.QueuedPodInfo
		for range pods {
			inFlight = append(inFlight, s.pop())
		}
		var events sync.WaitGroup
		for i, p := range inFlight {
			if s.reject(p, []string{"A", "C"}[i%2]); i == pods/2 {
				for _, event := range siftedEvents {
					events.Go(func() { s.MoveAllToActiveOrBackoffQueue(klog.Logger{}, event, nil, &v1.Node{}, nil) })
				}
			}
		}
		if events.Wait(); len(s.PodsInActiveQ()) != pods {
			t.Fatalf("want %d pods moved, got %d", pods, len(s.PodsInActiveQ()))
		}
	}
}

// While a hint runs, the queue is open. A pod that is rejected meanwhile gets the event, and a deleted one doesn't come back.
func TestQueueOpenDuringHints(t *testing.T) {
	s := newSifted(t, true, 0)
	s.add(2, func(int, *v1.Pod) {})
	deleted, late := s.pop(), s.pop()
	s.reject(deleted, "A")
	s.hint = func(_ string, pod *v1.Pod) (fwk.QueueingHint, error) {
		if pod == deleted.Pod {
			s.Delete(klog.Logger{}, pod)
			s.reject(late, "A")
		}
		return fwk.Queue, nil
	}
	s.event()
	if diff := cmp.Diff(map[string]string{late.Pod.Name: "active"}, s.places()); diff != "" {
		t.Error(diff)
	}
}

// Slow hints have their own namespace's pods tried, and leave time for other events.
func TestShareOfHints(t *testing.T) {
	inBubble(t, "slow", func(t *testing.T) {
		s, begun, used := newSifted(t, true, 0), time.Now(), time.Duration(0)
		s.hint = func(_ string, pod *v1.Pod) (fwk.QueueingHint, error) {
			if pod.Namespace == "slow" {
				used += 10 * time.Millisecond
				time.Sleep(10 * time.Millisecond)
			}
			return fwk.QueueSkip, nil
		}
		s.gates = func(pod *v1.Pod) bool { return pod.Namespace == "slow" && pod.Name < "p2" } // these stay for the next event
		s.add(200, func(i int, pod *v1.Pod) { pod.Namespace = []string{"slow", "quick"}[i%2] })
		tried := sets.New[string]()
		for range 100 {
			s.rejectAll("A")
			s.event()
			for _, pod := range s.PodsInActiveQ() {
				tried.Insert(pod.Namespace)
			}
			time.Sleep(time.Second / 2)
		}
		if share := (used - hintTime).Seconds() / time.Since(begun).Seconds(); share > 1.05*hintShare || share < 0.9*hintShare || !tried.Equal(sets.New("slow")) {
			t.Errorf("want %.2f of the time and only slow pods tried, got %.2f and %v", hintShare, share, sets.List(tried))
		}
	})
}

// BenchmarkSieve times whole events with and without Berth, in turns, while 5,000 pods wait for other plugins.
func BenchmarkSieve(b *testing.B) {
	for b.Loop() {
		for name, c := range map[string]struct {
			by   string
			says fwk.QueueingHint
		}{"moved": {"A", fwk.Queue}, "skipped": {"A", fwk.QueueSkip}, "unasked": {by: "C"}, "gated": {}} {
			queues, event := [...]*sifted{newSifted(b, true, 0), newSifted(b, false, 0)}, claimAdded
			for _, s := range queues {
				if s.hint = func(string, *v1.Pod) (fwk.QueueingHint, error) { return c.says, nil }; name == "gated" {
					s.gates, event = func(*v1.Pod) bool { return true }, framework.EventAssignedPodDelete
				}
				s.add(5000, func(int, *v1.Pod) {})
			}
			var ratios []float64
			for range 50 {
				var took [len(queues)]time.Duration
				for i, s := range queues {
					s.rejectAll(c.by)
					begun := time.Now()
					s.MoveAllToActiveOrBackoffQueue(klog.Logger{}, event, nil, &v1.Node{}, nil)
					took[i] = time.Since(begun)
				}
				ratios = append(ratios, took[0].Seconds()/took[1].Seconds())
			}
			slices.Sort(ratios)
			b.ReportMetric(ratios[len(ratios)/2], name)
		}
	}
}
