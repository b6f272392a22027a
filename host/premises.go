// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"
	fwk "k8s.io/kube-scheduler/framework"
	pluginnames "k8s.io/kubernetes/pkg/scheduler/framework/plugins/names"

	"github.com/berth-scheduler/berth/host/view"
)

// premises are a pod's claims as its attempt found them, for recalls.go, released.go, largeclaims.go and checkVolumeClaims.
type premises struct {
	volumeClaims map[string]types.UID // by name
	claims       sets.Set[types.UID]  // for volumes and for devices
	unbound      bool                 // one of them has no volume yet
	bytes        int                  // see claimBytes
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
	var p premises
	if f.cycles.HasPolicies() {
		// This cache is what the plugin reads, and can be behind the informer.
		assumed := func(name string) (metav1.Object, error) {
			return f.SharedDRAManager().ResourceClaims().Get(pod.Namespace, name)
		}
		p = findPremises(f.way.world.Handle, pod, assumed)
		setsOf(state.GetPodGroupSchedulingCycle()).tries(state)
	}
	ctx, stop := f.way.largePods.bound(ctx)
	defer stop()
	result, status, plugins := f.Framework.RunPreFilterPlugins(ctx, state, pod)
	if late := f.way.largePods.late(); late != nil {
		return nil, late, nil
	}
	if p.claims == nil || !status.IsSuccess() && status.Code() != fwk.Unschedulable { // preemption filters, too
		return result, status, plugins
	}
	p.bytes = claimBytes(state)
	f.way.largePods.copies(p.bytes)
	// Reserve would be late: the pod could evict in vain, and its Unreserve would free the volumes that it shares.
	if err := f.way.large.check(pod, p.bytes); err != nil {
		return nil, fwk.AsStatus(err), nil
	}
	state.Write(premisesKey, p)
	return result, status, plugins
}

func findPremises(h fwk.Handle, pod *v1.Pod, resourceClaim func(name string) (metav1.Object, error)) (p premises) {
	for i := range pod.Spec.Volumes {
		if name := view.ClaimOf(pod, &pod.Spec.Volumes[i]); name != "" {
			claim, err := h.SharedInformerFactory().Core().V1().PersistentVolumeClaims().Lister().PersistentVolumeClaims(pod.Namespace).Get(name)
			if p.volumeClaims == nil {
				p.volumeClaims = map[string]types.UID{}
			}
			p.volumeClaims[name] = p.add(claim, err)
			p.unbound = p.unbound || err != nil || claim.Spec.VolumeName == ""
		}
	}
	if len(pod.Spec.ResourceClaims) == 0 || h.SharedDRAManager() == nil {
		return p
	}
	for _, name := range resourceClaimsOf(pod) {
		p.add(resourceClaim(name))
	}
	return p
}

// checkVolumeClaims fails if a claim isn't the one that filters and policies saw, or is about to go. Kubernetes protects
// a claim only once its pod is bound, and users can make a pod wait until they have replaced it.
// A waiting pod calls this each second. It costs one lookup per claim, however many volumes repeat that claim.
func (f *wrapped) checkVolumeClaims(state fwk.CycleState, pod *v1.Pod) error {
	seen := premisesOf(state).volumeClaims
	if len(seen) == 0 { // also without policies
		return nil
	}
	claims := f.SharedInformerFactory().Core().V1().PersistentVolumeClaims().Lister().PersistentVolumeClaims(pod.Namespace)
	_, err := state.Read(pluginnames.VolumeBinding)
	noPlugin := err != nil
	for name, uid := range seen {
		now, err := claims.Get(name)
		if err != nil && uid == noClaim && noPlugin {
			continue
		}
		if err != nil || now.UID != uid || now.DeletionTimestamp != nil {
			return errClaimGone
		}
	}
	return nil
}

func resourceClaimsOf(pod *v1.Pod) (names []string) {
	for _, c := range pod.Spec.ResourceClaims {
		if c.ResourceClaimName != nil {
			names = append(names, *c.ResourceClaimName)
		}
	}
	for _, c := range pod.Status.ResourceClaimStatuses { // made from templates
		if c.ResourceClaimName != nil {
			names = append(names, *c.ResourceClaimName)
		}
	}
	return names
}

// noClaim stands for a claim that wasn't found. It may have existed just while a plugin looked.
const noClaim types.UID = "missing"

func (p *premises) add(claim metav1.Object, err error) types.UID {
	if p.claims == nil {
		p.claims = sets.New[types.UID]()
	}
	uid := noClaim
	if err == nil {
		uid = claim.GetUID()
	}
	p.claims.Insert(uid)
	return uid
}
