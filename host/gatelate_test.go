// SPDX-License-Identifier: Apache-2.0

package host

import (
	"errors"
	"strings"
	"testing"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/guest"
	"github.com/berth-scheduler/berth/host/hosttest"
	"github.com/berth-scheduler/berth/host/run"
	"github.com/berth-scheduler/berth/host/run/runtest"
)

// A pod whose policy can't be asked at once waits, and comes back when the answer is
// there. The policy is asked once.
func TestLateAnswer(t *testing.T) {
	x := newCluster(t, settings{wasm: impurePools, fields: "failurePolicy: Fail\n"})
	v, pod := x.versions[0], hosttest.Pod("p")
	v.Points[abi.PreEnqueue] = true // which it doesn't answer: a fault
	x.host.cycles.Active.Store(run.NewActiveSet(2, []*run.Entry{runtest.Entry(v)}))
	x.host.gate.release()
	// The policy has no instance for the gate yet, and none is started under the queue's lock.
	if s := x.plugin.PreEnqueue(t.Context(), pod); s.Message() != "pools-0: waiting for the policy's answer" {
		t.Fatalf("want the pod to wait, got %v", s)
	}
	x.host.world.Closing.Wait()
	handle := x.plugin.handle.(*hosttest.Handle)
	if len(handle.Activated()) != 1 {
		t.Errorf("want the pod back once, got %v", handle.Activated())
	}
	if s := x.plugin.PreEnqueue(t.Context(), pod); !strings.HasPrefix(s.Message(), "pools-0: pre_enqueue: ") {
		t.Errorf("want the answer, a fault, got %v", s)
	}
	asked := run.QuarantineAfter
	for ; !v.Health.Quarantined(hosttest.Now); asked-- {
		v.FaultedAt(abi.PreEnqueue, &guest.Fault{Cause: guest.Trap, Err: errors.New("again")}, pod)
	}
	if asked != 1 {
		t.Errorf("want the policy asked once, got %d", asked)
	}
}

// The queue hears of a pod by a handler of its own, which may come to it after the host knows that it is
// deleted. Tenants could fill the memory with large pods if the answer were kept.
func TestLateAnswerOfDeletedPod(t *testing.T) {
	x := newCluster(t, settings{wasm: queueingGuest})
	x.host.gate.release()
	pod := hosttest.LongPod(0, 2*run.HeavyEntries)
	x.host.podGone(pod)
	if s := x.plugin.PreEnqueue(t.Context(), pod); !errors.Is(s.AsError(), run.ErrNotAskedYet) || !strings.HasSuffix(s.Message(), ": waiting for the policy's answer") {
		t.Fatalf("want the pod to wait, got %v", s)
	}
	x.host.world.Closing.Wait()
	if a, known := x.host.desk.AskQueued(x.versions[0], abi.PreEnqueue, pod); known {
		t.Errorf("want nothing kept, got %v", a)
	}
}
