// SPDX-License-Identifier: Apache-2.0

package host

import (
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/cache"
	"k8s.io/client-go/tools/events"
	"k8s.io/klog/v2"

	"github.com/berth-scheduler/berth/host/metrics"
	"github.com/berth-scheduler/berth/host/pace"
)

// EventRecorder writes the reasons of pods into their Events as they are. Upstream passes the message
// of FailedScheduling as a format (schedule_one.go, handleSchedulingFailure), so that "95% full" comes
// out as "95%!f(MISSING)ull". The pod's condition has the same message without that, which is why a
// percent sign can't be doubled in the reason.
func (f *wrapped) EventRecorder() events.EventRecorderLogger {
	return plainRecorder{f.Framework.EventRecorder(), f.requests}
}

// plainRecorder takes a note without arguments for text. It leaves out failures of deleted pods, and those beyond their rate.
type plainRecorder struct {
	events.EventRecorderLogger
	requests *requests
}

func (r plainRecorder) Eventf(regarding, related runtime.Object, kind, reason, action, note string, args ...any) {
	if pod, ok := regarding.(*v1.Pod); ok && kind == v1.EventTypeWarning && r.requests.shared() && (!r.requests.exists(pod) || !r.requests.failures.admit(pod, reason)) {
		return
	}
	if len(args) == 0 {
		note, args = "%s", []any{note}
	}
	r.EventRecorderLogger.Eventf(regarding, related, kind, reason, action, note, args...)
}

func (r plainRecorder) WithLogger(logger klog.Logger) events.EventRecorderLogger {
	return plainRecorder{r.EventRecorderLogger.WithLogger(logger), r.requests}
}

// client-go sends up to three requests for the failures of each version of a pod, and only counts further ones. It keeps
// each version's Event for minutes, also one that eventSink drops. [measured] 70 updates per second to 800 pending pods took 2 MiB more each second.
const (
	failureBurst = 1000  // versions, so that all pods of a large gang have their Events
	failureShare = 0.125 // versions per second, as a part of the rate of requests
	versionKept  = 30 * time.Minute
	versionsKept = 50_000 // more than the default rate admits in that time
)

// failureEvents bound the Events about failed attempts. They are safe for concurrent use.
type failureEvents struct {
	rates    pace.Rates
	versions *cache.LRUExpireCache // that have an Event
}

func newFailureEvents(requestsPerSecond float32) *failureEvents {
	return &failureEvents{pace.Rates{PerSecond: failureShare * requestsPerSecond, Burst: failureBurst}, cache.NewLRUExpireCache(versionsKept)}
}

func (f *failureEvents) admit(pod *v1.Pod, reason string) bool {
	if f == nil {
		return true
	}
	version := string(pod.UID) + " " + pod.ResourceVersion
	if _, known := f.versions.Get(version); known {
		return true
	}
	ok, _ := f.rates.TakeFor("", pod.Namespace)
	if ok {
		f.versions.Add(version, nil, versionKept)
	} else {
		metrics.EventsDropped.WithLabelValues(reason).Inc()
	}
	return ok
}
