// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/cache"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/kubernetes/fake"
	"k8s.io/client-go/rest"
	clienttesting "k8s.io/client-go/testing"
	"k8s.io/client-go/util/flowcontrol"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/framework/preemption"
	"k8s.io/kubernetes/pkg/scheduler/util"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/hosttest"
	"github.com/berth-scheduler/berth/host/pace"
	"github.com/berth-scheduler/berth/host/run"
	"github.com/berth-scheduler/berth/host/world"
)

// echo answers each request with its body.
type echo struct{}

func (echo) RoundTrip(r *http.Request) (*http.Response, error) {
	return &http.Response{StatusCode: http.StatusOK, Body: r.Body}, nil
}

const (
	proxied    = "/api/v1/namespaces/outer/services/inner/proxy"
	waitingPod = "/api/v1/namespaces/a/pods/p0/status"
)

func (l *street) wrap(f permitting) *wrapped {
	return &wrapped{Framework: f, cycles: l.way.cycles, cache: &freeing{}, queue: l.boundedQueue, way: l.way, requests: &requests{victims: cache.NewExpiring()}}
}

// jammed is a limit at which the requests for a waiting pod take a minute.
type jammed struct {
	*requests
	ctx  context.Context
	body string
}

// limited is the same limit before any request.
func (l *street) limited() jammed {
	return jammed{&requests{
		next: echo{}, lanes: pace.Lanes{Rate: flowcontrol.NewTokenBucketRateLimiter(1, 1)}, cycles: l.way.cycles, recalls: l.way.recalls,
		pods: l.handle.Factory.Core().V1().Pods().Lister(), prefix: proxied, victims: cache.NewExpiring(),
	}, l.t.Context(), `{"status":{}}`}
}

func (l *street) jam() jammed {
	j := l.limited()
	for range 60 {
		go func() { _, _, _ = j.send(http.MethodPatch, waitingPod) }()
	}
	synctest.Wait()
	return j
}

func (j jammed) send(method, path string) (sent string, took time.Duration, _ error) {
	begun := time.Now()
	answer, err := j.RoundTrip(httptest.NewRequestWithContext(j.ctx, method, proxied+path, strings.NewReader(j.body)))
	if err != nil {
		return "", time.Since(begun), err
	}
	body, err := io.ReadAll(answer.Body)
	return string(body), time.Since(begun), err
}

func TestRequestLanes(t *testing.T) {
	const soon = 3 * time.Second // after the request whose turn it is, and one more
	for path, want := range map[string]time.Duration{
		"/api/v1/namespaces/a/pods/p1/status":        time.Minute,
		"/api/v1/namespaces/a/pods/p1/binding":       soon,
		"/api/v1/namespaces/b/pods/p2/status":        soon,
		"/apis/g/v/namespaces/a/podgroups/p0/status": soon,
		"/api/v1/nodes":            soon,
		"/api/v1/nodes?watch=true": 0,
		"/without-policies":        time.Minute,
	} {
		inBubble(t, path, func(t *testing.T) {
			l := newStreet(t, "aab")
			if path == "/without-policies" {
				l.way.cycles.Swap(run.NewActiveSet(2, nil))
			}
			if _, took, err := l.jam().send(http.MethodPatch, path); took != want || err != nil {
				t.Errorf("want it sent after %s, got %s and %v", want, took, err)
			}
		})
	}
}

func TestRequestsEndWithPod(t *testing.T) {
	const path = "/api/v1/namespaces/a/pods/p1/status"
	inBubble(t, "it stays, is replaced, and is deleted", func(t *testing.T) {
		l := newStreet(t, "aa")
		if sent, _, err := l.jam().send(http.MethodPatch, path); sent != `{"metadata":{"uid":"`+string(l.pods[1].UID)+`"},"status":{}}` {
			t.Errorf("want a patch with the pod's UID, got %s and %v", sent, err)
		}
		heir := l.pods[1].DeepCopy()
		heir.UID = "another"
		for i, change := range []func(any) error{l.store.Update, l.store.Delete, l.store.Delete} {
			time.AfterFunc(5*time.Second, func() { _ = change(heir) })
			if _, took, err := l.jam().send(http.MethodPatch, path); !apierrors.IsNotFound(err) || took > 5*time.Second+reviewEvery {
				t.Errorf("change %d: want the request dropped, got %v after %s", i, err, took)
			}
		}
		if _, _, err := l.jam().send(http.MethodGet, path); err != nil {
			t.Errorf("want a pod read that has ended, got %v", err)
		}
	})
}

// A recalled pod keeps its devices until the request for its status ends.
func TestRequestsEndWithRecall(t *testing.T) {
	inBubble(t, "", func(t *testing.T) {
		l := newStreet(t, "aa")
		j := l.jam()
		j.body = `{"status":{"nominatedNodeName":"n"}}`
		time.AfterFunc(5*time.Second, func() { l.way.recalls.begin(l.handle, l.pods[1], premises{claims: sets.New(noClaim)}) })
		if _, took, err := j.send(http.MethodPatch, "/api/v1/namespaces/a/pods/p1/status"); !errors.Is(err, errClaimGone) || took > 5*time.Second+reviewEvery {
			t.Errorf("want the request dropped, got %v after %s", err, took)
		}
		if _, _, err := l.jam().send(http.MethodPatch, "/api/v1/namespaces/a/pods/p1/status"); err != nil {
			t.Errorf("want other patches sent, such as that of a preemptor, got %v", err)
		}
	})
	inBubble(t, "deleted with a finalizer", func(t *testing.T) {
		l := newStreet(t, "aa")
		j, now := l.jam(), l.pods[1].DeepCopy()
		j.body, now.DeletionTimestamp = `{"status":{"nominatedNodeName":"n"}}`, &now.CreationTimestamp
		time.AfterFunc(5*time.Second, func() { _ = l.store.Update(now) })
		if _, took, err := j.send(http.MethodPatch, "/api/v1/namespaces/a/pods/p1/status"); !apierrors.IsNotFound(err) || took > 5*time.Second+reviewEvery {
			t.Errorf("want the request dropped, got %v after %s", err, took)
		}
	})
}

type noCalls struct{ fwk.APICacher }

func (noCalls) PatchPodStatus(*v1.Pod, []*v1.PodCondition, *fwk.NominatingInfo) (<-chan error, error) {
	return nil, nil
}

// TestReplacedDuringAttempt takes its patches from kube-scheduler, since they are known by their bytes.
func TestReplacedDuringAttempt(t *testing.T) {
	tried, heir := hosttest.Pod("tried"), hosttest.Pod("heir")
	q := requests{victims: cache.NewExpiring(), queued: cache.NewExpiring()}
	_, _ = queuedCalls{noCalls{}, q.queued}.PatchPodStatus(tried, nil, &fwk.NominatingInfo{NominatingMode: fwk.ModeOverride, NominatedNodeName: "later"})
	for name, c := range map[string]struct {
		ctx             context.Context
		from, to        string
		waits, inherits bool
	}{
		"it waits":      {ctx: t.Context(), to: "n", waits: true},
		"it preempts":   {ctx: context.WithValue(t.Context(), failedPod{}, tried.UID), to: "n"},
		"it is queued":  {ctx: t.Context(), to: "later"},
		"it is cleared": {ctx: t.Context(), from: "n", inherits: true},
	} {
		q.assumed = func(pod *v1.Pod) bool { return pod == tried && c.waits }
		client := fake.NewSimpleClientset()
		_ = util.PatchPodStatus(c.ctx, client, "p", "a", &v1.PodStatus{NominatedNodeName: c.from}, &v1.PodStatus{NominatedNodeName: c.to})
		patch := client.Actions()[0].(clienttesting.PatchAction).GetPatch()
		for pod, want := range map[*v1.Pod]bool{tried: true, heir: c.inherits} {
			to := target{namespace: "a", resource: "pods", action: "status", pod: pod, patch: patch}
			if q.replaced(c.ctx, to) == want {
				t.Errorf("%s: want %s sent to %s %t", name, patch, pod.Name, want)
			}
			if lane := q.lane(c.ctx, to); (lane != "a/pods/status") != (c.to == "") {
				t.Errorf("%s: want a lane of its own only to clear a nomination, got %q", name, lane)
			}
		}
	}
}

func TestVictimsChangeLanes(t *testing.T) {
	for _, c := range []struct {
		preemptor      string
		bound, hurried bool
	}{{"a", false, false}, {"b", false, true}, {"c", true, false}} {
		inBubble(t, "preemptor in "+c.preemptor, func(t *testing.T) {
			l := newStreet(t, "aa")
			j := l.jam()
			j.assumed = func(*v1.Pod) bool { return !c.bound }
			time.AfterFunc(5*time.Second, func() { j.hurry(l.pods[1], c.preemptor) })
			if _, took, err := j.send(http.MethodPatch, "/api/v1/namespaces/a/pods/p1/status"); (took <= 10*time.Second) != c.hurried || err != nil {
				t.Errorf("want it hurried %t, got %s and %v", c.hurried, took, err)
			}
		})
	}
}

func TestRequestsEndWithPermission(t *testing.T) {
	for _, after := range []time.Duration{5 * time.Second, time.Minute - time.Millisecond} {
		inBubble(t, "after "+after.String(), func(t *testing.T) {
			j, first := newStreet(t, "aa").jam(), &world.Client{Name: "first"}
			time.Sleep(reviewEvery / 2) // so that no review comes with the turn
			j.ctx = whilePermitted(whilePermitted(j.ctx, first, abi.IntentPatch), &world.Client{}, abi.IntentPatch)
			time.AfterFunc(after-reviewEvery/2, first.Stop)
			_, took, err := j.send(http.MethodPatch, "/api/v1/namespaces/a/pods/p1/status")
			if err == nil || !strings.Contains(err.Error(), "first: action patch") || took > after+reviewEvery {
				t.Errorf("want the request dropped, got %v after %s", err, took)
			}
		})
	}
}

// The only policy is in mode Shadow by now, so requests take no turns.
func TestRequestsEndWithLastPolicy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, last := newStreet(t, "aa"), &world.Client{Name: "last"}
		l.way.cycles.Swap(run.NewActiveSet(2, nil))
		j := l.jam()
		j.ctx = whilePermitted(j.ctx, last, abi.IntentPatch)
		time.AfterFunc(time.Second, last.Stop)
		if _, _, err := j.send(http.MethodPatch, "/api/v1/namespaces/a/pods/p1"); err == nil || !strings.Contains(err.Error(), "last: action patch") {
			t.Errorf("want the request dropped, got %v", err)
		}
	})
}

// claiming is a framework that updates a claim.
type claiming struct {
	framework.Framework
	jammed
}

func (c claiming) RunPreBindPlugins(ctx context.Context, _ fwk.CycleState, _ *v1.Pod, _ string) *fwk.Status {
	_, _, err := jammed{c.requests, ctx, ""}.send(http.MethodPut, "/apis/g/v/namespaces/a/resourceclaims/c/status")
	return fwk.AsStatus(err)
}

func (c claiming) RunPostFilterPlugins(ctx context.Context, _ fwk.CycleState, _ *v1.Pod, _ fwk.NodeToStatusReader) (*fwk.PostFilterResult, *fwk.Status) {
	return nil, c.RunPreBindPlugins(ctx, nil, nil, "")
}

func TestPostFilterHasOwnLane(t *testing.T) {
	inBubble(t, "beside 60 claims", func(t *testing.T) {
		c, begun := claiming{jammed: newStreet(t, "a").jam()}, time.Now()
		for range 60 {
			go c.RunPreBindPlugins(c.ctx, nil, nil, "")
		}
		synctest.Wait()
		if _, s := (&wrapped{Framework: c}).RunPostFilterPlugins(c.ctx, framework.NewCycleState(), nil, nil); s != nil || time.Since(begun) > 5*time.Second {
			t.Errorf("want it sent soon, got %v after %s", s, time.Since(begun))
		}
	})
}

func (c claiming) RunReservePluginsUnreserve(ctx context.Context, _ fwk.CycleState, _ *v1.Pod, _ string) {
	c.RunPreBindPlugins(ctx, nil, nil, "")
}

// A pod frees its claim behind 60 other requests for claims.
func TestLanesOfUnreserve(t *testing.T) {
	for name, c := range map[string]struct{ permitted, victim, soon bool }{
		"in the attempt":         {false, false, true},
		"after Permit":           {true, false, false},
		"it is chosen meanwhile": {true, true, true},
	} {
		inBubble(t, name, func(t *testing.T) {
			l := newStreet(t, "aa")
			j, state, begun := claiming{jammed: l.jam()}, framework.NewCycleState(), time.Now()
			for range 60 {
				go j.RunPreBindPlugins(j.ctx, nil, nil, "")
			}
			if synctest.Wait(); c.permitted {
				state.Write(placingKey, placing{})
			}
			if c.victim {
				time.AfterFunc(time.Second, func() { j.hurry(l.pods[1], "b") })
			}
			(&wrapped{Framework: j, requests: j.requests, queue: l.boundedQueue, way: l.way}).RunReservePluginsUnreserve(j.ctx, state, l.pods[1], "n")
			if took := time.Since(begun); (took < 10*time.Second) != c.soon {
				t.Errorf("want it sent soon: %t, got %s", c.soon, took)
			}
		})
	}
}

// bindingVolume is a framework that updates a PersistentVolume.
type bindingVolume struct{ claiming }

func (b bindingVolume) RunPreBindPlugins(ctx context.Context, _ fwk.CycleState, _ *v1.Pod, _ string) *fwk.Status {
	_, _, err := jammed{b.requests, ctx, ""}.send(http.MethodPut, "/api/v1/persistentvolumes/v")
	return fwk.AsStatus(err)
}

func TestLanesOfVolumes(t *testing.T) {
	inBubble(t, "beside 60 of another namespace", func(t *testing.T) {
		l := newStreet(t, "ab")
		j, begun := l.jam(), time.Now()
		f := &wrapped{Framework: bindingVolume{claiming{jammed: j}}, requests: j.requests}
		for range 60 {
			go f.RunPreBindPlugins(j.ctx, framework.NewCycleState(), l.pods[0], "n")
		}
		synctest.Wait()
		if s := f.RunPreBindPlugins(j.ctx, framework.NewCycleState(), l.pods[1], "n"); s != nil || time.Since(begun) > 5*time.Second {
			t.Errorf("want it sent soon, got %v after %s", s, time.Since(begun))
		}
	})
}

type preemptor struct {
	preemption.ExecutorPreemptor
	pod *v1.Pod
}

func (p preemptor) GetNamespace() string     { return p.pod.Namespace }
func (p preemptor) Pods() map[string]*v1.Pod { return map[string]*v1.Pod{"": p.pod} }

func TestPreBindEndsWithPod(t *testing.T) {
	inBubble(t, "it stays, and is deleted", func(t *testing.T) {
		l := newStreet(t, "aa")
		j := l.jam()
		f := &wrapped{Framework: claiming{jammed: j}, requests: j.requests}
		l.must(f.RunPreBindPlugins(j.ctx, framework.NewCycleState(), l.pods[1], "n").AsError())
		time.AfterFunc(time.Millisecond, func() { _ = l.store.Delete(l.pods[1]) })
		if err := f.RunPreBindPlugins(j.ctx, framework.NewCycleState(), l.pods[1], "n").AsError(); !errors.Is(err, errDeleted) {
			t.Errorf("want it dropped, got %v", err)
		}
	})
}

// provisioning is a framework that writes a claim, and then waits for its volume.
type provisioning struct {
	claiming
	written *error
}

func (p provisioning) RunPreBindPlugins(ctx context.Context, _ fwk.CycleState, _ *v1.Pod, _ string) *fwk.Status {
	_, _, *p.written = jammed{p.requests, ctx, ""}.send(http.MethodPut, "/api/v1/namespaces/a/persistentvolumeclaims/c")
	<-ctx.Done()
	return nil // as the framework does when it skips plugins
}

func TestWaitInPreBindEndsWithPod(t *testing.T) {
	inBubble(t, "it has a finalizer, and is deleted while a request is on its way", func(t *testing.T) {
		l := newStreet(t, "a")
		j, begun := l.limited(), time.Now()
		j.next = slowServer{time.Minute, http.StatusOK}
		var written error
		f := &wrapped{Framework: provisioning{claiming{jammed: j}, &written}, requests: j.requests}
		ending := l.pods[0].DeepCopy()
		ending.DeletionTimestamp = new(metav1.Now())
		time.AfterFunc(time.Millisecond, func() { _ = l.store.Update(ending) })
		ctx, cancel := context.WithTimeout(j.ctx, 10*time.Minute)
		defer cancel()
		err := f.RunPreBindPlugins(ctx, framework.NewCycleState(), l.pods[0], "n").AsError()
		if took := time.Since(begun); written != nil || !errors.Is(err, errDeleted) || took > time.Minute+reviewEvery {
			t.Errorf("want the request answered and the wait ended right after it, got %v, and %v after %s", written, err, took)
		}
	})
}

// deleting is kube-scheduler's own preemption, with one request per victim.
func (j jammed) deleting() func(by, victim *v1.Pod) error {
	e := &preemption.Executor{PreemptPod: func(ctx context.Context, _ preemption.Candidate, _ preemption.ExecutorPreemptor, victim *v1.Pod, _ string) (bool, error) {
		_, _, err := jammed{j.requests, ctx, ""}.send(http.MethodDelete, "/api/v1/namespaces/"+victim.Namespace+"/pods/"+victim.Name)
		return false, err
	}}
	j.requests.cached = func(*v1.Pod) bool { return true }
	j.preemptInTurn(e)
	return func(by, victim *v1.Pod) error {
		_, err := e.PreemptPod(j.ctx, nil, preemptor{pod: by}, victim, "")
		return err
	}
}

// A victim is chosen three times, and a pod is replaced while the requests wait.
func TestEvictionsOfDefaultPreemption(t *testing.T) {
	for name, c := range map[string]struct{ replaced, sent int }{"victim": {0, 0}, "preemptor": {1, 1}, "another": {2, 3}} {
		inBubble(t, name, func(t *testing.T) {
			l, results := newStreet(t, "aaa"), make(chan error, 3)
			evict := l.jam().deleting()
			l.must(evict(l.pods[1], l.pods[0])) // one that has ended doesn't count
			for range cap(results) {
				go func() { results <- evict(l.pods[1], l.pods[0]) }()
			}
			synctest.Wait()
			heir, sent := l.pods[c.replaced].DeepCopy(), 0
			heir.UID = "another"
			l.must(l.store.Update(heir))
			for range cap(results) {
				if err := <-results; !apierrors.IsNotFound(err) {
					l.must(err)
					sent++
				}
			}
			if sent != c.sent {
				t.Errorf("want %d deletions, got %d", c.sent, sent)
			}
		})
	}
}

func TestVictimWithoutEventWakesPreemptor(t *testing.T) {
	for name, c := range map[string]struct {
		node                         string
		gone, replaced, cached, want bool
	}{
		"bound":               {node: "n", cached: true},
		"not bound":           {cached: true, want: true},
		"gone":                {node: "n", gone: true, want: true},
		"its event is coming": {node: "n", gone: true, cached: true},
		"replaced meanwhile":  {node: "n", replaced: true, want: true},
	} {
		inBubble(t, name, func(t *testing.T) {
			l := newStreet(t, "ab")
			l.pods[0].Spec.NodeName = c.node
			if l.must(l.store.Update(l.pods[0])); c.gone {
				l.must(l.store.Delete(l.pods[0]))
			}
			e := &preemption.Executor{PreemptPod: func(context.Context, preemption.Candidate, preemption.ExecutorPreemptor, *v1.Pod, string) (bool, error) {
				if heir := l.pods[0].DeepCopy(); c.replaced {
					heir.UID = "another"
					l.must(l.store.Update(heir))
				}
				return false, nil
			}}
			j := l.jam()
			j.cached = func(*v1.Pod) bool { return c.cached }
			j.preemptInTurn(e)
			if got, err := e.PreemptPod(t.Context(), nil, preemptor{pod: l.pods[1]}, l.pods[0], ""); got != c.want || err != nil {
				t.Errorf("want the preemptor woken %t, got %t, %v", c.want, got, err)
			}
		})
	}
}

type emptyGroup struct{ preemptor }

func (emptyGroup) Pods() map[string]*v1.Pod { return nil }

func TestPreemptorWithoutPods(t *testing.T) {
	e := &preemption.Executor{} // which panics, as kube-scheduler's would
	new(requests).preemptInTurn(e)
	if _, err := e.PreemptPod(t.Context(), nil, emptyGroup{}, &v1.Pod{}, ""); err == nil {
		t.Error("want an error, got none")
	}
}

// Many evictions for one namespace delay neither those for another, nor the requests of the victim itself.
func TestLanesOfDefaultPreemption(t *testing.T) {
	inBubble(t, "beside 60 evictions", func(t *testing.T) {
		l, begun := newStreet(t, "aabc"), time.Now()
		j := l.jam()
		evict := j.deleting()
		for range 60 {
			go func() { _ = evict(l.pods[2], l.pods[1]) }()
		}
		synctest.Wait()
		_, _, err := j.send(http.MethodPatch, "/api/v1/namespaces/a/pods/p1/status")
		if err = errors.Join(err, evict(l.pods[3], l.pods[1])); err != nil || time.Since(begun) > 10*time.Second {
			t.Errorf("want both sent soon, got %v after %s", err, time.Since(begun))
		}
	})
}

func TestOneClearingPerPod(t *testing.T) {
	inBubble(t, "twice at once, then again", func(t *testing.T) {
		j, results := newStreet(t, "a").jam(), make(chan error, 3)
		j.body = `{"status":{"nominatedNodeName":null}}`
		send := func() { _, _, err := j.send(http.MethodPatch, waitingPod); results <- err }
		go send()
		go send()
		twin, first := <-results, <-results
		send()
		if later := <-results; twin == nil || first != nil || later != nil {
			t.Errorf("want only the second one dropped, got %v, %v and %v", first, twin, later)
		}
	})
}

func TestNoEventsOfDeletedPods(t *testing.T) {
	l := newStreet(t, "aa")
	l.must(l.store.Delete(l.pods[0]))
	r := plainRecorder{l.handle.EventRecorder(), &requests{cycles: l.way.cycles, pods: l.handle.Factory.Core().V1().Pods().Lister()}}
	for _, pod := range l.pods {
		r.Eventf(pod, nil, v1.EventTypeWarning, "FailedScheduling", "Scheduling", "about %s", pod.Name)
	}
	if got := l.handle.Events(); len(got) != 1 || !strings.Contains(got[0], "about p1") {
		t.Errorf("want only the event of the pod that exists, got %q", got)
	}
}

type configured struct {
	*hosttest.Handle
	config *rest.Config
}

func (c configured) KubeConfig() *rest.Config { return c.config }

// As in kube-scheduler, a negative rate is no limit.
func TestRateOfRequests(t *testing.T) {
	for qps, want := range map[float32]time.Duration{1: 4 * time.Second, -1: 0} {
		inBubble(t, fmt.Sprint(qps), func(t *testing.T) {
			l, h, begun := newStreet(t, "a"), &Host{options: Options{OwnsClient: true}}, time.Now()
			h.requests.cycles = l.way.cycles
			config := &rest.Config{QPS: qps, Burst: 1, Transport: echo{}}
			l.handle.Client = kubernetes.NewForConfigOrDie(config)
			l.must(h.shareRequests(configured{l.handle, config}))
			for range 5 {
				l.must(l.handle.Client.CoreV1().Nodes().Delete(t.Context(), "n", metav1.DeleteOptions{}))
			}
			if limited := h.requests.failures != nil; limited != (qps > 0) {
				t.Errorf("want a limit on Events only with one on requests, got %t", limited)
			}
			if took := time.Since(begun); took != want {
				t.Errorf("want five requests sent in %s, got %s", want, took)
			}
		})
	}
}

// A namespace's pods fail in ever new versions. Their Events stay within the rate, and leave room for those of others.
func TestFailureEvents(t *testing.T) {
	inBubble(t, "a minute", func(t *testing.T) {
		const qps, seconds = 40, 60
		l := newStreet(t, "ab")
		j := l.limited()
		j.failures = newFailureEvents(qps)
		fails := func(pod *v1.Pod, version int) {
			pod = pod.DeepCopy()
			pod.ResourceVersion = fmt.Sprint(version)
			plainRecorder{l.handle.EventRecorder(), j.requests}.Eventf(pod, nil, v1.EventTypeWarning, "FailedScheduling", "Scheduling", "no node")
		}
		for i := range 100 * seconds {
			time.Sleep(10 * time.Millisecond)
			fails(l.pods[0], i)
		}
		got, least := len(l.handle.Events()), int(failureBurst+failureShare*qps*seconds)
		if got < least || got > least+least/pace.OwnPart {
			t.Errorf("want %d Events and up to a tenth more, got %d", least, got)
		}
		for range 10 {
			fails(l.pods[0], 0) // which is only counted
		}
		for i := range 10 {
			fails(l.pods[1], i)
		}
		if more := len(l.handle.Events()); more != 20 {
			t.Errorf("want all 20 Events of a known version and of another namespace, got %d", more)
		}
	})
}
