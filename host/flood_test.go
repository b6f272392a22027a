// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/klog/v2"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/framework"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/hosttest"
	"github.com/berth-scheduler/berth/host/pace"
	"github.com/berth-scheduler/berth/host/queue"
	"github.com/berth-scheduler/berth/host/run"
)

// eventsHave sets how much time the events of a namespace have at once. With an hour none is piled up, however slow the machine is.
func eventsHave(q *boundedQueue, most time.Duration) *boundedQueue {
	q.flood.Lock().shares = pace.Shares{Most: most, Share: eventShare}
	q.flood.Unlock()
	return q
}

// inOneRound has the events that a function sends piled up, and works them off.
func inOneRound(q *boundedQueue, send func()) {
	*q.flood.Lock() = flood{shares: pace.Shares{Share: eventShare}, working: true}
	q.flood.Unlock()
	send()
	q.workOff()
}

// from sends an event about an object.
func (s *sifted) from(namespace, name string) {
	s.MoveAllToActiveOrBackoffQueue(klog.Logger{}, claimAdded, nil, &v1.Node{Namespace: namespace, Name: name}, nil)
}

// slowLock makes each turn of the sieve take a millisecond, and counts them.
type slowLock struct {
	sync.Locker
	turns *atomic.Int64
}

func (l slowLock) Lock() {
	l.turns.Add(1)
	time.Sleep(time.Millisecond)
	l.Locker.Lock()
}

// Events come faster than the queue can go through its pods. New pods wait only for their senders' shares, and each event moves its pod and no other.
func TestFlood(t *testing.T) {
	for name, c := range map[string]struct {
		namespaces int
		most       time.Duration
		share      float64
	}{"one namespace": {1, eventTime, eventShare}, "many namespaces": {100, 3 * eventTime, 2 * eventShare}} {
		inBubble(t, name, func(t *testing.T) {
			const events, walk = 3000, 3 * time.Millisecond
			s := newSifted(t, true, 0)
			q, turns := eventsHave(s.SchedulingQueue.(*boundedQueue), eventTime), new(atomic.Int64)
			q.sieve.lock = slowLock{q.sieve.lock, turns}
			s.hint = func(asked string, pod *v1.Pod) (fwk.QueueingHint, error) {
				if asked == "A"+pod.Name {
					return fwk.Queue, nil
				}
				return fwk.QueueSkip, nil
			}
			s.add(102, func(int, *v1.Pod) {})
			s.rejectAll("A")
			begun, waited := time.Now(), time.Duration(0)
			for i := range events {
				sent := time.Now()
				s.from(fmt.Sprint("flood-", i%c.namespaces), fmt.Sprint("p", float64(i)/30))
				waited += time.Since(sent)
				time.Sleep(time.Millisecond)
			}
			took := time.Since(begun)
			if most := c.most + time.Duration(c.share*float64(took)) + walk; waited > most {
				t.Errorf("want new pods to wait %s at most, got %s", most, waited)
			}
			if busy, most := time.Duration(turns.Load())*time.Millisecond-waited, took/(1+roundRest)+walk; busy > most {
				t.Errorf("want rounds to take %s at most, got %s", most, busy)
			}
			s.from("honest", "p100")
			if c.namespaces == 1 && s.places()["p100"] != "active" {
				t.Error("want the event of another namespace handled at once")
			}
			time.Sleep((2 + roundRest) * walk)
			if synctest.Wait(); len(s.PodsInActiveQ()) != 101 || s.places()["p101"] != "unschedulable" {
				t.Errorf("want all pods but p101 moved, got %d: %v", len(s.PodsInActiveQ()), s.places())
			}
			if time.Sleep(time.Minute); q.flood.RLock().working {
				t.Error("want no rounds after the flood")
			}
			q.flood.RUnlock()
		})
	}
}

// If the hints about a pile take too long, pods are tried without them, unless their plugins ignore such events.
func TestRoundTime(t *testing.T) {
	inBubble(t, "slow", func(t *testing.T) {
		const pods, takes = 10, time.Millisecond
		s := newSifted(t, true, 0)
		s.hint = func(string, *v1.Pod) (fwk.QueueingHint, error) {
			time.Sleep(takes)
			return fwk.QueueSkip, nil
		}
		s.add(pods+1, func(i int, pod *v1.Pod) { pod.Namespace = fmt.Sprint("n", i) })
		s.reject(s.pop(), "C")
		s.rejectAll("A")
		begun := time.Now()
		inOneRound(s.SchedulingQueue.(*boundedQueue), func() {
			for range 1000 {
				s.from("flood", "")
			}
		})
		if took := time.Since(begun); took > roundTime+pods*takes || len(s.PodsInActiveQ()) != pods {
			t.Errorf("want %d pods moved after %s, got %d after %s", pods, roundTime, len(s.PodsInActiveQ()), took)
		}
	})
}

// A longer round has a longer rest, but events that are piled up meanwhile wait for roundTime at most.
func TestRoundRest(t *testing.T) {
	for takes, want := range map[time.Duration]time.Duration{roundTime / 10: roundRest * roundTime / 10, 2 * roundTime: roundTime} {
		inBubble(t, takes.String(), func(t *testing.T) {
			s := newSifted(t, true, 0)
			eventsHave(s.SchedulingQueue.(*boundedQueue), 0)
			s.hint = func(string, *v1.Pod) (fwk.QueueingHint, error) {
				time.Sleep(takes)
				return fwk.QueueSkip, nil
			}
			s.add(1, func(int, *v1.Pod) {})
			s.rejectAll("A")
			var rest atomic.Int64
			ends := time.Now().Add(takes)
			s.event()
			synctest.Wait() // the first round is under way
			s.MoveAllToActiveOrBackoffQueue(klog.Logger{}, claimAdded, nil, &v1.Node{}, func(*v1.Pod) bool {
				rest.Store(int64(time.Since(ends)))
				return false
			})
			time.Sleep(time.Minute)
			if got := time.Duration(rest.Load()); got != want {
				t.Errorf("want a rest of %s, got %s", want, got)
			}
		})
	}
}

// The event of a pod that has lost its node isn't for this pod, and that of a nomination is only for some priorities.
// Each event also keeps its kind.
func TestChecksOfPile(t *testing.T) {
	s := newSifted(t, true, 0)
	s.hint = func(asked string, _ *v1.Pod) (fwk.QueueingHint, error) {
		if strings.HasSuffix(asked, "helps") {
			return fwk.Queue, nil
		}
		return fwk.QueueSkip, nil
	}
	s.add(5, func(i int, pod *v1.Pod) { pod.Spec.Priority = new(int32(i)) })
	s.reject(s.pop(), "C")
	s.rejectAll("A")
	send := func(event fwk.ClusterEvent, about, concerns string) {
		s.MoveAllToActiveOrBackoffQueue(klog.Logger{}, event, nil, &v1.Node{Name: about}, func(pod *v1.Pod) bool { return pod.Name == concerns })
	}
	inOneRound(s.SchedulingQueue.(*boundedQueue), func() {
		send(claimAdded, "helps", "p0")
		send(claimAdded, "useless", "p1")
		send(claimAdded, "helps", "p2")
		send(framework.EventAssignedPodDelete, "helps", "p4")
	})
	if diff := cmp.Diff(map[string]string{"p0": "active", "p1": "unschedulable", "p2": "active", "p3": "unschedulable", "p4": "active"}, s.places()); diff != "" {
		t.Error(diff)
	}
}

// A thousand waiting pods lose their nodes at once. Their events run one by one, and most are piled up.
func TestLostNodesLineUp(t *testing.T) {
	const lost = 1000
	s := newSifted(t, true, 0)
	s.add(1, func(int, *v1.Pod) {})
	s.rejectAll("B")
	q := eventsHave(s.SchedulingQueue.(*boundedQueue), time.Nanosecond)
	q.flood.Lock().working = true
	q.flood.Unlock()
	var asked atomic.Int64
	s.hint = func(string, *v1.Pod) (fwk.QueueingHint, error) {
		asked.Add(1)
		runtime.Gosched()
		q.flood.Lock().shares.Took("default", time.Now(), time.Hour)
		q.flood.Unlock()
		return fwk.QueueSkip, nil
	}
	var events sync.WaitGroup
	for range lost {
		events.Go(func() {
			s.MoveAllToActiveOrBackoffQueue(klog.Logger{}, framework.EventAssignedPodDelete, hosttest.Pod("lost"), &v1.Node{}, nil)
		})
	}
	if events.Wait(); asked.Load() != 1 {
		t.Errorf("want one event handled at once, got %d", asked.Load())
	}
}

// A node is closed and opened again, and both events are piled up. A pod that was rejected between them is tried, though in all nothing has changed.
func TestRejectedWithinPile(t *testing.T) {
	for name, pods := range map[string]int{"one pod": 1, "a crowd": queue.MaxMoved + 1} {
		t.Run(name, func(t *testing.T) {
			x := newCluster(t, settings{wasm: queueingGuest, policies: 1})
			x.versions[0].Points = [64]bool{abi.Filter: true, abi.QueueingHint: true}
			x.host.cycles.Active.Store(run.NewActiveSet(2, x.host.cycles.Active.Load().Entries))
			x.host.gate.release()
			q := boundQueue(x.host, upstreamQueue(t.Context(), t, x.plugin, &QueueSort{host: x.host}))
			for i := range pods {
				pod := hosttest.Pod(fmt.Sprint("p", i))
				pod.Spec.SchedulerName = "berth"
				q.Add(t.Context(), pod)
			}
			x.host.world.Handle = waking{knowing(q.PodsInActiveQ()...), q}
			go x.host.desk.Waker.Run(t.Context())
			node := func(version, open string) *v1.Node {
				return &v1.Node{Name: "n", ResourceVersion: version, Labels: map[string]string{"open": open}}
			}
			labelled := fwk.ClusterEvent{Resource: fwk.Node, ActionType: fwk.UpdateNodeLabel}
			inOneRound(q, func() {
				q.MoveAllToActiveOrBackoffQueue(klog.Logger{}, labelled, node("1", "yes"), node("2", "no"), func(*v1.Pod) bool { return pods == 1 })
				rejectQueued(t, q, func(pod *v1.Pod) { x.host.desk.Rejections.Add(pod, x.host.cycles.Active.Load().Entries[0]) })
				q.MoveAllToActiveOrBackoffQueue(klog.Logger{}, labelled, node("2", "no"), node("3", "yes"), nil)
			})
			if err := wait.PollUntilContextTimeout(t.Context(), time.Millisecond, time.Minute, true, func(context.Context) (bool, error) {
				return len(q.PodsInActiveQ()) == pods, nil
			}); err != nil {
				t.Errorf("want %d pods tried again, got %d", pods, len(q.PodsInActiveQ()))
			}
		})
	}
}

// BenchmarkFlood times how long new pods wait behind 300 events of one namespace, with and without Berth, while 5,000 pods wait for other plugins.
func BenchmarkFlood(b *testing.B) {
	for b.Loop() {
		var ratios []float64
		for range 3 {
			queues := [...]*sifted{newSifted(b, true, 0), newSifted(b, false, 0)}
			q := eventsHave(queues[0].SchedulingQueue.(*boundedQueue), eventTime)
			var took [len(queues)]time.Duration
			for i, s := range queues {
				s.hint = func(string, *v1.Pod) (fwk.QueueingHint, error) { return fwk.QueueSkip, nil }
				s.add(5000, func(int, *v1.Pod) {})
				s.rejectAll("A")
				begun := time.Now()
				for range 300 {
					s.from("flood", "")
				}
				took[i] = time.Since(begun)
				awaitRounds(q)
			}
			ratios = append(ratios, took[0].Seconds()/took[1].Seconds())
		}
		slices.Sort(ratios)
		b.ReportMetric(ratios[len(ratios)/2], "ratio")
	}
}

func awaitRounds(q *boundedQueue) {
	for working := true; working; time.Sleep(time.Millisecond) {
		working = q.flood.RLock().working
		q.flood.RUnlock()
	}
}

// The checks of a long pile are made without the queue's lock.
func TestChecksOfLongPile(t *testing.T) {
	s := newSifted(t, true, time.Hour)
	s.hint = func(string, *v1.Pod) (fwk.QueueingHint, error) { return fwk.Queue, nil }
	s.add(3, func(int, *v1.Pod) {})
	s.rejectAll("A")
	q := s.SchedulingQueue.(*boundedQueue)
	inOneRound(q, func() {
		for range checkedChanges + 1 {
			s.MoveAllToActiveOrBackoffQueue(klog.Logger{}, claimAdded, nil, &v1.Node{}, func(pod *v1.Pod) bool {
				if !q.sieve.lock.(*sync.RWMutex).TryLock() {
					t.Fatal("want no check under the queue's lock")
				}
				q.sieve.lock.Unlock()
				return pod.Name == "p1"
			})
		}
	})
	if got := s.places(); len(s.UnschedulablePods()) != 2 || got["p1"] == "unschedulable" {
		t.Errorf("want only p1 moved, got %v", got)
	}
}
