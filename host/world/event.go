// SPDX-License-Identifier: Apache-2.0

package world

import (
	"fmt"
	"regexp"

	v1 "k8s.io/api/core/v1"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/clip"
	"github.com/berth-scheduler/berth/host/guest"
	"github.com/berth-scheduler/berth/host/metrics"
	"github.com/berth-scheduler/berth/host/pace"
)

// A policy may write this many Events at once, and so many a second in the long
// run; those on top are dropped and counted.
const (
	EventBurst   = 100
	EventsSecond = 5
)

// AllEvents is for how many policies at their limit there is room in all, those of Tell included. The recorder keeps a goroutine for each Event
// beyond the client's 50 requests per second, and those of all pods wait behind them.
const AllEvents = 3

// eventRates bound the Events about pods.
type eventRates struct{ OfPolicies, own, all pace.Rates }

func newEventRates() eventRates {
	return eventRates{
		OfPolicies: pace.Rates{PerSecond: EventsSecond, Burst: EventBurst},
		own:        pace.Rates{PerSecond: EventsSecond, Burst: EventBurst},
		all:        pace.Rates{PerSecond: AllEvents * EventsSecond, Burst: AllEvents * EventBurst},
	}
}

func (r *eventRates) take(policy, namespace string) (ok bool) {
	if ok, _ = r.OfPolicies.TakeFor(policy, namespace); ok {
		ok, _ = r.all.TakeFor("", policy+"/"+namespace)
	}
	return ok
}

// Tell writes one of the host's own Events about a pod, if there is room. All reasons share
// one rate per namespace. Each reason has a part in addition.
func (w *World) Tell(pod *v1.Pod, kind, reason string, note func() string) (ok bool) {
	if ok, _ = w.Events.own.TakeFor(pod.Namespace, reason); ok {
		ok, _ = w.Events.all.TakeFor("", pod.Namespace)
	}
	if ok {
		w.Handle.EventRecorder().Eventf(pod, nil, kind, reason, EventAction, "%s", CutNote(note()))
	} else {
		metrics.EventsDropped.WithLabelValues(reason).Inc()
	}
	return ok
}

// MaxNote is what the API server takes as an Event's note.
const MaxNote = 1024

// EventAction is the action of the host's own Events about pods. kube-scheduler uses the same.
const EventAction = "Scheduling"

// actionOf is the action of a policy's Events. Those of one pod, type, reason and action count as one, with
// the first note. Without an action of its own, a policy could therefore suppress the Events of others.
func actionOf(policy string) string {
	const longest = 128 // that the API server takes
	return clip.Head("Policy/"+policy, longest)
}

var eventReason = regexp.MustCompile(`^[A-Z][A-Za-z0-9]{0,127}$`)

func checkEvent(_ *Asking, v abi.Value) error {
	kind, reason, _ := eventParts(v)
	if kind != v1.EventTypeNormal && kind != v1.EventTypeWarning {
		return fmt.Errorf("type: want %s or %s, got %q", v1.EventTypeNormal, v1.EventTypeWarning, kind)
	}
	if !eventReason.MatchString(reason) {
		return fmt.Errorf("reason: want a word in CamelCase of at most 128 bytes, got %.128q", reason)
	}
	return nil
}

func eventParts(v abi.Value) (kind, reason, message string) {
	text := func(key string) string {
		x, _ := v.Get(key)
		return x.Text()
	}
	return text("type"), text("reason"), text("message")
}

// writeEvent writes an Event about the call's pod, which names the policy. The
// recorder sends it from a goroutine of its own. Replicas that don't lead run
// some points, too, and write nothing.
func writeEvent(a *Asking, v abi.Value) {
	if a.Pod == nil || !a.World.scheduler.Leads() {
		return
	}
	name := a.Client.Name
	if !a.World.Events.take(name, a.Pod.Namespace) {
		metrics.PolicyEvents.WithLabelValues(name, "dropped").Inc()
		return
	}
	kind, reason, message := eventParts(v)
	note := name + ": " + guest.Said(message)
	if reason == WaitReason {
		note = OfOnePolicy(note)
	}
	a.World.Handle.EventRecorder().Eventf(a.Pod, nil, kind, reason, actionOf(name), "%s", CutNote(note))
	metrics.PolicyEvents.WithLabelValues(name, "written").Inc()
}

// WaitReason is the reason of the Event about a pod that waits in Permit. It lists what each policy says.
const WaitReason = "WaitingForApproval"

// otherPolicy is how the words of the next policy begin in that list.
var otherPolicy = regexp.MustCompile(`; ([a-z0-9.-]+): `)

// OfOnePolicy keeps a policy's words from looking like those of several.
func OfOnePolicy(text string) string { return otherPolicy.ReplaceAllString(text, ", $1 - ") }

// CutNote is a text as the note of an Event.
func CutNote(text string) string { return clip.Head(text, MaxNote) }
