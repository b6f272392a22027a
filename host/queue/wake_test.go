// SPDX-License-Identifier: Apache-2.0

package queue

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	v1 "k8s.io/api/core/v1"
	utilfeature "k8s.io/apiserver/pkg/util/feature"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/kubernetes/fake"
	featuretesting "k8s.io/component-base/featuregate/testing"
	"k8s.io/klog/v2"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/features"
	st "k8s.io/kubernetes/pkg/scheduler/testing"

	"github.com/berth-scheduler/berth/host/hosttest"
	"github.com/berth-scheduler/berth/host/run/runtest"
)

// woken is what a waker did, by the time since the start.
type woken struct {
	start time.Time
	mu    sync.Mutex
	calls []string
}

func (w *woken) activate(pods []*v1.Pod) {
	if len(pods) == 0 {
		return
	}
	names := make([]string, len(pods))
	for i, p := range pods {
		names[i] = p.Name
	}
	slices.Sort(names)
	w.mu.Lock()
	defer w.mu.Unlock()
	w.calls = append(w.calls, fmt.Sprint(time.Since(w.start).Round(time.Millisecond), " ", names))
}

// Wake-ups are gathered, bounded for each policy, and none is lost to an earlier
// one.
func TestWaker(t *testing.T) {
	name := func(h *host, policy string, pods ...string) { // as the policy does by an intent
		h.desk.Waker.forPolicy(policy, func(p *duePolicy) {
			if p.names == nil {
				p.names = map[string]struct{}{}
			}
			for _, pod := range pods {
				p.names["default/"+pod] = struct{}{}
			}
		})
	}
	for title, c := range map[string]struct {
		do   func(h *host)
		want []string
	}{
		"gathered": {func(h *host) {
			h.desk.Wake(hosttest.Pod("a"))
			time.Sleep(wakeDelay / 2)
			h.desk.Wake(hosttest.Pod("b"), hosttest.Pod("a"))
		}, []string{"100ms [a]", "150ms [b]"}},
		"together": {func(h *host) { h.desk.Wake(hosttest.Pod("a")); h.desk.Wake(hosttest.Pod("b")); name(h, "p", "x", "y") }, []string{"100ms [a b x y]"}},
		"a policy's are rare": {func(h *host) {
			for range 20 {
				name(h, "p", "x", "y")
				time.Sleep(100 * time.Millisecond)
			}
		}, []string{"100ms [x y]", "1.1s [x y]", "2.1s [x y]"}},
		"policies don't wait for each other": {func(h *host) {
			name(h, "p", "x", "y")
			time.Sleep(200 * time.Millisecond)
			name(h, "q", "z")
		}, []string{"100ms [x y]", "300ms [z]"}},
		"later": {func(h *host) {
			h.desk.WakeAfter(3*time.Second, hosttest.Pod("a"))
			h.desk.Wake(hosttest.Pod("a"))
		}, []string{"100ms [a]", "3s [a]"}},
		"later takes the place of later": {func(h *host) {
			h.desk.WakeAfter(3*time.Second, hosttest.Pod("a"))
			h.desk.WakeAfter(2*time.Second, hosttest.Pod("a"))
		}, []string{"2s [a]"}},
		"taken back": {func(h *host) {
			h.desk.WakeAfter(3*time.Second, hosttest.Pod("a"))
			h.desk.WakeAfter(3*time.Second, hosttest.Pod("b"))
			h.desk.Wake(hosttest.Pod("b"))
			h.desk.Waker.CancelLater("a")
			h.desk.Waker.CancelLater("b")
			h.desk.Waker.CancelLater("never known")
		}, []string{"100ms [b]"}},
		"nobody": {func(h *host) { name(h, "r", "none") }, nil},
	} {
		t.Run(title, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				h, _ := testHost()
				w := &woken{start: time.Now()}
				h.desk.Waker.activate = w.activate
				h.desk.Waker.find = func(_, _, pod string) *v1.Pod {
					if pod == "none" {
						return nil
					}
					return hosttest.Pod(pod)
				}
				ctx, cancel := context.WithCancel(t.Context())
				go h.desk.Waker.Run(ctx)
				c.do(h)
				time.Sleep(time.Minute)
				cancel()
				synctest.Wait()
				if diff := cmp.Diff(c.want, w.calls); diff != "" {
					t.Errorf("-want +got\n%s", diff)
				}
				name(h, "p", "x") // nobody listens: it doesn't block
				if len(h.desk.Waker.Agenda.policies) > 2 {
					t.Errorf("want what is done forgotten, got %v", h.desk.Waker.Agenda.policies)
				}
			})
		})
	}
}

// A policy names pods; who has a node isn't tried again.
func TestWakeNamed(t *testing.T) {
	h, _ := testHost()
	w := &woken{start: time.Now()}
	h.desk.Waker.activate = w.activate
	h.desk.Waker.find = func(_, _, name string) *v1.Pod {
		if name == "bound" {
			return nil
		}
		return hosttest.Pod(name)
	}
	h.desk.Waker.forPolicy("p", func(p *duePolicy) {
		p.names = map[string]struct{}{"default/a": {}, "default/bound": {}}
	})
	h.desk.Waker.flush(time.Now().Add(time.Second))
	if len(w.calls) != 1 || w.calls[0][len(w.calls[0])-3:] != "[a]" {
		t.Errorf("want a tried again, got %v", w.calls)
	}
}

// What a policy names for one tenant leaves room for what it names for another.
func TestWakeNamedShares(t *testing.T) {
	h, _ := testHost()
	w, many := h.desk.Waker, make([]string, 2*maxNames)
	for i := range many {
		many[i] = fmt.Sprint("ns-", i, "/p")
	}
	w.WakeNamed("p", "evil", many)
	w.WakeNamed("p", "victim", []string{"victim/p"})
	names := w.Agenda.policies["p"].names
	if _, ok := names["victim/p"]; !ok || len(names) < maxNames/2 || len(names) > maxNames {
		t.Errorf("want the victim's pod among %d to %d, got %t, %d", maxNames/2, maxNames, ok, len(names))
	}
}

// A policy wakes pods that it may decide about, and no others.
func TestWakeOwn(t *testing.T) {
	factory := informers.NewSharedInformerFactory(fake.NewClientset(), 0)
	for _, p := range []*v1.Pod{
		st.MakePod().Name("own").Namespace("a").SchedulerName("berth").Obj(),
		st.MakePod().Name("bound").Namespace("a").Node("n").Obj(),
		st.MakePod().Name("own").Namespace("b").Obj(),
		st.MakePod().Name("strange").Namespace("a").SchedulerName("other").Obj(),
	} {
		if err := factory.Core().V1().Pods().Informer().GetStore().Add(p); err != nil {
			t.Fatal(err)
		}
	}
	h, _ := testHost(
		runtest.Entry(runtest.Version(t, "p", "match: {namespaces: [a], schedulerNames: [berth]}\n")),
		runtest.Entry(runtest.Version(t, "all", "")),
	)
	h.world.Handle = &hosttest.Handle{Factory: factory}
	for _, c := range []struct {
		policy, namespace, name string
		want                    bool
	}{
		{"p", "a", "own", true}, {"p", "a", "bound", false}, {"p", "a", "none", false}, {"p", "b", "own", false}, {"p", "a", "strange", false},
		{"all", "b", "own", true}, {"gone", "a", "own", false},
	} {
		if got := h.desk.findPending(c.policy, c.namespace, c.name); (got != nil) != c.want {
			t.Errorf("%s wakes %s/%s: want %t, got %v", c.policy, c.namespace, c.name, c.want, got)
		}
	}
}

// wakingHandle is a framework's handle that notes who is activated, and when.
type wakingHandle struct {
	fwk.Handle
	w *woken
}

func (h wakingHandle) Activate(_ klog.Logger, pods map[string]*v1.Pod) {
	h.w.activate(slices.Collect(maps.Values(pods)))
}

// Pods that wait for their namespace's share of time come back one by one, and delay no other namespace.
func TestWakeSpaced(t *testing.T) { synctest.Test(t, testWakeSpaced) }

func testWakeSpaced(t *testing.T) {
	d := &Desk{}
	w := newWaker(d)
	d.Waker = w
	for _, name := range []string{"a/0", "a/1", "a/0", "a/2", "b/0"} {
		pod := hosttest.Pod(name)
		pod.Namespace = name[:1]
		d.WakeSpaced(time.Minute, pod)
	}
	featuretesting.SetFeatureGateDuringTest(t, utilfeature.DefaultFeatureGate, features.GenericWorkload, true)
	member := hosttest.Pod("returns by itself")
	member.Spec.SchedulingGroup = &v1.PodSchedulingGroup{PodGroupName: new("g")}
	d.WakeSpaced(time.Minute, member)
	now := time.Now().Add(time.Minute)
	for i, want := range []int{2, 1, 1, 0} {
		if due, _ := w.Agenda.takeDue(now.Add(time.Duration(i) * wakeSpace)); len(due) != want {
			t.Errorf("turn %d: want %d pods, got %d", i, want, len(due))
		}
	}
	if len(w.Agenda.spaced) > 0 {
		t.Errorf("want the namespaces forgotten, got %v", w.Agenda.spaced)
	}
	for i := range 5000 {
		d.WakeSpaced(0, hosttest.Pod(fmt.Sprint(i)))
	}
	if line := time.Duration(len(w.Agenda.Pods)) * wakeSpace; line != longestSpaced {
		t.Errorf("want a line of %v, got %v", longestSpaced, line)
	}
}

// Another namespace or policy may be the cause of one pod's long wait.
func TestLongWaitDelaysNobody(t *testing.T) {
	d := &Desk{}
	d.Waker = newWaker(d)
	d.WakeSpaced(4*time.Minute, hosttest.Pod("long"))
	d.WakeSpaced(time.Second, hosttest.Pod("short"))
	if due, _ := d.Waker.Agenda.takeDue(time.Now().Add(time.Second)); len(due) != 1 {
		t.Errorf("want one pod due after a second, got %d", len(due))
	}
}
