// SPDX-License-Identifier: Apache-2.0

package host

import (
	"math"

	fwk "k8s.io/kube-scheduler/framework"

	"github.com/berth-scheduler/berth/host/data"
)

// For each set of nodes that fits a group, kube-scheduler keeps a copy of each pod and what plugins have parsed of it.
// A topology constraint on the host name makes a set of each node. [measured] 200 pods on 300 nodes took over 2 GiB.
const (
	maxSetBytes = 512 << 20
	stateBytes  = 4 << 10 // for a pod in a set, in addition to twice its size
)

// fittingSets are those of a group so far.
type fittingSets struct {
	n     int
	bytes int // of one; 0 until a group has several sets
}

const fittingSetsKey fwk.StateKey = "berth-fitting-sets"

func (s *fittingSets) Clone() fwk.StateData { return new(*s) }

func fittingSetsOf(state fwk.PodGroupCycleState) *fittingSets {
	if s, err := state.Read(fittingSetsKey); err == nil {
		return s.(*fittingSets)
	}
	s := &fittingSets{}
	state.Write(fittingSetsKey, s)
	return s
}

// admit rejects a set if there is no room for its result. The scheduler then chooses among the sets that fit already.
func (s *fittingSets) admit(group fwk.PodGroupInfo) *fwk.Status {
	if s.n > 0 && s.bytes == 0 {
		for _, pod := range group.GetUnscheduledPods() {
			bytes, _ := data.Weigh(pod, math.MaxInt) // takes less than the pod's simulation
			s.bytes += stateBytes + 2*bytes
		}
	}
	if (s.n+1)*s.bytes > maxSetBytes {
		return fwk.NewStatus(fwk.Unschedulable, "enough other sets of nodes fit the group")
	}
	return nil
}
