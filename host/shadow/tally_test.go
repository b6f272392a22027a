// SPDX-License-Identifier: Apache-2.0

package shadow

import (
	"context"
	"runtime"
	"testing"
	"testing/synctest"
	"time"
	"weak"

	"github.com/google/go-cmp/cmp"
	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/kubernetes/pkg/scheduler/framework"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/hosttest"
	"github.com/berth-scheduler/berth/host/policy"
	"github.com/berth-scheduler/berth/host/run"
	"github.com/berth-scheduler/berth/host/run/runtest"
)

// A report is about the last pods only, its example too.
func TestTally(t *testing.T) {
	x := newTally()
	want := func(r policy.ShadowReport) {
		t.Helper()
		if diff := cmp.Diff(&r, x.report()); diff != "" {
			t.Errorf("-want +got\n%s", diff)
		}
	}
	want(policy.ShadowReport{})
	x.add("a", run.RejectsPod, "first")
	x.add("a", run.RejectsNode, "second")
	x.add("a", run.Blind, "")
	want(policy.ShadowReport{Pods: 2, WithoutNode: 1, LostNode: 1, NotCompared: 1, Example: "second"})
	for range window - 2 {
		x.add("a", run.Agrees, "")
	}
	want(policy.ShadowReport{Pods: window - 1, LostNode: 1, NotCompared: 1, Example: "second"})
	x.add("a", run.Agrees, "")
	want(policy.ShadowReport{Pods: window - 1, NotCompared: 1})
}

// Many pods of one namespace don't hide what a policy would do to others.
func TestTallyOfOthers(t *testing.T) {
	x := newTally()
	for range 3 {
		x.add("quiet", run.RejectsPod, "quiet")
		x.add("busy", run.RejectsPod, "busy")
		for range window {
			x.add("busy", run.Agrees, "")
		}
	}
	if diff := cmp.Diff(&policy.ShadowReport{Pods: window, WithoutNode: 3, Example: "quiet"}, x.report()); diff != "" {
		t.Errorf("-want +got\n%s", diff)
	}
}

// When a namespace has used up its time, the pods of others are still compared.
func TestTimeOfOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o, v := New(), runtest.Version(t, "p", "", abi.Reserve)
		v.World = &o.World
		o.Swap(run.NewActiveSet(1, []*run.Entry{runtest.Entry(v)}))
		ask := func(namespace string) {
			o.ask(&placement{"berth", hosttest.PodOn("", namespace, "p", nil), o.World.Give(hosttest.Nodes("n")[0]), 1})
		}
		ask("busy")
		o.tallyOf(v).time.Took("busy", time.Now(), 2*burst)
		ask("busy")
		ask("quiet")
		if diff := cmp.Diff(&policy.ShadowReport{Pods: 2, NotCompared: 1}, o.Of(v)); diff != "" {
			t.Errorf("-want +got\n%s", diff)
		}
	})
}

// The pods of the node that was asked about last don't stay in memory.
func TestLastNodeNotKept(t *testing.T) {
	o, v := New(), runtest.Version(t, "p", "", abi.Reserve)
	v.World = &o.World
	o.Swap(run.NewActiveSet(1, []*run.Entry{runtest.Entry(v)}))
	node, placed, bound := hosttest.Nodes("n")[0], hosttest.PodOn("n", "a", "placed", nil), hosttest.PodOn("", "a", "bound", nil)
	node.(*framework.NodeInfo).AddPod(placed)
	given := o.World.Give(node)
	info, pods := given.Info(), []weak.Pointer[v1.Pod]{weak.Make(placed), weak.Make(bound)}
	o.bound <- &placement{"berth", bound, given, 1}
	go o.Run(t.Context())
	await := func(what string, done func() bool) {
		if wait.PollUntilContextTimeout(t.Context(), time.Millisecond, wait.ForeverTestTimeout, true, func(context.Context) (bool, error) { return done(), nil }) != nil {
			t.Fatalf("want %s", what)
		}
	}
	await("the pod compared", func() bool { return o.Of(v).Pods == 1 })
	runtime.KeepAlive(info)
	await("the pods freed", func() bool { runtime.GC(); return pods[0].Value() == nil && pods[1].Value() == nil })
}
