// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/klog/v2"
	extenderv1 "k8s.io/kube-scheduler/extender/v1"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/framework"
	schedulermetrics "k8s.io/kubernetes/pkg/scheduler/metrics"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/evictor"
	"github.com/berth-scheduler/berth/host/hosttest"
	"github.com/berth-scheduler/berth/host/run"
)

// choosy is an extender that rejects the first nodes that it is asked about.
type choosy struct {
	fwk.Extender
	rejects    int
	failsAt    int // the number of a request, from 1
	asked      []string
	violations int64
}

func (*choosy) SupportsPreemption() bool  { return true }
func (*choosy) IsInterested(*v1.Pod) bool { return true }
func (*choosy) IsIgnorable() bool         { return false }

func (x *choosy) ProcessPreemption(_ *v1.Pod, victims map[string]*extenderv1.Victims, _ fwk.NodeInfoLister) (map[string]*extenderv1.Victims, error) {
	if x.failsAt--; x.failsAt == 0 {
		return nil, errors.New("unavailable")
	}
	for node, on := range victims {
		x.asked, x.violations = append(x.asked, node), on.NumPDBViolations
	}
	if len(x.asked) <= x.rejects {
		return nil, nil
	}
	return victims, nil
}

type withExtender struct {
	onePod
	extender fwk.Extender
}

func (h withExtender) Extenders() []fwk.Extender { return []fwk.Extender{h.extender} }

// extendedCluster has one pod on each node.
func extendedCluster(t *testing.T, nodes, policies int, extender fwk.Extender) fullCluster {
	x := newFullCluster(t, nodes, 1, policies)
	x.plugin.handle = withExtender{x.handle, extender}
	return x
}

// empty removes a node's pod, which the extender's filter doesn't notice.
func (x fullCluster) empty(t *testing.T, node string) {
	ni, _ := x.handle.Snapshot.Get(node)
	if err := ni.RemovePod(klog.Background(), ni.GetPods()[0].GetPod()); err != nil {
		t.Fatal(err)
	}
	x.statuses.Set(node, fwk.NewStatus(fwk.Unschedulable, "the extender hasn't noticed it yet"))
}

// A pod's attempts go through all nodes that an extender rejects, and then begin anew. No attempt ends with
// the policy's own answer that it found no victims, which may be less final than its refused nomination.
func TestNextAttemptSkipsRejectedNodes(t *testing.T) {
	schedulermetrics.Register()
	const nodes = 2 * (maxAvoided + 1) // the third attempt has only skipped nodes
	for name, c := range map[string]struct{ rejects, failsAt, attempts int }{
		"it rejects as many as it can": {maxAvoided, 0, 1},
		"it rejects one more":          {maxAvoided + 1, 0, 2},
		"it accepts the last node":     {nodes - 1, 0, 2},
		"it fails once before that":    {nodes - 1, nodes - 5, 3},
		"it accepts all nodes, later":  {nodes, 0, 3},
	} {
		t.Run(name, func(t *testing.T) {
			extender := &choosy{rejects: c.rejects, failsAt: c.failsAt}
			x := extendedCluster(t, nodes, 1, extender)
			for attempt := 1; attempt <= c.attempts; attempt++ {
				_, s := x.attempt(t)
				if last := attempt == c.attempts; s.IsSuccess() != last || !last && !strings.Contains(s.Message(), "an extender") {
					t.Fatalf("attempt %d: want a node in attempt %d, and the extender named until then, got %v", attempt, c.attempts, s)
				}
			}
			if got, want := sets.New(extender.asked...).Len(), min(c.rejects+1, nodes); got != want {
				t.Errorf("want the extender asked about %d nodes, got %v", want, extender.asked)
			}
			if left := x.host.searchesOf(x.pod).skipped; len(left) > 0 {
				t.Errorf("want the next search on all nodes, got %v skipped", left)
			}
		})
	}
}

func TestPreemptorWaitsForExtender(t *testing.T) {
	schedulermetrics.Register()
	synctest.Test(t, func(t *testing.T) {
		x, nodes := extendedCluster(t, 3, 1, &choosy{}), sets.New[string]()
		for range 3 {
			result, s := x.attempt(t)
			if !s.IsSuccess() || nodes.Has(result.NominatedNodeName) {
				t.Fatalf("want a node that isn't in %v, got %v", nodes, s)
			}
			nodes.Insert(result.NominatedNodeName)
			x.empty(t, result.NominatedNodeName)
			for _, wait := range []time.Duration{againAfter - time.Second, time.Second} {
				result, s = x.attempt(t)
				_, again := x.host.desk.Waker.Agenda.Pods[x.pod.UID]
				if result != nil || s.Code() != fwk.UnschedulableAndUnresolvable || !again {
					t.Fatalf("want the nomination kept, no next plugin, and the pod tried again, got %v, %v, %t", result, s, again)
				}
				time.Sleep(wait)
			}
		}
		bound := x.pod.DeepCopy()
		bound.Spec.NodeName = "n0"
		x.host.podChanged(x.pod, bound)
		if _, kept := x.host.searches.Load(x.pod.UID); kept {
			t.Error("want a bound pod forgotten")
		}
	})
}

// After a restart, only the pod's status has its node. A node that is gone has a status without a plugin, too.
func TestEarlierNomineeWaitsForExtender(t *testing.T) {
	schedulermetrics.Register()
	for node, waits := range map[string]bool{"n0": true, "deleted": false} {
		x := extendedCluster(t, 2, 1, &choosy{})
		x.pod.Status.NominatedNodeName = node
		x.empty(t, "n0")
		if _, s := x.attempt(t); s.IsSuccess() == waits {
			t.Errorf("nominated to %s: want the pod to wait: %t, got %v", node, waits, s)
		}
	}
}

// brokenFilter is a handle whose filter plugins fail.
type brokenFilter struct{ withExtender }

func (brokenFilter) RunFilterPluginsWithNominatedPods(context.Context, fwk.CycleState, *v1.Pod, fwk.NodeInfo) *fwk.Status {
	return fwk.AsStatus(errors.New("broken"))
}

// A plugin's error on a node that an extender lists isn't taken for the extender's refusal, nor for a full node.
func TestErrorOnListedNode(t *testing.T) {
	schedulermetrics.Register()
	x := extendedCluster(t, 1, 1, &choosy{})
	x.empty(t, "n0")
	x.plugin.handle = brokenFilter{x.plugin.handle.(withExtender)}
	state, cs := x.begin()
	defer cs.End()
	cs.Statuses = x.statuses
	q := &postFilter{room: x.plugin.newRoom(t.Context(), cs, abi.PostFilter), state: state, pod: x.pod}
	node, _ := x.handle.Snapshot.Get("n0")
	if s := q.extendersStatus(t.Context(), node); s.Code() != fwk.Error {
		t.Errorf("want the plugin's error, got %v", s)
	}
}

// A search that has ended leaves no nodes out, even if the request for an earlier policy has failed.
func TestFailedRequestOfOtherPolicy(t *testing.T) {
	schedulermetrics.Register()
	extender := &choosy{rejects: 3, failsAt: 1}
	x := extendedCluster(t, 3, 2, extender)
	if _, s := x.attempt(t); s.IsSuccess() || len(extender.asked) != 3 {
		t.Fatalf("want the second policy refused on all nodes, got %v after %v", s, extender.asked)
	}
	for policy, nodes := range x.host.searchesOf(x.pod).skipped {
		if len(nodes) > 0 {
			t.Errorf("%s: want no nodes skipped, got %v", policy, nodes)
		}
	}
}

// breaksLater is a talk whose second search fails.
type breaksLater struct {
	roomTalk
	searches int
}

func (b *breaksLater) conversation(cp *run.CyclePolicy) (run.Conversation, error) {
	if b.searches++; b.searches > 1 {
		return run.Conversation{}, errors.New("broken")
	}
	return b.roomTalk.conversation(cp)
}

// A failure in the search of the skipped nodes doesn't undo a final answer. With Ignore, the next plugin would evict.
func TestFinalAnswerOutlastsSkippedNodes(t *testing.T) {
	x := newCluster(t, settings{
		wasm:   func() (*guestModule, error) { return loadGuest("../test/conformance/guests/preemptor", "") },
		fields: "permissions: [{action: evict}]\nconfig: {how: unresolvable}\nfailurePolicy: Ignore\n",
	})
	pod := hosttest.Pod("x")
	cs := x.host.cycles.Begin(framework.NewCycleState(), "berth", pod, nil)
	defer cs.End()
	q := &postFilter{room: x.plugin.newRoom(t.Context(), cs, abi.PostFilter)}
	q.past = x.host.searchesOf(pod)
	q.past.skipped[cs.Policies[0].Name] = sets.New("n0")
	talk := &breaksLater{roomTalk: q}
	if end := q.make(talk); !end.final || talk.searches != 2 {
		t.Errorf("want a final answer after two searches, got %v after %d", end.status, talk.searches)
	}
}

func TestExtenderSeesViolations(t *testing.T) {
	extender, pod := &choosy{}, hosttest.Pod("victim")
	handle, _ := fullNodes(1, 0)
	askExtenders(&evictor.Preemption{
		Handle: withExtender{onePod{handle}, extender}, Pods: []*v1.Pod{hosttest.Pod("x")}, Nodes: []string{"n0"},
		Victims: []evictor.Victim{
			{Pod: pod, Node: "n0"},
			{Pod: pod, Node: "n0", Violates: "budget"},
			{Pod: pod, Node: "n0", Unchecked: true},
			{Pod: pod, Node: "elsewhere", Violates: "budget"},
		},
	})
	if extender.violations != 2 {
		t.Errorf("want the node's victims with a violated and an unchecked budget counted, got %d", extender.violations)
	}
}
