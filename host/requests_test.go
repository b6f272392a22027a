// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/client-go/kubernetes/fake"
	clienttesting "k8s.io/client-go/testing"
	"k8s.io/client-go/util/flowcontrol"
	"k8s.io/kubernetes/pkg/scheduler/util"

	"github.com/berth-scheduler/berth/host/hosttest"
	"github.com/berth-scheduler/berth/host/pace"
	"github.com/berth-scheduler/berth/host/run"
)

// echo answers each request with its body.
type echo struct{}

func (echo) RoundTrip(r *http.Request) (*http.Response, error) {
	return &http.Response{Body: r.Body}, nil
}

const (
	proxied    = "/api/v1/namespaces/outer/services/inner/proxy"
	waitingPod = "/api/v1/namespaces/a/pods/p0/status"
)

// jam has the requests for a waiting pod take a minute. send makes one more.
func (l *street) jam() (send func(method, path string) (sent string, took time.Duration, _ error)) {
	q := &requests{echo{}, pace.Lanes{Rate: flowcontrol.NewTokenBucketRateLimiter(1, 1)}, l.way.cycles, l.handle.Factory.Core().V1().Pods().Lister(), proxied, nil}
	send = func(method, path string) (string, time.Duration, error) {
		begun := time.Now()
		answer, err := q.RoundTrip(httptest.NewRequestWithContext(l.t.Context(), method, proxied+path, strings.NewReader(`{"status":{}}`)))
		if err != nil {
			return "", time.Since(begun), err
		}
		sent, err := io.ReadAll(answer.Body)
		return string(sent), time.Since(begun), err
	}
	for range 60 {
		go func() { _, _, _ = send(http.MethodPatch, waitingPod) }()
	}
	synctest.Wait()
	return send
}

func TestRequestLanes(t *testing.T) {
	const soon = 3 * time.Second // after the request whose turn it is, and one more
	for path, want := range map[string]time.Duration{
		"/api/v1/namespaces/a/pods/p1/status":        time.Minute,
		"/api/v1/namespaces/a/pods/p1/binding":       soon,
		"/api/v1/namespaces/a/pods/p2/status":        soon,
		"/api/v1/namespaces/b/pods/p3/status":        soon,
		"/apis/g/v/namespaces/a/podgroups/p0/status": soon,
		"/api/v1/nodes":            soon,
		"/api/v1/nodes?watch=true": 0,
		"/without-policies":        time.Minute,
	} {
		inBubble(t, path, func(t *testing.T) {
			l := newStreet(t, "aaab")
			if l.pods[2].Spec.NodeName = "n"; path == "/without-policies" {
				l.way.cycles.Swap(run.NewActiveSet(2, nil))
			}
			if _, took, err := l.jam()(http.MethodPatch, path); took != want || err != nil {
				t.Errorf("want it sent after %s, got %s and %v", want, took, err)
			}
		})
	}
}

func TestRequestsEndWithPod(t *testing.T) {
	const path = "/api/v1/namespaces/a/pods/p1/status"
	inBubble(t, "it stays, is replaced, and is deleted", func(t *testing.T) {
		l := newStreet(t, "aa")
		if sent, _, err := l.jam()(http.MethodPatch, path); sent != `{"metadata":{"uid":"`+string(l.pods[1].UID)+`"},"status":{}}` {
			t.Errorf("want a patch with the pod's UID, got %s and %v", sent, err)
		}
		heir := l.pods[1].DeepCopy()
		heir.UID = "another"
		for i, change := range []func(any) error{l.store.Update, l.store.Delete, l.store.Delete} {
			time.AfterFunc(5*time.Second, func() { _ = change(heir) })
			if _, took, err := l.jam()(http.MethodPatch, path); !apierrors.IsNotFound(err) || took > 5*time.Second+goneEvery {
				t.Errorf("change %d: want the request dropped, got %v after %s", i, err, took)
			}
		}
		if _, _, err := l.jam()(http.MethodGet, path); err != nil {
			t.Errorf("want a pod read that has ended, got %v", err)
		}
	})
}

// TestReplacedDuringAttempt takes its patches from kube-scheduler, since they are known by their first bytes.
func TestReplacedDuringAttempt(t *testing.T) {
	tried, heir := hosttest.Pod("tried"), hosttest.Pod("heir")
	q := requests{assumed: func(pod *v1.Pod) bool { return pod == tried }}
	for name, c := range map[string]struct {
		ctx      context.Context
		from, to string
		inherits bool
	}{
		"it waits":      {ctx: t.Context(), to: "n"},
		"it preempts":   {ctx: context.WithValue(t.Context(), failedPod{}, tried.UID), to: "n"},
		"it is cleared": {ctx: t.Context(), from: "n", inherits: true},
	} {
		client := fake.NewSimpleClientset()
		_ = util.PatchPodStatus(c.ctx, client, "p", "a", &v1.PodStatus{NominatedNodeName: c.from}, &v1.PodStatus{NominatedNodeName: c.to})
		patch := client.Actions()[0].(clienttesting.PatchAction).GetPatch()
		for pod, want := range map[*v1.Pod]bool{tried: true, heir: c.inherits} {
			r := httptest.NewRequestWithContext(c.ctx, http.MethodPatch, waitingPod, strings.NewReader(string(patch)))
			if r, err := q.withUID(r, target{action: "status", pod: pod}); (err == nil) != want {
				t.Errorf("%s: want %s sent to %s %t, got %v", name, patch, pod.Name, want, err)
			} else if want {
				if lane, own := pace.LaneOf(r.Context()); own != (c.to == "") {
					t.Errorf("%s: want a lane of its own only to clear a nomination, got %q", name, lane)
				}
			}
		}
	}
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
