// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/klog/v2"
	fwk "k8s.io/kube-scheduler/framework"

	"github.com/berth-scheduler/berth/host/locked"
)

// A pod that is deleted after Permit stays in memory until its policies have heard of its end, and no quota counts it.
// With a slow policy these leftovers would pile up. So while a cohort has maxLeftovers, its other pods aren't tried.
const maxLeftovers = 32

// leftovers counts them. It is safe for concurrent use.
type leftovers struct{ book locked.Value[leftoverBook] }

type leftoverBook struct {
	pods    map[types.UID]passed // from Permit until the end of PostBind or Unreserve
	deleted map[string]int       // by cohort
}

type passed struct {
	cohort  string
	deleted bool
}

func (l *leftovers) begin(uid types.UID, cohort string) {
	b := l.book.Lock()
	defer l.book.Unlock()
	if b.pods == nil {
		b.pods, b.deleted = map[types.UID]passed{}, map[string]int{}
	}
	b.drop(uid)
	b.pods[uid] = passed{cohort: cohort}
}

// has says whether a pod is past Permit, and policies decide about it or may have made it wait.
func (l *leftovers) has(uid types.UID) bool {
	_, known := l.book.RLock().pods[uid]
	l.book.RUnlock()
	return known
}

// gone may be called for any pod, and more than once.
func (l *leftovers) gone(uid types.UID) {
	b := l.book.Lock()
	defer l.book.Unlock()
	if p, known := b.pods[uid]; known && !p.deleted {
		b.pods[uid] = passed{p.cohort, true}
		b.deleted[p.cohort]++
	}
}

func (l *leftovers) end(uid types.UID) {
	l.book.Lock().drop(uid)
	l.book.Unlock()
}

func (b *leftoverBook) drop(uid types.UID) {
	if p := b.pods[uid]; p.deleted {
		if b.deleted[p.cohort]--; b.deleted[p.cohort] == 0 {
			delete(b.deleted, p.cohort)
		}
	}
	delete(b.pods, uid)
}

// piledUp says whether pods have to wait for the leftovers of their cohort.
func (w *way) piledUp(pods []*v1.Pod) bool {
	b := w.leftovers.book.RLock()
	defer w.leftovers.book.RUnlock()
	for i := 0; i < len(pods) && len(b.deleted) > 0; i++ {
		if policies := w.matching(pods[i]); len(policies) > 0 && b.deleted[cohortOf(pods[i].Namespace, policies)] >= maxLeftovers {
			return true
		}
	}
	return false
}

// passPermit notes a pod that goes on beside the next attempt. It may have been deleted during its own.
func (f *wrapped) passPermit(pod *v1.Pod) {
	f.way.leftovers.begin(pod.UID, cohortOf(pod.Namespace, f.way.matching(pod)))
	now := f.way.current(pod)
	if now == nil {
		f.way.leftovers.gone(pod.UID)
	}
	if deleted(now) {
		if err := f.cache.RemoveAssumedPod(f.way.world.Logger, pod); err != nil {
			f.way.world.Logger.Error(err, "A deleted pod keeps its node for now", "pod", klog.KObj(pod))
		}
	}
}

// RejectWaitingPod is called for a deleted pod. With false the scheduler frees its node at once. With true it counts on
// a quick Unreserve, for which a policy's pod may wait in line for minutes.
func (f *wrapped) RejectWaitingPod(uid types.UID) bool {
	noted := f.way.leftovers.has(uid)
	return f.Framework.RejectWaitingPod(uid) && !noted
}

// RunPostBindPlugins is the last that policies hear of a pod that is bound.
func (f *wrapped) RunPostBindPlugins(ctx context.Context, state fwk.CycleState, pod *v1.Pod, node string) {
	defer f.way.leftovers.end(pod.UID)
	defer f.way.large.end(pod)
	f.way.world.Aggregates.Bound(pod.UID)
	f.Framework.RunPostBindPlugins(ctx, state, pod, node)
}

// AddWaitingPod ends the wait of a pod that was deleted or recalled during its attempt. The scheduler does that only for a pod that
// waits already. This one would count for its policies until its time is over, whichever plugin it waits for.
func (f *wrapped) AddWaitingPod(pod *v1.Pod, waits map[string]time.Duration) {
	f.Framework.AddWaitingPod(pod, waits)
	if f.way.leftovers.has(pod.UID) && deleted(f.way.current(pod)) {
		f.RejectWaitingPod(pod.UID)
	} else if w := f.way.recalls.of(pod.UID); w.recalled() != nil {
		w.tell()
	}
}

// RunPreBindPreFlights takes a pod that fails off the framework's list of those that wait. Only WaitOnPermit does that, which
// the scheduler skips then. The pod would stay in memory for ever, and its next attempt would wait for nobody.
func (f *wrapped) RunPreBindPreFlights(ctx context.Context, state fwk.CycleState, pod *v1.Pod, node string) *fwk.Status {
	status := f.Framework.RunPreBindPreFlights(ctx, state, pod, node)
	if status.Code() == fwk.Error && f.way.leftovers.has(pod.UID) {
		f.RejectWaitingPod(pod.UID)
		f.WaitOnPermit(ctx, pod)
	}
	return status
}

// deleted says whether the newest version of a pod is missing, or waits only for its finalizers.
func deleted(now *v1.Pod) bool { return now == nil || now.DeletionTimestamp != nil }
