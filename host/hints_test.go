// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	v1 "k8s.io/api/core/v1"
	"k8s.io/klog/v2"
	fwk "k8s.io/kube-scheduler/framework"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/hosttest"
	"github.com/berth-scheduler/berth/host/queue"
	"github.com/berth-scheduler/berth/host/run"
	"github.com/berth-scheduler/berth/host/run/runtest"
)

// A hint queues a pod if a policy that turned it down reads what the event may
// have changed.
func TestHints(t *testing.T) {
	const (
		labels  = uint64(fwk.UpdateNodeLabel)
		taints  = uint64(fwk.UpdateNodeTaint)
		added   = uint64(fwk.Add)
		deleted = uint64(fwk.Delete)
	)
	section := func(table []abi.Section, i int) string { return table[i].Name }
	nodeLabels, nodePods := section(abi.NodeSections, abi.NodeLabels), section(abi.NodeSections, abi.NodePods)
	for name, c := range map[string]struct {
		resource fwk.EventResource
		action   uint64
		reads    []string // of the policy that turned the pod down
		want     fwk.QueueingHint
	}{
		"a new node":                {fwk.Node, added, nil, fwk.Queue},
		"a node less, counts":       {fwk.Node, deleted, []string{podCounts}, fwk.Queue},
		"labels, read":              {fwk.Node, labels, []string{nodeLabels}, fwk.Queue},
		"labels, not read":          {fwk.Node, labels, []string{nodePods}, fwk.QueueSkip},
		"taints and unschedulable":  {fwk.Node, taints, nil, fwk.Queue},
		"a pod more, read":          {fwk.AssignedPod, added, []string{nodePods}, fwk.Queue},
		"a pod more, not read":      {fwk.AssignedPod, added, []string{nodeLabels}, fwk.QueueSkip},
		"a pod less, resources":     {fwk.AssignedPod, deleted, []string{section(abi.NodeSections, abi.NodeResources)}, fwk.Queue},
		"the pod's own labels":      {fwk.TargetPod, uint64(fwk.UpdatePodLabel), nil, fwk.Queue}, // another policy may match
		"the pod's own tolerations": {fwk.TargetPod, uint64(fwk.UpdatePodToleration), []string{nodeLabels}, fwk.QueueSkip},
	} {
		t.Run(name, func(t *testing.T) {
			v := runtest.Version(t, "p", "", abi.Filter)
			for _, s := range c.reads {
				v.Reads[s] = true
			}
			h, b, _ := testHost(runtest.Entry(v))
			events, err := b.EventsToRegister(context.Background())
			if err != nil {
				t.Fatal(err)
			}
			i := slices.IndexFunc(events, func(e fwk.ClusterEventWithHint) bool {
				return e.Event.Resource == c.resource && uint64(e.Event.ActionType) == c.action
			})
			if i < 0 {
				t.Fatal("want the event registered")
			}
			hint := func() fwk.QueueingHint {
				got, err := events[i].QueueingHintFn(klog.Background(), hosttest.Pod("p"), nil, nil)
				if err != nil {
					t.Fatal(err)
				}
				return got
			}
			if got := hint(); got != fwk.Queue {
				t.Errorf("nothing known of the pod: want it queued, got %s", got)
			}
			h.desk.Rejections.Add(hosttest.Pod("p"), h.cycles.Active.Load().Entries[0])
			if got := hint(); got != c.want {
				t.Errorf("want %s, got %s", c.want, got)
			}
			h.desk.Rejections.Add(hosttest.Pod("p"), &run.Entry{Name: "without a version"})
			if got := hint(); got != c.want {
				t.Errorf("with a policy whose recovery activates its pods: want %s, got %s", c.want, got)
			}
		})
	}
}

// Sums and the snapshot's resources have no watch that wakes pods.
func TestHintsForDeclared(t *testing.T) {
	for _, c := range []struct {
		desc   abi.Description
		events fwk.EventResource
	}{
		{abi.Description{Aggregates: []string{"namespace"}}, fwk.AssignedPod},
		{abi.Description{Resources: []abi.Resource{{Name: "v1/pods"}}}, fwk.AssignedPod},
		{abi.Description{Resources: []abi.Resource{{Name: "v1/nodes"}}}, fwk.Node},
		{abi.Description{Resources: []abi.Resource{{Name: "v1/configmaps"}}}, ""},
	} {
		plain, v := runtest.Version(t, "p", "", abi.Filter), runtest.Version(t, "p", "", abi.Filter)
		v.Desc = &c.desc
		for _, row := range eventTable {
			if want := row.resource == c.events || row.interests(plain); row.interests(v) != want {
				t.Errorf("%v %v: want %s to wake pods: %t", c.desc.Aggregates, c.desc.Resources, row.name, want)
			}
		}
	}
}

// The table of events that a policy may declare names those that are registered,
// and those that the host brings itself.
func TestEventNames(t *testing.T) {
	var want, got []string
	for _, e := range abi.Events() {
		want = append(want, e.Name)
	}
	for _, row := range append(slices.Clone(eventTable), podUpdate) {
		got = append(got, row.name)
	}
	got = append(got, abi.EventResource)
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("-want +got\n%s", diff)
	}
}

// Labels of the pod may change which policies match it, or not.
func TestRematched(t *testing.T) {
	v := runtest.Version(t, "p", "match: {podSelector: {matchLabels: {x: y}}}", abi.Filter)
	_, b, _ := testHost(runtest.Entry(v))
	plain, labelled := hosttest.Pod("p"), hosttest.Pod("p")
	labelled.Labels = map[string]string{"x": "y"}
	if !b.rematched(plain, labelled) || b.rematched(labelled, labelled) || !b.rematched(nil, nil) {
		t.Error("want a change of the matching policies seen, and no other")
	}
}

// General updates of pods walk all unschedulable pods: they are registered only
// if the arguments say so.
func TestPodUpdateEvents(t *testing.T) {
	h, b, _ := testHost()
	for _, want := range []bool{false, true} {
		h.args.PodUpdateEvents = want
		events, err := b.EventsToRegister(context.Background())
		if err != nil {
			t.Fatal(err)
		}
		got := slices.ContainsFunc(events, func(e fwk.ClusterEventWithHint) bool {
			return e.Event.Resource == fwk.Pod && e.Event.ActionType == fwk.Update
		})
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("registered: %s", diff)
		}
	}
}

// An event that helps very many pods moves some of them at once; the others follow.
func TestMoves(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		v := runtest.Version(t, "p", "", abi.Filter)
		h, b, handle := testHost(runtest.Entry(v))
		hint, node := b.hint(eventTable[0]), &v1.Node{}
		for i := range queue.MaxMoved + 2 {
			pod := hosttest.Pod(fmt.Sprint("p", i))
			h.desk.Rejections.Gate(pod, h.cycles.Active.Load().Entries[0])
			got, err := hint(h.world.Logger, pod, nil, node)
			if at := i < queue.MaxMoved; err != nil || (got == fwk.Queue) != at {
				t.Fatalf("pod %d: want it moved %t, got %v, %v", i, at, got, err)
			}
		}
		if got, _ := hint(h.world.Logger, hosttest.Pod("p0"), nil, &v1.Node{Name: "other"}); got != fwk.Queue {
			t.Error("want another event to move pods at once")
		}
		synctest.Sleep(time.Minute)
		if diff := cmp.Diff([]string{fmt.Sprint("default/p", queue.MaxMoved), fmt.Sprint("default/p", queue.MaxMoved+1)}, handle.Activated()); diff != "" {
			t.Errorf("-want +got\n%s", diff)
		}
	})
}

// With podUpdateEvents the queue asks about each pod twice for one update, which is still one event of each name.
func TestMovesUnderTwoNames(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := runtest.Entry(runtest.Version(t, "p", "", abi.Filter))
		h, b, _ := testHost(e)
		hints, updated, moved := []fwk.QueueingHintFn{b.hint(eventTable[0]), b.hint(podUpdate)}, hosttest.Pod("updated"), 0
		for i := range 3 * queue.MaxMoved {
			pod := hosttest.Pod(fmt.Sprint("p", i))
			h.desk.Rejections.Gate(pod, e)
			if slices.ContainsFunc(hints, func(hint fwk.QueueingHintFn) bool {
				got, _ := hint(h.world.Logger, pod, nil, updated)
				return got == fwk.Queue
			}) {
				moved++
			}
		}
		if want := len(hints) * queue.MaxMoved; moved != want {
			t.Errorf("want %d pods moved at once, got %d", want, moved)
		}
		time.Sleep(time.Minute) // the others follow
	})
}
