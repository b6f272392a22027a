// SPDX-License-Identifier: Apache-2.0

package queue

import (
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	v1 "k8s.io/api/core/v1"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/guest"
	"github.com/berth-scheduler/berth/host/hosttest"
	"github.com/berth-scheduler/berth/host/run"
	"github.com/berth-scheduler/berth/host/run/runtest"
)

// An answer that lets a pod pass stays for a while, unless the pod changes or is
// tried; any other is given once.
func TestQuestions(t *testing.T) {
	other, pod := runtest.Version(t, "q", ""), hosttest.Pod("p")
	now := time.Now()
	passes := Answer{Said: guest.Verdict{Code: abi.Success}}
	const ignore = "failurePolicy: Ignore\n"
	for name, c := range map[string]struct {
		reply       *lateAnswer
		first, then standing
		fields      string // of policy.yaml
	}{
		"passes":    {&lateAnswer{passes, now}, isKnown, isKnown, ""},
		"old":       {&lateAnswer{passes, now.Add(-2 * lateLife)}, notAsked, notAsked, ""},
		"gated":     {&lateAnswer{Answer{Said: guest.Verdict{Code: abi.UnschedulableAndUnresolvable}}, now}, isKnown, notAsked, ""},
		"fault":     {&lateAnswer{Answer{Fault: &guest.Fault{}}, now}, isKnown, notAsked, ""},
		"foreign":   {&lateAnswer{Answer{Fault: &guest.Fault{Foreign: true}}, now}, isKnown, notAsked, ignore},
		"ignored":   {&lateAnswer{Answer{Said: guest.Verdict{Code: abi.Error}}, now}, isKnown, isKnown, ignore},
		"not asked": {nil, notAsked, notAsked, ""},
	} {
		v := runtest.Version(t, "p", c.fields)
		open := func(x *questions) int { return len(x.book.open[asker{v, "default"}]) }
		var x questions
		find := func(v *run.Version, pod *v1.Pod) standing {
			_, got := x.find(v, abi.PreEnqueue, pod)
			return got
		}
		if x.add(Question{V: v, point: abi.PreEnqueue, pod: pod}) {
			t.Error("want the first question to start the answers")
		}
		if got := find(v, pod); got != isAsked || open(&x) != 1 {
			t.Errorf("%s: want the question open, got %d, %d questions", name, got, open(&x))
		}
		if got := find(v, hosttest.Pod("p2")); got != isAsked || open(&x) != 2 {
			t.Errorf("%s: want another pod asked about next, got %d, %d questions", name, got, open(&x))
		}
		if pods := x.answer(x.next(asker{v, "default"}, lateBatch)[:1], []*lateAnswer{c.reply}); len(pods) != 1 || pods[0] != pod || x.next(asker{v, "default"}, lateBatch) != nil || len(x.book.open) != 0 {
			t.Errorf("%s: want the pod back and no more questions, got %v", name, pods)
		}
		if got := find(other, pod); got != notAsked {
			t.Errorf("%s: want nothing of another policy, got %d", name, got)
		}
		if got := find(v, pod.DeepCopy()); got != notAsked {
			t.Errorf("%s: want nothing of the pod as it is now, got %d", name, got)
		}
		for _, want := range []standing{c.first, c.then} {
			if got := find(v, pod); got != want {
				t.Errorf("%s: want %d, got %d", name, want, got)
			}
		}
		x.Forget("p2")
		if kept := len(x.book.pods); kept != 0 && c.then == notAsked {
			t.Errorf("%s: want nothing kept that isn't needed, got %d", name, kept)
		}
		if x.Forget(pod.UID); len(x.book.pods) != 0 {
			t.Errorf("%s: want nothing kept", name)
		}
	}
}

// Of several questions about a pod each is answered; one in place of another isn't asked
// twice, and a pod that is tried meanwhile doesn't come back.
func TestQuestionsOfAPod(t *testing.T) {
	v, newer, other := runtest.Version(t, "p", ""), runtest.Version(t, "p", ""), runtest.Version(t, "q", "")
	var x questions
	pod := hosttest.Pod("p")
	for _, v := range []*run.Version{v, other, newer} {
		x.add(Question{V: v, point: abi.PreEnqueue, pod: pod})
		x.add(Question{V: v, point: abi.QueueKey, pod: pod})
	}
	for i := range lateBatch {
		x.add(Question{V: newer, point: abi.PreEnqueue, pod: hosttest.Pod(fmt.Sprint("p", i))})
	}
	if x.next(asker{v, "default"}, lateBatch) != nil {
		t.Error("want the version before not asked")
	}
	all := make([]*lateAnswer, lateBatch)
	for i := range all {
		all[i] = &lateAnswer{at: time.Now()}
	}
	first := x.next(asker{newer, "default"}, lateBatch)
	if len(first) != lateBatch {
		t.Errorf("want %d questions at once, got %d", lateBatch, len(first))
	}
	x.Forget("p2")
	if pods := x.answer(first, all); len(pods) != lateBatch-1 {
		t.Errorf("want all back but for a pod that was tried, got %d", len(pods))
	}
	x.answer(x.next(asker{newer, "default"}, lateBatch), all[:2])
	x.answer(x.next(asker{other, "default"}, lateBatch), all[:2])
	for _, v := range []*run.Version{other, newer} {
		for _, p := range []abi.Point{abi.QueueKey, abi.PreEnqueue} {
			if _, got := x.find(v, p, pod); got != isKnown {
				t.Errorf("%s: want the answer, got %d", p, got)
			}
		}
	}
	if x.next(asker{newer, "default"}, lateBatch) != nil || x.next(asker{other, "default"}, lateBatch) != nil || len(x.book.open) != 0 {
		t.Errorf("want no questions left, got %v", x.book.open)
	}
	for uid := range x.book.pods {
		x.Forget(uid)
	}
	if len(x.book.pods) != 0 {
		t.Errorf("want all pods forgotten, got %d", len(x.book.pods))
	}
}

// A pod isn't gated by an answer that was on its way when something happened that may help it.
func TestWakeUpDuringQuestion(t *testing.T) {
	v, pod := runtest.Version(t, "p", "", abi.PreEnqueue), hosttest.Pod("p")
	h, _ := testHost(runtest.Entry(v))
	x := &h.desk.Questions
	x.add(Question{V: v, point: abi.PreEnqueue, pod: pod})
	asked := x.next(asker{v, "default"}, 1)
	h.desk.TryAgain("p", []*v1.Pod{pod})
	back := x.answer(asked, []*lateAnswer{{Answer{Said: guest.Verdict{Code: abi.Unschedulable}}, time.Now()}})
	if _, got := x.find(v, abi.PreEnqueue, pod); len(back) != 1 || got != isAsked {
		t.Errorf("want the pod back, and asked about again, got %d pods and standing %d", len(back), got)
	}
}

// The queue stops waiting for a call that goes on. The pod gets the answer of this very call, unless
// something happened meanwhile that may help it.
func TestQueueWalksAway(t *testing.T) {
	for woken, want := range map[bool]standing{false: isKnown, true: notAsked} {
		synctest.Test(t, func(t *testing.T) {
			h, _ := testHost()
			v, started := runningVersion(t, &h.world) // it has no pre_enqueue, which is a fault
			if err := v.Aside.Warm(); err != nil {
				t.Fatal(err)
			}
			pod, instances, begun := hosttest.Pod("p"), started.count, time.Now()
			var looks atomic.Int32
			h.world.Clock = func() time.Time {
				if looks.Add(1) == 2 { // the first is before the call
					if woken {
						h.desk.Questions.Doubt(pod)
					}
					time.Sleep(2 * LockWait)
				}
				return hosttest.Now
			}
			if _, ok := h.desk.AskQueued(v, abi.PreEnqueue, pod); ok || time.Since(begun) != LockWait {
				t.Fatalf("want no answer after %v, got one: %t, after %v", LockWait, ok, time.Since(begun))
			}
			h.world.Closing.Wait()
			if _, got := h.desk.Questions.find(v, abi.PreEnqueue, pod); got != want || started.count != instances {
				t.Errorf("woken %t: want standing %d and no second call, got %d and %d more instances", woken, want, got, started.count-instances)
			}
		})
	}
}

// Policies that nobody asks take no part of the queue's time.
func TestIdlePoliciesTakeNoTime(t *testing.T) {
	var lock lockTime
	for _, c := range []struct {
		minute    time.Duration
		policy    string
		all, want int
	}{
		{0, "a", 1, 1}, {0, "a", 200, 2}, {0, "b", 200, 3}, {0, "c", 200, 4}, {0, "a", 3, 3}, {1, "a", 200, 4}, {2, "a", 200, 2},
	} {
		if got := lock.parts(c.policy, hosttest.Now.Add(c.minute*time.Minute), c.all); got != c.want {
			t.Errorf("%+v: got %d parts", c, got)
		}
	}
}

// While late answers have their processors, the queue waits for no call.
func TestQueueAsksNobodyWhileBusy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h, _ := testHost()
		v, _ := runningVersion(t, &h.world)
		if err := v.Aside.Warm(); err != nil {
			t.Fatal(err)
		}
		var last *speaker
		for i := range cap(h.desk.floors.processors) {
			last = h.desk.floors.speaker(fmt.Sprint("other", i), party{}, party{}, time.Time{})
			last.await()
		}
		if _, coming, ok := h.desk.AtOnce(v, abi.PreEnqueue, hosttest.Pod("p")); ok || coming != nil {
			t.Error("want no call, got one")
		}
		last.leave()
		if _, _, ok := h.desk.AtOnce(v, abi.PreEnqueue, hosttest.Pod("p")); !ok {
			t.Error("want an answer with a free processor, got none")
		}
		h.world.Closing.Wait()
	})
}

// Questions that wait for their turn don't keep a replaced version open.
func TestWaitingQuestionHoldsNoVersion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h, _ := testHost()
		v := runtest.Version(t, "p", "", abi.PreEnqueue)
		before := h.desk.floors.speaker(v.Name, party{}, party{}, time.Time{})
		before.await()
		h.desk.AskLate(Question{V: v})
		synctest.Wait()
		if v.Release(); v.Refs.Load() != 0 {
			t.Errorf("want the version closed, got %d references", v.Refs.Load())
		}
		before.leave()
		h.world.Closing.Wait()
	})
}

// To bring thousands of pods back takes milliseconds for each policy, and needs one of the speakers' processors.
func TestManyPodsNeedProcessor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h, _ := testHost()
		for range cap(h.desk.floors.processors) {
			h.desk.floors.processors.take()
		}
		for n, want := range map[int]time.Duration{MaxMoved: 0, MaxMoved + 1: processorWait} {
			pods, begun := make([]*v1.Pod, n), time.Now()
			for i := range pods {
				pods[i] = hosttest.Pod(fmt.Sprint(i))
			}
			if h.desk.TryAgain("p", pods); time.Since(begun) != want {
				t.Errorf("%d pods: want a wait of %s, got %s", n, want, time.Since(begun))
			}
		}
	})
}
