// SPDX-License-Identifier: Apache-2.0

package host

import (
	"reflect"

	utilfeature "k8s.io/apiserver/pkg/util/feature"
	"k8s.io/klog/v2"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/features"
	upstream "k8s.io/kubernetes/pkg/scheduler/backend/queue"
	"k8s.io/kubernetes/pkg/scheduler/framework"
	schedulermetrics "k8s.io/kubernetes/pkg/scheduler/metrics"

	"github.com/berth-scheduler/berth/host/queue"
)

// move has the queue pass over pods that wait for policies alone, if they are many: see queue/alone.go.
func (q *boundedQueue) move(logger klog.Logger, event fwk.ClusterEvent, before, after any, check upstream.PreEnqueueCheck) {
	short := q.shortcut.Lock()
	defer q.shortcut.Unlock() // another move would take pods out of the crowd for a moment
	crowd := q.desk.Rejections.Crowd(check)
	if crowd == nil || framework.ClusterEventIsWildCard(event) {
		q.SchedulingQueue.MoveAllToActiveOrBackoffQueue(logger, event, before, after, check)
		return
	}
	end := short.past(crowd, event)
	q.SchedulingQueue.MoveAllToActiveOrBackoffQueue(logger, event, before, after, crowd.Walks)
	end()
	for _, row := range q.events {
		if framework.MatchClusterEvents(row.event(), event) {
			q.desk.HearOfAll(crowd, row.name, before, after, row.interests)
		}
	}
}

// shortcut tells the queue which pods an event may concern, so that it doesn't even look at the others. That is
// Kubernetes' PreQueueingHint, whose feature gate is off by default. The queue reads these fields only during a move.
type shortcut struct {
	enabled *bool                    // the queue's copy of the gate
	hints   upstream.QueueingHintMap // one for each event that any plugin has registered
	theirs  []fwk.ClusterEvent       // for which other plugins name pods
}

// noProfile is the scheduler name of no pod.
const noProfile = "-"

// shortcutOf also has the desk follow the unschedulable pods of an empty queue. TestShortcut fails if the private fields are renamed.
func shortcutOf(q upstream.SchedulingQueue, desk *queue.Desk) shortcut {
	field := func(path ...string) reflect.Value { return fieldOf(reflect.ValueOf(q), path...) }
	profiles := valueOf[upstream.QueueingHintMapPerProfile](field("queueingHintMap"))
	if profiles == nil {
		return shortcut{}
	}
	for name, gated := range map[string]bool{"unschedulableRecorder": false, "gatedRecorder": true} {
		recorder := field("unschedulableEntities", name)
		recorder.Set(reflect.ValueOf(poolWatch{valueOf[schedulermetrics.MetricRecorder](recorder), desk, gated}))
	}
	if utilfeature.DefaultFeatureGate.Enabled(features.CompositePodGroup) { // the queue would ignore the names
		return shortcut{}
	}
	s := shortcut{enabled: valueOf[*bool](field("isPreQueueingHintsEnabled").Addr()), hints: upstream.QueueingHintMap{}}
	for _, profile := range profiles {
		for event, hints := range profile {
			s.hints[event] = []*upstream.QueueingHintFunction{{PluginName: Name}}
			for _, h := range hints {
				if !*s.enabled { // it stays so for other plugins
					h.PreQueueingHintFn = nil
				} else if h.PreQueueingHintFn != nil {
					s.theirs = append(s.theirs, event)
				}
			}
		}
	}
	profiles[noProfile] = s.hints
	return s
}

// past is for one move.
func (s *shortcut) past(crowd *queue.Crowd, event fwk.ClusterEvent) (end func()) {
	for registered, hints := range s.hints {
		if framework.MatchClusterEvents(registered, event) && !framework.MatchAnyClusterEvent(event, s.theirs) {
			was := *s.enabled
			*s.enabled, hints[0].PreQueueingHintFn = true, func(klog.Logger, any, any) (fwk.PreQueueingHintResult, error) { return crowd.Others(event), nil }
			return func() { *s.enabled, hints[0].PreQueueingHintFn = was, nil }
		}
	}
	return func() {}
}

// poolWatch is a counter of the queue's unschedulable pods, with or without a gate. Nothing else hears of each that comes and goes.
type poolWatch struct {
	schedulermetrics.MetricRecorder
	desk  *queue.Desk
	gated bool
}

func (w poolWatch) Add(e schedulermetrics.Entity) {
	w.MetricRecorder.Add(e)
	entity := e.(framework.QueuedEntityInfo)
	pod, lone := e.(*framework.QueuedPodInfo)
	if w.desk.Rejections.Parked(entity, lone && !queue.InGroup(pod.Pod) && waitsForBerth(pod)) {
		return // it needs events, which may outdate a policy's late answer
	}
	if entity.GetGatingPlugin() == Name && w.desk.LastInLine(entity) {
		entity.SetGatingPlugin(Name, nil) // or each event would put thousands off again
	}
}

func (w poolWatch) Remove(e schedulermetrics.Entity) {
	w.MetricRecorder.Remove(e)
	if e := e.(framework.QueuedEntityInfo); w.gated || !e.Gated() { // else it has just got a gate, and stays
		w.desk.Rejections.Left(e)
	}
}

func waitsForBerth(p *framework.QueuedPodInfo) bool {
	if p.Gated() {
		return p.GatingPlugin == Name
	}
	return len(p.UnschedulablePlugins) == 1 && p.UnschedulablePlugins.Has(Name) && len(p.PendingPlugins) == 0
}
