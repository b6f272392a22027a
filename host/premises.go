// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"fmt"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/client-go/tools/cache"
	fwk "k8s.io/kube-scheduler/framework"

	"github.com/berth-scheduler/berth/host/hold"
	"github.com/berth-scheduler/berth/host/view"
)

// A pod that waits in Permit keeps what its attempt gave it: room for its requests, and devices and volumes for its claims.
// Quotas count only the objects as they are now. A tenant could shrink the pod or delete its claims, and use its quota
// again. So a wait ends when the premises of the attempt do, and the pod is tried again.

const (
	specChanged = "the pod's spec changed while it waited for approval, so it is tried again"
	claimGone   = "a claim of the pod was deleted while it waited for approval, so it is tried again"
)

// premises are a pod's claims as its attempt found them.
type premises struct {
	claims  sets.Set[types.UID] // for volumes and for devices
	unbound bool                // one of them has no volume yet
}

const premisesKey fwk.StateKey = "berth-premises"

func (p premises) Clone() fwk.StateData { return p }

func premisesOf(state fwk.CycleState) premises {
	noted, _ := state.Read(premisesKey)
	p, _ := noted.(premises)
	return p
}

// RunPreFilterPlugins notes the claims before any plugin reads them. By Permit, new ones may have their names.
func (f *wrapped) RunPreFilterPlugins(ctx context.Context, state fwk.CycleState, pod *v1.Pod) (*fwk.PreFilterResult, *fwk.Status, sets.Set[string]) {
	if f.cycles.HasPolicies() {
		// This cache is what the plugin reads, and can be behind the informer.
		assumed := func(name string) (metav1.Object, error) {
			return f.SharedDRAManager().ResourceClaims().Get(pod.Namespace, name)
		}
		if p := findPremises(f.way.world.Handle, pod, assumed); p.claims != nil {
			state.Write(premisesKey, p)
		}
	}
	return f.Framework.RunPreFilterPlugins(ctx, state, pod)
}

func findPremises(h fwk.Handle, pod *v1.Pod, resourceClaim func(name string) (metav1.Object, error)) (p premises) {
	for i := range pod.Spec.Volumes {
		if name := view.ClaimOf(pod, &pod.Spec.Volumes[i]); name != "" {
			claim, err := h.SharedInformerFactory().Core().V1().PersistentVolumeClaims().Lister().PersistentVolumeClaims(pod.Namespace).Get(name)
			p.add(claim, err)
			p.unbound = p.unbound || err != nil || claim.Spec.VolumeName == ""
		}
	}
	if len(pod.Spec.ResourceClaims) == 0 || h.SharedDRAManager() == nil {
		return p
	}
	for _, c := range pod.Spec.ResourceClaims {
		if c.ResourceClaimName != nil {
			p.add(resourceClaim(*c.ResourceClaimName))
		}
	}
	for _, c := range pod.Status.ResourceClaimStatuses { // made from templates
		if c.ResourceClaimName != nil {
			p.add(resourceClaim(*c.ResourceClaimName))
		}
	}
	return p
}

// noClaim stands for a claim that wasn't found. It may have existed just while a plugin looked.
const noClaim types.UID = "missing"

func (p *premises) add(claim metav1.Object, err error) {
	if p.claims == nil {
		p.claims = sets.New[types.UID]()
	}
	if err != nil {
		p.claims.Insert(noClaim)
	} else {
		p.claims.Insert(claim.GetUID())
	}
}

// checkPremises ends a wait that has just begun, for changes during the attempt. Later ones come as events.
func (h *Host) checkPremises(pod *v1.Pod, w *hold.Waiting) {
	informers := h.world.Handle.SharedInformerFactory()
	newest := func(name string) (metav1.Object, error) {
		return informers.Resource().V1().ResourceClaims().Lister().ResourceClaims(pod.Namespace).Get(name)
	}
	if now := current(informers.Core().V1().Pods().Lister(), pod); !deleted(now) && now.Generation > pod.Generation {
		h.recallOlder(now)
	} else if w.Claims.Has(noClaim) || !findPremises(h.world.Handle, pod, newest).claims.IsSuperset(w.Claims) {
		h.holds.Recall(claimGone, func(other *hold.Waiting) bool { return other == w })
	}
}

// recallOlder ends the wait of a pod, if its attempt had an older spec.
func (h *Host) recallOlder(now *v1.Pod) {
	h.holds.Recall(specChanged, func(w *hold.Waiting) bool { return w.Pod().UID == now.UID && w.Pod().Generation < now.Generation })
}

// watchClaims ends the waits of pods whose claims are deleted.
func (h *Host) watchClaims(handle fwk.Handle) error {
	gone := func(obj any) {
		if t, ok := obj.(cache.DeletedFinalStateUnknown); ok {
			obj = t.Obj
		}
		if claim, ok := obj.(metav1.Object); ok {
			h.holds.Recall(claimGone, func(w *hold.Waiting) bool { return w.Claims.Has(claim.GetUID()) })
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
