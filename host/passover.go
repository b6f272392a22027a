// SPDX-License-Identifier: Apache-2.0

package host

import (
	"maps"
	"reflect"
	"sync"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	utilfeature "k8s.io/apiserver/pkg/util/feature"
	"k8s.io/klog/v2"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/features"
	upstream "k8s.io/kubernetes/pkg/scheduler/backend/queue"
	"k8s.io/kubernetes/pkg/scheduler/framework"
	schedulermetrics "k8s.io/kubernetes/pkg/scheduler/metrics"

	"github.com/berth-scheduler/berth/host/queue"
)

// move takes the queue's lock in short turns while there are policies. Many pods that wait for policies alone are passed
// over: see queue/alone.go. The sieve finds those of the others that the change helps, and these move in batches.
func (q *boundedQueue) move(c change) {
	if (!q.way.cycles.HasPolicies() && q.desk.Rejections.Crowd(nil) == nil) || framework.ClusterEventIsWildCard(c.event) {
		q.moveAll(c)
		return
	}
	line, _ := q.lines.LoadOrStore(c.event.Resource, new(sync.Mutex))
	line.(*sync.Mutex).Lock() // each event needs memory for all pending pods, and a thousand waiting pods can lose their nodes at once
	defer line.(*sync.Mutex).Unlock()
	// Without a label, the queue prints one under its lock: for each pod, and for each event of an attempt that ends. [measured: queue_lock_replay_ms]
	c.event.CustomLabel = c.event.Label()
	if q.moveNamed(c, nil) { // for the pods in flight, so it comes first
		q.spread(c)
		return
	}
	crowd := q.desk.Rejections.Crowd(c.check)
	if crowd != nil {
		c.check = crowd.Walks
	}
	q.moveAll(c)
	q.hear(pile{c}, crowd)
}

// sift moves the pods that a pile helps. After a time, it asks no hints about further changes.
func (q *boundedQueue) sift(p pile, until time.Time) {
	crowd, end := q.desk.Rejections.Crowd(p.concerns), q.way.lead.take()
	q.sieve.sift(p, crowd, until, func(c change, b batch, pods []*v1.Pod) {
		if len(p) > 1 { // their hints aren't asked about the later changes
			q.desk.Questions.Doubt(pods...)
		}
		names := make([]types.NamespacedName, len(pods))
		for i, pod := range pods {
			names[i] = types.NamespacedName{Namespace: pod.Namespace, Name: pod.Name}
		}
		q.moveNamed(change{logger: c.logger, event: c.event, after: b}, names)
		q.kept(1)
	})
	end()
	q.hear(p, crowd)
}

func (q *boundedQueue) moveAll(c change) {
	q.shortcut.Lock()
	defer q.shortcut.Unlock()
	q.replays.add(q.SchedulingCycle(), 1)
	q.SchedulingQueue.MoveAllToActiveOrBackoffQueue(c.logger, c.event, c.before, c.after, c.check)
}

// moveNamed does nothing if the queue would ignore the names, or the event.
func (q *boundedQueue) moveNamed(c change, names []types.NamespacedName) (done bool) {
	s := q.shortcut.Lock()
	defer q.shortcut.Unlock()
	if c.before == nil && c.after == nil || framework.MatchAnyClusterEvent(c.event, s.theirs) {
		return false
	}
	for registered, hints := range s.hints {
		if framework.MatchClusterEvents(registered, c.event) {
			q.replays.add(q.SchedulingCycle(), 1)
			was := *s.enabled
			*s.enabled, hints[0].PreQueueingHintFn = true, func(klog.Logger, any, any) (fwk.PreQueueingHintResult, error) {
				return fwk.PreQueueingHintResult{Pods: names}, nil
			}
			q.SchedulingQueue.MoveAllToActiveOrBackoffQueue(c.logger, c.event, c.before, c.after, nil)
			*s.enabled, hints[0].PreQueueingHintFn = was, nil
			return true
		}
	}
	return false
}

// hear has the policies asked about a crowd, which may be nil.
func (q *boundedQueue) hear(p pile, crowd *queue.Crowd) {
	begun := time.Now()
	for _, row := range q.events {
		if crowd == nil || !framework.MatchClusterEvents(row.event(), p[0].event) {
			continue
		}
		q.shortcut.Lock() // another move would take pods out of the crowd for a moment
		audiences := crowd.Audiences(row.interests)
		q.shortcut.Unlock()
		for i, c := range p {
			cutShort := i < len(p)-1 && time.Since(begun) > roundTime // each change takes time for each policy
			if q.desk.HearOfAll(audiences, row.name, c.before, c.after, cutShort); cutShort {
				break
			}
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
func shortcutOf(q upstream.SchedulingQueue, desk *queue.Desk) (shortcut, *sieve) {
	field := func(path ...string) reflect.Value { return fieldOf(reflect.ValueOf(q), path...) }
	profiles := valueOf[upstream.QueueingHintMapPerProfile](field("queueingHintMap"))
	if profiles == nil {
		return shortcut{}, nil
	}
	for name, gated := range map[string]bool{"unschedulableRecorder": false, "gatedRecorder": true} {
		recorder := field("unschedulableEntities", name)
		recorder.Set(reflect.ValueOf(poolWatch{valueOf[schedulermetrics.MetricRecorder](recorder), desk, gated}))
	}
	if utilfeature.DefaultFeatureGate.Enabled(features.CompositePodGroup) { // the queue would ignore the names
		return shortcut{}, nil
	}
	s := shortcut{enabled: valueOf[*bool](field("isPreQueueingHintsEnabled").Addr()), hints: upstream.QueueingHintMap{}}
	for _, profile := range profiles {
		for event, hints := range profile {
			s.hints[event] = []*upstream.QueueingHintFunction{{PluginName: Name}}
			for _, h := range hints {
				h.QueueingHintFn = orBatch(*h)
				if !*s.enabled { // it stays so for other plugins
					h.PreQueueingHintFn = nil
				} else if h.PreQueueingHintFn != nil {
					s.theirs = append(s.theirs, event)
				}
			}
		}
	}
	sieve := &sieve{
		parked:   parkedIn(q),
		profiles: maps.Clone(profiles),
		recorder: valueOf[*schedulermetrics.MetricAsyncRecorder](field("metricsRecorder")),
	}
	profiles[noProfile] = s.hints
	return s, sieve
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
