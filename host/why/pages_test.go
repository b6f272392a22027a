// SPDX-License-Identifier: Apache-2.0

package why

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"

	"github.com/berth-scheduler/berth/host/record"
)

// A pod's spec can have a megabyte of text that plugins quote.
func TestLongTextsCut(t *testing.T) {
	long := strings.Repeat("&", 1<<20)
	pod := &v1.Pod{
		Spec:   v1.PodSpec{SchedulerName: long},
		Status: v1.PodStatus{Phase: v1.PodPending, Conditions: []v1.PodCondition{{Type: v1.PodScheduled, Message: long}}},
	}
	reasons := []record.Reason{{Plugin: "VolumeBinding", Reason: long}}
	pages := &Pages{
		Pods: func(context.Context) ([]*v1.Pod, error) { return []*v1.Pod{pod}, nil },
		Explain: func(context.Context, string, string) (*Explanation, error) {
			return OfRecord(time.Time{}, []*record.Attempt{
				{Node: "n", Failure: long},
				{Nodes: 2, PreFilter: long, Rejected: []record.Rejection{{Reasons: reasons, Nodes: record.SetOf("n")}, {Reasons: reasons, Others: true}}},
			}), nil
		},
	}
	for _, path := range []string{"/", "/pods/a/p"} {
		w := httptest.NewRecorder()
		pages.ServeHTTP(w, httptest.NewRequest(http.MethodGet, path, nil))
		if w.Body.Len() > len(long)/4 || !strings.Contains(w.Body.String(), "&amp;...") {
			t.Errorf("%s: want the texts cut, got %d bytes", path, w.Body.Len())
		}
	}
	if reasons[0].Reason != long {
		t.Error("want the record unchanged")
	}
}
