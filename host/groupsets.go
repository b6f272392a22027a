// SPDX-License-Identifier: Apache-2.0

package host

import (
	"runtime"
	"runtime/metrics"
	"sync/atomic"

	fwk "k8s.io/kube-scheduler/framework"
)

// For each set of nodes that fits a group, kube-scheduler keeps a copy of each pod and the states of all plugins. A topology
// constraint on the host name makes a set of each node. [measured] 200 pods on 300 nodes took over 2 GiB.
// The heap is measured, because a state can be as large as the cluster, whatever the size of its pod.
const (
	maxSetBytes  = 256 << 20
	measureAfter = 128 << 20 // allocated bytes. Smaller attempts need no collection.
)

// fittingSets is the memory of a group's sets, from the first one that fits.
type fittingSets struct {
	allocated uint64 // by the process until then
	measures  bool
	base      atomic.Uint64 // live bytes, once a collection has freed those of earlier attempts
}

const fittingSetsKey fwk.StateKey = "berth-fitting-sets"

func (s *fittingSets) Clone() fwk.StateData { return s }

// noteFit is called for each set that fits.
func noteFit(group fwk.PodGroupCycleState) {
	if _, err := group.Read(fittingSetsKey); err != nil {
		allocated, _ := heapBytes()
		group.Write(fittingSetsKey, &fittingSets{allocated: allocated})
	}
}

// admitSet rejects a set if the earlier ones take too much memory. The scheduler then chooses among these.
func admitSet(group fwk.PodGroupCycleState) *fwk.Status {
	noted, err := group.Read(fittingSetsKey)
	if err != nil {
		return nil
	}
	s := noted.(*fittingSets)
	allocated, live := heapBytes()
	if base := s.base.Load(); base > 0 && live > base+maxSetBytes {
		return fwk.NewStatus(fwk.Unschedulable, "enough other sets of nodes fit the group")
	}
	if !s.measures && allocated-s.allocated > measureAfter {
		s.measures = true
		go func() {
			runtime.GC()
			_, live := heapBytes()
			s.base.Store(live)
		}()
	}
	return nil
}

// heapBytes are those that the process has ever allocated, and those that its last collection has found in use.
func heapBytes() (allocated, live uint64) {
	samples := []metrics.Sample{{Name: "/gc/heap/allocs:bytes"}, {Name: "/gc/heap/live:bytes"}}
	metrics.Read(samples)
	return samples[0].Value.Uint64(), samples[1].Value.Uint64()
}
