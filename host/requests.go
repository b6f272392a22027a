// SPDX-License-Identifier: Apache-2.0

package host

import (
	"fmt"
	"net/http"
	"strings"
	"time"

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
}

// shareRequests changes the scheduler's client, before anybody uses it. kube-scheduler has no option for that.
func (h *Host) shareRequests(handle fwk.Handle) error {
	client, ok := handle.ClientSet().(*kubernetes.Clientset)
	if !h.options.OwnsClient || !ok || handle.KubeConfig().QPS <= 0 {
		return nil
	}
	config := rest.CopyConfig(handle.KubeConfig())
	rate := flowcontrol.NewTokenBucketRateLimiter(config.QPS, config.Burst)
	config.QPS = -1
	config.Wrap(func(next http.RoundTripper) http.RoundTripper {
		return &requests{next, pace.Lanes{Rate: rate}, &h.cycles, handle.SharedInformerFactory().Core().V1().Pods().Lister()}
	})
	shared, err := kubernetes.NewForConfig(config)
	if err != nil {
		return fmt.Errorf("client that shares its requests: %w", err)
	}
	*client = *shared
	return nil
}

func (q *requests) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.URL.Query().Has("watch") { // as in client-go
		return q.next.RoundTrip(r)
	}
	begun := time.Now()
	err := q.lanes.Wait(r.Context(), q.lane(r))
	clientmetrics.RateLimiterLatency.Observe(r.Context(), r.Method, *r.URL, time.Since(begun))
	if err != nil {
		return nil, fmt.Errorf("wait for the limit on requests: %w", err)
	}
	return q.next.RoundTrip(r)
}

// WrappedRoundTripper lets client-go reach the connections.
func (q *requests) WrappedRoundTripper() http.RoundTripper { return q.next }

func (q *requests) lane(r *http.Request) string {
	if len(q.cycles.Active.Load().Entries) == 0 {
		return "" // kube-scheduler's own order
	}
	if lane, named := pace.LaneOf(r.Context()); named {
		return lane
	}
	_, path, _ := strings.Cut(r.URL.Path, "/namespaces/")
	var parts [4]string
	copy(parts[:], strings.Split(path, "/"))
	namespace, resource, name, action := parts[0], parts[1], parts[2], parts[3]
	if resource == "pods" {
		if pod, err := q.pods.Pods(namespace).Get(name); err == nil && pod.Spec.NodeName != "" {
			action = "victim" // a pod of another namespace may wait for it
		}
	}
	return namespace + "/" + resource + "/" + action
}
