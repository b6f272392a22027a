// SPDX-License-Identifier: Apache-2.0

package host

import (
	"bytes"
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
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/kubernetes"
	corelisters "k8s.io/client-go/listers/core/v1"
	"k8s.io/client-go/rest"
	clientmetrics "k8s.io/client-go/tools/metrics"
	"k8s.io/client-go/util/flowcontrol"
	fwk "k8s.io/kube-scheduler/framework"

	"github.com/berth-scheduler/berth/host/pace"
	"github.com/berth-scheduler/berth/host/run"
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

	assumed func(*v1.Pod) bool // by the scheduler's cache; nil if statuses are written from a queue, without their contexts
}

// shareRequests changes the scheduler's client, before anybody uses it. kube-scheduler has no option for that.
func (h *Host) shareRequests(handle fwk.Handle) error {
	client, ok := handle.ClientSet().(*kubernetes.Clientset)
	if !h.options.OwnsClient || !ok || handle.KubeConfig().QPS <= 0 {
		return nil
	}
	config := rest.CopyConfig(handle.KubeConfig())
	q := &h.requests
	q.cycles, q.pods = &h.cycles, handle.SharedInformerFactory().Core().V1().Pods().Lister()
	q.lanes.Rate = flowcontrol.NewTokenBucketRateLimiter(config.QPS, config.Burst)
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
	var err error
	switch to := q.targetOf(r); {
	case r.URL.Query().Has("watch"): // has no limit, as in client-go
	case len(q.cycles.Active.Load().Entries) == 0: // kube-scheduler's own order
		err = q.wait(r.Context(), r, "")
	case to.resource == "pods" && (r.Method == http.MethodPatch || r.Method == http.MethodPost):
		r, err = q.waitWithPod(r, to)
	default:
		err = q.wait(r.Context(), r, to.lane(r.Context()))
	}
	if err != nil {
		return nil, err
	}
	return q.next.RoundTrip(r)
}

// WrappedRoundTripper lets client-go reach the connections.
func (q *requests) WrappedRoundTripper() http.RoundTripper { return q.next }

func (q *requests) wait(ctx context.Context, r *http.Request, lane string) error {
	defer func(begun time.Time) {
		clientmetrics.RateLimiterLatency.Observe(ctx, r.Method, *r.URL, time.Since(begun))
	}(time.Now())
	return q.lanes.Wait(ctx, lane)
}

// goneEvery is how often a request that waits looks whether its pod is still there.
const goneEvery = time.Second

// waitWithPod waits no longer than the pod exists. No quota bounds the requests for deleted pods, and each keeps its pod in memory.
func (q *requests) waitWithPod(r *http.Request, to target) (*http.Request, error) {
	if to.pod == nil {
		return nil, to.gone()
	}
	r, err := q.withUID(r, to)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancelCause(r.Context())
	defer cancel(nil)
	defer time.AfterFunc(goneEvery, func() {
		wait.UntilWithContext(ctx, func(context.Context) {
			if now := q.targetOf(r).pod; now == nil || now.UID != to.pod.UID {
				cancel(to.gone())
			}
		}, goneEvery)
	}).Stop()
	if err := q.wait(ctx, r, to.lane(ctx)); err != nil {
		return nil, cmp.Or(context.Cause(ctx), err)
	}
	return r, nil
}

// drops says whether requests for a pod aren't sent, because it is gone.
func (q *requests) drops(pod *v1.Pod) bool {
	if q.pods == nil || len(q.cycles.Active.Load().Entries) == 0 {
		return false
	}
	_, err := q.pods.Pods(pod.Namespace).Get(pod.Name)
	return err != nil
}

// withUID has kube-scheduler's patch of a status fail for a new pod of the same name. That pod
// would inherit a nominated node, and with a scheduling gate it would hold the room for ever.
func (q *requests) withUID(r *http.Request, to target) (*http.Request, error) {
	if to.action != "status" {
		return r, nil
	}
	patch, err := io.ReadAll(r.Body)
	if err = errors.Join(err, r.Body.Close()); err != nil {
		return nil, err
	}
	if q.replaced(r.Context(), to.pod, patch) {
		return nil, to.gone()
	}
	ctx := r.Context()
	if ctx.Value(failedPod{}) == nil && string(patch) == `{"status":{"nominatedNodeName":null}}` {
		ctx = pace.InLane(ctx, to.namespace+" loses nominations") // kube-scheduler's preemption waits for each, before it evicts
	}
	if bytes.HasPrefix(patch, []byte(`{"status":`)) {
		patch = fmt.Appendf(nil, `{"metadata":{"uid":%q},%s`, to.pod.UID, patch[1:])
	}
	bound, err := http.NewRequestWithContext(ctx, r.Method, r.URL.String(), bytes.NewReader(patch))
	if err == nil {
		bound.Header = r.Header
	}
	return bound, err
}

// failedPod is the key of a context's value: the UID of the pod whose failure is written.
type failedPod struct{}

// replaced says whether a patch was made for an earlier pod, which was deleted during its attempt.
func (q *requests) replaced(ctx context.Context, pod *v1.Pod, patch []byte) bool {
	if uid, ok := ctx.Value(failedPod{}).(types.UID); ok {
		return uid != pod.UID
	}
	nominates := bytes.HasPrefix(patch, []byte(`{"status":{"nominatedNodeName":"`)) // which only a binding cycle does then
	return nominates && q.assumed != nil && !q.assumed(pod)
}

// target is what a request is about. It is empty for objects without a namespace.
type target struct {
	namespace, resource, name, action string

	pod *v1.Pod // nil if it is none, or has ended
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

func (to target) lane(ctx context.Context) string {
	if lane, named := pace.LaneOf(ctx); named {
		return lane
	}
	if to.pod != nil && to.pod.Spec.NodeName != "" {
		return to.namespace + " loses pods" // a pod of another namespace may wait for it
	}
	return to.namespace + "/" + to.resource + "/" + to.action
}
