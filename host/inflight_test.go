// SPDX-License-Identifier: Apache-2.0

package host

import (
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/klog/v2"
	fwk "k8s.io/kube-scheduler/framework"
	upstream "k8s.io/kubernetes/pkg/scheduler/backend/queue"
	"k8s.io/kubernetes/pkg/scheduler/framework"
	schedulermetrics "k8s.io/kubernetes/pkg/scheduler/metrics"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/hosttest"
	"github.com/berth-scheduler/berth/host/run"
	"github.com/berth-scheduler/berth/host/run/runtest"
	"github.com/berth-scheduler/berth/host/world"
)

// The queue keeps events as long as a pod is in flight. One that waits in Permit isn't for long, and loses no wake-up by that.
func TestKeptEvents(t *testing.T) {
	schedulermetrics.Register()
	for _, c := range []struct {
		held     bool
		events   int
		inFlight bool
	}{{true, keptEvents - 1, true}, {true, keptEvents, false}, {false, 2 * keptEvents, true}} {
		e, pod, logger := runtest.Entry(runtest.Version(t, "p", "", abi.Permit)), hosttest.Pod("p"), klog.Background()
		h, _, handle := testHost(e)
		event := fwk.ClusterEvent{Resource: fwk.Node, ActionType: fwk.Add}
		q := boundQueue(h, upstream.NewTestQueue(t.Context(), (&QueueSort{host: h}).Less,
			upstream.WithQueueingHintMapPerProfile(upstream.QueueingHintMapPerProfile{pod.Spec.SchedulerName: {event: {{PluginName: "another"}}}})))
		q.Add(t.Context(), pod)
		popped, err := q.Pop(logger)
		if err != nil {
			t.Fatal(err)
		}
		if cycle := (&run.Cycle{Scene: world.Scene{Pod: pod, Profile: "berth"}}); c.held {
			w := h.holds.Begin(cycle, handle, "n")
			h.holds.Add(w, e, time.Hour, "", "waits")
			h.holds.Wait(w)
			t.Cleanup(func() { h.holds.Drop(cycle) })
		}
		for range c.events {
			q.MoveAllToActiveOrBackoffQueue(logger, event, nil, hosttest.Nodes("n")[0].Node(), nil)
		}
		if got := len(q.InFlightPods()) == 1; got != c.inFlight {
			t.Errorf("%+v: got in flight %t", c, got)
		}
		changed := pod.DeepCopy()
		changed.Labels = map[string]string{"changed": ""}
		q.Update(t.Context(), pod, changed)
		info := popped.(*framework.QueuedPodInfo)
		info.UnschedulablePlugins = sets.New(Name)
		if err := q.AddUnschedulablePodIfNotPresent(logger, info, q.SchedulingCycle()); err != nil {
			t.Fatal(err)
		}
		if waits := len(q.UnschedulablePods()) == 1; waits != c.inFlight || len(q.flight.Lock().ended) > 0 {
			t.Errorf("%+v: want it to wait for an event only if none was dropped, and nothing kept; got waiting %t", c, waits)
		}
	}
}
