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
	"sync"
	"time"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/types"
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
)

// requests is the scheduler's limit on requests, with a lane for each namespace and kind of request. client-go serves
// them in order. But each pod that waits for a policy needs two, again and again, so everybody would wait
// for a tenant with thousands. It is a transport because client-go doesn't show its limiter the request.
type requests struct {
	next    http.RoundTripper
	lanes   pace.Lanes
	cycles  *run.Cycles
	recalls *recalls
	pods    corelisters.PodLister
	prefix  string // of all paths, behind a proxy

	victims  *cache.Expiring    // their lanes by UID; see hurry
	assumed  func(*v1.Pod) bool // by the scheduler's cache
	cached   func(*v1.Pod) bool // it has a node there
	way      *way               // times the write of a failed pod's status
	queued   *cache.Expiring    // see queuedCalls
	clearing sync.Map           // UIDs of pods that wait to lose their nominations
	claims   claimLocks
	failures *failureEvents // nil if requests have no limit
}

// shareRequests changes the scheduler's client, before anybody uses it. kube-scheduler has no option for that.
func (h *Host) shareRequests(handle fwk.Handle) error {
	client, ok := handle.ClientSet().(*kubernetes.Clientset)
	if !h.options.OwnsClient || !ok {
		return nil
	}
	config := rest.CopyConfig(handle.KubeConfig())
	q := &h.requests
	q.pods, q.recalls = handle.SharedInformerFactory().Core().V1().Pods().Lister(), &h.recalls
	if q.lanes.Rate = rateOf(config); config.QPS > 0 {
		q.failures = newFailureEvents(config.QPS)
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

// rateOf is a limit on requests like that of a client with this config.
func rateOf(config *rest.Config) flowcontrol.RateLimiter {
	if config.QPS > 0 {
		return flowcontrol.NewTokenBucketRateLimiter(config.QPS, config.Burst)
	}
	return flowcontrol.NewFakeAlwaysRateLimiter()
}

func (q *requests) RoundTrip(r *http.Request) (*http.Response, error) {
	return uninterrupted(r, q.route)
}

func (q *requests) route(r *http.Request) (*http.Response, error) {
	if wait, ok := r.Context().Value(beforeWrite{}).(func()); ok {
		wait()
	}
	if w, ok := r.Context().Value(claimWriterKey{}).(*claimWriter); ok {
		if to := q.targetOf(r); to.resource == "resourceclaims" && to.name != "" {
			return w.send(r, to, q.inTurn)
		}
	}
	return q.inTurn(r)
}

func (q *requests) inTurn(r *http.Request) (*http.Response, error) {
	var err error
	switch {
	case r.URL.Query().Has("watch"): // has no limit, as in client-go
	case !q.shared(): // kube-scheduler's own order
		if err = q.wait(r.Context(), r, ""); err == nil && q.cycles.HadPolicies() { // the last one may have lost a permission
			err = moot(r.Context())
		}
	default:
		r, err = q.await(r)
	}
	if err != nil {
		return nil, err
	}
	if q.way == nil {
		return q.next.RoundTrip(r)
	}
	uid, inCycle := q.statusOf(r)
	if uid != "" {
		defer func(begun time.Time) { q.way.wrote(uid, time.Since(begun)) }(time.Now())
	}
	if inCycle != nil {
		return q.way.writeInTime(inCycle, r, q.next)
	}
	answer, err := q.next.RoundTrip(r)
	if err == nil && r.Context().Value(beforeWrite{}) != nil {
		if err = q.way.readStatusAnswer(q.targetOf(r).namespace, answer); err != nil {
			return nil, err
		}
	}
	return answer, err
}

// statusOf is the pod whose attempt ends with the request, if any. The status of a PodGroup counts as that of its first pod.
// inCycle is nil unless there are policies, and all pods wait for the answer.
func (q *requests) statusOf(r *http.Request) (uid types.UID, inCycle *v1.Pod) {
	uid, failed := r.Context().Value(failedPod{}).(types.UID)
	switch lane, _ := pace.LaneOf(r.Context()); {
	case !q.shared():
	case failed && lane == cycleLane:
		return uid, q.targetOf(r).pod
	case r.Method == http.MethodPatch && q.targetOf(r).resource == "podgroups":
		defer q.way.times.Unlock()
		if pods := q.way.times.Lock().pods; len(pods) > 0 { // else the attempt began without policies
			return pods[0].UID, pods[0]
		}
	}
	return uid, nil
}

// buffer reads an answer's body into memory.
func buffer(answer *http.Response) ([]byte, error) {
	body, err := io.ReadAll(answer.Body)
	err = cmp.Or(err, answer.Body.Close())
	answer.Body = io.NopCloser(bytes.NewReader(body))
	return body, err
}

// shared says whether requests take turns.
func (q *requests) shared() bool { return q.pods != nil && q.cycles.HasPolicies() }

// await returns the request to send, when it is its turn.
func (q *requests) await(r *http.Request) (*http.Request, error) {
	ctx, to := r.Context(), q.targetOf(r)
	if to.resource != "pods" || r.Method != http.MethodPatch && r.Method != http.MethodPost {
		return r, q.waitInLane(ctx, r, to)
	}
	if to.pod == nil {
		return nil, podNotFound(to.name)
	}
	if to.action == "status" {
		patch, err := io.ReadAll(r.Body)
		if err = errors.Join(err, r.Body.Close()); err != nil {
			return nil, err
		}
		if to.patch = patch; q.replaced(ctx, to) {
			return nil, podNotFound(to.name)
		}
		r = withUID(r, to)
		if _, nominates := to.nominates(); nominates { // a wait can end only after this request
			recalled := func() error { return q.recalls.of(to.pod.UID).recalled() }
			ctx = q.whileUndeleted(mootIf(ctx, recalled), podNotFound(to.name), to.pod)
		}
	}
	if to.losesNomination(ctx) { // each preemptor sends it again, also after it was deleted
		if _, waits := q.clearing.LoadOrStore(to.pod.UID, nil); waits {
			return nil, errors.New("the same request is waiting already")
		}
		defer q.clearing.Delete(to.pod.UID)
	}
	return r, q.waitInLane(q.whileExists(ctx, podNotFound(to.name), to.pod), r, to)
}

// WrappedRoundTripper lets client-go reach the connections.
func (q *requests) WrappedRoundTripper() http.RoundTripper { return q.next }

func (q *requests) wait(ctx context.Context, r *http.Request, lane string) error {
	defer func(begun time.Time) {
		clientmetrics.RateLimiterLatency.Observe(ctx, r.Method, *r.URL, time.Since(begun))
	}(time.Now())
	return q.lanes.Wait(ctx, lane)
}

// reviewEvery is how often a request that waits looks whether it is moot, or has another lane.
const reviewEvery = time.Second

// until returns a context that ends when a review finds the wait over.
func until(ctx context.Context, over func() bool) (context.Context, context.CancelFunc) {
	ctx, end := context.WithCancel(ctx)
	review := time.AfterFunc(reviewEvery, func() {
		wait.UntilWithContext(ctx, func(context.Context) {
			if over() {
				end()
			}
		}, reviewEvery)
	})
	return ctx, func() {
		review.Stop()
		end()
	}
}

func (q *requests) waitInLane(ctx context.Context, r *http.Request, to target) error {
	for {
		if err := cmp.Or(ctx.Err(), moot(ctx)); err != nil {
			return err
		}
		lane := q.lane(ctx, to)
		inLane, leave := until(ctx, func() bool { return moot(ctx) != nil || q.lane(ctx, to) != lane })
		err := q.wait(inLane, r, lane)
		if leave(); !errors.Is(err, context.Canceled) {
			return cmp.Or(err, moot(ctx))
		}
	}
}

// hurry gives a victim the turns of its preemptor's namespace. One that isn't bound yet keeps its node until its
// own request is sent and its policies are called, and may be the last of thousands.
func (q *requests) hurry(victim *v1.Pod, preemptor string) {
	q.cycles.Running.Hurry(victim.UID, preemptor)
	if victim.Namespace != preemptor && (q.assumed == nil || q.assumed(victim)) { // each Set takes memory until it expires, also for the same pod
		q.victims.Set(victim.UID, preemptor+" waits for victims", evictor.LongestWait)
	}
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

func podNotFound(name string) error { return apierrors.NewNotFound(v1.Resource("pods"), name) }

// nominates returns the node that the patch writes into the pod's status.
func (to target) nominates() (string, bool) {
	_, rest, found := bytes.Cut(to.patch, []byte(`"nominatedNodeName":"`))
	node, _, _ := bytes.Cut(rest, []byte(`"`))
	return string(node), found
}

// losesNomination says whether kube-scheduler's preemption sends the request. It evicts only afterwards.
func (to target) losesNomination(ctx context.Context) bool {
	return ctx.Value(failedPod{}) == nil && string(to.patch) == `{"status":{"nominatedNodeName":null}}`
}

type behalfKey struct{}

// onBehalfOf is for the requests about a pod's claims and volumes. The pod can become a victim while they wait,
// and a volume has no namespace of its own.
func onBehalfOf(ctx context.Context, pod *v1.Pod) context.Context {
	return context.WithValue(ctx, behalfKey{}, pod)
}

func (q *requests) lane(ctx context.Context, to target) string {
	if lane, named := pace.LaneOf(ctx); named {
		return lane
	}
	if to.losesNomination(ctx) {
		return to.namespace + " loses nominations"
	}
	pod, _ := ctx.Value(behalfKey{}).(*v1.Pod)
	if pod = cmp.Or(to.pod, pod); pod != nil {
		if lane, isVictim := q.victims.Get(pod.UID); isVictim {
			return lane.(string)
		}
		to.namespace = cmp.Or(to.namespace, pod.Namespace)
	}
	return to.namespace + "/" + to.resource + "/" + to.action
}
