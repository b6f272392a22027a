// SPDX-License-Identifier: Apache-2.0

package host

import (
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	resourceapi "k8s.io/api/resource/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/client-go/tools/cache"
	"k8s.io/dynamic-resource-allocation/structured"
	"k8s.io/klog/v2"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/util/assumecache"
)

// sharing is a tracker with a fixed state.
type sharing struct {
	fwk.ResourceClaimTracker
	state structured.AllocatedState
}

func (s sharing) GatherAllocatedState() (*structured.AllocatedState, error) { return &s.state, nil }

// The allocator gets few shares, and still knows which devices are in use.
func TestSharesOfDevices(t *testing.T) {
	device := func(name string) structured.DeviceID { return structured.MakeDeviceID("driver", "pool", name) }
	all := structured.AllocatedState{
		AllocatedSharedDeviceIDs: sets.New[structured.SharedDeviceID](),
		AggregatedCapacity:       structured.ConsumedCapacityCollection{device("with capacity"): nil},
	}
	for i := range 100 {
		for _, name := range []string{"with capacity", "without"} {
			all.AllocatedSharedDeviceIDs.Insert(structured.MakeSharedDeviceID(device(name), new(types.UID(fmt.Sprint(i)))))
		}
	}
	claims := newOwnClaims(sharing{state: all}, nil)
	claims.pod.Store(&v1.Pod{})
	few, err := claims.GatherAllocatedState()
	if err != nil || len(few.AllocatedSharedDeviceIDs) != 1 {
		t.Fatalf("want one share, got %v, %v", few, err)
	}
	for name, want := range map[string]bool{"with capacity": true, "without": true, "free": false} {
		if got := structured.IsDeviceAllocated(device(name), few); got != want {
			t.Errorf("%s: want it in use: %t, got %t", name, want, got)
		}
	}
}

// slowTracker takes longer to gather than a claim to change, and fails if one has.
type slowTracker struct {
	fwk.ResourceClaimTracker
	revision atomic.Int64
}

func (s *slowTracker) GatherAllocatedState() (*structured.AllocatedState, error) {
	before := s.revision.Load()
	if time.Sleep(10 * time.Millisecond); s.revision.Load() != before {
		return nil, errors.New("concurrent modification")
	}
	return &structured.AllocatedState{}, nil
}

func TestGatherWhileClaimsChange(t *testing.T) {
	tracker, assumed := &slowTracker{}, assumecache.NewAssumeCache(klog.Background(), nil, "claims", "", nil)
	count := func(any) { tracker.revision.Add(1) }
	assumed.AddEventHandler(cache.ResourceEventHandlerFuncs{AddFunc: count, UpdateFunc: func(_, claim any) { count(claim) }, DeleteFunc: count})
	claims := newOwnClaims(tracker, func() bool { return true })
	claims.watch(assumed)
	claims.pod.Store(&v1.Pod{})
	var tenant sync.WaitGroup
	t.Cleanup(tenant.Wait)
	tenant.Go(func() {
		for t.Context().Err() == nil {
			assumecache.AddTestObject(assumed, &resourceapi.ResourceClaim{Name: "c", ResourceVersion: "1"})
			assumecache.UpdateTestObject(assumed, &resourceapi.ResourceClaim{Name: "c", ResourceVersion: "2"})
			assumecache.DeleteTestObject(assumed, &resourceapi.ResourceClaim{Name: "c"})
		}
	})
	for range 20 {
		if _, err := claims.GatherAllocatedState(); err != nil {
			t.Fatalf("want the state at the first try, got %v", err)
		}
	}
}
