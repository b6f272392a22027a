// SPDX-License-Identifier: Apache-2.0

package run

import (
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/kubernetes/pkg/scheduler/framework"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/guest"
	"github.com/berth-scheduler/berth/host/hosttest"
)

func TestErrorText(t *testing.T) {
	long := []string{strings.Repeat("a", MaxErrorText), "b"}
	for _, c := range []struct {
		verdict guest.Verdict
		want    string
	}{
		{guest.Verdict{Code: abi.Error, Reasons: []string{"a", "b"}}, "a, b"},
		{guest.Verdict{Code: abi.Error, Reasons: long}, long[0] + "..."},
		{guest.Verdict{Code: abi.Unschedulable, Reasons: long}, long[0] + ", b"},
	} {
		if got := Status(c.verdict); got.Message() != c.want || abi.Code(got.Code()) != c.verdict.Code {
			t.Errorf("want %v with %q, got %v", c.verdict.Code, c.want, got)
		}
	}
}

// The scheduler logs the rejections of two points as errors.
func TestErrorTextOfRejections(t *testing.T) {
	long := strings.Repeat("a", MaxErrorText)
	for point, want := range map[abi.Point]string{abi.PreBind: long + "...", abi.GeneratePlacements: long + "...", abi.Reserve: long + ", b"} {
		talk := &Talk{Cp: &CyclePolicy{}, session: &session{}, point: point}
		talk.Result.Verdict = guest.Verdict{Code: abi.Unschedulable, Reasons: []string{long, "b"}}
		if got := talk.Judge(); got.Message() != want || !got.IsRejected() {
			t.Errorf("%s: want a rejection with %q, got %v", point, want, got)
		}
	}
}

// kube-scheduler's preemption joins the errors of all nodes, in a time that grows with the square of their number.
func TestReasonsOfChanges(t *testing.T) {
	x := neighbourhood(t, "Fail")
	state, messages := framework.NewCycleState(), sets.New[string]()
	x.plugin.PreFilter(t.Context(), state, hosttest.PodOn("", "evil", "p", map[string]string{"wordy": ""}), x.nodes)
	for _, ni := range x.nodes {
		messages.Insert(StateOf(state.Clone()).Change(abi.RemovePod, ni.GetPods()[0], ni.Snapshot(), -1).Message())
	}
	if want := int(x.versions[0].Policy.Limits.Reasons) + 1; len(messages) != want || !messages.Has("pools-0: other reasons") {
		t.Errorf("want %d different messages, got %q", want, sets.List(messages))
	}
}

// The scheduler doesn't wait for the calls of all pods that are being bound.
func TestBindingsInLine(t *testing.T) {
	const pods = 50
	x := newCluster(t, settings{nodes: 1, wasm: purePools, fit: true})
	var bound []*CyclePolicy
	for range pods {
		bound = append(bound, x.reserve(hosttest.ClusterPod("a", "p")).Policies[0])
	}
	next := x.host.cycles.Begin(framework.NewCycleState(), "berth", hosttest.ClusterPod("a", "next"), x.nodes).Policies[0]
	var calls atomic.Int32
	var wg sync.WaitGroup
	second := make(chan struct{})
	for _, cp := range bound {
		wg.Go(func() {
			defer cp.lock().unlock()
			if calls.Add(1) == 2 { // all are in line by now
				close(second)
			}
			time.Sleep(5 * time.Millisecond) // as a call takes
		})
	}
	<-second
	before := calls.Load()
	s := next.lock()
	ahead := calls.Load() - before
	s.unlock()
	if wg.Wait(); ahead > pods/2 {
		t.Errorf("want few calls ahead, got %d", ahead)
	}
}

// A fault stays as long as its pod waits, and keeps no more of what it quotes than it shows.
func TestFaultKeepsLittle(t *testing.T) {
	v, long := testVersion(t, "p", "", abi.Filter), guest.Wrong("got %q", strings.Repeat("\x01", 200<<10))
	want := long.What()
	if f, _ := v.fault(abi.Filter, nil, long); f.What() != want || len(f.Err.Error()) > 2*abi.MaxReasonBytes {
		t.Errorf("want the same short text, got %d bytes kept", len(f.Err.Error()))
	}
}

// An audit may take minutes, and has an instance of its own.
func TestOneAuditAtATime(t *testing.T) {
	var a audit
	first, second := a.add(sample{}, nil, hosttest.Now), a.add(sample{}, nil, hosttest.Now.Add(time.Hour))
	if a.done(); first == nil || second != nil || a.add(sample{}, nil, hosttest.Now.Add(time.Hour)) == nil {
		t.Error("want the next audit only after the first has ended")
	}
}
