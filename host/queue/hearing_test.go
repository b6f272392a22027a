// SPDX-License-Identifier: Apache-2.0

package queue

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	v1 "k8s.io/api/core/v1"
	resourceapi "k8s.io/api/resource/v1"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/data"
	"github.com/berth-scheduler/berth/host/hosttest"
	"github.com/berth-scheduler/berth/host/run"
	"github.com/berth-scheduler/berth/host/run/runtest"
)

// hear tells the policies of an event as the queue does.
func (h *host) hear(pod *v1.Pod, event string, before, after any) {
	h.desk.Hear(h.cycles.Active.Load().Entries, pod, event, before, after, func(*run.Version) bool { return true })
}

// Of the pods that a hearing helps, those of the highest priority come back first.
func TestHearingByPriority(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := runtest.Entry(runtest.Version(t, "p", "", abi.Filter))
		h, _ := testHost(e)
		w := &woken{start: time.Now()}
		h.world.Handle = wakingHandle{w: w}
		for i := range lateBatch + 1 {
			pod := hosttest.Pod(fmt.Sprint("p", i))
			pod.Spec.Priority = new(int32(i))
			h.desk.Rejections.Gate(pod, e)
			h.desk.Rejections.WaitsAlone(pod.UID)
		}
		h.desk.HearOfAll((&Crowd{of: &h.desk.Rejections}).Audiences(func(*run.Version) bool { return true }), "node/add", nil, &v1.Node{}, false)
		time.Sleep(time.Minute)
		if synctest.Wait(); len(w.calls) != 2 || w.calls[1] != "10ms [p0]" {
			t.Errorf("want the lowest priority last, got %v", w.calls)
		}
	})
}

// A policy hears of all that happened at once; the pods that it helps are woken, none
// is lost.
func TestHearing(t *testing.T) {
	node := func(name string) *v1.Node { return &v1.Node{Name: name} }
	event := func(h *host, pod, helps string) { h.hear(hosttest.Pod(pod), "node/add", nil, node(helps)) }
	update := func(h *host, namespace, helps string, pods ...string) {
		after := &v1.Pod{Namespace: namespace, Name: helps}
		for _, pod := range pods {
			h.hear(hosttest.Pod(pod), "assigned_pod/label", nil, after)
		}
	}
	for name, c := range map[string]struct {
		do   func(h *host, v *run.Version)
		want []string
	}{
		"one that helps":         {func(h *host, _ *run.Version) { event(h, "x", "x") }, []string{"10ms [x]"}},
		"one that doesn't":       {func(h *host, _ *run.Version) { event(h, "x", "y") }, nil},
		"each pod is asked of":   {func(h *host, _ *run.Version) { event(h, "x", "y"); event(h, "y", "x") }, []string{"10ms [x y]"}},
		"a pod that is tried":    {func(h *host, _ *run.Version) { event(h, "x", "x"); h.desk.Rejections.Clear(hosttest.Pod("x")) }, nil},
		"a change of a resource": {func(h *host, _ *run.Version) { h.desk.ResourceChanged("p", nil, node("y")) }, []string{"10ms [y]"}},
		"a change that isn't asked for": {func(h *host, v *run.Version) {
			v.Desc.Events = []string{"node/add"}
			h.desk.ResourceChanged("p", nil, node("z"))
		}, []string{"10ms [x y]"}},
		"no queueing_hint": {func(h *host, v *run.Version) {
			v.Points[abi.QueueingHint] = false
			h.desk.ResourceChanged("p", nil, node("z"))
		}, []string{"10ms [x y]"}},
		"no such policy": {func(h *host, _ *run.Version) { h.desk.ResourceChanged("r", nil, nil) }, nil},
		"a quarantine": {func(h *host, v *run.Version) {
			event(h, "x", "y")
			for range run.QuarantineAfter {
				v.Health.FaultAt(abi.QueueingHint, hosttest.Now)
			}
		}, []string{"10ms [x]"}},
		"too much of one namespace": {func(h *host, _ *run.Version) {
			for i := range 10 * MaxHappenings {
				update(h, "storm", fmt.Sprint("none", i), "x", "y")
			}
			update(h, "honest", "y", "x", "y")
		}, []string{"10ms [y]", "60ms [x]", "110ms [y]"}},
		"events that are left out": {func(h *host, _ *run.Version) {
			h.desk.HearOfAll(Audiences{h.cycles.Active.Load().Entries[0]: audienceOf([]*v1.Pod{hosttest.Pod("x")})}, "node/add", nil, node("z"), true)
		}, []string{"60ms [x]"}},
		"while it is asked": {func(h *host, _ *run.Version) {
			event(h, "x", "slow")
			time.Sleep(hearingDelay + time.Second)
			event(h, "y", "y")
		}, []string{"2.02s [y]"}},
		"longer than it may": {func(h *host, _ *run.Version) {
			for range 4 {
				update(h, "storm", "slow", "x")
			}
			time.Sleep(hearingDelay + time.Second)
			update(h, "honest", "y", "y")
		}, []string{"2.01s [y]", "6.06s [x]"}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				v := runtest.Version(t, "p", "", abi.QueueingHint)
				h, _ := testHost(runtest.Entry(v))
				w := &woken{start: time.Now()}
				h.desk.Waker.activate = w.activate
				h.world.Handle = wakingHandle{w: w}
				h.desk.Hearings.ask = func(v *run.Version, pod *v1.Pod, x *happening) help {
					if x.event == abi.EventResource && len(v.Desc.Events) > 0 {
						return helps
					}
					if metaOf(x.after).GetName() == "slow" {
						time.Sleep(2 * time.Second)
					}
					if metaOf(x.after).GetName() == pod.Name {
						return helps
					}
					return helpsNot
				}
				for pod, policy := range map[string]string{"x": "p", "y": "p", "z": "q"} {
					h.desk.Rejections.Gate(hosttest.Pod(pod), &run.Entry{Name: policy})
				}
				go h.desk.Waker.Run(t.Context())
				c.do(h, v)
				synctest.Sleep(time.Minute)
				if diff := cmp.Diff(c.want, w.calls); diff != "" {
					t.Errorf("-want +got\n%s", diff)
				}
				docket := h.desk.Hearings.docket.Lock()
				defer h.desk.Hearings.docket.Unlock()
				if len(docket.by) != 0 {
					t.Errorf("want what is done forgotten, got %v", docket.by)
				}
			})
		})
	}
}

// A policy that fails at an event isn't asked about it for a while, nor about others once it was
// started too often for that. It keeps its say about pods.
func TestFailingHint(t *testing.T) { synctest.Test(t, testFailingHint) }

func testFailingHint(t *testing.T) {
	h, _ := testHost()
	var passed atomic.Int64
	h.world.Clock = func() time.Time { return hosttest.Now.Add(time.Duration(passed.Load())) }
	v, started := runningVersion(t, &h.world) // it has no queueing_hint, which is a fault
	pod := hosttest.Pod("p")
	ask := func(event *happening) {
		t.Helper()
		if h.desk.helps(v, pod, event) != mayHelp {
			t.Error("want it unknown whether the event helps")
		}
	}
	event := func() *happening {
		passed.Add(int64(suspectFor))
		return &happening{event: "node/add", arg: new(argument), after: &v1.Node{}}
	}
	first := event()
	ask(first)
	before := started.count
	for range run.QuarantineAfter {
		ask(first)
	}
	if started.count != before {
		t.Error("want no other instance started for the same event")
	}
	for range run.QuarantineAfter {
		ask(event())
	}
	if got := started.count - before; got != run.QuarantineAfter {
		t.Errorf("want %d instances ended by as many faults, got %d", run.QuarantineAfter, got)
	}
	if v.OutFor(pod, h.world.Clock()) {
		t.Error("want no quarantine for the pods that wait")
	}
	pod.Namespace, started.take = "other", 2*run.RestartBurst // the namespace before pays for this start
	ask(event())
	before = started.count
	if ask(event()); started.count != before {
		t.Error("want no other instance started")
	}
	if err := v.Aside.Warm(); err != nil {
		t.Errorf("want an instance for the gate, got %v", err)
	}
}

// A node is closed and opened again. Who was turned down while it was closed is helped,
// though in all nothing has changed; who was turned down before isn't.
func TestBackAsItWas(t *testing.T) {
	for name, c := range map[string]struct {
		closings int
		want     []string
	}{
		"once":       {1, []string{"10ms [between]"}},
		"many times": {maxUpdates, []string{"10ms [between]"}},
	} {
		synctest.Test(t, func(t *testing.T) {
			v := runtest.Version(t, "p", "", abi.QueueingHint)
			v.Desc.Events = []string{"node/label"}
			h, _ := testHost(runtest.Entry(v))
			w := &woken{start: time.Now()}
			h.world.Handle = wakingHandle{w: w}
			asked := 0
			h.desk.Hearings.ask = func(_ *run.Version, _ *v1.Pod, x *happening) help {
				asked++
				if metaOf(x.before).GetLabels()["open"] == "no" && metaOf(x.after).GetLabels()["open"] == "yes" {
					return helps
				}
				return helpsNot
			}
			states := make([]*v1.Node, 2*c.closings+1)
			for i := range states {
				states[i] = &v1.Node{Name: "n", ResourceVersion: fmt.Sprint(i + 1), Labels: map[string]string{"open": []string{"yes", "no"}[i%2]}}
			}
			h.desk.Rejections.Add(hosttest.Pod("before"), h.cycles.Active.Load().Entries[0])
			for i := range len(states) - 1 {
				for _, name := range []string{"before", "between"} {
					if pod := hosttest.Pod(name); len(h.desk.Rejections.By(pod.UID)) > 0 {
						h.hear(pod, "node/label", states[i], states[i+1])
					}
				}
				h.desk.Rejections.Add(hosttest.Pod("between"), h.cycles.Active.Load().Entries[0])
			}
			synctest.Sleep(time.Minute)
			if diff := cmp.Diff(c.want, w.calls); diff != "" {
				t.Errorf("%s: -want +got\n%s", name, diff)
			}
			if asked > 2+1 {
				t.Errorf("%s: want the updates asked about together where that will do, got %d questions", name, asked)
			}
		})
	}
}

// Pods that were tried a moment ago come back when their back-off is over, except a
// few small ones.
func TestTryAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h, _ := testHost()
		w := &woken{start: time.Now()}
		h.world.Handle = wakingHandle{w: w}
		h.desk.Early.Burst = 1
		h.desk.Early.PerSecond = 0
		var pods []*v1.Pod
		for _, name := range []string{"large", "a", "b", "c"} {
			pods = append(pods, hosttest.Pod(name))
			h.desk.Rejections.Add(hosttest.Pod(name), &run.Entry{Name: "p"})
		}
		pods[0].Spec.Tolerations = make([]v1.Toleration, run.HeavyEntries+1)
		h.desk.Rejections.Gate(hosttest.Pod("new"), &run.Entry{Name: "p"})
		h.desk.TryAgain("p", append(pods, hosttest.Pod("new")))
		go h.desk.Waker.Run(t.Context())
		synctest.Sleep(time.Minute)
		if diff := cmp.Diff([]string{"0s [a new]", "1s [b c large]"}, w.calls); diff != "" {
			t.Errorf("-want +got\n%s", diff)
		}
	})
}

// A large pod whose turn has come still waits for its back-off.
func TestTurnKeepsBackoff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h, _ := testHost()
		w := &woken{start: time.Now()}
		h.world.Handle = wakingHandle{w: w}
		pod := hosttest.Pod("large")
		pod.Spec.Tolerations = make([]v1.Toleration, run.HeavyEntries+1)
		h.desk.Rejections.Add(pod, &run.Entry{Name: "p"})
		h.desk.Waker.wakeInTurn("p", []*v1.Pod{pod})
		go h.desk.Waker.Run(t.Context())
		synctest.Sleep(time.Minute)
		if diff := cmp.Diff([]string{"1s [large]"}, w.calls); diff != "" {
			t.Errorf("-want +got\n%s", diff)
		}
	})
}

// Updates of one object are heard of as one, in whatever order they come.
func TestJoin(t *testing.T) {
	at := func(name, version string) *v1.Pod {
		pod := hosttest.Pod(name)
		pod.ResourceVersion = version
		return pod
	}
	type update struct{ name, from, to string }
	for name, c := range map[string]struct {
		updates []update
		want    []string
	}{
		"in order":            {[]update{{"a", "1", "2"}, {"a", "2", "3"}, {"a", "5", "9"}}, []string{"a 1 9"}},
		"repeated later":      {[]update{{"a", "5", "9"}, {"a", "10", "12"}, {"a", "2", "3"}}, []string{"a 2 12"}},
		"of two":              {[]update{{"a", "1", "2"}, {"b", "2", "3"}, {"a", "4", "5"}}, []string{"a 1 5", "b 2 3"}},
		"the versions say no": {[]update{{"a", "", ""}, {"a", "", "x"}}, []string{"a  x"}},
	} {
		var r hearing
		for _, u := range c.updates {
			before, after := at(u.name, u.from), at(u.name, u.to)
			for range 3 { // for each pod
				r.note(&happening{event: "assigned_pod/label", before: before, after: after})
			}
		}
		var got []string
		for _, x := range r.list {
			got = append(got, fmt.Sprint(metaOf(x.after).GetName(), " ", metaOf(x.before).GetResourceVersion(), " ", metaOf(x.after).GetResourceVersion()))
		}
		if diff := cmp.Diff(c.want, got); diff != "" {
			t.Errorf("%s: -want +got\n%s", name, diff)
		}
	}
	r := hearing{}
	r.note(&happening{event: "node/label", before: at("a", "1"), after: at("a", "2")})
	r.note(&happening{event: "node/taint", before: at("a", "2"), after: at("a", "3")})
	r.note(&happening{event: "node/label", after: at("a", "4")})
	if len(r.list) != 3 {
		t.Errorf("want other events kept apart, got %d", len(r.list))
	}
}

// What an event is about is shown cut off where it is large, and encoded once.
func TestHappeningEncode(t *testing.T) {
	many := map[string]string{}
	for i := range MaxEventEntries + 1 {
		many[fmt.Sprint("l", i)] = ""
	}
	pod := func(change func(*v1.Pod)) *v1.Pod {
		p := hosttest.Pod("p")
		p.Labels, p.Spec.NodeName = map[string]string{"x": "y"}, "n1"
		change(p)
		return p
	}
	var env []v1.EnvVar
	for range 200_000 {
		env = append(env, v1.EnvVar{Name: "a"})
	}
	plain := pod(func(*v1.Pod) {})
	slow := &resourceapi.ResourceClaim{ObjectMeta: plain.ObjectMeta}
	slow.Spec.Devices.Config = []resourceapi.DeviceClaimConfiguration{{Opaque: &resourceapi.OpaqueDeviceConfiguration{
		Parameters: runtime.RawExtension{Raw: []byte(`{"a":[` + strings.Repeat("5e-324,", 1000) + `0]}`)},
	}}}
	declared := func(change func(*v1.Pod)) *data.Object {
		o, err := data.NewObject(pod(change), data.Fields{})
		if err != nil {
			t.Fatal(err)
		}
		return o
	}
	for name, c := range map[string]struct {
		before, after any
		left          []string
		label, node   string
	}{
		"small":            {nil, plain, nil, "y", "n1"},
		"a deleted one":    {plain, (*v1.Pod)(nil), nil, "", ""},
		"many labels":      {plain, pod(func(p *v1.Pod) { p.Labels = many }), []string{"new.metadata.labels"}, "", "n1"},
		"many annotations": {pod(func(p *v1.Pod) { p.Annotations = many }), plain, []string{"old.metadata.annotations"}, "y", "n1"},
		"declared":         {nil, declared(func(*v1.Pod) {}), nil, "y", "n1"},
		"declared, labels": {nil, declared(func(p *v1.Pod) { p.Labels = many }), []string{"new.metadata.labels"}, "", "n1"},
		"declared, spec":   {nil, declared(func(p *v1.Pod) { p.Spec.Containers = []v1.Container{{Env: env[:10_000]}} }), []string{"new.spec", "new.status"}, "y", ""},
		"slow numbers":     {nil, slow, []string{"new.metadata", "new.spec", "new.status"}, "", ""},
		"a large spec":     {nil, pod(func(p *v1.Pod) { p.Spec.Containers = []v1.Container{{Env: env}} }), []string{"new.spec", "new.status"}, "y", ""},
	} {
		t.Run(name, func(t *testing.T) {
			x := &happening{event: "assigned_pod/label", arg: new(argument), before: c.before, after: c.after}
			arg, err := x.encode()
			if err != nil {
				t.Fatal(err)
			}
			if again, _ := x.encode(); &again[0] != &arg[0] {
				t.Error("want it encoded once")
			}
			got, err := abi.OpenValue(arg)
			if err != nil {
				t.Fatal(err)
			}
			text := func(path ...string) string {
				v := got
				for _, key := range path {
					v, _ = v.Get(key)
				}
				return v.Text()
			}
			if l, n := text("new", "metadata", "labels", "x"), text("new", "spec", "nodeName"); l != c.label || n != c.node {
				t.Errorf("want label %q and node %q, got %q and %q", c.label, c.node, l, n)
			}
			if c.left != nil && text("new", "metadata", "name") != plain.Name {
				t.Error("want the name of an incomplete object")
			}
			var left []string
			list, _ := got.Get("incomplete")
			for i := range list.Len() {
				left = append(left, list.At(i).Text())
			}
			slices.Sort(left)
			if diff := cmp.Diff(c.left, left); diff != "" {
				t.Errorf("left out: -want +got\n%s", diff)
			}
		})
	}
	if len(plain.Labels) != 1 {
		t.Error("want the objects as they were")
	}
	var small []v1.EnvVar
	for range 40_000 { // few bytes, but a record of them is large
		small = append(small, v1.EnvVar{Name: "a"})
	}
	x := &happening{event: "pod/label", arg: new(argument), after: pod(func(p *v1.Pod) { p.Spec.Containers = []v1.Container{{Env: small}} })}
	arg, err := x.encode()
	if err != nil {
		t.Fatal(err)
	}
	if v, _ := abi.OpenValue(arg); v.Len() != 4 {
		t.Errorf("want only names shown, and that, got %d keys", v.Len())
	}
}

// Two policies have turned down every other pod.
func TestAudiencesApart(t *testing.T) {
	for _, crowd := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			by := []*run.Entry{runtest.Entry(runtest.Version(t, "a", "", abi.QueueingHint)), runtest.Entry(runtest.Version(t, "b", "", abi.QueueingHint))}
			h, _ := testHost(by...)
			pods, node, interests := podsOf("x", 4), &v1.Node{}, func(*run.Version) bool { return true }
			for i, pod := range pods {
				if h.desk.Rejections.Add(pod, by[i%2]); !crowd {
					h.desk.Hear(h.desk.Rejections.By(pod.UID), pod, "node/add", nil, node, interests)
				}
				h.desk.Rejections.WaitsAlone(pod.UID)
			}
			if crowd {
				h.desk.HearOfAll((&Crowd{of: &h.desk.Rejections}).Audiences(interests), "node/add", nil, node, false)
			}
			for i, e := range by {
				var got audience
				for _, a := range h.desk.Hearings.next(sender{policy: e.Name}).pods {
					got.pods = append(got.pods, a.pods...)
				}
				slices.Sort(got.pods)
				if want := audienceOf([]*v1.Pod{pods[i], pods[i+2]}); !slices.Equal(got.pods, want.pods) {
					t.Errorf("crowd %t, policy %s: want pods %v, got %v", crowd, e.Name, want.pods, got.pods)
				}
			}
		})
	}
}

// A hearing doesn't keep a replaced version open. The pods that it hasn't asked about are tried.
func TestHearingHoldsNoVersion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := runtest.Entry(runtest.Version(t, "p", "", abi.QueueingHint))
		h, handle := testHost(e)
		replace := sync.OnceFunc(e.Version.Release)
		h.desk.Hearings.ask = func(*run.Version, *v1.Pod, *happening) help {
			replace()
			return helpsNot
		}
		go h.desk.Waker.Run(t.Context())
		node := hosttest.Nodes("n")[0].Node()
		for _, p := range podsOf("team", 3) {
			h.desk.Rejections.Gate(p, e)
			h.hear(p, "node/add", nil, node)
		}
		if time.Sleep(time.Hour); len(handle.Activated()) != 2 {
			t.Errorf("want two pods tried without a question, got %v", handle.Activated())
		}
	})
}
