// SPDX-License-Identifier: Apache-2.0

package host

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/util/cache"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/kubernetes"
	corelisters "k8s.io/client-go/listers/core/v1"
	"k8s.io/client-go/rest"
	clientmetrics "k8s.io/client-go/tools/metrics"
	"k8s.io/client-go/util/flowcontrol"
	fwk "k8s.io/kube-scheduler/framework"

	"github.com/berth-scheduler/berth/host/evictor"
	"github.com/berth-scheduler/berth/host/pace"
	"github.com/berth-scheduler/berth/host/run"
	"github.com/berth-scheduler/berth/host/world"
)

// requests is the scheduler's limit on requests, with a lane for each namespace and kind of request. client-go serves
// them in order. But each pod that waits for a policy needs two, again and again, so everybody would wait
// for a tenant with thousands. It is a transport because client-go doesn't show its limiter the request.
type requests struct {
	next   http.RoundTripper
	lanes  pace.Lanes
	cycles *run.Cycles
	pods   corelisters.PodLister
	prefix string // of all paths, behind a proxy

	victims *cache.Expiring    // their lanes by UID, until they give their nodes back
	assumed func(*v1.Pod) bool // by the scheduler's cache
	queued  *cache.Expiring    // see queuedCalls
}

// shareRequests changes the scheduler's client, before anybody uses it. kube-scheduler has no option for that.
func (h *Host) shareRequests(handle fwk.Handle) error {
	client, ok := handle.ClientSet().(*kubernetes.Clientset)
	if !h.options.OwnsClient || !ok {
		return nil
	}
	config := rest.CopyConfig(handle.KubeConfig())
	q := &h.requests
	q.cycles, q.pods = &h.cycles, handle.SharedInformerFactory().Core().V1().Pods().Lister()
	if q.lanes.Rate = flowcontrol.NewFakeAlwaysRateLimiter(); config.QPS > 0 { // otherwise there is no limit
		q.lanes.Rate = flowcontrol.NewTokenBucketRateLimiter(config.QPS, config.Burst)
	}
	q.prefix = strings.TrimSuffix(client.CoreV1().RESTClient().Get().URL().Path, "/api/v1")
	config.QPS = -1
	config.Wrap(func(next http.RoundTripper) http.RoundTripper {
		q.next = next
		return q
	})
	shared, err := kubernetes.NewForConfig(config)
	if err != nil {
		return fmt.Errorf("client that shares its requests: %w", err)
	}
	*client = *shared
	return nil
}

func (q *requests) RoundTrip(r *http.Request) (*http.Response, error) {
	r, err := q.await(r)
	if err = cmp.Or(err, permitted(r.Context())); err != nil {
		return nil, err
	}
	return q.next.RoundTrip(r)
}

// await returns the request to send, when it is its turn.
func (q *requests) await(r *http.Request) (*http.Request, error) {
	switch {
	case r.URL.Query().Has("watch"): // has no limit, as in client-go
		return r, nil
	case len(q.cycles.Active.Load().Entries) == 0: // kube-scheduler's own order
		return r, q.wait(r.Context(), r, "")
	}
	to := q.targetOf(r)
	switch {
	case to.resource != "pods" || r.Method != http.MethodPatch && r.Method != http.MethodPost:
		return r, q.wait(r.Context(), r, q.lane(r.Context(), to))
	case to.pod == nil:
		return r, to.gone()
	case to.action == "status":
		patch, err := io.ReadAll(r.Body)
		if err = errors.Join(err, r.Body.Close()); err != nil {
			return r, err
		}
		if to.patch = patch; q.replaced(r.Context(), to) {
			return r, to.gone()
		}
		r = withUID(r, to)
	}
	for {
		if err := q.waitWithPod(r, to); !errors.Is(err, errOtherLane) {
			return r, err
		}
	}
}

// WrappedRoundTripper lets client-go reach the connections.
func (q *requests) WrappedRoundTripper() http.RoundTripper { return q.next }

func (q *requests) wait(ctx context.Context, r *http.Request, lane string) error {
	defer func(begun time.Time) {
		clientmetrics.RateLimiterLatency.Observe(ctx, r.Method, *r.URL, time.Since(begun))
	}(time.Now())
	return q.lanes.Wait(ctx, lane)
}

// reviewEvery is how often a request that waits looks at its pod.
const reviewEvery = time.Second

var errOtherLane = errors.New("the request has another lane now")

// waitWithPod waits no longer than the pod exists. No quota bounds the requests for deleted pods, and each keeps its pod in memory.
func (q *requests) waitWithPod(r *http.Request, to target) error {
	ctx, cancel := context.WithCancelCause(r.Context())
	defer cancel(nil)
	lane := q.lane(ctx, to)
	review := func(context.Context) {
		if now := q.targetOf(r).pod; now == nil || now.UID != to.pod.UID {
			cancel(to.gone())
		} else if err := permitted(ctx); err != nil {
			cancel(err)
		} else if q.lane(ctx, to) != lane {
			cancel(errOtherLane)
		}
	}
	defer time.AfterFunc(reviewEvery, func() { wait.UntilWithContext(ctx, review, reviewEvery) }).Stop()
	if err := q.wait(ctx, r, lane); err != nil {
		return cmp.Or(context.Cause(ctx), err)
	}
	return nil
}

// permission is the key of a context's value: a func() error that says why its requests may no longer be sent.
type permission struct{}

// onBehalfOf has a context's requests fail if a policy loses the permission for an action while they wait.
func onBehalfOf(ctx context.Context, c *world.Client, action string) context.Context {
	return context.WithValue(ctx, permission{}, func() error {
		if err := c.MayDo(action); err != nil {
			return fmt.Errorf("%s: %w", c.Name, err)
		}
		return permitted(ctx)
	})
}

func permitted(ctx context.Context) error {
	if check, ok := ctx.Value(permission{}).(func() error); ok {
		return check()
	}
	return nil
}

// hurry gives a victim the turns of its preemptor's namespace. One that isn't bound yet keeps its node until its
// own request is sent, which may be the last of thousands.
func (q *requests) hurry(victim *v1.Pod, preemptor string) {
	if victim.Namespace != preemptor {
		q.victims.Set(victim.UID, evictor.Lane(preemptor), evictor.LongestWait)
	}
}

// drops says whether requests for a pod aren't sent, because it is gone.
func (q *requests) drops(pod *v1.Pod) bool {
	if q.pods == nil || len(q.cycles.Active.Load().Entries) == 0 {
		return false
	}
	_, err := q.pods.Pods(pod.Namespace).Get(pod.Name)
	return err != nil
}

// target is what a request is about. It is empty for objects without a namespace.
type target struct {
	namespace, resource, name, action string

	pod   *v1.Pod // nil if it is none, or has ended
	patch []byte  // of its status
}

func (q *requests) targetOf(r *http.Request) target {
	_, path, _ := strings.Cut(strings.TrimPrefix(r.URL.Path, q.prefix), "/namespaces/")
	var parts [4]string
	copy(parts[:], strings.Split(path, "/"))
	to := target{namespace: parts[0], resource: parts[1], name: parts[2], action: parts[3]}
	if to.resource == "pods" {
		to.pod, _ = q.pods.Pods(to.namespace).Get(to.name)
	}
	return to
}

func (to target) gone() error { return apierrors.NewNotFound(v1.Resource(to.resource), to.name) }

func (q *requests) lane(ctx context.Context, to target) string {
	if lane, named := pace.LaneOf(ctx); named {
		return lane
	}
	if to.pod != nil && ctx.Value(failedPod{}) == nil { // a pod of another namespace may wait for these
		switch lane, isVictim := q.victims.Get(to.pod.UID); {
		case isVictim:
			return lane.(string)
		case string(to.patch) == `{"status":{"nominatedNodeName":null}}`:
			return to.namespace + " loses nominations"
		case to.pod.Spec.NodeName != "":
			return to.namespace + " loses pods"
		}
	}
	return to.namespace + "/" + to.resource + "/" + to.action
}
