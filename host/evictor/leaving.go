// SPDX-License-Identifier: Apache-2.0

package evictor

import (
	"sync"
	"time"
	"weak"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/berth-scheduler/berth/host/index"
)

// watchLag is how long after an eviction the scheduler's snapshot may still show the pod as it was.
const watchLag = time.Minute

// Leaving has the pods that policies are evicting for pods of other namespaces. A policy can't remember them
// itself: tenants can restart it, and it isn't told how an eviction ends. It is safe for concurrent use.
type Leaving struct {
	mu sync.Mutex
	by index.Map[evictedBy, types.UID, *Leaver]
}

type evictedBy struct{ policy, namespace string }

// Leaver is a pod that one or more preemptions have chosen.
type Leaver struct {
	Node string

	underWay, ended int // evictions; an ended one counts for watchLag
	deleted, failed bool
	calledBack      weak.Pointer[v1.Pod] // if it is placed again, that is another copy
}

// Leaves says whether the snapshot's copy of the pod will go. That isn't sure if it couldn't be evicted before:
// preemptors that counted on it would keep each other waiting.
func (l *Leaver) Leaves(pod *v1.Pod) (leaves, sure bool) {
	done := l.deleted || l.calledBack.Value() == pod
	return done || l.underWay > 0, done || l.underWay > 0 && !l.failed
}

// Of copies those of a policy in a namespace. It is false if there are more than most.
func (l *Leaving) Of(policy, namespace string, most int) (map[types.UID]Leaver, bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	all := l.by[evictedBy{policy, namespace}]
	if len(all) > most {
		return nil, false
	}
	copied := make(map[types.UID]Leaver, len(all))
	for uid, x := range all {
		copied[uid] = *x
	}
	return copied, true
}

// Begin notes the victims of a preemption.
func (l *Leaving) Begin(p *Preemption) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, v := range p.Victims {
		key := evictedBy{p.Policy, v.Pod.Namespace}
		if key.namespace == p.Pods[0].Namespace {
			continue
		}
		x := l.by[key][v.Pod.UID]
		if x == nil {
			x = &Leaver{}
			l.by.Put(key, v.Pod.UID, x)
		}
		x.Node = v.Node
		x.underWay++
	}
}

// end notes how an eviction ended.
func (l *Leaving) end(p *Preemption, v Victim, how int) {
	key, uid := evictedBy{p.Policy, v.Pod.Namespace}, v.Pod.UID
	if key.namespace == p.Pods[0].Namespace {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	x := l.by[key][uid]
	x.underWay--
	switch how {
	case dropped:
		l.prune(key, uid)
		return
	case evicted:
		x.deleted = true
	case failed:
		x.failed = true
	default:
		x.calledBack = weak.Make(v.Pod)
	}
	x.ended++
	time.AfterFunc(watchLag, func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		x.ended--
		l.prune(key, uid)
	})
}

// prune forgets a pod that no eviction concerns any more.
func (l *Leaving) prune(key evictedBy, uid types.UID) {
	if x := l.by[key][uid]; x.underWay+x.ended == 0 {
		l.by.Delete(key, uid)
	}
}
