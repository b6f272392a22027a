// SPDX-License-Identifier: Apache-2.0

package queue

import (
	"fmt"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"
	utilfeature "k8s.io/apiserver/pkg/util/feature"
	featuretesting "k8s.io/component-base/featuregate/testing"
	"k8s.io/kubernetes/pkg/features"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/hosttest"
	"github.com/berth-scheduler/berth/host/run"
	"github.com/berth-scheduler/berth/host/run/runtest"
)

// A pod of which nobody knows whether an event helps it doesn't wait for such pods of another tenant.
func TestTurnsOfNamespaces(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h, handle := testHost()
		pods := append(podsOf("evil", 5000), hosttest.Pod("victim"))
		for _, p := range pods {
			h.desk.Rejections.Gate(p, &run.Entry{Name: "p"})
		}
		go h.desk.Waker.Run(t.Context())
		h.desk.Waker.wakeInTurn("p", pods)
		h.desk.Rejections.Drop(pods[1].UID)
		synctest.Sleep(3 * time.Second / EarlySecond)
		if got, want := sets.New(handle.Activated()...), sets.New("evil/0", "default/victim", "evil/2"); !got.Equal(want) {
			t.Errorf("want %v woken, got %v", sets.List(want), sets.List(got))
		}
	})
}

// Nor does it wait for the pods of a policy whose hints fail, in its own namespace or in many others.
func TestTurnsOfPolicies(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h, handle := testHost()
		victim, pods := hosttest.Pod("victim"), podsOf("default", 1000)
		for i := range 500 {
			pods = append(pods, podsOf(fmt.Sprint("team-", i), 1)...)
		}
		for _, p := range pods {
			h.desk.Rejections.Gate(p, &run.Entry{Name: "evil"})
		}
		h.desk.Rejections.Gate(victim, &run.Entry{Name: "honest"})
		go h.desk.Waker.Run(t.Context())
		h.desk.Waker.wakeInTurn("evil", append(pods, victim))
		h.desk.Waker.wakeInTurn("honest", []*v1.Pod{victim})
		synctest.Sleep(2 * time.Second / EarlySecond)
		if got, want := sets.New(handle.Activated()...), sets.New("default/0", "default/victim"); !got.Equal(want) {
			t.Errorf("want %v woken, got %v", sets.List(want), sets.List(got))
		}
		time.Sleep(time.Hour)
		if synctest.Wait(); len(h.desk.Waker.Agenda.lines) > 0 {
			t.Errorf("want no line left, got %d", len(h.desk.Waker.Agenda.lines))
		}
	})
}

func podsOf(namespace string, n int) (pods []*v1.Pod) {
	for i := range n {
		pods = append(pods, hosttest.PodOn("", namespace, fmt.Sprint(i), nil))
		pods[i].UID += types.UID(namespace)
	}
	return pods
}

// The time for asking about a tenant's many pods isn't missing for those of others. Its own come later.
func TestHearingApart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := runtest.Entry(runtest.Version(t, "p", "", abi.QueueingHint))
		h, handle := testHost(e)
		h.desk.Hearings.ask = func(_ *run.Version, pod *v1.Pod, x *happening) help {
			if time.Sleep(time.Millisecond); metaOf(x.after).GetName() == pod.Name {
				return helps
			}
			return helpsNot
		}
		pods := append(podsOf("evil", 400), hosttest.Pod("victim"))
		for _, p := range pods {
			h.desk.Rejections.Gate(p, e)
		}
		go h.desk.Waker.Run(t.Context())
		wakes := func(node, pod string, within time.Duration) bool {
			before, n := len(handle.Activated()), hosttest.Nodes(node)[0].Node()
			for _, p := range pods {
				h.hear(p, "node/add", nil, n)
			}
			time.Sleep(within)
			return slices.Contains(handle.Activated()[before:], pod)
		}
		if !wakes("399", "evil/399", time.Second) {
			t.Error("want the last of many pods woken")
		}
		for i := range 100 {
			if !wakes("victim", "default/victim", time.Second/2) {
				t.Errorf("event %d: want the other tenant's pod woken at once", i)
				break
			}
		}
		time.Sleep(time.Hour) // until all hearings are over
	})
}

// A tenant's many pods, and events of many others, leave time for the many pods of a third one.
func TestHearingsOfTwoLargeTenants(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := runtest.Entry(runtest.Version(t, "p", "", abi.QueueingHint))
		h, handle := testHost(e)
		instance := make(chan struct{}, 1)
		h.desk.Hearings.ask = func(_ *run.Version, pod *v1.Pod, x *happening) help {
			instance <- struct{}{}
			time.Sleep(100 * time.Microsecond)
			if <-instance; metaOf(x.after).GetName() == pod.Namespace {
				return helps
			}
			return helpsNot
		}
		event := func(pods []*v1.Pod, object any) {
			for _, p := range pods {
				h.desk.Rejections.Gate(p, e)
				h.hear(p, "add", nil, object)
			}
		}
		evil := podsOf("evil", 2000)
		for i := range 50 {
			event(evil, hosttest.PodOn("n", fmt.Sprint("ns", i), "x", nil))
		}
		time.Sleep(10 * time.Second)
		event(append(evil, podsOf("victim", 300)...), hosttest.Nodes("victim")[0].Node())
		if time.Sleep(time.Second); len(handle.Activated()) != 300 {
			t.Errorf("want 300 pods woken, got %d", len(handle.Activated()))
		}
		time.Sleep(time.Hour) // until all hearings are over
	})
}

// One pod stands for a group, whoever gates it: one that was turned down, else the oldest.
func TestOnePerGroup(t *testing.T) {
	featuretesting.SetFeatureGateDuringTest(t, utilfeature.DefaultFeatureGate, features.GenericWorkload, true)
	h, handle := testHost()
	pods := podsOf("evil", 100)
	for i, p := range pods {
		p.Spec.SchedulingGroup = &v1.PodSchedulingGroup{PodGroupName: new(fmt.Sprint(i % 2))}
		p.CreationTimestamp.Time = hosttest.Now.Add(-time.Duration(i) * time.Second)
	}
	h.desk.Rejections.Add(pods[50], &run.Entry{Name: "p"})
	want := []string{"evil/" + pods[50].Name, "evil/" + pods[99].Name}
	if h.desk.Activate(pods); !slices.Equal(handle.Activated(), want) {
		t.Errorf("want %v, got %v", want, handle.Activated())
	}
	h, handle = testHost()
	for _, p := range pods {
		h.desk.Rejections.Add(p, &run.Entry{Name: "p"})
	}
	if h.desk.Activate(pods); len(handle.Activated()) != 2 {
		t.Errorf("all were turned down: want a pod of each of two groups, got %d", len(handle.Activated()))
	}
}

// The queue doesn't look at a group again when the pod that gates it is deleted.
func TestGatingPodGone(t *testing.T) {
	featuretesting.SetFeatureGateDuringTest(t, utilfeature.DefaultFeatureGate, features.GenericWorkload, true)
	h, _ := testHost()
	pods := podsOf("default", 2)
	for _, p := range pods {
		p.Spec.SchedulingGroup = &v1.PodSchedulingGroup{PodGroupName: new("g")}
		h.desk.Rejections.Gate(p, &run.Entry{Name: "p"})
	}
	for want, p := range pods {
		if h.desk.Gone(p); len(h.desk.Waker.Agenda.Pods) != want {
			t.Errorf("want %d wake-ups after %s, got %d", want, p.Name, len(h.desk.Waker.Agenda.Pods))
		}
	}
}

// A namespace whose questions never end has no deleted pods of its groups kept.
func TestParkedPodsEnd(t *testing.T) {
	featuretesting.SetFeatureGateDuringTest(t, utilfeature.DefaultFeatureGate, features.GenericWorkload, true)
	var x questions
	of, pods := asker{runtest.Version(t, "p", ""), "evil"}, podsOf("evil", 2)
	for _, p := range append(pods, pods[1].DeepCopy()) {
		p.Spec.SchedulingGroup = &v1.PodSchedulingGroup{PodGroupName: new("g")}
		x.add(Question{V: of.v, point: abi.PreEnqueue, pod: p})
		if back := x.answer(x.next(of, 1), []*lateAnswer{{}}); len(back) > 0 {
			t.Errorf("want %s parked, got it back", p.Name)
		}
	}
	x.Forget(pods[0].UID)
	if got := x.unpark(of, true); len(got) != 1 || got[0].UID != pods[1].UID || len(x.book.parked) > 0 {
		t.Errorf("want only the pod that is left, once, got %d", len(got))
	}
}

// A hearing that doesn't get the floor in time has its pods tried, and the next one is held.
func TestHearingGivesUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e, pod := runtest.Entry(runtest.Version(t, "p", "", abi.QueueingHint)), hosttest.Pod("p")
		h, handle := testHost(e)
		h.desk.Hearings.ask = func(*run.Version, *v1.Pod, *happening) help { return helpsNot }
		h.desk.Rejections.Gate(pod, e)
		go h.desk.Waker.Run(t.Context())
		other := h.desk.floors.speaker("p", party{}, party{}, time.Time{})
		other.await()
		for range 2 {
			h.hear(pod, "node/add", nil, &v1.Node{})
			if time.Sleep(HearingMost + time.Second); len(handle.Activated()) != 1 {
				t.Errorf("want the pod tried once, got %v", handle.Activated())
			}
			other.leave()
		}
	})
}

// However many hearings miss the floor, the pods are listed once.
func TestMissedHearings(t *testing.T) {
	allocated := func(senders int) (bytes uint64) {
		synctest.Test(t, func(t *testing.T) {
			e, pods := runtest.Entry(runtest.Version(t, "p", "", abi.QueueingHint)), podsOf("a", 5000)
			h, _ := testHost(e)
			for _, p := range pods {
				h.desk.Rejections.Gate(p, e)
			}
			h.desk.floors.speaker("p", party{}, party{}, time.Time{}).await()
			for i := range senders {
				h.desk.ResourceChanged("p", nil, hosttest.PodOn("", fmt.Sprint(i), "x", nil))
			}
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			synctest.Sleep(HearingMost + 2*missedDelay)
			runtime.ReadMemStats(&after)
			if bytes = after.TotalAlloc - before.TotalAlloc; len(h.desk.Waker.Agenda.lines["p"].has) != len(pods) {
				t.Errorf("want all pods in line, got %d", len(h.desk.Waker.Agenda.lines["p"].has))
			}
		})
		return bytes
	}
	if one, many := allocated(1), allocated(300); many > 20*one {
		t.Errorf("want about the %d bytes of one sender, got %d", one, many)
	}
}

// A tenant with pods that wait and with events has two hearings, each with one party of an honest third.
func TestHearingBetweenTwo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := runtest.Entry(runtest.Version(t, "p", "", abi.QueueingHint))
		h, handle := testHost(e)
		h.desk.Hearings.ask = func(_ *run.Version, pod *v1.Pod, x *happening) help {
			if time.Sleep(50 * time.Microsecond); pod.Namespace == "evil" || NamespaceOf(x.before, x.after) == "evil" {
				time.Sleep(450 * time.Microsecond)
			}
			if metaOf(x.after).GetName() == pod.Namespace {
				return helps
			}
			return helpsNot
		}
		pods := append(podsOf("victim", 1000), podsOf("evil", 2000)...)
		for _, p := range pods {
			h.desk.Rejections.Gate(p, e)
		}
		go h.desk.Waker.Run(t.Context())
		event := func(o any, then time.Duration) {
			for _, p := range pods {
				h.hear(p, "add", nil, o)
			}
			time.Sleep(then)
		}
		for i := range 23 {
			if i%2 == 0 {
				event(hosttest.Nodes(fmt.Sprint("n", i))[0].Node(), 0)
			}
			if time.Sleep(300 * time.Millisecond); i == 20 {
				handle.Activated()
				event(hosttest.Nodes("victim")[0].Node(), 0)
			}
			event(hosttest.PodOn("n", "evil", fmt.Sprint(i), nil), 700*time.Millisecond)
		}
		woken := slices.DeleteFunc(handle.Activated(), func(name string) bool { return !strings.HasPrefix(name, "victim/") })
		if slices.Sort(woken); len(slices.Compact(woken)) != 1000 {
			t.Errorf("want the 1000 pods that were helped tried within 3 s, got %d", len(slices.Compact(woken)))
		}
		h.world.Closed.Store(true)
		time.Sleep(time.Minute)
	})
}

// answerEvery has a version asked about pods. It lets one after the other pass, a pause apart.
func (h *host) answerEvery(pause time.Duration, v *run.Version, point abi.Point, a Answer, pods []*v1.Pod) {
	for i, p := range pods {
		answer := make(chan Answer, 1)
		time.AfterFunc(time.Duration(i+1)*pause, func() { answer <- a }) // none before all are asked
		h.desk.AskLate(Question{V: v, point: point, pod: p, coming: answer})
	}
}

// Events of others may keep questions of a namespace open for ever. Its groups come back all the same.
func TestParkedGroupReturns(t *testing.T) {
	featuretesting.SetFeatureGateDuringTest(t, utilfeature.DefaultFeatureGate, features.GenericWorkload, true)
	synctest.Test(t, func(t *testing.T) {
		v := runtest.Version(t, "p", "", abi.PreEnqueue)
		h, handle := testHost(runtest.Entry(v))
		pods := podsOf("victim", 100)
		pods[0].Spec.SchedulingGroup = &v1.PodSchedulingGroup{PodGroupName: new("g")}
		h.answerEvery(longestParked/10, v, abi.PreEnqueue, Answer{}, pods)
		if time.Sleep(2 * longestParked); !slices.Contains(handle.Activated(), "victim/"+pods[0].Name) {
			t.Error("want the group back before the last answer")
		}
		time.Sleep(time.Minute)
	})
}

// The answers about a group are all there after the last one, however long they took.
func TestSlowGroup(t *testing.T) {
	featuretesting.SetFeatureGateDuringTest(t, utilfeature.DefaultFeatureGate, features.GenericWorkload, true)
	synctest.Test(t, func(t *testing.T) {
		v := runtest.Version(t, "p", "", abi.PreEnqueue)
		h, _ := testHost(runtest.Entry(v))
		pods := podsOf("victim", 100)
		for _, p := range pods {
			p.Spec.SchedulingGroup = &v1.PodSchedulingGroup{PodGroupName: new("g")}
		}
		h.answerEvery(lateLife/50, v, abi.PreEnqueue, Answer{}, pods)
		time.Sleep(2*lateLife + time.Second)
		for _, p := range pods {
			if _, s := h.desk.Questions.find(v, abi.PreEnqueue, p); s != isKnown {
				t.Fatalf("want an answer about %s", p.Name)
			}
		}
	})
}

// An object changes after a policy has read it, and the hearing is over before the pod is rejected.
func TestChangeDuringAttempt(t *testing.T) {
	for changed, want := range map[time.Duration]int{-time.Millisecond: 0, time.Millisecond: 1} {
		synctest.Test(t, func(t *testing.T) {
			e := runtest.Entry(runtest.Version(t, "p", "", abi.PreFilter))
			h, handle := testHost(e)
			go h.desk.Waker.Run(t.Context())
			h.desk.ResourceChanged("p", nil, nil)
			time.Sleep(2 * hearingDelay)
			c := &run.Cycle{Pod: hosttest.Pod("p"), Now: hosttest.Now.Add(-changed), Serial: h.cycles.Active.Load().Serial}
			h.desk.TurnedDown(c, &run.CyclePolicy{Entry: e})
			if time.Sleep(time.Minute); len(handle.Activated()) != want {
				t.Errorf("changed %v after the attempt began: want it tried %d times, got %v", changed, want, handle.Activated())
			}
		})
	}
}
