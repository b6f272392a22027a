// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"path"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/util/cache"
	"k8s.io/client-go/util/flowcontrol"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/framework"

	"github.com/berth-scheduler/berth/host/pace"
)

// claimServer takes a minute for each request. The name of a claim says how it answers.
type claimServer struct{}

func (claimServer) RoundTrip(r *http.Request) (*http.Response, error) {
	time.Sleep(time.Minute)
	answer := &http.Response{StatusCode: http.StatusOK, Body: http.NoBody}
	switch {
	case strings.Contains(r.URL.Path, "changed/status"):
		answer.StatusCode = http.StatusConflict
	case strings.Contains(r.URL.Path, "half"):
		answer.Body = io.NopCloser(strings.NewReader(strings.Repeat("x", maxClaimBytes/2)))
	}
	return answer, nil
}

// writing sends the requests of a PreBind, such as "GET claim".
type writing struct {
	framework.Framework
	requests *requests
	steps    string
}

func (w writing) RunPreBindPlugins(ctx context.Context, _ fwk.CycleState, pod *v1.Pod, _ string) *fwk.Status {
	for step := range strings.SplitSeq(w.steps, ", ") {
		method, claim, _ := strings.Cut(step, " ")
		to := path.Join("/namespaces", pod.Namespace, "resourceclaims", claim)
		if _, err := w.requests.RoundTrip(httptest.NewRequestWithContext(ctx, method, to, nil)); err != nil {
			return fwk.AsStatus(err)
		}
	}
	return nil
}

// preBinding returns a function that runs PreBind for a pod. No lock may be left after the test.
func (l *street) preBinding() func(pod int, steps string) error {
	q := &requests{
		next: claimServer{}, lanes: pace.Lanes{Rate: flowcontrol.NewFakeAlwaysRateLimiter()}, victims: cache.NewExpiring(),
		cycles: l.way.cycles, pods: l.handle.Factory.Core().V1().Pods().Lister(),
	}
	l.t.Cleanup(func() {
		time.Sleep(time.Hour)
		defer q.claims.byName.Unlock()
		if left := *q.claims.byName.Lock(); len(left) > 0 {
			l.t.Errorf("want no lock left, got %v", left)
		}
	})
	return func(i int, steps string) error {
		f, pod := &wrapped{Framework: writing{requests: q, steps: steps}, requests: q, way: l.way}, l.pods[i].DeepCopy()
		pod.Spec.ResourceClaims = make([]v1.PodResourceClaim, 1)
		return f.RunPreBindPlugins(l.t.Context(), framework.NewCycleState(), pod, "n").AsError()
	}
}

func TestClaimWritesInTurn(t *testing.T) {
	for name, c := range map[string]struct {
		namespaces, first, second string
		waits                     time.Duration
	}{
		"until the status is written": {"aa", "GET c, PUT c, PUT c/status, PUT d/status", "PUT c/status", 3 * time.Minute},
		"until PreBind gives up":      {"aa", "PUT changed/status, GET changed", "GET changed", 2 * time.Minute},
		"another claim":               {"aa", "GET c", "GET d", 0},
		"another namespace":           {"ab", "GET c", "GET c", 0},
		"new claims":                  {"aa", "POST", "POST", 0},
	} {
		inBubble(t, name, func(t *testing.T) {
			preBind, begun := newStreet(t, c.namespaces).preBinding(), time.Now()
			go func() { _ = preBind(0, c.first) }()
			synctest.Wait()
			if err, waited := preBind(1, c.second), time.Since(begun)-time.Minute; err != nil || waited != c.waits {
				t.Errorf("want a wait of %s, got %s and %v", c.waits, waited, err)
			}
		})
	}
	inBubble(t, "the pod is deleted", func(t *testing.T) {
		l := newStreet(t, "aa")
		preBind, begun := l.preBinding(), time.Now()
		go func() { _ = preBind(0, "GET c") }()
		synctest.Wait()
		_ = l.store.Delete(l.pods[1])
		if err := preBind(1, "GET c"); !errors.Is(err, errDeleted) || time.Since(begun) > reviewEvery {
			t.Errorf("want the wait ended, got %v after %s", err, time.Since(begun))
		}
	})
}

// The claims were small at Reserve. The first pod goes on to wait for a volume.
func TestGrownClaims(t *testing.T) {
	const ordinary = "GET half1, GET half1, PUT half1/status, GET half2, PUT half2/status"
	const large = ordinary + ", GET half3"
	inBubble(t, "", func(t *testing.T) {
		preBind := newStreet(t, "aaab").preBinding()
		for i, steps := range []string{large, ordinary, large, large} {
			if err := preBind(i, steps); (err != nil) != (i == 2) {
				t.Errorf("want only pod 2 to fail, got %v for pod %d", err, i)
			}
		}
	})
}

func TestUnprintableClaimIsLarge(t *testing.T) {
	claim := &v1.PersistentVolumeClaim{}
	claim.Spec.Resources.Limits = v1.ResourceList{"storage": resource.MustParse("1234567890123456789012e276")}
	if got := addSizes(0, []*v1.PersistentVolumeClaim{claim}); got <= maxClaimBytes {
		t.Errorf("want the claim taken for large without being printed, got %d bytes", got)
	}
}
