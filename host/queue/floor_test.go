// SPDX-License-Identifier: Apache-2.0

package queue

import (
	"context"
	"fmt"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/klog/v2"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/hosttest"
	"github.com/berth-scheduler/berth/host/run"
	"github.com/berth-scheduler/berth/host/run/runtest"
)

// A tenant's events don't use up the time in which a second tenant's pods hear of a third one's,
// nor more than a part of a processor.
func TestEventsOfOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const call, seconds = time.Millisecond, 70
		e := runtest.Entry(runtest.Version(t, "p", "", abi.QueueingHint))
		h, handle := testHost(e)
		var calls atomic.Int64
		h.desk.Hearings.ask = func(_ *run.Version, _ *v1.Pod, x *happening) help {
			calls.Add(1)
			if time.Sleep(call); metaOf(x.after).GetNamespace() == "third" {
				return helps
			}
			return helpsNot
		}
		pods := podsOf("victim", 50)
		event := func(namespace string, i int) {
			object := hosttest.PodOn("n", namespace, fmt.Sprint(i), nil)
			for _, p := range pods {
				h.desk.Rejections.Gate(p, e)
				h.hear(p, "add", nil, object)
			}
		}
		for i := range 20 * seconds {
			event("evil", i)
			time.Sleep(time.Second / 20)
		}
		if got, most := time.Duration(calls.Load())*call, HearingMost+seconds*time.Second/3; got > most {
			t.Errorf("want calls for at most %v, got %v", most, got)
		}
		event("third", 0)
		if time.Sleep(time.Second); len(handle.Activated()) != len(pods) {
			t.Errorf("want %d pods woken, got %d", len(pods), len(handle.Activated()))
		}
		time.Sleep(time.Hour) // until all hearings are over
	})
}

// dearHandle takes its time for each pod of one tenant.
type dearHandle struct{ *hosttest.Handle }

func (h dearHandle) Activate(l klog.Logger, pods map[string]*v1.Pod) {
	for _, p := range pods {
		if p.Namespace == "evil" {
			time.Sleep(100 * time.Millisecond)
		}
	}
	h.Handle.Activate(l, pods)
}

// Namespaces get equal time for their questions, not equal numbers of answers.
func TestQuestionsInTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		v := runtest.Version(t, "p", "", abi.PreEnqueue)
		for range run.QuarantineAfter { // so it needs no instance
			v.Health.FaultAt(abi.PreEnqueue, hosttest.Now)
		}
		h, handle := testHost(runtest.Entry(v))
		h.world.Handle = dearHandle{handle}
		for _, pod := range append(podsOf("evil", 300), podsOf("victim", 300)...) {
			h.desk.AskLate(Question{V: v, point: abi.PreEnqueue, pod: pod})
		}
		if time.Sleep(time.Second); !slices.Contains(handle.Activated(), "victim/299") {
			t.Error("want the last of the other tenant's pods back")
		}
		if h.world.Closing.Wait(); len(handle.Activated()) != 600 {
			t.Errorf("want all 600 pods back, got %d", len(handle.Activated()))
		}
	})
}

// The calls of all policies leave half of the processors free, and a call that doesn't end delays others only shortly.
func TestSpeakersShareProcessors(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFloors()
		waits := func(policy string) (*speaker, time.Duration) {
			s, begun := f.speaker(policy, party{}, party{}, time.Time{}), time.Now()
			s.await()
			return s, time.Since(begun)
		}
		first, _ := waits("first")
		for i := range runtime.GOMAXPROCS(0)/2 - 1 {
			if _, waited := waits(fmt.Sprint(i)); waited != 0 {
				t.Errorf("want a free processor taken at once, got it after %v", waited)
			}
		}
		if _, waited := waits("impatient"); waited != processorWait {
			t.Errorf("want a wait of %v, got %v", processorWait, waited)
		}
		time.AfterFunc(floorSlice, first.leave)
		if _, waited := waits("next"); waited != floorSlice {
			t.Errorf("want the processor when it is free, after %v, got %v", floorSlice, waited)
		}
	})
}

// While other policies keep the processors busy, short hearings don't keep the floor from a namespace's questions.
func TestWaitForProcessorCounts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFloors()
		var wg sync.WaitGroup
		ctx, stop := context.WithCancel(t.Context())
		speak := func(policy, namespace string, call time.Duration) {
			s := f.speaker(policy, party{sends, namespace}, party{waits, namespace}, time.Time{})
			s.await()
			time.Sleep(call)
			s.leave()
		}
		keepOn := func(policy, namespace string, call time.Duration) {
			wg.Go(func() {
				for ctx.Err() == nil {
					speak(policy, namespace, call)
				}
			})
		}
		for i := range runtime.GOMAXPROCS(0) {
			keepOn(fmt.Sprint("busy", i), "evil", time.Second)
		}
		for i := range 3 {
			keepOn("p", fmt.Sprint("chatty", i), 50*time.Microsecond)
		}
		const turns = 100
		begun := time.Now()
		for range turns {
			speak("p", "victim", floorSlice)
		}
		if took, most := time.Since(begun), turns*5*(processorWait+floorSlice); took > most {
			t.Errorf("want about a fourth of the time, so at most %v, got %v", most, took)
		}
		stop()
		wg.Wait()
	})
}
