// SPDX-License-Identifier: Apache-2.0

// Package evictor makes room for pods: it evicts the victims that a policy
// chose, holds the pod that needs the room until they are gone, and tries it
// again when they are, or when one can't be evicted.
//
//	Start ──► nominations of lower priority are cleared, victims evicted
//	  │         (in memory, or deleted on the API server)
//	  │                 │ all called for        │ a call failed
//	  ▼                 ▼                       ▼
//	Gates   ◄── until the last victim is gone,  or a back-off is over
//	                    │                       │
//	                    └───────► activate ◄────┘
//
// Victims whose turn comes too late are dropped, and aren't waited for: see batch. many.go bounds their number.
//
// Nothing of this survives a restart but what is on the API server: the
// nomination, and the condition that names the preemptor on each victim.
package evictor

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"
	"weak"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/berth-scheduler/berth/host/index"
	"github.com/berth-scheduler/berth/host/metrics"
	"github.com/berth-scheduler/berth/host/pace"
)

const (
	// margin is how much longer than their grace period victims may take before
	// the preemptor is tried again all the same.
	margin = 30 * time.Second
	// firstRetry is how long a preemptor waits after an eviction failed; it
	// doubles up to lastRetry.
	firstRetry = time.Second
	lastRetry  = 30 * time.Second
	// LongestWait is the most that a preemptor is held for its victims' sake: the
	// grace period is their owners', and may be years.
	LongestWait = 5 * time.Minute
	// ChoiceLasts is how soon evictions must begin. After that the policy chooses again: budgets
	// change, and a tenant that delays its evictions could otherwise pick the worst moment.
	// It begins anew after each namespace whose victims go first, or these would have gone in vain.
	ChoiceLasts = 10 * time.Second
)

const delayedReason = "PreemptionDelayed"

// Evictor carries out preemptions. It is safe for concurrent use. Of its methods
// only Gates may be called under the scheduling queue's lock.
type Evictor struct {
	// Assumed, if set before Start, says whether the scheduler is still binding a pod to its node.
	Assumed func(*v1.Pod) bool

	ctx      context.Context
	cancel   context.CancelFunc
	wg       sync.WaitGroup
	activate func(pods []*v1.Pod)
	leaving  *Leaving
	budgets  budgets
	retry    time.Duration // firstRetry, but in tests
	longest  time.Duration // LongestWait, but in tests
	lasts    time.Duration // ChoiceLasts, but in tests

	mu       sync.Mutex // guards what follows
	records  map[types.UID]*record
	awaited  index.Map[types.UID, *record, bool] // the records, by each victim that they have left
	failures map[types.UID]int                   // preemptions in a row in which victims stayed, by preemptor
	underWay map[lineName]int                    // evictions that haven't ended
	crews    map[string]*crew                    // by the preemptors' namespace
}

// record is a preemption from its start until its pods are bound or gone, or
// have been told that no victim is left.
type record struct {
	*Preemption                                    // without its victims once they are evicted: they may be large, and gone
	left        map[types.UID]string               // victims that aren't gone yet, and their nodes
	seen        map[types.UID]string               // the same, but for those that the snapshot may still hold
	spared      map[types.UID]weak.Pointer[v1.Pod] // victims that weren't deleted, as the snapshot had them
	begun       time.Time                          // by Start, also if its pods only keep waiting
	last        bool                               // see outlasted
	owners      int                                // pods whose record it is
	forgotten   int                                // of Pods
	staying     int                                // victims whose evictions failed or were dropped
	working     bool                               // evictions are under way
	open        bool                               // its pods may be tried
	failed      string                             // why an eviction failed, or Postponed
	refusing    sets.Set[string]                   // UIDs of victims that stayed, also in the preemptions just before
	doubted     []string                           // their namespaces, the most recent first

	wanted   context.Context // ends when nobody needs the room
	withdraw context.CancelFunc
}

// New returns an Evictor that notes its victims in leaving. activate moves pods to the active queue.
func New(leaving *Leaving, activate func(pods []*v1.Pod)) *Evictor {
	ctx, cancel := context.WithCancel(context.Background())
	return &Evictor{
		ctx: ctx, cancel: cancel, activate: activate, leaving: leaving, retry: firstRetry, longest: LongestWait, lasts: ChoiceLasts,
		records: map[types.UID]*record{}, failures: map[types.UID]int{}, underWay: map[lineName]int{}, crews: map[string]*crew{},
	}
}

// Close ends what is under way and waits for it. Preemptors aren't activated
// any more.
func (e *Evictor) Close() {
	e.mu.Lock() // Start must not add to wg during the wait
	e.cancel()
	e.mu.Unlock()
	e.wg.Wait()
}

// Start begins a preemption and returns at once. From now on its pods are held, unless they only keep waiting.
// It is false if the preemption is Postponed.
func (e *Evictor) Start(p *Preemption) (admitted bool) {
	p = new(*p)
	if p.Victims = p.fewEnding(); e.keepsWaiting(p) {
		return true
	}
	r := &record{Preemption: p, begun: time.Now(), left: map[types.UID]string{}, seen: map[types.UID]string{}, spared: map[types.UID]weak.Pointer[v1.Pod]{}, refusing: sets.New[string](), working: true}
	carryOut := e.run
	if admitted = e.admit(p); !admitted {
		carryOut, r.failed, r.staying = e.postpone, Postponed, len(p.Victims)
		r.endWork()
	}
	for _, v := range p.Victims {
		r.left[v.Pod.UID], r.seen[v.Pod.UID] = v.Node, v.Node
	}
	r.wanted, r.withdraw = context.WithCancel(e.ctx)
	e.budgets.spend(p)
	e.leaving.Begin(p)
	e.mu.Lock()
	defer e.mu.Unlock()
	if before := e.refused(p.Pods, 1); before != nil {
		r.refusing, r.doubted = maps.Clone(before.refusing), slices.Clone(before.doubted)
	}
	for _, pod := range p.Pods {
		if before := e.disown(pod.UID); before != nil {
			r.last = before.last || e.outlasted(before)
		}
		e.records[pod.UID] = r
		r.owners++
	}
	for victim := range r.left {
		e.awaited.Put(victim, r, true)
	}
	if e.ctx.Err() != nil {
		return admitted
	}
	if len(p.Nodes) > 0 { // a pod that isn't nominated takes no room from others
		e.wg.Go(e.clearing(p).run)
	}
	e.wg.Go(func() { carryOut(r) })
	return admitted
}

// endWork lets go of what only evictions need. A map keeps the room of deleted entries, and so does its clone.
func (r *record) endWork() {
	r.working, r.Victims, r.Permitted = false, nil, nil
	r.left, r.seen = maps.Collect(maps.All(r.left)), maps.Collect(maps.All(r.seen))
}

// run evicts the victims of a preemption.
func (e *Evictor) run(r *record) {
	crew, leave := e.enter(r.Pods[0].Namespace)
	defer leave()
	defer r.withdraw()
	var longest time.Duration
	by := map[string][]Victim{}
	for _, v := range r.Victims {
		longest, by[v.Pod.Namespace] = max(longest, grace(v.Pod)), append(by[v.Pod.Namespace], v)
	}
	for _, namespace := range slices.Clone(r.doubted) { // first, or the others would go in vain on one node after the other
		if victims := by[namespace]; victims != nil {
			delete(by, namespace)
			e.evictAll(crew, r, map[string][]Victim{namespace: victims})
		}
	}
	e.evictAll(crew, r, by)
	if e.ctx.Err() != nil {
		return
	}
	e.mu.Lock()
	r.endWork()
	failed, none := r.failed != "", len(r.left) == 0
	wait := min(longest+margin, e.longest)
	if failed {
		wait = pace.Backoff(e.retry, lastRetry, e.failures[r.UID])
	}
	needed := slices.ContainsFunc(r.Pods, func(p *v1.Pod) bool { return e.records[p.UID] != nil })
	if r.staying > 0 && needed {
		e.failures[r.UID]++
	} else {
		delete(e.failures, r.UID)
	}
	e.prune(r)
	e.mu.Unlock()
	if r.staying > 0 && needed && !failed {
		r.Handle.EventRecorder().Eventf(r.Object, nil, v1.EventTypeWarning, delayedReason, "Preempting",
			"policy %s chooses again: %d evictions couldn't begin within %s, or a PodDisruptionBudget changed", r.Policy, r.staying, e.lasts)
	}
	switch {
	case failed:
		r.Handle.EventRecorder().Eventf(r.Object, nil, v1.EventTypeWarning, "PreemptionFailed", "Preempting", "policy %s: %s", r.Policy, r.failed)
		fallthrough
	case !none:
		e.releaseAfter(wait, r)
	default:
		e.release(r)
	}
}

// evictAll returns when the evictions of some victims, by namespace, have ended. None begins if an earlier victim stays.
func (e *Evictor) evictAll(crew *crew, r *record, by map[string][]Victim) {
	if r.staying > 0 {
		for _, v := range slices.Concat(slices.Collect(maps.Values(by))...) {
			e.done(r, v, outcome{how: dropped, needless: true})
		}
		return
	}
	choice, end := context.WithTimeout(r.wanted, e.lasts)
	defer end()
	var wg sync.WaitGroup
	for namespace, victims := range by {
		b := crew.batch(choice, namespace, e.budgets.guard(r.Preemption, victims))
		for _, v := range victims {
			wg.Go(func() { e.done(r, v, e.evict(choice, r.Preemption, v, b)) })
		}
	}
	wg.Wait()
}

// done notes how an eviction ended.
func (e *Evictor) done(r *record, v Victim, result outcome) {
	e.budgets.settle(r.Preemption, v, result.deleted)
	e.leaving.end(r.Preemption, v, result.how)
	metrics.Evictions.WithLabelValues(r.Policy, result.String()).Inc()
	if v.MayViolate() && result.how != dropped && result.how != failed {
		metrics.BudgetViolations.WithLabelValues(r.Policy).Inc()
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	e.count(r.Preemption, v, -1)
	switch result.how {
	case failed:
		r.failed = "evict " + r.About(v.Pod, ": "+result.err.Error(), " failed")
		fallthrough
	case dropped:
		if namespace := v.Pod.Namespace; !result.needless {
			if result.how == failed || len(r.refusing) < maxDropped {
				r.refusing.Insert(string(v.Pod.UID))
			}
			r.doubted = slices.Insert(slices.DeleteFunc(r.doubted, func(n string) bool { return n == namespace }), 0, namespace)
		}
		r.staying++
		e.stopAwaiting(r, v.Pod.UID)
		delete(r.seen, v.Pod.UID)
	case gone, cancelled:
		r.spared[v.Pod.UID] = weak.Make(v.Pod)
		e.stopAwaiting(r, v.Pod.UID)
	}
}

// release lets the pods of a preemption be tried, once.
func (e *Evictor) release(r *record) {
	e.mu.Lock()
	was, pods := r.open, r.Pods
	r.open = true
	e.mu.Unlock()
	if !was && e.ctx.Err() == nil {
		e.activate(pods)
	}
}

func (e *Evictor) releaseAfter(wait time.Duration, r *record) {
	known := weak.Make(r) // as long as any of its pods is
	time.AfterFunc(wait, func() {
		if r := known.Value(); r != nil {
			e.release(r)
		}
	})
}

// Gone tells that a pod doesn't exist any more: a victim, or one that waited.
func (e *Evictor) Gone(uid types.UID) {
	e.Forget(uid)
	var last [][]*v1.Pod
	e.mu.Lock()
	for r := range e.awaited[uid] {
		e.stopAwaiting(r, uid)
		if len(r.left) == 0 && !r.working {
			r.open = true
			last = append(last, r.Pods)
		}
	}
	e.mu.Unlock()
	for _, pods := range last {
		if e.ctx.Err() == nil {
			e.activate(pods)
		}
	}
}

// Forget drops what is known about a preemptor that is bound or gone.
func (e *Evictor) Forget(uid types.UID) {
	e.mu.Lock()
	defer e.mu.Unlock()
	r := e.disown(uid)
	if r == nil {
		return
	}
	if r.owners == 0 {
		r.withdraw()
		delete(e.failures, r.UID)
	}
	r.forgotten++
	e.prune(r)
}

// disown takes a pod's record from it, if it has one. A record of no pod awaits nothing.
func (e *Evictor) disown(pod types.UID) *record {
	r := e.records[pod]
	if r == nil {
		return nil
	}
	delete(e.records, pod)
	if r.owners--; r.owners == 0 {
		for victim := range r.left {
			e.awaited.Delete(victim, r)
		}
	}
	return r
}

func (e *Evictor) stopAwaiting(r *record, victim types.UID) {
	delete(r.left, victim)
	e.awaited.Delete(victim, r)
}

// prune lets go of the pods that are forgotten once they are half of all, and no eviction reads them.
// Else one pod that stays would keep all of its group in memory.
func (e *Evictor) prune(r *record) {
	if !r.working && 2*r.forgotten >= len(r.Pods) {
		r.forgotten, r.Pods = 0, slices.DeleteFunc(slices.Clone(r.Pods), func(p *v1.Pod) bool { return e.records[p.UID] != r })
	}
}

// Gates says why a pod must not be tried yet.
func (e *Evictor) Gates(uid types.UID) (string, bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	r := e.records[uid]
	switch {
	case r == nil || r.open:
		return "", false
	case r.failed != "" && !r.working:
		return fmt.Sprintf("%s: %s", r.Policy, r.failed), true
	}
	return fmt.Sprintf("%s: waiting for %d evicted pods to end", r.Policy, len(r.left)), true
}

// Knows says whether a pod has preempted others and hasn't been bound since.
func (e *Evictor) Knows(uid types.UID) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.records[uid] != nil
}

// Refusing is what to leave alone once victims of some pods have stayed twice in a row: the victims' namespaces, or
// else at least their UIDs. An owner can make a pod too large to be changed, or protect it once it is chosen.
func (e *Evictor) Refusing(pods []*v1.Pod) [][]string {
	e.mu.Lock()
	defer e.mu.Unlock()
	r := e.refused(pods, 2)
	if r == nil || len(r.refusing) == 0 {
		return nil
	}
	return [][]string{slices.Clone(r.doubted), sets.List(r.refusing)}
}

// Forgive has Refusing name nothing until another victim of some pods stays.
func (e *Evictor) Forgive(pods []*v1.Pod) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, pod := range pods {
		if r := e.records[pod.UID]; r != nil && e.failures[r.UID] > 1 {
			e.failures[r.UID] = 1
		}
	}
}

// refused is the record of some pods, if their victims have stayed so often in a row.
func (e *Evictor) refused(pods []*v1.Pod, failures int) *record {
	for _, pod := range pods {
		if r := e.records[pod.UID]; r != nil && e.failures[r.UID] >= failures {
			return r
		}
	}
	return nil
}

// Reclaims says whether a pod's last preemption is known, and takes back a loan.
func (e *Evictor) Reclaims(uid types.UID) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	r := e.records[uid]
	return r != nil && r.Reclaims
}

// outlasted says whether a pod may choose other victims, or one slow borrower could keep it from the loans of all others.
// It may do so once: where all borrowers are slow, it would go from node to node, and its room be lent again each time.
func (e *Evictor) outlasted(r *record) bool {
	return r.Reclaims && !r.last && time.Since(r.begun) >= e.longest
}

// keepsWaiting says whether a pod that may choose other victims has chosen the same. It may then choose after another wait:
// with a search in each attempt, a slow borrower could use up the time that the pod's namespace has for preemption.
func (e *Evictor) keepsWaiting(p *Preemption) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	r := e.records[p.UID]
	if r == nil || !p.Reclaims || !e.outlasted(r) || slices.ContainsFunc(p.Victims, func(v Victim) bool { return r.left[v.Pod.UID] == "" }) {
		return false
	}
	r.begun = time.Now()
	return true
}

// Remaining is the number of preemptors' victims that a snapshot still holds:
// as long as there are any, they must not choose others, unless the wait is of no use. find returns the snapshot's pod, or nil.
func (e *Evictor) Remaining(pods []*v1.Pod, find func(node string, victim types.UID) *v1.Pod) (most int) {
	e.mu.Lock()
	defer e.mu.Unlock()
	looked := map[*record]bool{} // the pods of a group share one
	for _, pod := range pods {
		r := e.records[pod.UID]
		if r == nil {
			continue
		}
		if overdue := r.open && len(r.left) > 0; overdue && len(r.Nodes) > 0 && pod.Status.NominatedNodeName == "" {
			continue // the room isn't kept for it any more, and a victim's owner may take years
		}
		if e.outlasted(r) {
			continue
		}
		if !looked[r] {
			looked[r] = true
			maps.DeleteFunc(r.seen, func(victim types.UID, node string) bool {
				// A victim that was called back and placed again is another copy, and there to stay.
				then, spared := r.spared[victim]
				now := find(node, victim)
				return now == nil || spared && now != then.Value()
			})
		}
		if len(r.seen) == 0 && r.open && r.staying == 0 {
			e.disown(pod.UID)
		}
		most = max(most, len(r.seen))
	}
	return most
}

// grace is how long a pod may take to end.
func grace(pod *v1.Pod) time.Duration {
	seconds := pod.Spec.TerminationGracePeriodSeconds
	if pod.DeletionTimestamp != nil {
		seconds = pod.DeletionGracePeriodSeconds
	}
	if seconds == nil {
		return v1.DefaultTerminationGracePeriodSeconds * time.Second
	}
	return time.Duration(min(*seconds, int64(LongestWait/time.Second))) * time.Second
}
