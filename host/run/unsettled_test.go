// SPDX-License-Identifier: Apache-2.0

package run

import (
	"errors"
	"testing"

	"k8s.io/kubernetes/pkg/scheduler/framework"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/guest"
	"github.com/berth-scheduler/berth/host/hosttest"
)

func TestUnsettled(t *testing.T) {
	pod, nodes := hosttest.ClusterPod("a", "p"), hosttest.Nodes("n")
	unseen := func(cp *CyclePolicy) { cp.unseen(pod, nodes[0]) }
	fault := func(f *guest.Fault) func(*CyclePolicy) {
		return func(cp *CyclePolicy) { cp.OnFault(abi.PostFilter, f) }
	}
	for name, c := range map[string]struct {
		failure        string
		happens        func(*CyclePolicy)
		retried, noted bool
	}{
		"nothing":                 {"Fail", func(*CyclePolicy) {}, false, false},
		"a node that isn't shown": {"Fail", unseen, true, true},
		"which is ignored":        {"Ignore", unseen, false, false},
		"no time for a restart":   {"Ignore", fault(guest.Unfit(errRestartsOfOthers)), true, true},
		"a crash":                 {"Fail", fault(&guest.Fault{Cause: guest.Trap, Err: errors.New("x")}), false, true},
	} {
		x, noted := newCluster(t, settings{wasm: impurePools, fields: "failurePolicy: " + c.failure}), false
		x.host.cycles.Refused = func(*Cycle, *CyclePolicy) { noted = true }
		cs := x.host.cycles.Begin(framework.NewCycleState(), "berth", pod, nodes)
		c.happens(cs.Policies[0])
		if retried := cs.Unsettled() != ""; retried != c.retried || noted != c.noted {
			t.Errorf("%s: want the pod tried again %t and noted %t, got %t and %t", name, c.retried, c.noted, retried, noted)
		}
	}
}
