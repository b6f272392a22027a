// SPDX-License-Identifier: Apache-2.0

package host

import (
	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/tools/events"
	"k8s.io/klog/v2"
)

// EventRecorder writes the reasons of pods into their Events as they are. Upstream passes the message
// of FailedScheduling as a format (schedule_one.go, handleSchedulingFailure), so that "95% full" comes
// out as "95%!f(MISSING)ull". The pod's condition has the same message without that, which is why a
// percent sign can't be doubled in the reason.
func (f *wrapped) EventRecorder() events.EventRecorderLogger {
	return plainRecorder{f.Framework.EventRecorder(), f.requests}
}

// plainRecorder takes a note without arguments for text. It leaves out failures whose
// status isn't written either: only that request keeps a tenant's Events from piling up.
type plainRecorder struct {
	events.EventRecorderLogger
	requests *requests
}

func (r plainRecorder) Eventf(regarding, related runtime.Object, kind, reason, action, note string, args ...any) {
	if pod, ok := regarding.(*v1.Pod); ok && kind == v1.EventTypeWarning && r.requests.shared() && !r.requests.exists(pod) {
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
