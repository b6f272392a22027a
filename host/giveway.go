// SPDX-License-Identifier: Apache-2.0

package host

import (
	"cmp"
	"context"
	"math"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/cache"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/component-helpers/scheduling/corev1"
	"k8s.io/klog/v2"
	fwk "k8s.io/kube-scheduler/framework"
	upstream "k8s.io/kubernetes/pkg/scheduler/backend/queue"
	"k8s.io/kubernetes/pkg/scheduler/framework"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/locked"
	"github.com/berth-scheduler/berth/host/metrics"
	"github.com/berth-scheduler/berth/host/pace"
	"github.com/berth-scheduler/berth/host/queue"
	"github.com/berth-scheduler/berth/host/run"
	"github.com/berth-scheduler/berth/host/world"
)

// The scheduler makes one attempt at a time. Limits bound each attempt, but not how many slow ones come in a row. So whole
// attempts are timed, whatever makes them slow. After slowAttempts, the namespace's pods back off while others wait.
// Within it, pods with other policies than the slow ones go first.
// Pods that no policy matches count and back off while policies have them tried again: see vacated.go. They also do after
// a stalling attempt of such a pod in their namespace, because tenants can choose labels that no policy matches.
const (
	ordinaryAttempt = 20 * time.Millisecond  // doesn't count: by default 50 pods are bound in a second
	ordinaryPlacing = 100 * time.Millisecond // nor does this, for each pod that is bound: a large gang shall get its nodes in one go
	ordinaryWrite   = 50 * time.Millisecond  // nor this, for the status of each pod that fails
	stallingAttempt = 250 * time.Millisecond // below this, pods that no policy matches keep kube-scheduler's order
	slowAttempts    = 5 * time.Second
	slowShare       = 0.1 // see pace.Slow
)

// lookEvery is how often the queue is searched for others, while thousands of pods may give way in a row.
const lookEvery = 100 * time.Millisecond

// delayedReason is the reason of the Event about a pod that gives way.
const delayedReason = "SchedulingDelayed"

// way decides who gives way.
type way struct {
	queue  upstream.SchedulingQueue
	world  *world.World
	cycles *run.Cycles
	desk   *queue.Desk
	places *places
	keys   *sortKeys
	times  locked.Value[attemptTimes]
	writes statusWrites
	group  wholeGroup
	lead   lead
	rouses func(*v1.Pod) bool // some of its policies have to start first

	precedence      precedence
	showNominations func(framework.QueuedEntityInfo)

	putBacks sync.RWMutex // is read by each, so that none overlaps with the queue's Delete or sees an incomplete stand-in

	takeover  *takeover
	leftovers *leftovers
	largePods *largePods
	large     largeClaims
	recalls   *recalls
	vacated   atomic.Pointer[vacated] // last
	highest   *cache.Expiring         // priority of a namespace's slow attempts; see outranks
	delays    *cache.Expiring         // by class, until they reach slowPriority
	wasters   *cache.Expiring         // namespaces; see mostWasted
	stallers  *cache.Expiring         // namespaces with a recent stalling attempt
	bulky     *cache.Expiring         // namespaces with a recent status of a bulkyObject
}

type attemptTimes struct {
	namespaces, cohorts ranking
	wasted              pace.Shares // see mostWasted

	pods     []*v1.Pod     // of the attempt that is under way
	involved func() bool   // whether any policy is. Else a slow API server would change the order of pods.
	delay    time.Duration // that it has caused until since
	since    time.Time
	free     time.Duration // that was taken off delay in advance
	paused   bool          // the scheduler writes statuses, which take turns with other requests
	erred    bool          // in preemption, so a policy may give the status a new text each time
}

func newWay(h *Host, q upstream.SchedulingQueue) *way {
	slow := ranking{Slow: pace.Slow{Most: slowAttempts, Share: slowShare}}
	w := &way{
		queue: q, world: &h.world, cycles: &h.cycles, desk: &h.desk, places: &h.places, keys: &h.keys, leftovers: &h.leftovers, recalls: &h.recalls,
		largePods: &h.largePods, takeover: &h.takeover,
		writes: statusWrites{groups: locked.New(map[string]*groupWrites{})},
		times:  locked.New(attemptTimes{namespaces: slow, cohorts: slow, wasted: pace.Shares{Most: mostWasted, Share: slowShare}}),

		highest: cache.NewExpiring(), delays: cache.NewExpiring(), wasters: cache.NewExpiring(), stallers: cache.NewExpiring(), bulky: cache.NewExpiring(),
	}
	w.rouses = func(pod *v1.Pod) bool { return h.rouse(h.cycles.Active.Load(), pod.Spec.SchedulerName, pod) != nil }
	h.requests.way, h.largePods.shares = w, pace.Shares{Most: largeAttempt, Share: run.LargeShare}
	return w
}

// next ends an attempt, and begins that of the first pod or group that needn't give way.
func (w *way) next(logger klog.Logger) (framework.QueuedEntityInfo, error) {
	w.times.Lock().resume()
	w.times.Unlock()
	w.cycles.EndAttempt()
	w.end(w.times.Lock())
	w.times.Unlock()
	w.lead.wait()
	w.noteTakeover()
	handedBack := map[string]int{} // pods, by namespace
	for {
		w.group.returned()
		entity, err := w.queue.Pop(logger)
		if entity == nil || err != nil {
			return entity, err
		}
		if group, ok := entity.(*framework.QueuedPodGroupInfo); ok {
			if w.places.returned(group); w.cycles.HasPolicies() {
				w.group.popped()
			}
		}
		w.showNominations(entity)
		pods := make([]*v1.Pod, 0, entity.Size())
		entity.ForEachPodInfo(func(p *framework.QueuedPodInfo) bool {
			pods = append(pods, p.Pod)
			w.keys.keep(p.Pod, false)
			return true
		})
		switch {
		case w.mustEnterAgain(pods), w.letsAhead(entity):
			w.enterAgain(logger, entity, pods)
			continue
		case slices.ContainsFunc(pods, w.writes.has), slices.ContainsFunc(pods, w.rouses):
		case w.writes.full(entity.GetNamespace()):
			w.tell(pods, "the API server is slow to update pods of this namespace")
		case w.piledUp(pods):
			w.tell(pods, "deleted pods of this namespace are still being cleaned up")
		case w.cycles.HasPolicies() && w.largePods.spent(pods):
			w.tell(pods, "large pods of this namespace have taken too much time")
		case !w.cycles.HasPolicies() || w.begin(pods):
			entity.ForEachPodInfo(parseTerms)
			for _, pod := range pods {
				w.desk.BeginAttempt(pod) // not in PreFilter, which an earlier plugin can keep the pod from
			}
			return entity, nil
		default:
			w.tell(pods, "scheduling attempts in this namespace are slow")
		}
		namespace := entity.GetNamespace()
		w.handBack(logger, entity, handedBack[namespace])
		handedBack[namespace] += len(pods)
	}
}

// cohortOf names the pods of a namespace that have the same policies.
func cohortOf(namespace string, policies []string) string {
	return namespace + " " + strings.Join(policies, " ")
}

// ranking is who goes first: among namespaces, or among the cohorts of each.
type ranking struct {
	pace.Slow
	among sets.Set[string] // prefixes for which others were seen waiting,
	since time.Time        // since then
}

// yields says whether pods are behind others that wait. Only those compete whose keys have a prefix.
func (w *way) yields(r *ranking, pods []*v1.Pod, prefix string, keyOf func(namespace string, policies []string) string) bool {
	behind := func(pod *v1.Pod) bool {
		if !strings.HasPrefix(keyOf(pod.Namespace, nil), prefix) {
			return true
		}
		names := w.policies(pod)
		return (len(names) > 0 || w.stalled(pod.Namespace)) && r.Behind(keyOf(pod.Namespace, names)) && !w.outranks(pod)
	}
	if time.Since(r.since) >= lookEvery {
		r.among = nil
	}
	switch {
	case !slices.ContainsFunc(pods, behind):
		return false
	case r.among.Has(prefix):
		return true
	case slices.ContainsFunc(w.queue.PodsInActiveQ(), func(pod *v1.Pod) bool { return !behind(pod) }):
		if r.among == nil {
			r.among, r.since = sets.New[string](), time.Now()
		}
		r.among.Insert(prefix)
		return true
	}
	r.Level(prefix)
	return false
}

func (w *way) stalled(namespace string) bool {
	_, ok := w.stallers.Get(namespace)
	return ok
}

// outranks says whether a pod has a higher priority than the recent slow attempts of its namespace. It needn't give way
// then. Other tenants can cause these attempts, by waking pods that don't fit.
func (w *way) outranks(pod *v1.Pod) bool {
	highest, known := w.highest.Get(pod.Namespace)
	return known && corev1.PodPriority(pod) > highest.(int32)
}

const (
	slowPriority = time.Second // of attempts, after which their priority counts as slow
	priorityKept = time.Minute // how long attempts are recent
)

// class is the pods of a namespace that have the same priority.
type class struct {
	namespace string
	priority  int32
}

func (w *way) notePriorities(delay time.Duration, pods []*v1.Pod) {
	c := class{pods[0].Namespace, math.MinInt32}
	for _, pod := range pods {
		c.priority = max(c.priority, corev1.PodPriority(pod))
	}
	kept, known := w.delays.Get(c)
	if !known {
		kept = new(time.Duration)
		w.delays.Set(c, kept, priorityKept)
	}
	sum := kept.(*time.Duration)
	if *sum += delay; *sum < slowPriority {
		return
	}
	w.delays.Delete(c)
	if highest, known := w.highest.Get(c.namespace); !known || c.priority >= highest.(int32) {
		w.highest.Set(c.namespace, c.priority, priorityKept)
	}
}

// begin begins an attempt, unless others go first.
func (w *way) begin(pods []*v1.Pod) bool {
	t := w.times.Lock()
	defer w.times.Unlock()
	if t.namespaces.Any() && w.yields(&t.namespaces, pods, "", func(namespace string, _ []string) string { return namespace }) ||
		t.cohorts.Any() && len(pods) > 0 && w.yields(&t.cohorts, pods, cohortOf(pods[0].Namespace, nil), cohortOf) {
		return false
	}
	t.pods, t.delay, t.free, t.since, t.paused, t.erred = pods, -ordinaryAttempt, ordinaryAttempt, time.Now(), false, false
	t.involved = sync.OnceValue(func() bool { return len(w.policies(pods...)) > 0 })
	w.largePods.begin(pods)
	return true
}

// failing has the time count again for each member of a group. The scheduler parses a pod before it hands it back.
func (w *way) failing(pod *v1.Pod) {
	defer w.times.Unlock()
	if t := w.times.Lock(); t.has(pod.UID) && !w.writes.has(pod) {
		t.resume()
	}
}

// failed notes that a pod is handed back, which may be one of an earlier attempt.
func (w *way) failed(uid types.UID, recurs bool) {
	t := w.times.Lock()
	defer w.times.Unlock()
	if !t.has(uid) {
		return
	}
	if t.pause(); (recurs || t.erred) && t.involved() {
		t.countAll()
		t.resume()
	}
}

// recurs says whether a policy may be why a pod comes first, or fails again. Such attempts could follow each other without
// end, so all their time counts, with the write of the status. These writes may all fail, and leave no condition.
func (w *way) recurs(p *framework.QueuedPodInfo) bool {
	again := p.Attempts > 1 || hasFailed(p.Pod)
	by := p.UnschedulablePlugins // none after an error, and if the pod's group fails
	return again && (len(by) == 0 || by.Has(Name) || w.mayWake(p.Pod)) || w.keys.giver(w.cycles.Active.Load()) != nil
}

// mayWake says whether a policy can have a pod tried again that other plugins reject.
// Without such a policy, a backlog keeps the order of priorities, as in kube-scheduler.
func (w *way) mayWake(pod *v1.Pod) bool {
	if len(w.desk.Rejections.By(pod.UID)) > 0 || w.wokenBy(pod) != nil { // the former in preemption
		return true
	}
	set := w.cycles.Active.Load()
	return slices.ContainsFunc(set.Entries, func(e *run.Entry) bool {
		v := e.Version
		wakes := v != nil && (v.Points[abi.PostFilter] || v.Points[abi.Permit] || slices.Contains(v.Desc.Intents, abi.IntentActivate))
		return wakes && set.Matches(e, pod.Spec.SchedulerName, pod)
	})
}

// wrote counts a slow write of a status, without the wait for its turn. The API server takes long for a large pod.
func (w *way) wrote(uid types.UID, took time.Duration) {
	defer w.times.Unlock()
	if t := w.times.Lock(); t.paused && took > ordinaryWrite && t.has(uid) {
		if _, bulky := w.bulky.Get(t.pods[0].Namespace); bulky || t.involved() {
			t.delay += took - ordinaryWrite
		}
	}
}

func (t *attemptTimes) has(uid types.UID) bool {
	return slices.ContainsFunc(t.pods, func(pod *v1.Pod) bool { return pod.UID == uid })
}

// countAll takes back the time that was free.
func (t *attemptTimes) countAll() { t.delay, t.free = t.delay+t.free, 0 }

func (t *attemptTimes) pause() {
	if !t.paused {
		t.delay, t.paused = t.delay+time.Since(t.since), true
	}
}

func (t *attemptTimes) resume() {
	if t.paused {
		t.since, t.paused = time.Now(), false
	}
}

// RunReservePluginsReserve has the time count again: a group's pods fail or get their nodes one after the other.
// A pod with large claims takes its namespace's place here.
func (f *wrapped) RunReservePluginsReserve(ctx context.Context, state fwk.CycleState, pod *v1.Pod, node string) *fwk.Status {
	f.way.times.Lock().resume()
	f.way.times.Unlock()
	if err := f.way.large.admit(pod, premisesOf(state).bytes); err != nil {
		return fwk.AsStatus(err)
	}
	return f.Framework.RunReservePluginsReserve(ctx, state, pod, node)
}

// RunPermitPlugins notes that a pod has got its node.
func (f *wrapped) RunPermitPlugins(ctx context.Context, state fwk.CycleState, pod *v1.Pod, node string) (map[string]time.Duration, *fwk.Status) {
	if f.cycles.HasPolicies() { // the requests of any pod can then wait for long
		f.claims.noteAllocations(state, pod)
		dropSearchData(state, node)
	}
	waits, status := f.Framework.RunPermitPlugins(ctx, state, pod, node)
	if !status.IsSuccess() && !status.IsWait() {
		return waits, status
	}
	if status.IsSuccess() { // pods that wait can lose their nodes again and again
		f.way.precedence.placed.Store(true)
	}
	cs := run.StateOf(state)
	if cs != nil {
		cs.PassPermit()
	}
	// A pod that no policy matches can wait as long, for a member of its group that a policy rejects.
	if cs != nil || status.IsWait() && queue.InGroup(pod) && f.cycles.HasPolicies() {
		f.queue.placed(pod.UID)
		if f.passPermit(pod); status.IsWait() {
			f.way.recalls.begin(f.way.world.Handle, pod, premisesOf(state))
		}
	}
	t := f.way.times.Lock()
	defer f.way.times.Unlock()
	if t.pods != nil {
		t.pause()
		var used, more time.Duration
		if status.IsWait() && f.way.wastes(t, pod.Namespace) {
			t.countAll()
		} else {
			used, more = t.free+min(t.delay, 0), max(min(t.delay, ordinaryPlacing), 0)
		}
		t.delay, t.free = t.delay-more, t.free-used
		state.Write(placingKey, placing{used + more, status.IsWait()})
	}
	return waits, status
}

// placing is about a pod that got a node.
type placing struct {
	free  time.Duration // that didn't count, with its part of ordinaryAttempt
	waits bool
}

// mostWasted is how much of that time a namespace may get for a policy's waiting pods that then lose their nodes. Beyond it, they get none.
// A policy could else hold all its pods and reject them together, again and again. A large gang may still time out twice.
const mostWasted = 2 * time.Minute

// wasterKept is how long a namespace with such a pod also depends on the time that all have together. A policy may match many namespaces.
const wasterKept = time.Hour

func (w *way) wastes(t *attemptTimes, namespace string) bool {
	_, waster := w.wasters.Get(namespace)
	return waster && t.wasted.Wait(namespace, time.Now()) > 0 || t.wasted.Spent(namespace)
}

const placingKey fwk.StateKey = "berth-placing"

func (p placing) Clone() fwk.StateData { return p }

// RunReservePluginsUnreserve has that time count after all. A pod that is never bound could else take it again and again.
// After Permit, policies are told last: the pod would keep its devices and volumes while it waits in their lines.
func (f *wrapped) RunReservePluginsUnreserve(ctx context.Context, state fwk.CycleState, pod *v1.Pod, node string) {
	placed, err := state.Read(placingKey)
	if err != nil { // all pods wait for this attempt
		ctx = pace.InLane(ctx, cycleLane)
	}
	f.Framework.RunReservePluginsUnreserve(onBehalfOf(ctx, pod), state, pod, node)
	if f.way.leftovers.has(pod.UID) {
		f.queue.lostNode(pod, node)
	}
	if err == nil || f.way.leftovers.has(pod.UID) {
		f.queue.released(pod, premisesOf(state))
		f.queue.returning(pod)
	}
	if cs := run.StateOf(state); cs.PastPermit() {
		cs.Unreserve(pod, state.IsPodGroupSchedulingCycle())
	}
	f.requests.victims.Delete(pod.UID)
	f.way.leftovers.end(pod.UID)
	f.way.recalls.end(pod.UID)
	f.way.large.end(pod)
	if err == nil {
		f.way.writes.expect(pod)
		f.way.takeBack(pod, placed.(placing))
	}
}

func (w *way) takeBack(pod *v1.Pod, placed placing) {
	t := w.times.Lock()
	defer w.times.Unlock()
	w.charge(t, (*pace.Slow).Owes, placed.free, pod)
	if placed.waits && w.matching(pod) != nil { // no limit holds the others back, so they could waste the time of all
		t.wasted.Took(pod.Namespace, time.Now(), placed.free)
		w.wasters.Set(pod.Namespace, nil, wasterKept)
	}
}

func (w *way) end(t *attemptTimes) {
	for _, d := range w.world.Delays.Take() {
		t.delay -= d.Took
		w.charge(t, (*pace.Slow).Took, d.Took, d.Pod)
	}
	pods := t.pods
	if t.pods, t.involved = nil, nil; len(pods) == 0 {
		return
	}
	t.pause()
	if w.largePods.end(pods[0].Namespace, t.delay); t.delay > 0 {
		w.charge(t, (*pace.Slow).Took, t.delay, pods...)
	}
}

func (w *way) charge(t *attemptTimes, note func(*pace.Slow, string, time.Duration) bool, delay time.Duration, pods ...*v1.Pod) {
	namespace, names := pods[0].Namespace, w.policies(pods...)
	if len(names) == 0 {
		if delay <= stallingAttempt {
			return
		}
		w.stallers.Set(namespace, nil, priorityKept+delay)
	}
	w.notePriorities(delay, pods)
	if cohort := note(&t.cohorts.Slow, cohortOf(namespace, names), delay); note(&t.namespaces.Slow, namespace, delay) || cohort {
		w.world.Logger.Info("Attempts are slow, so other pods go first", "namespace", namespace, "policies", names)
		for _, name := range names {
			metrics.Limits.WithLabelValues(name, metrics.LimitAttempts).Inc()
		}
	}
}

// policies are those of the first pod that any policy matches, or else those that have woken the pods.
func (w *way) policies(pods ...*v1.Pod) []string {
	for _, pod := range pods {
		if names := w.matching(pod); names != nil {
			return names
		}
	}
	return w.wokenBy(pods[0])
}

func (w *way) matching(pod *v1.Pod) (names []string) {
	for _, e := range w.cycles.Active.Load().Matching(nil, pod.Spec.SchedulerName, pod) {
		names = append(names, e.Name)
	}
	return names
}

// tell writes events about pods that give way.
func (w *way) tell(pods []*v1.Pod, why string) {
	for _, pod := range pods {
		if w.desk.Rejections.Gone(pod.UID) {
			continue
		}
		w.world.Tell(pod, v1.EventTypeWarning, delayedReason, func() string {
			return "other pods go first, because " + why + ". Policies involved: " + cmp.Or(strings.Join(w.policies(pod), ", "), "none")
		})
	}
}
