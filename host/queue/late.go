// SPDX-License-Identifier: Apache-2.0

package queue

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/guest"
	"github.com/berth-scheduler/berth/host/metrics"
	"github.com/berth-scheduler/berth/host/run"
	"github.com/berth-scheduler/berth/host/world"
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

// questions are those of all policies. It is safe for concurrent use. The queue comes
// here for each of thousands of pods while it is locked: nobody keeps mu for longer than
// it takes to look a pod up, and who answers comes here once for many pods.
type questions struct {
	doubts atomic.Uint64 // pods that doubt was called for

	mu   sync.Mutex
	book book
}

// book has the questions by pod and by asker.
type book struct {
	pods map[types.UID]*Question
	open map[asker][]*Question // as long as somebody answers
	// Pods of groups that have their answers. They come back with their asker's last answer.
	parked map[asker]map[types.UID]*v1.Pod
}

// asker is a namespace that has questions to a version.
type asker struct {
	v         *run.Version
	namespace string
}

func (q *Question) asker() asker { return asker{q.V, world.NamespaceOf(q.pod)} }

// AskQueued asks a version for the queue, whose lock is held. It is false if the
// answer comes late, as it does for all who come while others of their namespace wait for theirs.
func (d *Desk) AskQueued(v *run.Version, p abi.Point, pod *v1.Pod) (Answer, bool) {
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
			d.Questions.doubt(pod)
		}
	}
	return Answer{}, false
}

// LockWait is how long the queue waits for one answer. Fuel doesn't bound that well enough: a call
// that takes new memory from the system may need 20 ms. [measured: queue_lock_ms]
const LockWait = time.Millisecond

// AtOnce asks a retained version while the queue's lock is held, unless it or all policies together have
// used up their time. If the call takes longer than LockWait it goes on, and its answer is coming.
//
// Nor is any asked while late answers keep the processors busy: who waits then, waits for the system's
// next time slice. [measured: queue_lock_ms]
func (d *Desk) AtOnce(v *run.Version, p abi.Point, pod *v1.Pod) (a Answer, coming <-chan Answer, ok bool) {
	all := d.asking.Lock()
	defer d.asking.Unlock()
	begun, most := time.Now(), run.LockBurst.Seconds()
	if all.Spent(begun, most, run.LockShare) || d.floors.busy() {
		return Answer{}, nil, false
	}
	if ask := v.AtOnce(d.cycles.Active.Load().Asides, p, pod); ask != nil {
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

// AskLate has a question answered soon, by a version that is retained.
func (d *Desk) AskLate(q Question) {
	if d.Questions.add(q) || d.world.Closed.Load() || !q.V.Retain() {
		return
	}
	d.world.Closing.Go(func() {
		defer q.V.Release()
		d.answerLate(q.asker())
	})
}

// answerLate answers the questions of an asker until there are none. As long as that is
// quick, ever more pods come back to the queue together. Groups come back with the last answer,
// since all of their pods pass the gate each time; or after longestParked, since there may be no last one.
func (d *Desk) answerLate(of asker) {
	s := d.floors.speaker(of.v.Name, party{sends, of.namespace}, party{waits, of.namespace}, time.Time{})
	defer s.leave()
	unpark := func(last bool) {
		s.leave() // many groups take long
		d.bringBack(of.v.Name, d.Questions.unpark(of, last))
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

// answerQuestion asks the policy, unless it is out: the queue itself sees to that.
func (d *Desk) answerQuestion(q *Question) *lateAnswer {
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

// standing is how far a policy is with a pod.
type standing int

const (
	notAsked standing = iota
	isAsked
	isKnown
)

// find looks for the answer about the pod as it is. One that lets the pod pass is kept;
// any other is given once, since the pod comes again when it may have changed. But a pod of a group
// also comes with each answer about another of its pods: its own stays until doubt. If others
// of its namespace wait for answers of the version, it is asked about this pod after them.
func (x *questions) find(v *run.Version, p abi.Point, pod *v1.Pod) (Answer, standing) {
	x.mu.Lock()
	defer x.mu.Unlock()
	q := x.book.pods[pod.UID]
	for q != nil && (q.V != v || q.point != p || q.pod != pod) {
		q = q.other
	}
	switch {
	case q == nil:
	case q.reply == nil:
		return Answer{}, isAsked
	case time.Since(q.reply.at) > lateLife:
		x.book.drop(q)
	default:
		if !q.passes() && !InGroup(pod) {
			x.book.drop(q)
		}
		return q.reply.Answer, isKnown
	}
	if _, busy := x.book.open[asker{v, pod.Namespace}]; busy {
		x.book.put(Question{V: v, point: p, pod: pod})
		return Answer{}, isAsked
	}
	return Answer{}, notAsked
}

// doubt drops the answers that gate pods, also those on their way: something has happened that may help them.
func (x *questions) doubt(pods ...*v1.Pod) {
	for _, pod := range pods {
		x.doubts.Add(1)
		x.mu.Lock()
		for q := x.book.pods[pod.UID]; q != nil; q = q.other {
			if q.doubted = true; q.reply != nil && !q.passes() {
				x.book.drop(q)
			}
		}
		x.mu.Unlock()
	}
}

// unpark takes the parked pods of an asker, and has the answers about them count as new. Those about
// a group must all be there at once, however long it took to get them. So a pod that was taken stays
// noted, as nil, until the last time.
func (x *questions) unpark(of asker, last bool) (pods []*v1.Pod) {
	x.mu.Lock()
	parked := x.book.parked[of]
	if delete(x.book.parked, of); !last {
		x.book.parked[of] = map[types.UID]*v1.Pod{}
	}
	x.mu.Unlock()
	now := time.Now()
	for uid, pod := range parked {
		if pod != nil {
			pods = append(pods, pod)
		}
		x.mu.Lock()
		if noted := x.book.parked[of]; !last && noted != nil && x.book.pods[uid] != nil {
			noted[uid] = nil
		}
		for q := x.book.pods[uid]; q != nil; q = q.other {
			if q.reply != nil {
				q.reply.at = now
			}
		}
		x.mu.Unlock()
	}
	return pods
}

// add notes a question. It says whether somebody answers those of its asker already.
func (x *questions) add(q Question) (busy bool) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.book.init()
	_, busy = x.book.open[q.asker()]
	if q.pod != nil || !busy {
		x.book.put(q)
	}
	return busy
}

// keep notes a question that has its answer.
func (x *questions) keep(q *Question) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.book.init()
	x.book.link(q)
}

func (b *book) init() {
	if b.open == nil {
		b.open, b.pods, b.parked = map[asker][]*Question{}, map[types.UID]*Question{}, map[asker]map[types.UID]*v1.Pod{}
	}
}

// park keeps the pod of a question until unpark, unless it is forgotten first.
func (b *book) park(q *Question) {
	if b.parked[q.asker()] == nil {
		b.parked[q.asker()] = map[types.UID]*v1.Pod{}
	}
	b.parked[q.asker()][q.pod.UID] = q.pod
}

// put adds a question to the open ones of its asker.
func (b *book) put(asked Question) {
	q := &asked
	b.open[q.asker()] = append(b.open[q.asker()], q)
	if q.pod == nil {
		return
	}
	q.V.Aside.CountLate()
	b.link(q)
}

// link has a question found by its pod, in place of an earlier one.
func (b *book) link(q *Question) {
	first := b.pods[q.pod.UID]
	for o := first; o != nil; o = o.other {
		if o.V.Name == q.V.Name && o.point == q.point {
			b.drop(o)
			first = b.pods[q.pod.UID]
			break
		}
	}
	q.other = first
	b.pods[q.pod.UID] = q
}

// drop forgets one question about a pod.
func (b *book) drop(q *Question) {
	switch first := b.pods[q.pod.UID]; {
	case first != q:
		for first.other != q {
			first = first.other
		}
		first.other = q.other
	case q.other != nil:
		b.pods[q.pod.UID] = q.other
	default:
		delete(b.pods, q.pod.UID)
	}
	q.void = true
}

// next takes the next questions of an asker that somebody waits for, at most n. If there
// are none, nobody answers any more from now on.
func (x *questions) next(of asker, n int) (list []*Question) {
	x.mu.Lock()
	defer x.mu.Unlock()
	open := x.book.open[of]
	for len(open) > 0 && len(list) < n {
		q := open[0]
		open[0], open = nil, open[1:]
		if q.doubted = q.doubted && q.coming != nil; !q.void {
			list = append(list, q)
		}
	}
	if len(list) == 0 {
		delete(x.book.open, of)
	} else {
		x.book.open[of] = open
	}
	return list
}

// answer keeps the answers to the first questions of a list for whoever looks for them,
// and returns the pods that wait for one; those of groups are parked. Where there is none, the
// pod comes back to see why.
func (x *questions) answer(list []*Question, replies []*lateAnswer) []*v1.Pod {
	pods := make([]*v1.Pod, 0, len(replies))
	x.mu.Lock()
	defer x.mu.Unlock()
	for i, r := range replies {
		q := list[i]
		if q.void || q.pod == nil {
			continue
		}
		if InGroup(q.pod) {
			x.book.park(q)
		} else {
			pods = append(pods, q.pod)
		}
		if q.reply = r; r == nil || q.doubted && !q.passes() {
			x.book.drop(q)
		}
	}
	return pods
}

// Forget drops what is known of a pod: it is being tried, or gone.
func (x *questions) Forget(uid types.UID) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for q := x.book.pods[uid]; q != nil; q = q.other {
		q.void = true
	}
	delete(x.book.pods, uid)
	for _, pods := range x.book.parked {
		delete(pods, uid)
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
	d.Questions.doubt(pods...)
	d.bringBack(policyName, pods)
}

// bringBack is TryAgain for pods that only had to wait for the desk.
func (d *Desk) bringBack(policyName string, pods []*v1.Pod) {
	pods = d.onePerGroup(pods)
	waits := d.Rejections.backoffs(pods, time.Now())
	var due []*v1.Pod
	for i, pod := range pods {
		if wait := waits[i]; wait > 0 {
			if early, _ := d.Early.TakeFor(policyName, pod.Namespace); !early {
				d.Waker.wakePods(wait, pod)
				continue
			}
		}
		due = append(due, pod)
	}
	d.activateInTurns(due)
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
