// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	v1 "k8s.io/api/core/v1"
	eventsv1 "k8s.io/api/events/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes/fake"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/events"
	"k8s.io/component-base/metrics/testutil"
	"k8s.io/klog/v2"
	"k8s.io/klog/v2/ktesting"

	"github.com/berth-scheduler/berth/host/hosttest"
	"github.com/berth-scheduler/berth/host/metrics"
)

// eventServer counts requests by verb and namespace. Its answers have a user's labels.
type eventServer struct {
	events.EventSink
	answer func(verb string, event *eventsv1.Event) error

	mu       sync.Mutex
	requests map[string]int
}

func (s *eventServer) serve(verb string, event *eventsv1.Event) (*eventsv1.Event, error) {
	s.mu.Lock()
	s.requests[verb+" "+event.Namespace]++
	s.mu.Unlock()
	stored := event.DeepCopy()
	stored.Labels = map[string]string{"added": "by a user"}
	return stored, s.answer(verb, event)
}

func (s *eventServer) Create(_ context.Context, event *eventsv1.Event) (*eventsv1.Event, error) {
	return s.serve("create", event)
}

func (s *eventServer) Patch(_ context.Context, event *eventsv1.Event, _ []byte) (*eventsv1.Event, error) {
	return s.serve("patch", event)
}

// expect compares the requests since its last call.
func (s *eventServer) expect(t *testing.T, want map[string]int) {
	t.Helper()
	synctest.Wait()
	s.mu.Lock()
	defer s.mu.Unlock()
	if diff := cmp.Diff(want, s.requests); diff != "" {
		t.Fatalf("requests (-want +got):\n%s", diff)
	}
	clear(s.requests)
}

// client-go's broadcaster keeps no answer, and slow patches of one namespace hold up nothing of another.
func TestEventSeries(t *testing.T) {
	inBubble(t, "an hour", func(t *testing.T) {
		const pods = 2 * seriesWriters
		begun, client := time.Now(), fake.NewClientset()
		client.Resources = []*metav1.APIResourceList{{GroupVersion: eventsv1.SchemeGroupVersion.String()}}
		server := &eventServer{requests: map[string]int{}, answer: func(_ string, event *eventsv1.Event) error {
			if len(event.Labels) > 0 {
				t.Errorf("want no answer kept, got labels in an Event about %s", event.Regarding.Name)
			}
			if event.Namespace == "evil" && time.Since(begun) > 35*time.Minute {
				<-t.Context().Done()
			}
			return nil
		}}
		adapter := events.NewEventBroadcasterAdapterWithContext(t.Context(), client)
		defer adapter.Shutdown()
		wrapSink(adapter, func(events.EventSink) any { return newEventSink(t.Context(), server) })
		adapter.StartRecordingToSink(t.Context().Done())
		recorder := adapter.NewRecorder("berth")
		fail := func() {
			for i := range pods {
				for _, namespace := range []string{"evil", "other"} {
					synctest.Wait()
					recorder.Eventf(hosttest.PodOn("", namespace, fmt.Sprint(i), nil), nil, v1.EventTypeWarning, "FailedScheduling", "Scheduling", "no node")
				}
			}
		}
		for range 7 { // the second failure is patched, and the series is refreshed after 30 minutes
			fail()
			time.Sleep(5 * time.Minute)
		}
		server.expect(t, map[string]int{"create evil": pods, "patch evil": 2 * pods, "create other": pods, "patch other": 2 * pods})
		time.Sleep(8 * time.Minute) // the series end
		server.expect(t, map[string]int{"patch evil": 1, "patch other": pods})
		fail()
		server.expect(t, map[string]int{"create evil": pods, "create other": pods})
	})
}

// A namespace with too many patches leaves room to others, and there is room again once it is written.
func TestEventSeriesBounded(t *testing.T) {
	inBubble(t, "twice", func(t *testing.T) {
		server := &eventServer{requests: map[string]int{}, answer: func(string, *eventsv1.Event) error {
			time.Sleep(time.Second)
			return nil
		}}
		sink := newEventSink(t.Context(), server)
		for range 2 {
			for _, namespace := range []string{"evil", "other"} {
				for i := range 2 * eventsWaiting {
					if _, _ = sink.Patch(t.Context(), &eventsv1.Event{Namespace: namespace}, nil); i == 0 {
						synctest.Wait() // until it is on its way
					}
				}
			}
			time.Sleep(2 * eventsWaiting * time.Second)
			server.expect(t, map[string]int{"patch evil": 1 + eventsWaiting/2, "patch other": 1 + eventsWaiting/4})
		}
	})
}

// RoundTrip serves a real client. An error has it repeat the request at once.
func (s *eventServer) RoundTrip(r *http.Request) (*http.Response, error) {
	verb := map[string]string{http.MethodPost: "create", http.MethodPatch: "patch"}[r.Method]
	w := httptest.NewRecorder()
	w.Header().Set("Content-Type", "application/json")
	if _, err := s.serve(verb, &eventsv1.Event{Namespace: strings.Split(r.URL.Path, "/")[5]}); err != nil {
		w.Header().Set("Retry-After", "0")
		w.WriteHeader(http.StatusTooManyRequests)
	}
	_, _ = w.WriteString("{}")
	return w.Result(), nil
}

// Namespaces that have filled the line hold up another's Event for one turn each, also with patches,
// slow answers or repeated requests. There is room again once their Events are written.
func TestNewEventsTakeTurns(t *testing.T) {
	inBubble(t, "twice", func(t *testing.T) {
		const each, refused = time.Second / 50, 8
		var refusals atomic.Int32
		server := &eventServer{requests: map[string]int{}, answer: func(_ string, event *eventsv1.Event) error {
			if event.Namespace == "0" {
				time.Sleep(time.Minute)
			} else if event.Namespace == "2" && refusals.Add(-1) >= 0 {
				return errors.New("too many requests")
			}
			return nil
		}}
		client, err := eventClient(&rest.Config{QPS: 50, Burst: 1, Transport: server})
		if err != nil {
			t.Fatal(err)
		}
		ctx := klog.NewContext(t.Context(), klog.Logger{})
		sink := newEventSink(ctx, client)
		metrics.Register()
		dropped := func() float64 {
			n, _ := testutil.GetCounterMetricValue(metrics.EventsDropped.WithLabelValues("Backlog"))
			return n
		}
		for range 2 {
			refusals.Store(refused)
			want, before := map[string]int{"create other": 1, "create 2": refused, "patch 1": eventsReserve}, dropped()
			for i, kept := range []int{eventsWaiting / 2, eventsWaiting / 4, eventsWaiting / 8, eventsWaiting / 16, 313, 156, eventsReserve, eventsReserve} {
				want[fmt.Sprint("create ", i)] += kept
				for range kept + 10 {
					go sink.Create(ctx, &eventsv1.Event{Namespace: fmt.Sprint(i)})
				}
				synctest.Wait()
			}
			for range eventsReserve {
				_, _ = sink.Patch(ctx, &eventsv1.Event{Namespace: "1", Name: "e"}, nil)
			}
			time.Sleep(10 * time.Second)
			begun := time.Now()
			if _, err := sink.Create(ctx, &eventsv1.Event{Namespace: "other"}); err != nil || time.Since(begun) > time.Duration(len(want)+2)*each {
				t.Errorf("want the event written after one of each namespace, got %v after %v", err, time.Since(begun))
			}
			time.Sleep(2 * eventsWaiting * each)
			if server.expect(t, want); dropped()-before != 80 {
				t.Errorf("want 10 events of each full namespace counted as dropped, got %v in all", dropped()-before)
			}
		}
	})
}

func TestEventSeriesErrors(t *testing.T) {
	gone, exists, down := apierrors.NewNotFound(v1.Resource("events"), "e"), apierrors.NewAlreadyExists(v1.Resource("events"), "e"), errors.New("server is down")
	for name, c := range map[string]struct {
		answers []error
		want    map[string]int
		logged  bool
	}{
		"expired":        {[]error{gone, nil}, map[string]int{"patch a": 1, "create a": 1}, false},
		"overtaken":      {[]error{gone, exists, nil}, map[string]int{"patch a": 2, "create a": 1}, false},
		"patch fails":    {[]error{down}, map[string]int{"patch a": 1}, true},
		"creation fails": {[]error{gone, down}, map[string]int{"patch a": 1, "create a": 1}, true},
	} {
		inBubble(t, name, func(t *testing.T) {
			logger := ktesting.NewLogger(ktesting.NopTL{}, ktesting.NewConfig(ktesting.BufferLogs(true)))
			server := &eventServer{requests: map[string]int{}, answer: func(verb string, event *eventsv1.Event) (err error) {
				if verb == "create" && event.ResourceVersion != "" {
					t.Errorf("want a new Event without a resourceVersion, got %s", event.ResourceVersion)
				}
				err, c.answers = c.answers[0], c.answers[1:]
				return err
			}}
			event := &eventsv1.Event{Namespace: "a", ResourceVersion: "1"}
			if got, err := newEventSink(klog.NewContext(t.Context(), logger), server).Patch(t.Context(), event, nil); got != event || err != nil {
				t.Errorf("want the same event and no error, got %v and %v", got, err)
			}
			server.expect(t, c.want)
			if log := logger.GetSink().(ktesting.Underlier).GetBuffer().String(); strings.Contains(log, down.Error()) != c.logged {
				t.Errorf("want the error logged: %t, got %q", c.logged, log)
			}
		})
	}
}
