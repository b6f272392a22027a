// SPDX-License-Identifier: Apache-2.0

package host

import (
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	v1 "k8s.io/api/core/v1"
	resourceapi "k8s.io/api/resource/v1"
	utilcache "k8s.io/apimachinery/pkg/util/cache"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/client-go/tools/cache"
	"k8s.io/dynamic-resource-allocation/structured"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/framework/plugins/dynamicresources"
	"k8s.io/kubernetes/pkg/scheduler/util/assumecache"
)

// ownClaims is the view of claims that DynamicResources has, with Berth's corrections.
type ownClaims struct {
	fwk.ResourceClaimTracker
	corrects  func() bool
	pod       atomic.Pointer[v1.Pod] // in PreFilter
	deleted   *utilcache.Expiring    // UIDs
	gathering sync.Mutex             // holds back the cache's next event
}

func newOwnClaims(tracker fwk.ResourceClaimTracker, corrects func() bool) *ownClaims {
	return &ownClaims{ResourceClaimTracker: tracker, corrects: corrects, deleted: utilcache.NewExpiring()}
}

// watch follows the cache of the tracker, which delivers one event at a time to all its handlers.
func (o *ownClaims) watch(assumed *assumecache.AssumeCache) {
	note := func(claim any, deleted bool) {
		o.gathering.Lock()
		defer o.gathering.Unlock()
		if claim, ok := lastKnown(claim).(*resourceapi.ResourceClaim); ok && deleted && o.corrects() {
			o.deleted.Set(claim.UID, nil, claimWait)
		}
	}
	assumed.AddEventHandler(cache.ResourceEventHandlerFuncs{
		AddFunc:    func(claim any) { note(claim, false) },
		UpdateFunc: func(_, claim any) { note(claim, false) },
		DeleteFunc: func(claim any) { note(claim, true) },
	})
}

type withOwnClaims struct {
	fwk.SharedDRAManager
	claims *ownClaims
}

func (m withOwnClaims) ResourceClaims() fwk.ResourceClaimTracker { return m.claims }

// List is searched for the claim that the plugin made for a pod's extended resources in an earlier attempt, by metadata that any
// user can write. The plugin deletes the claim that it finds. So List leaves out those of other namespaces, those that other
// pods use, and those without requests, which the plugin would take for its template and copy for each node.
func (o *ownClaims) List() ([]*resourceapi.ResourceClaim, error) {
	all, err := o.ResourceClaimTracker.List()
	pod := o.pod.Load()
	if pod == nil {
		return all, err
	}
	other := func(user resourceapi.ResourceClaimConsumerReference) bool { return user.UID != pod.UID }
	return slices.DeleteFunc(all, func(c *resourceapi.ResourceClaim) bool {
		return c.Namespace != pod.Namespace || len(c.Spec.Devices.Requests) == 0 || slices.ContainsFunc(c.Status.ReservedFor, other)
	}), err
}

// GatherAllocatedState has at most one share of a device. The allocator goes through all shares for each partition of each
// node, only to learn whether a device has any. It looks at the consumed capacities, too.
func (o *ownClaims) GatherAllocatedState() (*structured.AllocatedState, error) {
	if o.pod.Load() == nil {
		return o.ResourceClaimTracker.GatherAllocatedState()
	}
	s, err := o.gather()
	if err != nil {
		return nil, err
	}
	shares, seen := sets.New[structured.SharedDeviceID](), sets.New[structured.DeviceID]()
	for share := range s.AllocatedSharedDeviceIDs {
		device := share.GetDeviceID()
		if _, consumed := s.AggregatedCapacity[device]; !consumed && !seen.Has(device) {
			shares.Insert(share)
			seen.Insert(device)
		}
	}
	s.AllocatedSharedDeviceIDs = shares
	return s, nil
}

// gather copies all shares while no claim changes. The tracker fails if one does, and the plugin would try for five seconds.
// With many shares, a tenant's claims change faster than that copy is made.
func (o *ownClaims) gather() (*structured.AllocatedState, error) {
	o.gathering.Lock()
	defer o.gathering.Unlock()
	if s, err := o.ResourceClaimTracker.GatherAllocatedState(); err == nil {
		return s, nil
	}
	return o.ResourceClaimTracker.GatherAllocatedState() // one event was already under way
}

// claimWait is how long PreBind waits to see the claim that it has made for an extended resource.
const claimWait = dynamicresources.AssumeExtendedResourceTimeoutDefaultSeconds * time.Second

// AssumeClaimAfterAPICall ends that wait if the claim was deleted. Its devices would stay taken, and no quota would count them.
func (o *ownClaims) AssumeClaimAfterAPICall(claim *resourceapi.ResourceClaim) error {
	if _, deleted := o.deleted.Get(claim.UID); deleted {
		return errors.New("the claim was deleted")
	}
	return o.ResourceClaimTracker.AssumeClaimAfterAPICall(claim)
}

// AssumedClaimRestore keeps the claim as it was written. The plugin assumes only what the API server has accepted, and the cache
// then skips the same version from the informer. After a failed PreBind it would go back to an older one, and free devices that are allocated.
func (o *ownClaims) AssumedClaimRestore(namespace, name string) {
	if !o.corrects() {
		o.ResourceClaimTracker.AssumedClaimRestore(namespace, name)
	}
}
