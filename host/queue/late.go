// SPDX-License-Identifier: Apache-2.0

package queue

import (
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/guest"
	"github.com/berth-scheduler/berth/host/metrics"
	"github.com/berth-scheduler/berth/host/pace"
	"github.com/berth-scheduler/berth/host/run"
)

// The queue asks policies under its lock, and nobody schedules meanwhile. A policy
// answers at once if that takes next to no time. Else it answers late: the pod is
// gated, the policy is asked from a goroutine of the host, and the pod comes back to
// the queue, which finds the answer here.

// lateLife is how long an answer that lets a pod pass is kept, unless the pod is
// tried before: others may have to answer, too, about it or about pods of its group.
const lateLife = time.Minute

// lateBatch is how many pods come back to the queue together at most, which is locked
// meanwhile, and lateWait how long they may wait for each other.
const (
	lateBatch = 64
	lateWait  = 5 * time.Millisecond
)

// longestParked is how long a group with an answer waits for those about other pods of its namespace.
const longestParked = 2 * time.Second

// Answer is what a policy says about a pod at pre_enqueue, queue_key or sign_pod.
type Answer struct {
	Said      guest.Verdict
	Key       int64  // of queue_key
	Signature string // of sign_pod
	Fault     *guest.Fault
}

// passes says whether the answer to a question lets the pod go on, as a failure does that is ignored.
func (q *Question) passes() bool {
	a := q.reply
	if a.Fault == nil && a.Said.Code != abi.Error {
		return a.Said.Code == abi.Success
	}
	return q.V.Ignores(q.point, a.Fault)
}

// take copies a result.
func (a *Answer) take(r *guest.Result) {
	a.Said = r.Verdict
	if k, ok := r.Reply.Get("key"); ok && r.Code == abi.Success {
		a.Key, a.Signature = k.Int(), k.Text()
	}
}

// Question is one that the queue didn't wait for. Without a pod the version's
// instance is only made ready for the next one.
type Question struct {
	V       *run.Version
	pod     *v1.Pod
	point   abi.Point
	coming  <-chan Answer // of a call that the queue stopped waiting for; nil if none was made
	inLine  bool          // nobody has begun to answer
	void    bool          // nobody waits for the answer any more
	doubted bool          // since the policy was asked
	reply   *lateAnswer   // nil if there is none yet
	other   *Question     // about the same pod
}

// lateAnswer is an answer that came late.
type lateAnswer struct {
	Answer
	at time.Time
}

// AskQueued asks a version for the queue, whose lock is held. It is false if the
// answer comes late, as it does for all who come while others of their namespace wait for theirs.
func (d *Desk) AskQueued(v *run.Version, p abi.Point, pod *v1.Pod) (Answer, bool) {
	if InGroup(pod) && d.Rejections.Gone(pod.UID) {
		return d.askDeleted(v, p, pod)
	}
	a, standing := d.Questions.find(v, p, pod)
	switch standing {
	case isKnown:
		return a, true
	case notAsked:
		doubts := d.Questions.doubts.Load()
		a, coming, ok := d.AtOnce(v, p, pod)
		if ok {
			return a, true
		}
		d.AskLate(Question{V: v, point: p, pod: pod, coming: coming})
		if coming != nil && d.Questions.doubts.Load() != doubts { // one of them may have looked for this question
			d.Questions.Doubt(pod)
		}
	}
	return Answer{}, false
}

// askDeleted is for a pod that the queue still has in a group. A late answer wouldn't be kept, so the group would go
// round and keep the queue from hearing of the deletion. It returns at the next full second instead, once for all such pods.
func (d *Desk) askDeleted(v *run.Version, p abi.Point, pod *v1.Pod) (Answer, bool) {
	a, _, ok := d.AtOnce(v, p, pod)
	if !ok {
		d.WakeIfGone(pod)
	}
	return a, ok
}

// WakeIfGone has the group of a deleted pod return at the next full second. No gate of such a pod is recorded, so Dequeued finds none.
func (d *Desk) WakeIfGone(pod *v1.Pod) {
	if InGroup(pod) && d.Rejections.Gone(pod.UID) {
		d.Waker.wakePods(time.Until(time.Now().Truncate(time.Second).Add(time.Second)), pod)
	}
}

// LockWait is how long the queue waits for one answer. Fuel doesn't bound that well enough: a call
// that takes new memory from the system may need 20 ms. [measured: queue_lock_ms]
const LockWait = time.Millisecond

// lockTime is the seconds of calls under the queue's lock, and the policies that share them. Those that match no
// pod get no part, or two hundred idle ones would leave a busy one next to nothing.
type lockTime struct {
	pace.Budget
	askers map[string]bool // in the minute that began at since
	since  time.Time
	before int // their number in the minute before
}

// parts notes that a policy is asked, and is how many of all share the time. One part stays free for a policy that is seldom asked.
func (t *lockTime) parts(policy string, now time.Time, all int) int {
	if now.Sub(t.since) >= time.Minute {
		t.before, t.askers, t.since = len(t.askers), map[string]bool{}, now
	}
	t.askers[policy] = true
	return min(max(len(t.askers), t.before)+1, all)
}

// AtOnce asks a retained version while the queue's lock is held, unless it or all policies together have
// used up their time. If the call takes longer than LockWait it goes on, and its answer is coming.
//
// Nor is any asked while late answers keep the processors busy: who waits then, waits for the system's
// next time slice. [measured: queue_lock_ms]
func (d *Desk) AtOnce(v *run.Version, p abi.Point, pod *v1.Pod) (a Answer, coming <-chan Answer, ok bool) {
	all := d.asking.Lock()
	defer d.asking.Unlock()
	begun, most := time.Now(), run.LockBurst.Seconds()
	policies := all.parts(v.Name, begun, d.cycles.Active.Load().Asides)
	if all.Spent(begun, most, run.LockShare) || d.floors.busy() {
		return Answer{}, nil, false
	}
	if ask := v.AtOnce(policies, p, pod); ask != nil {
		a, coming, ok = d.await(v, ask)
	}
	all.UsedAt = time.Now()
	all.Used = min(all.Used+all.UsedAt.Sub(begun).Seconds(), 2*most)
	return a, coming, ok
}

// await makes a call in a goroutine, so that the queue can stop waiting for it.
func (d *Desk) await(v *run.Version, ask func(use func(*guest.Result)) *guest.Fault) (_ Answer, coming <-chan Answer, ok bool) {
	begun, answer := time.Now(), make(chan Answer, 1)
	defer func() { metrics.QueueWait.WithLabelValues(v.Name).Add(time.Since(begun).Seconds()) }()
	v.Retain()
	d.world.Closing.Go(func() {
		defer v.Release()
		var a Answer
		a.Fault = ask(a.take)
		answer <- a
	})
	select {
	case a := <-answer:
		return a, nil, true
	case <-time.After(LockWait):
		return Answer{}, answer, false
	}
}

// AskLate has a question answered soon.
func (d *Desk) AskLate(q Question) {
	if !d.Questions.add(q) && !d.world.Closed.Load() {
		d.world.Closing.Go(func() { d.answerLate(q.asker()) })
	}
}

// answerLate answers the questions of an asker until there are none. As long as that is
// quick, ever more pods come back to the queue together. Groups come back with the last answer,
// since all of their pods pass the gate each time; or after longestParked, since there may be no last one.
func (d *Desk) answerLate(of asker) {
	s := d.floors.speaker(of.v.Name, party{sends, of.namespace}, party{waits, of.namespace}, time.Time{})
	defer s.leave()
	unpark := func(last bool) {
		s.leave() // many groups take long
		// One goroutine brings all groups back. Each return may start several like this one, which would all take the queue's lock.
		for _, pod := range d.onePerGroup(d.Questions.unpark(of, last)) {
			d.LineUp(pod)
		}
	}
	n, unparked := 1, time.Now()
	for list := d.Questions.next(of, n); len(list) > 0; list = d.Questions.next(of, n) {
		begun := s.spoke()
		replies := make([]*lateAnswer, len(list))
		for i, q := range list {
			if s.await(); d.world.Closed.Load() {
				return
			}
			if replies[i] = d.answerQuestion(q); q.pod != nil && d.Rejections.Gone(q.pod.UID) {
				replies[i] = nil // which isn't kept
			}
		}
		d.bringBack(of.v.Name, d.Questions.answer(list, replies))
		if n = min(2*n, lateBatch); s.spoke()-begun > lateWait/2 {
			n = max(len(list)/2, 1)
		}
		if time.Since(unparked) > longestParked {
			unpark(false)
			unparked = time.Now()
		}
	}
	unpark(true)
}

// answerQuestion asks the policy, unless it is out or closed: the queue itself sees to that. A version
// is retained for the call only. Else each update would leave one to a speaker that waits for its turn.
func (d *Desk) answerQuestion(q *Question) *lateAnswer {
	if !q.V.Retain() {
		return nil
	}
	defer q.V.Release()
	if q.pod == nil {
		_ = q.V.Aside.Warm() // its next call is a fault
		return nil
	}
	r := &lateAnswer{}
	switch {
	case q.coming != nil:
		r.Answer = <-q.coming
	case q.V.OutFor(q.pod, d.world.Clock()):
		return nil
	default:
		r.Fault = q.V.AskAside(q.point, q.pod, nil, r.take)
	}
	r.at = time.Now()
	return r
}

// BeginAttempt forgets what was known of a pod that is tried. Where the queue asks
// policies, the attempt counts for the pod's back-off also if no policy turns it down.
func (d *Desk) BeginAttempt(pod *v1.Pod) {
	d.Rejections.Clear(pod)
	if d.cycles.Active.Load().Asides > 0 {
		d.Rejections.remember(pod)
		d.Questions.Forget(pod.UID)
	}
}

// FailedInGroup begins the back-off of a pod whose group has had some attempts. The pod itself may not
// have been tried, and a late answer about it would bring the whole group back at once.
func (d *Desk) FailedInGroup(pod *v1.Pod, attempts int) {
	if d.cycles.Active.Load().Asides > 0 {
		d.Rejections.failed(pod, attempts)
	}
}

// EarlySecond is how many pods a second come back for a policy's sake before their
// back-off is over, EarlyBurst how many at once: in a scheduler that has nothing else
// to do they needn't wait, and an event storm can't have all pods tried at once.
const (
	EarlySecond = 20
	EarlyBurst  = 100
)

// TryAgain brings pods back to the queue, those that were tried a moment ago when
// their back-off is over: Activate skips it. It isn't called under the queue's lock.
func (d *Desk) TryAgain(policyName string, pods []*v1.Pod) {
	d.Questions.Doubt(pods...)
	d.bringBack(policyName, pods)
}

// bringBack is TryAgain for pods that only had to wait for the desk.
func (d *Desk) bringBack(policyName string, pods []*v1.Pod) {
	d.floors.processors.walk(len(pods), func() { pods = d.due(policyName, d.onePerGroup(pods)) })
	d.activateInTurns(pods)
}

// due are the pods that needn't wait for their back-off. The others are woken after it.
func (d *Desk) due(policyName string, pods []*v1.Pod) (due []*v1.Pod) {
	waits := d.Rejections.backoffs(pods, time.Now())
	for i, pod := range pods {
		if wait := waits[i]; wait > 0 && !d.early(policyName, pod) {
			d.Waker.wakePods(wait, pod)
		} else {
			due = append(due, pod)
		}
	}
	return due
}

// slowToTry says whether a pod may not skip its back-off. The attempts of groups and large pods take so
// long that they would follow each other without a pause.
func slowToTry(pod *v1.Pod) bool { return InGroup(pod) || run.Heavy(pod) }

func (d *Desk) maySkipBackoff(pod *v1.Pod) bool {
	return !slowToTry(pod) && !d.Rejections.erred(pod.UID)
}

// early says whether a pod skips its back-off.
func (d *Desk) early(policyName string, pod *v1.Pod) bool {
	if !d.maySkipBackoff(pod) {
		return false
	}
	early, _ := d.Early.TakeFor(policyName, pod.Namespace)
	return early
}

// activateInTurns is activate for many pods, whoever they are: others get at the
// queue in between.
func (d *Desk) activateInTurns(pods []*v1.Pod) {
	single, grouped := splitGrouped(pods)
	for turn := range slices.Chunk(single, lateBatch) {
		d.letIn(turn...)
	}
	d.activateEach(grouped)
}
