// SPDX-License-Identifier: Apache-2.0

package queue

import (
	"sync"
	"sync/atomic"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/run"
	"github.com/berth-scheduler/berth/host/world"
)

// questions are those of all policies. It is safe for concurrent use. The queue comes
// here for each of thousands of pods while it is locked: nobody keeps mu for longer than
// it takes to look a pod up, and who answers comes here once for many pods.
type questions struct {
	doubts atomic.Uint64 // pods that Doubt was called for

	mu   sync.Mutex
	book book

	keyed keyed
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

// standing is how far a policy is with a pod.
type standing int

const (
	notAsked standing = iota
	isAsked
	isKnown
)

// find looks for the answer about the pod as it is. One that lets the pod pass is kept;
// any other is given once, since the pod comes again when it may have changed. But a pod of a group
// also comes with each answer about another of its pods: its own stays until Doubt. If others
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

// Doubt drops the answers that gate pods, also those on their way: something has happened that may help them.
func (x *questions) Doubt(pods ...*v1.Pod) {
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
	q.inLine = true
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
	q.cancel()
}

// cancel has nobody wait for the answer. The question may stay in line for seconds, and its pod may be large.
func (q *Question) cancel() {
	if q.void = true; q.inLine {
		q.pod = nil
	}
}

// next takes the next questions of an asker that somebody waits for, at most n. If there
// are none, nobody answers any more from now on.
func (x *questions) next(of asker, n int) (list []*Question) {
	x.mu.Lock()
	defer x.mu.Unlock()
	open := x.book.open[of]
	for len(open) > 0 && len(list) < n {
		q := open[0]
		open[0], open, q.inLine = nil, open[1:], false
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
		} else if q.point == abi.QueueKey && q.passes() { // the pod may wait for its back-off outside the queue
			x.keyed.set(q.pod, r.Key)
		}
	}
	return pods
}

// askers are the namespaces with open questions to a version.
func (x *questions) askers(v *run.Version) (namespaces []string) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for a := range x.book.open {
		if a.v == v {
			namespaces = append(namespaces, a.namespace)
		}
	}
	return namespaces
}

func (x *questions) isOpen(of asker) bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	_, open := x.book.open[of]
	return open
}

// Forget drops what is known of a pod: it is being tried, or gone.
func (x *questions) Forget(uid types.UID) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for q := x.book.pods[uid]; q != nil; q = q.other {
		q.cancel()
	}
	delete(x.book.pods, uid)
	x.keyed.forget(uid)
	for _, pods := range x.book.parked {
		delete(pods, uid)
	}
}
