// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"

	eventsv1 "k8s.io/api/events/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	typedevents "k8s.io/client-go/kubernetes/typed/events/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/events"
	"k8s.io/client-go/util/flowcontrol"
	"k8s.io/client-go/util/workqueue"
	"k8s.io/klog/v2"

	"github.com/berth-scheduler/berth/host/locked"
	"github.com/berth-scheduler/berth/host/metrics"
	"github.com/berth-scheduler/berth/host/pace"
)

// client-go writes Events so that one namespace can hold up all:
//
//   - It has a goroutine for each new Event, and all wait in one line for its limit on requests. The Events of one
//     namespace's bindings can take that whole rate. [measured] Those of others came a minute late after eight minutes.
//   - It patches the counts of repeated Events under the lock that each new Event needs, and keeps the answers
//     (event_broadcaster.go, refreshExistingEventSeries and finishSeries). But users can edit the Events of their namespace.
//     [measured] 14 Events with 130,000 labels each took 144 MiB, and an Event of another namespace came 87 seconds late.
const (
	seriesWriters = 8      // each for another namespace
	eventsWaiting = 10_000 // new Events, and as many patches. Every 30 minutes there is one for each pod that keeps failing.
	eventsReserve = 100    // of each, that a namespace can have in any case
)

// eventSink has namespaces take turns at an eventClient. It sends patches in the background, and each namespace has one
// at a time, so a slow one holds one writer. Create can wait: client-go calls it under its lock only if Patch
// fails, and this Patch never fails. It is safe for concurrent use.
type eventSink struct {
	events.EventSink

	fresh locked.Value[freshEvents]

	turns   *workqueue.Typed[string] // namespaces with patches. Unlike a pace.Line, it gives none to two writers at once.
	waiting locked.Value[seriesPatches]
}

// tooManyEvents lets a namespace have as many as stay free.
func tooManyEvents(own, all int) bool { return own >= max(eventsWaiting-all, eventsReserve) }

// freshEvents counts the new Events that aren't written yet.
type freshEvents struct {
	of  map[string]int // by namespace
	all int
}

type seriesPatches struct {
	of  map[string][]seriesPatch // by namespace, the oldest first
	all int
}

type seriesPatch struct {
	event *eventsv1.Event
	data  []byte
}

// eventClient has lanes in place of client-go's one line. They also apply to requests that it repeats.
func eventClient(config *rest.Config) (events.EventSink, error) {
	config = rest.CopyConfig(config)
	rate := rateOf(config)
	config.RateLimiter = laneLimiter{rate, &pace.Lanes{Rate: rate}}
	client, err := typedevents.NewForConfig(config)
	return &events.EventSinkImpl{Interface: client}, err
}

type laneLimiter struct {
	flowcontrol.RateLimiter
	lanes *pace.Lanes
}

func (l laneLimiter) Wait(ctx context.Context) error {
	lane, _ := pace.LaneOf(ctx)
	return l.lanes.Wait(ctx, lane)
}

func newEventSink(ctx context.Context, next events.EventSink) *eventSink {
	s := &eventSink{
		EventSink: next, turns: workqueue.NewTyped[string](), waiting: locked.New(seriesPatches{of: map[string][]seriesPatch{}}),
		fresh: locked.New(freshEvents{of: map[string]int{}}),
	}
	context.AfterFunc(ctx, s.turns.ShutDown)
	for range seriesWriters {
		go s.write(ctx)
	}
	return s
}

// Create waits for the namespace's turn. It drops the event if too many wait.
func (s *eventSink) Create(ctx context.Context, event *eventsv1.Event) (*eventsv1.Event, error) {
	if !s.enter(event.Namespace) {
		metrics.EventsDropped.WithLabelValues("Backlog").Inc()
		return event, nil
	}
	defer s.leave(event.Namespace)
	return s.EventSink.Create(pace.InLane(ctx, event.Namespace), event)
}

func (s *eventSink) enter(namespace string) bool {
	f := s.fresh.Lock()
	defer s.fresh.Unlock()
	if tooManyEvents(f.of[namespace], f.all) {
		return false
	}
	f.of[namespace]++
	f.all++
	return true
}

func (s *eventSink) leave(namespace string) {
	f := s.fresh.Lock()
	defer s.fresh.Unlock()
	f.all--
	if f.of[namespace]--; f.of[namespace] == 0 {
		delete(f.of, namespace)
	}
}

// Patch returns the event that it got, at once.
func (s *eventSink) Patch(_ context.Context, event *eventsv1.Event, data []byte) (*eventsv1.Event, error) {
	w := s.waiting.Lock()
	defer s.waiting.Unlock()
	own := w.of[event.Namespace]
	if tooManyEvents(len(own), w.all) {
		metrics.EventsDropped.WithLabelValues("Repeated").Inc() // policies can make up any number of reasons
		return event, nil
	}
	w.of[event.Namespace] = append(own, seriesPatch{event.DeepCopy(), data}) // client-go goes on counting in event
	if w.all++; len(own) == 0 {                                              // else it has a turn to come, and one more could find nothing to take
		s.turns.Add(event.Namespace)
	}
	return event, nil
}

func (s *eventSink) write(ctx context.Context) {
	for {
		namespace, ended := s.turns.Get()
		if ended || ctx.Err() != nil {
			return
		}
		p := s.take(namespace)
		if err := s.send(ctx, p); err != nil && ctx.Err() == nil {
			klog.FromContext(ctx).Error(err, "Count of a repeated event not written", "event", klog.KObj(p.event))
		}
		s.turns.Done(namespace)
	}
}

// take is for a namespace whose turn it is. If more waits, it has its next turn after Done.
func (s *eventSink) take(namespace string) (p seriesPatch) {
	w := s.waiting.Lock()
	defer s.waiting.Unlock()
	own := w.of[namespace]
	w.all--
	if p, own[0] = own[0], p; len(own) == 1 {
		delete(w.of, namespace)
	} else {
		w.of[namespace] = own[1:]
		s.turns.Add(namespace)
	}
	return p
}

// send creates an Event that has expired, as client-go does. It doesn't try again after an error: a series that goes on is patched again.
func (s *eventSink) send(ctx context.Context, p seriesPatch) error {
	ctx = pace.InLane(ctx, p.event.Namespace+" has repeated events") // a writer doesn't wait behind the namespace's new ones
	_, err := s.EventSink.Patch(ctx, p.event, p.data)
	if !apierrors.IsNotFound(err) {
		return err
	}
	p.event.ResourceVersion = ""
	if _, err = s.EventSink.Create(ctx, p.event); apierrors.IsAlreadyExists(err) { // the first Event of the series was still on its way
		_, err = s.EventSink.Patch(ctx, p.event, p.data)
	}
	return err
}
