// SPDX-License-Identifier: Apache-2.0

package host

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/klog/v2"
	fwk "k8s.io/kube-scheduler/framework"
	upstream "k8s.io/kubernetes/pkg/scheduler/backend/queue"
	"k8s.io/kubernetes/pkg/scheduler/framework"
	schedulermetrics "k8s.io/kubernetes/pkg/scheduler/metrics"

	"github.com/berth-scheduler/berth/host/queue"
)

const (
	readAtOnce  = 256                  // pods or groups, in one turn at the queue's lock
	movedAtOnce = 64                   // pods, in one turn
	perMove     = 7 * time.Microsecond // for which a pod that moves has this lock [measured]
)

// sieve finds the pods that an event helps. It asks the same hints as the queue, but doesn't have the queue's lock meanwhile.
// TestSieveLikeQueue compares both. [measured: queue_lock_ms]
type sieve struct {
	lock          sync.Locker                            // the queue's
	unschedulable *map[string]framework.QueuedEntityInfo // under lock
	profiles      upstream.QueueingHintMapPerProfile
	recorder      *schedulermetrics.MetricAsyncRecorder
}

// change is an event with its objects.
type change struct {
	logger        klog.Logger
	event         fwk.ClusterEvent
	before, after any
	check         upstream.PreEnqueueCheck // nil if it concerns all pods
}

// question is whether a change helps a pod.
type question struct {
	pod  *v1.Pod
	hint *upstream.QueueingHintFunction
	of   standing
}

// standing is that of a lone pod or of a group in the queue.
type standing struct {
	key      string
	priority int32
	turn     int // within its namespace and priority
	since    time.Time
	takes    time.Duration // to move
}

// anything is the hint of a pod that no plugin has rejected.
var anything = &upstream.QueueingHintFunction{}

// helped has one question for each pod outside the crowd that a change helps.
func (s *sieve) helped(c change, crowd *queue.Crowd) (helped []question) {
	keys := s.keys(crowd)
	if len(keys) == 0 {
		return nil
	}
	hints, questions := s.hintsFor(c.event), make([]question, 0, min(len(keys), readAtOnce))
	for some := range slices.Chunk(keys, readAtOnce) {
		questions = questions[:0]
		s.lock.Lock()
		for _, key := range some {
			if e := (*s.unschedulable)[key]; e != nil { // else its next attempt sees the change
				questions = c.appendQuestions(questions, key, e, hints)
			}
		}
		s.lock.Unlock()
		for _, q := range questions {
			if known := len(helped) > 0 && helped[len(helped)-1].pod == q.pod; !known && s.helps(c, q) {
				helped = append(helped, q)
			}
		}
	}
	lineUp(helped)
	return helped
}

// lineUp puts the highest priority first, because the scheduler begins with the first pods that are back. Within
// a priority, namespaces take turns with their oldest. A policy's queue_key then has a choice in the first batch.
func lineUp(helped []question) {
	order := func(x, y question) int {
		a, b := &x.of, &y.of
		if by := cmp.Or(cmp.Compare(b.priority, a.priority), a.turn-b.turn, a.since.Compare(b.since)); by != 0 {
			return by
		}
		return cmp.Compare(a.key, b.key)
	}
	slices.SortFunc(helped, order)
	turns := map[class]int{}
	for i, q := range helped {
		c := class{q.pod.Namespace, q.of.priority}
		if firstOfGroup(helped, i) {
			turns[c]++
		}
		helped[i].of.turn = turns[c]
	}
	slices.SortFunc(helped, order)
}

// firstOfGroup is also true for a lone pod.
func firstOfGroup(list []question, i int) bool { return i == 0 || list[i].of.key != list[i-1].of.key }

// keys makes its room without the lock: who allocates may have to help the garbage collector.
func (s *sieve) keys(crowd *queue.Crowd) []string {
	if crowd != nil {
		return crowd.Others(s.lock)
	}
	s.lock.Lock()
	n := len(*s.unschedulable)
	s.lock.Unlock()
	keys := make([]string, 0, n)
	s.lock.Lock()
	defer s.lock.Unlock()
	return slices.AppendSeq(keys, maps.Keys(*s.unschedulable))
}

// profileHints are by scheduler name.
type profileHints map[string][]*upstream.QueueingHintFunction

func (s *sieve) hintsFor(event fwk.ClusterEvent) profileHints {
	all := profileHints{}
	for name, profile := range s.profiles {
		for registered, hints := range profile {
			if framework.MatchClusterEvents(registered, event) {
				all[name] = append(all[name], hints...)
			}
		}
	}
	return all
}

func (c change) appendQuestions(list []question, key string, e framework.QueuedEntityInfo, hints profileHints) []question {
	if e.Gated() && !framework.MatchAnyClusterEvent(c.event, e.GetGatingPluginEvents()) {
		return list
	}
	first, concerned := len(list), c.check == nil
	of := standing{key: key, priority: e.GetPriority(), since: e.GetTimestamp()}
	add := func(p *framework.QueuedPodInfo) bool {
		concerned = concerned || c.check(p.Pod)
		of.takes += perMove + claimTime(p.Pod)
		own := len(list)
		if len(p.UnschedulablePlugins)+len(p.PendingPlugins) == 0 {
			list = append(list, question{pod: p.Pod, hint: anything})
		}
		for _, h := range hints[p.Pod.Spec.SchedulerName] {
			if p.PendingPlugins.Has(h.PluginName) { // these also end the back-off
				list = slices.Insert(list, own, question{pod: p.Pod, hint: h})
			} else if p.UnschedulablePlugins.Has(h.PluginName) {
				list = append(list, question{pod: p.Pod, hint: h})
			}
		}
		return true
	}
	switch e := e.(type) { // through the interface, add would be allocated for each pod
	case *framework.QueuedPodInfo:
		add(e)
	case *framework.QueuedPodGroupInfo:
		e.ForEachPodInfo(add)
	}
	if !concerned {
		return list[:first]
	}
	for i := range list[first:] {
		list[first+i].of = of
	}
	return list
}

func (s *sieve) helps(c change, q question) bool {
	if q.hint == anything {
		return true
	}
	begun := time.Now()
	said, err := q.hint.QueueingHintFn(c.logger, q.pod, c.before, c.after)
	took, result := time.Since(begun), schedulermetrics.QueueingHintResultQueue
	if err != nil {
		result = schedulermetrics.QueueingHintResultError
		c.logger.Error(err, "A queueing hint failed, so the pod is tried again", "event", c.event.Label(), "plugin", q.hint.PluginName, "pod", klog.KObj(q.pod))
	} else if said == fwk.QueueSkip {
		result = schedulermetrics.QueueingHintResultQueueSkip
	}
	s.recorder.ObserveQueueingHintDurationAsync(q.hint.PluginName, c.event.Label(), result, took.Seconds())
	return result != schedulermetrics.QueueingHintResultQueueSkip
}

// batch takes the place of an event's objects, for pods whose hints have answered. It has the plugin that said Queue for each.
// Pods in flight get this event, too, and have got the real one before.
type batch map[types.UID]string

// nextBatch takes pods that move in the time of movedAtOnce ordinary ones. A group can only move as a whole.
func nextBatch(helped []question) (b batch, names []types.NamespacedName, rest []question) {
	b = make(batch, min(len(helped), movedAtOnce))
	var takes time.Duration
	for i, q := range helped {
		if firstOfGroup(helped, i) {
			if takes += q.of.takes; i > 0 && takes > movedAtOnce*perMove {
				return b, names, helped[i:]
			}
		}
		b[q.pod.UID] = q.hint.PluginName
		names = append(names, types.NamespacedName{Namespace: q.pod.Namespace, Name: q.pod.Name})
	}
	return b, names, nil
}

// orBatch has a hint repeat the answers of a batch.
func orBatch(h upstream.QueueingHintFunction) fwk.QueueingHintFn {
	return func(logger klog.Logger, pod *v1.Pod, before, after any) (fwk.QueueingHint, error) {
		switch b, ok := after.(batch); {
		case !ok:
			return h.QueueingHintFn(logger, pod, before, after)
		case b[pod.UID] == h.PluginName:
			return fwk.Queue, nil
		}
		return fwk.QueueSkip, nil
	}
}
