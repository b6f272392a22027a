// SPDX-License-Identifier: Apache-2.0

package host

import (
	"cmp"
	"context"
	"maps"
	"reflect"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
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
	readAtOnce  = 256              // pods or groups, in one turn at the queue's lock
	movedAtOnce = 32               // pods, in one turn
	batchWait   = time.Millisecond // of a helped pod for the hints about later ones
	yieldAfter  = 4 * time.Millisecond
)

// headStart is how long the next attempt waits for an event. The first pods in line are back by then, so that
// others don't take the room that has become free.
const headStart = 5 * time.Millisecond

// parked is a queue's unschedulable pods and groups.
type parked struct {
	lock          sync.Locker                            // the queue's
	unschedulable *map[string]framework.QueuedEntityInfo // under lock
}

func parkedIn(q upstream.SchedulingQueue) parked {
	return parked{
		lock:          valueOf[*sync.RWMutex](fieldOf(reflect.ValueOf(q), "lock").Addr()),
		unschedulable: valueOf[*map[string]framework.QueuedEntityInfo](fieldOf(reflect.ValueOf(q), "unschedulableEntities", "entityInfoMap").Addr()),
	}
}

// sieve finds the pods that an event helps. It asks the same hints as the queue, but doesn't have the queue's lock meanwhile.
// TestSieveLikeQueue compares both. [measured: queue_lock_ms]
type sieve struct {
	parked
	profiles upstream.QueueingHintMapPerProfile
	recorder *schedulermetrics.MetricAsyncRecorder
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
}

// anything is the hint of a pod that no plugin has rejected.
var anything = &upstream.QueueingHintFunction{}

// candidate is a lone pod or a group.
type candidate struct {
	questions []question
	key       int64 // of queue_key, in a flush
	priority  int32
	turn      int32 // within its namespace and priority
	since     int64 // in nanoseconds
	size      int   // in pods
}

// mover moves the pods of a batch. It also gets the other members of their groups.
type mover func(change, batch, []*v1.Pod)

// yielding gives up the processor between two batches. Go takes it from a goroutine after 10 ms, mostly under the queue's
// lock. With few processors, the garbage collector then keeps it for 5 ms. [measured: queue_lock_ms]
// Yielding before each batch would make an event much slower on a busy machine.
func yielding(move mover) mover {
	var last time.Time
	return func(c change, b batch, pods []*v1.Pod) {
		if last.IsZero() { // the first batch has the headStart
			last = time.Now()
		} else if time.Since(last) > yieldAfter {
			runtime.Gosched()
			last = time.Now()
		}
		move(c, b, pods)
	}
}

// sift moves the pods outside the crowd that a pile helps. All that are left move, if the time is over before a further change.
func (s *sieve) sift(p pile, crowd *queue.Crowd, until time.Time, move mover) {
	waiting, move := lineUp(s.candidates(p, crowd)), yielding(move)
	for i, c := range p {
		helps := func(q question) bool { // a change concerns a group if it concerns any member
			return (len(p) == 1 || c.check == nil || queue.InGroup(q.pod) || c.check(q.pod)) && s.helps(c, q)
		}
		if i > 0 && len(waiting) > 0 && time.Now().After(until) {
			c.logger.Info("There are too many events for the queueing hints, so pods are tried again", "event", c.event.Label(), "events", len(p), "pods", len(waiting))
			helps = func(question) bool { return true }
		}
		waiting = c.moveHelped(waiting, helps, move)
	}
}

// moveHelped returns the candidates that stay. A batch has movedAtOnce pods, except that a group can only move as a whole.
func (c change) moveHelped(all []candidate, helps func(question) bool, move mover) (stay []candidate) {
	var (
		b     = batch{}
		pods  []*v1.Pod
		size  int
		since time.Time
	)
	stay = all[:0]
	for _, e := range all {
		if len(b) > 0 && (size+e.size > movedAtOnce || time.Since(since) >= batchWait) {
			move(c, b, pods)
			b, pods, size = batch{}, nil, 0
		}
		before := len(b)
		for _, q := range e.questions {
			if _, known := b[q.pod.UID]; !known && helps(q) {
				b[q.pod.UID] = q.hint.PluginName
			}
		}
		if len(b) == before {
			stay = append(stay, e)
			continue
		}
		for _, q := range e.questions {
			pods = append(pods, q.pod)
		}
		if size += e.size; before == 0 {
			since = time.Now()
		}
	}
	if len(b) > 0 {
		move(c, b, pods)
	}
	return stay
}

func (s *sieve) candidates(p pile, crowd *queue.Crowd) (all []candidate) {
	event := p[0].event
	keys := s.keys(event, crowd)
	if len(keys) == 0 {
		return nil
	}
	hints := s.hintsFor(event)
	for some := range slices.Chunk(keys, readAtOnce) {
		all = slices.Grow(all, len(some))
		s.lock.Lock()
		for _, key := range some {
			if e := (*s.unschedulable)[key]; e != nil && queue.Hears(e, event) { // if it has left, its next attempt sees the change
				if found := p.candidate(e, hints); len(found.questions) > 0 {
					all = append(all, found)
				}
			}
		}
		s.lock.Unlock()
	}
	return all
}

// lineUp puts the highest priority first, because the scheduler begins with the first pods that are back. Within
// a priority, namespaces take turns with their oldest, so that nobody waits for all hints of another.
func lineUp(all []candidate) []candidate {
	order := func(a, b candidate) int {
		return cmp.Or(cmp.Compare(b.priority, a.priority), cmp.Compare(a.turn, b.turn), cmp.Compare(a.since, b.since))
	}
	slices.SortFunc(all, order)
	turns := map[class]int32{}
	for i, e := range all {
		c := class{e.questions[0].pod.Namespace, e.priority}
		all[i].turn = turns[c]
		turns[c]++
	}
	slices.SortFunc(all, order)
	return all
}

// keys makes its room without the lock: who allocates may have to help the garbage collector.
func (s *sieve) keys(event fwk.ClusterEvent, crowd *queue.Crowd) []string {
	if crowd != nil {
		return crowd.Others(event, s.lock)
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

func (p pile) candidate(e framework.QueuedEntityInfo, hints profileHints) candidate {
	var list []question
	concerned := false
	add := func(info *framework.QueuedPodInfo) bool {
		concerned = concerned || p.concerns(info.Pod)
		own := len(list)
		if len(info.UnschedulablePlugins)+len(info.PendingPlugins) == 0 {
			list = append(list, question{pod: info.Pod, hint: anything})
		}
		for _, h := range hints[info.Pod.Spec.SchedulerName] {
			if info.PendingPlugins.Has(h.PluginName) { // these also end the back-off
				list = slices.Insert(list, own, question{pod: info.Pod, hint: h})
			} else if info.UnschedulablePlugins.Has(h.PluginName) {
				list = append(list, question{pod: info.Pod, hint: h})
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
		return candidate{}
	}
	return candidate{questions: list, priority: e.GetPriority(), since: e.GetTimestamp().UnixNano(), size: e.Size()}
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

// lead is the headStart of an event. It is safe for concurrent use.
type lead struct {
	event atomic.Pointer[context.Context]
}

// take does nothing while an earlier event has it.
func (l *lead) take() (end func()) {
	ctx, end := context.WithTimeout(context.Background(), headStart)
	if old := l.event.Load(); old == nil || (*old).Err() != nil {
		l.event.CompareAndSwap(old, &ctx)
	}
	return end
}

func (l *lead) wait() {
	if event := l.event.Load(); event != nil {
		<-(*event).Done()
	}
}
