// SPDX-License-Identifier: Apache-2.0

package main

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes/fake"

	"github.com/berth-scheduler/berth/host/store"
	"github.com/berth-scheduler/berth/host/why"
)

func TestTimeline(t *testing.T) {
	at := func(minute int) time.Time { return time.Date(2026, 1, 2, 3, minute, 0, 0, time.UTC) }
	pod := &v1.Pod{
		Namespace: "ml", Name: "train", CreationTimestamp: metav1.NewTime(at(2)),
		Status: v1.PodStatus{Conditions: []v1.PodCondition{
			{Type: v1.PodScheduled, Reason: "Unschedulable", Message: "no cpu", LastTransitionTime: metav1.NewTime(at(3))},
			{Type: v1.PodReady, Reason: "Other", Message: "isn't the scheduler's"},
		}},
	}
	event := func(name, reason, message string) v1.Event {
		return v1.Event{Namespace: "ml", Name: name, Reason: reason, Message: message}
	}
	old, series, once := event("a", "Old", "old"), event("b", "FailedScheduling", "no cpu"), event("c", "Once", "once")
	old.Count, old.FirstTimestamp, old.LastTimestamp = 2, metav1.NewTime(at(3)), metav1.NewTime(at(4))
	series.EventTime, series.Series = metav1.NewMicroTime(at(3)), &v1.EventSeries{Count: 7, LastObservedTime: metav1.NewMicroTime(at(9))}
	once.EventTime = metav1.NewMicroTime(at(5))
	status := &v1.ConfigMap{Namespace: "state", Name: store.DefaultStatusName, Data: map[string]string{
		"pools": `{"name": "pools", "state": "Active", "version": "1.2", "digest": "sha256:0123456789abcdef", "since": "2026-01-02T03:01:00Z"}`,
	}}
	l := &liveCluster{client: fake.NewClientset(&old, &series, &once, status), stateNamespace: "state"}
	got, notes := l.timeline(t.Context(), pod)
	want := []why.Happening{
		{Time: at(1), What: "policy pools is active", Message: "version 1.2 0123456789ab"},
		{Time: at(2), What: "pod created"},
		{Time: at(4), What: "Old", Message: "old", Count: 2, First: at(3)},
		{Time: at(5), What: "Once", Message: "once"},
		{Time: at(9), What: "FailedScheduling", Message: "no cpu", Count: 7, First: at(3)},
	}
	if diff := cmp.Diff(want, got); diff != "" || notes != nil {
		t.Errorf("want no notes, got %q, and (-want +got):\n%s", notes, diff)
	}
}
