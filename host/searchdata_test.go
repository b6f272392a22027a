// SPDX-License-Identifier: Apache-2.0

package host

import (
	"runtime"
	"testing"
	"weak"

	"k8s.io/kubernetes/pkg/scheduler/framework"
)

// A member that waits doesn't keep the state of its group's attempt.
func TestSearchDataOfGroup(t *testing.T) {
	group, placement, member := framework.NewCycleState(), framework.NewCycleState(), framework.NewCycleState()
	placement.SetPodGroupSchedulingCycle(group)
	member.SetPlacementCycleState(placement)
	kept := weak.Make(group)
	dropSearchData(member, "n1")
	if runtime.GC(); kept.Value() != nil {
		t.Error("want the group's state freed")
	}
	runtime.KeepAlive(member)
}
