// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	v1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/kubernetes/fake"
	fwk "k8s.io/kube-scheduler/framework"
	internalcache "k8s.io/kubernetes/pkg/scheduler/backend/cache"
	"k8s.io/kubernetes/pkg/scheduler/framework"
	schedulermetrics "k8s.io/kubernetes/pkg/scheduler/metrics"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/evictor"
	"github.com/berth-scheduler/berth/host/guest"
	"github.com/berth-scheduler/berth/host/hosttest"
	"github.com/berth-scheduler/berth/host/run"
	"github.com/berth-scheduler/berth/host/run/runtest"
)

// A policy that took long to make room for pods leaves the scheduler to others for a
// while, and the pod that it isn't asked about is tried again.
func TestMakesRoomLater(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		v, pod := runtest.Version(t, "p", "", abi.PostFilter), hosttest.Pod("x")
		h, _, _ := testHost(runtest.Entry(v))
		cp := &run.CyclePolicy{Version: v, Entry: runtest.Entry(v)}
		if s := h.makesRoomLater(cp, pod, "p"); s != nil {
			t.Fatalf("want it asked, got %v", s)
		}
		const over = time.Second
		h.making.Took(pod.Namespace, time.Now(), run.StepTime+over)
		s := h.makesRoomLater(cp, pod, "p")
		if s.Code() != fwk.UnschedulableAndUnresolvable || !strings.HasPrefix(s.Message(), "p: is asked again later") {
			t.Errorf("want the pod told why, got %v", s)
		}
		wait := time.Until(h.desk.Waker.Agenda.Pods[pod.UID].Later)
		if wait.Seconds() < over.Seconds()/run.MakingShare || wait.Seconds() > 2*over.Seconds()/run.MakingShare {
			t.Errorf("want the pod tried when the time is paid back, got %s", wait)
		}
		other := hosttest.Pod("other")
		other.Namespace = "other"
		if s := h.makesRoomLater(cp, other, "p"); s != nil {
			t.Errorf("want it asked for another namespace, got %v", s)
		}
		time.Sleep(wait)
		if s := h.makesRoomLater(cp, pod, "p"); s != nil {
			t.Errorf("want it asked again, got %v", s)
		}
	})
}

// A slow policy with many pods doesn't keep the time from a pod that it doesn't match. That also
// holds if it has pods in so many namespaces that they take turns.
func TestMakesRoomForOtherPolicies(t *testing.T) {
	for _, namespaces := range [][]string{{"default"}, {"default", "b", "c", "d"}} {
		synctest.Test(t, func(t *testing.T) {
			slow, quick := runtest.Version(t, "slow", "", abi.PostFilter), runtest.Version(t, "quick", "", abi.PostFilter)
			h, b, _ := testHost(runtest.Entry(slow), runtest.Entry(quick))
			asked := func(v *run.Version, pod *v1.Pod, takes time.Duration) bool {
				h.desk.Waker.CancelLater(pod.UID)
				cs := h.cycles.Begin(framework.NewCycleState(), "berth", pod, nil)
				defer cs.End()
				all := cs.Policies
				defer func() { cs.Policies = all }()
				cs.Policies = slices.DeleteFunc(slices.Clone(all), func(cp *run.CyclePolicy) bool { return cp.Version != v })
				r := b.newRoom(t.Context(), cs, abi.PostFilter)
				r.stop(nil) // so the attempt ends after its search
				return !r.make(slowTalk{takes: takes}).later
			}
			pod, due := hosttest.Pod("x"), time.Now().Add(2*time.Minute)
			end := due.Add(3 * time.Minute)
			for i := 0; time.Now().Before(end); i++ {
				time.Sleep(50 * time.Millisecond)
				other := hosttest.Pod(fmt.Sprint("slow-", i))
				other.Namespace = namespaces[i%len(namespaces)]
				if asked(slow, other, 5*time.Second); time.Now().Before(due) {
					continue
				}
				if asked(quick, pod, 0) {
					return
				}
				if due = h.desk.Waker.Agenda.Pods[pod.UID].Later; due.IsZero() {
					break
				}
			}
			t.Errorf("%v: want a search for the pod of the other policy, got none", namespaces)
		})
	}
}

// slowTalk takes time, and asks nobody.
type slowTalk struct {
	roomTalk
	takes time.Duration
}

func (s slowTalk) conversation(*run.CyclePolicy) (run.Conversation, error) {
	time.Sleep(s.takes)
	return run.Conversation{}, guest.Unfit(context.Canceled)
}

type slowHandle struct{ fwk.Handle }

func (slowHandle) SnapshotSharedLister() fwk.SharedLister {
	return slowSnapshot{internalcache.NewEmptySnapshot()}
}

// slowSnapshot takes seconds to look for a node.
type slowSnapshot struct{ *internalcache.Snapshot }

func (s slowSnapshot) NodeInfos() fwk.NodeInfoLister { return s }

func (s slowSnapshot) Get(name string) (fwk.NodeInfo, error) {
	time.Sleep(3 * time.Second)
	return s.Snapshot.Get(name)
}

// Attempts that have to wait use up nobody's time, however long they take until then.
func TestWaitingAttemptsAreFree(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newCluster(t, settings{
			wasm:   func() (*guestModule, error) { return loadGuest("../test/conformance/guests/preemptor", "") },
			fields: "permissions: [{action: evict}]\nconfig: {how: all, node: gone}\n",
		})
		x.plugin.handle = slowHandle{x.plugin.handle}
		pod, waited := hosttest.Pod("x"), false
		for begun := time.Now(); time.Since(begun) < 10*time.Minute; {
			state := framework.NewCycleState()
			cs := x.host.cycles.Begin(state, "berth", pod, nil)
			_, s := x.plugin.PostFilter(t.Context(), state, pod, slowStatuses{framework.NewDefaultNodeToStatus()})
			waited = waited || strings.Contains(s.Message(), "asked again later")
			cs.End()
			if wait := x.host.making.Wait("other", time.Now()); wait > 0 {
				t.Fatalf("want time for another namespace, got a wait of %v", wait)
			}
		}
		if !waited {
			t.Error("want attempts that have to wait, got none")
		}
	})
}

// slowStatuses take a second to list the candidates.
type slowStatuses struct{ fwk.NodeToStatusReader }

func (slowStatuses) NodesForStatusCode(fwk.NodeInfoLister, fwk.Code) ([]fwk.NodeInfo, error) {
	time.Sleep(time.Second)
	return nil, nil
}

// Slow policies have one share together, and the last of them gets its turn.
func TestMakingShareOfAllPolicies(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newCluster(t, settings{
			wasm:   func() (*guestModule, error) { return loadGuest("../test/conformance/guests/preemptor", "") },
			fields: "permissions: [{action: evict}]\nfailurePolicy: Ignore\nconfig: {how: all, node: gone}\n", policies: 4,
		})
		x.plugin.handle = slowHandle{x.plugin.handle}
		var took time.Duration
		begun, pod := time.Now(), hosttest.Pod("x")
		for ; time.Since(begun) < 20*time.Minute; time.Sleep(time.Second) {
			state := framework.NewCycleState()
			cs, at := x.host.cycles.Begin(state, "berth", pod, nil), time.Now()
			_, s := x.plugin.PostFilter(t.Context(), state, pod, framework.NewDefaultNodeToStatus())
			cs.End()
			switch n := strings.Count(s.Message(), "nobody to evict"); {
			case n == len(x.versions):
				took += time.Since(at)
			case s.Code() != fwk.UnschedulableAndUnresolvable:
				t.Fatalf("want all policies asked, or no preemption by others, got %v", s)
			}
		}
		if got := took.Seconds() / time.Since(begun).Seconds(); got < 0.8*run.MakingShare || got > 1.2*run.MakingShare {
			t.Errorf("want %.2f of the time for whole attempts, got %.2f", run.MakingShare, got)
		}
	})
}

// slowBudgets takes seconds to find the disruption budgets.
type slowBudgets struct{ *hosttest.Handle }

func (h slowBudgets) SharedInformerFactory() informers.SharedInformerFactory {
	time.Sleep(3 * time.Second)
	return h.Factory
}

// A tenant's budgets can be slow to check, and refuse each eviction so that they are checked again.
func TestMakingShareOfBudgets(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newCluster(t, settings{
			wasm:   func() (*guestModule, error) { return loadGuest("../test/conformance/guests/preemptor", "") },
			fields: "permissions: [{action: evict}]\nconfig: {how: all, node: n0}\n",
		})
		pod, victim := hosttest.Pod("x"), hosttest.Pod("victim")
		pod.Spec.Priority, victim.Spec.NodeName = new(int32(1)), "n0"
		handle := &hosttest.Handle{
			Factory:  informers.NewSharedInformerFactory(fake.NewSimpleClientset(), 0),
			Snapshot: internalcache.NewSnapshot([]*v1.Pod{victim}, []*v1.Node{{Name: "n0"}}),
		}
		budget := &policyv1.PodDisruptionBudget{Namespace: pod.Namespace, Name: "b"}
		budget.Spec.Selector = &metav1.LabelSelector{}
		if err := handle.Factory.Policy().V1().PodDisruptionBudgets().Informer().GetStore().Add(budget); err != nil {
			t.Fatal(err)
		}
		x.plugin.handle = slowBudgets{handle}
		nodes, _ := handle.Snapshot.List()
		var took time.Duration
		begun := time.Now()
		for ; time.Since(begun) < 20*time.Minute; time.Sleep(time.Second) {
			state := framework.NewCycleState()
			cs, at := x.host.cycles.Begin(state, "berth", pod, nodes), time.Now()
			x.plugin.PostFilter(t.Context(), state, pod, framework.NewDefaultNodeToStatus())
			cs.End()
			took += time.Since(at)
		}
		if got := took.Seconds() / time.Since(begun).Seconds(); got < 0.8*run.MakingShare || got > 1.2*run.MakingShare {
			t.Errorf("want %.2f of the time, got %.2f", run.MakingShare, got)
		}
	})
}

// onePod is a scheduler's handle whose nodes have room for one pod each.
type onePod struct{ *hosttest.Handle }

func (onePod) Parallelizer() fwk.Parallelizer { return parallelHandle{}.Parallelizer() }

func (onePod) GetPodInPreBind(types.UID) fwk.PodInPreBind { return nil }

func (onePod) RunPreFilterExtensionRemovePod(context.Context, fwk.CycleState, *v1.Pod, fwk.PodInfo, fwk.NodeInfo) *fwk.Status {
	return nil
}

func (onePod) RunPreFilterExtensionAddPod(context.Context, fwk.CycleState, *v1.Pod, fwk.PodInfo, fwk.NodeInfo) *fwk.Status {
	return nil
}

func (onePod) RunFilterPluginsWithNominatedPods(_ context.Context, _ fwk.CycleState, _ *v1.Pod, ni fwk.NodeInfo) *fwk.Status {
	if len(ni.GetPods()) > 0 {
		return fwk.NewStatus(fwk.Unschedulable, "full")
	}
	return nil
}

// Protected pods that a policy likes best as victims don't keep it from evicting others.
func TestProtectedDecoy(t *testing.T) {
	schedulermetrics.Register()
	for _, c := range []struct {
		namespaces []string // of the pod on each node, the least important first
		want       string
	}{
		{[]string{"evil", "evil", "evil", "evil", "evil", "other"}, "nominated to node n5"},
		{[]string{"evil", "worse", "other"}, "nominated to node n2"},
		{[]string{"evil", "worse", "third", "fourth", "other"}, "is protected by a PodDisruptionBudget"},
		{[]string{"evil", "worse"}, "is protected by a PodDisruptionBudget"},
	} {
		x := newCluster(t, settings{
			wasm:   func() (*guestModule, error) { return loadGuest("../test/conformance/guests/preemptor", "") },
			fields: "permissions: [{action: evict}]\n",
		})
		x.host.options.Evict = func([]*v1.Pod) {}
		handle := knowing()
		for _, namespace := range []string{"evil", "worse", "third", "fourth"} {
			budget := &policyv1.PodDisruptionBudget{Namespace: namespace, Name: "b"}
			budget.Spec.Selector = &metav1.LabelSelector{}
			if err := handle.Factory.Policy().V1().PodDisruptionBudgets().Informer().GetStore().Add(budget); err != nil {
				t.Fatal(err)
			}
		}
		var pods []*v1.Pod
		var nodes []*v1.Node
		statuses := framework.NewDefaultNodeToStatus()
		for i, namespace := range c.namespaces {
			p := hosttest.Pod(fmt.Sprint("p", i))
			p.Namespace, p.Spec.NodeName, p.Spec.Priority = namespace, fmt.Sprint("n", i), new(int32(i))
			pods, nodes = append(pods, p), append(nodes, &v1.Node{Name: p.Spec.NodeName})
			statuses.Set(p.Spec.NodeName, fwk.NewStatus(fwk.Unschedulable, "full"))
		}
		handle.Snapshot = internalcache.NewSnapshot(pods, nodes)
		x.plugin.handle = onePod{handle}
		pod, state := hosttest.Pod("x"), framework.NewCycleState()
		pod.Spec.Priority = new(int32(100))
		list, _ := handle.Snapshot.List()
		cs := x.host.cycles.Begin(state, "berth", pod, list)
		if _, s := x.plugin.PostFilter(t.Context(), state, pod, statuses); !strings.Contains(s.Message(), c.want) {
			t.Errorf("%v: want %q, got %v", c.namespaces, c.want, s)
		}
		cs.End()
	}
}

// A pod that waits for its turn to make room isn't kept once it is deleted.
func TestDeletedPodLosesItsTurn(t *testing.T) {
	h, _, _ := testHost()
	pod := hosttest.Pod("p")
	h.desk.WakeSpaced(time.Hour, pod)
	if h.podGone(pod); len(h.desk.Waker.Agenda.Pods) > 0 {
		t.Error("want the pod forgotten")
	}
}

// The status says whether evictions have begun.
func TestPostponedPreemption(t *testing.T) {
	x := newCluster(t, settings{wasm: queueingGuest})
	x.host.evictor.Assumed = func(*v1.Pod) bool { <-t.Context().Done(); return true } // so the line stays full
	r := x.plugin.newRoom(t.Context(), nil, abi.PostFilter)
	defer r.stop(nil)
	for i, want := range []string{fmt.Sprintf("p: evicting %d pods", evictor.MaxUnderWay), "p: " + evictor.Postponed} {
		pod := hosttest.Pod(fmt.Sprint(i))
		plan := &evictor.Preemption{Policy: "p", Handle: onePod{knowing()}, Object: pod, Pods: []*v1.Pod{pod}}
		for n := range evictor.MaxUnderWay {
			plan.Victims = append(plan.Victims, evictor.Victim{Pod: hosttest.PodOn("n", "other", fmt.Sprint(i, "-", n), nil)})
		}
		if got := r.begin(plan, guest.Verdict{}).Message(); got != want {
			t.Errorf("want %q, got %q", want, got)
		}
	}
}
