// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"sync/atomic"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/cache"
	fwk "k8s.io/kube-scheduler/framework"

	"github.com/berth-scheduler/berth/host/index"
	"github.com/berth-scheduler/berth/host/locked"
	"github.com/berth-scheduler/berth/host/view"
)

// A pod that waits in Permit keeps what its attempt gave it: room for its requests, and devices and volumes for its claims.
// Quotas count only the objects as they are now. A tenant could shrink the pod or delete its claims, and use its quota
// again. So such a pod is recalled: its wait ends, and it is tried again after its back-off.

var (
	errResized   = errors.New("the pod's requests or deadline changed while it waited for approval, so it is tried again")
	errClaimGone = errors.New("a claim of the waiting pod is missing or was replaced, so the pod is tried again")
)

// recalls follows the pods that leftovers has while they wait, for whichever plugin. It is safe for concurrent use.
type recalls struct{ book locked.Value[recallBook] }

type recallBook struct {
	pods    map[types.UID]*recallable
	byClaim index.Map[types.UID, types.UID, *recallable]
}

func (b *recallBook) put(w *recallable) {
	if b.drop(w.pod.UID); b.pods == nil {
		b.pods = map[types.UID]*recallable{}
	}
	b.pods[w.pod.UID] = w
	for claim := range w.claims {
		b.byClaim.Put(claim, w.pod.UID, w)
	}
}

func (b *recallBook) drop(pod types.UID) {
	if w := b.pods[pod]; w != nil {
		delete(b.pods, pod)
		for claim := range w.claims {
			b.byClaim.Delete(claim, pod)
		}
	}
}

type recallable struct {
	premises
	pod    *v1.Pod
	handle fwk.Handle
	why    atomic.Pointer[error]
}

func (w *recallable) recall(why error) {
	if w.why.CompareAndSwap(nil, &why) {
		w.tell()
	}
}

// recalled returns why a pod was recalled, or nil. w may be nil.
func (w *recallable) recalled() error {
	if w == nil || w.why.Load() == nil {
		return nil
	}
	return *w.why.Load()
}

// tell ends the wait of a recalled pod. If the framework doesn't list it yet, AddWaitingPod calls this again.
func (w *recallable) tell() {
	if waiting := w.handle.GetWaitingPod(w.pod.UID); waiting != nil {
		waiting.Preempt(Name, w.recalled().Error())
	}
}

// begin also looks for changes during the attempt. Later ones come as events.
func (r *recalls) begin(h fwk.Handle, pod *v1.Pod, p premises) {
	w, informers := &recallable{premises: p, pod: pod, handle: h}, h.SharedInformerFactory()
	r.book.Lock().put(w)
	r.book.Unlock()
	if now := index.Current(informers.Core().V1().Pods().Lister(), pod); now != nil {
		r.specChanged(now)
	}
	newest := func(name string) (metav1.Object, error) {
		return informers.Resource().V1().ResourceClaims().Lister().ResourceClaims(pod.Namespace).Get(name)
	}
	if p.claims.Has(noClaim) || !findPremises(h, pod, newest).claims.IsSuperset(p.claims) {
		w.recall(errClaimGone)
	}
}

func (r *recalls) end(uid types.UID) {
	r.book.Lock().drop(uid)
	r.book.Unlock()
}

// WaitOnPermit returns when the wait is over.
func (f *wrapped) WaitOnPermit(ctx context.Context, pod *v1.Pod) *fwk.Status {
	defer f.way.recalls.end(pod.UID)
	return f.Framework.WaitOnPermit(ctx, pod)
}

func (r *recalls) of(uid types.UID) *recallable {
	defer r.book.RUnlock()
	return r.book.RLock().pods[uid]
}

// specChanged recalls a pod that quotas count differently now. With a deadline it is in another scope.
func (r *recalls) specChanged(now *v1.Pod) {
	w := r.of(now.UID)
	if w == nil || now.Generation <= w.pod.Generation {
		return
	}
	if w.pod.Spec.ActiveDeadlineSeconds == nil && now.Spec.ActiveDeadlineSeconds != nil ||
		!maps.EqualFunc(view.PodRequests(&v1.Pod{Spec: w.pod.Spec}), view.PodRequests(&v1.Pod{Spec: now.Spec}), resource.Quantity.Equal) {
		w.recall(errResized)
	}
}

func (r *recalls) claimDeleted(uid types.UID) {
	users := maps.Clone(r.book.RLock().byClaim[uid])
	r.book.RUnlock()
	for _, w := range users {
		w.recall(errClaimGone)
	}
}

// watchClaims ends the waits of pods whose claims are deleted.
func (r *recalls) watchClaims(handle fwk.Handle) error {
	gone := func(obj any) {
		if claim, ok := lastKnown(obj).(metav1.Object); ok {
			r.claimDeleted(claim.GetUID())
		}
	}
	changed := func(before, after any) {
		if before.(metav1.Object).GetUID() != after.(metav1.Object).GetUID() { // during a gap in the watch
			gone(before)
		}
	}
	informers := []cache.SharedIndexInformer{handle.SharedInformerFactory().Core().V1().PersistentVolumeClaims().Informer()}
	if handle.SharedDRAManager() != nil {
		informers = append(informers, handle.SharedInformerFactory().Resource().V1().ResourceClaims().Informer())
	}
	for _, informer := range informers {
		if _, err := informer.AddEventHandler(cache.ResourceEventHandlerFuncs{UpdateFunc: changed, DeleteFunc: gone}); err != nil {
			return fmt.Errorf("watch claims: %w", err)
		}
	}
	return nil
}
