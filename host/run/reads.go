// SPDX-License-Identifier: Apache-2.0

package run

import (
	"errors"
	"slices"

	fwk "k8s.io/kube-scheduler/framework"

	"github.com/berth-scheduler/berth/host/guest"
	"github.com/berth-scheduler/berth/host/world"
)

// errStarved is the fault of a call about several nodes in which a read was cut short. The reads for one
// node have less fuel after those for others, and its answer must not depend on the nodes that went along.
var errStarved = errors.New("the reads for several nodes don't fit into one call: each node is asked about alone")

// callAbout is call for nodes that could also be asked about one by one.
func (t *Talk) callAbout(call *guest.Call) error {
	err := t.call(call)
	if err == nil && len(call.Nodes) > 1 && t.reading.CutShort() {
		return guest.Unfit(errStarved)
	}
	return err
}

// FailedInChunk says whether an attempt has ended by blameChunk, so that the next one gets further.
func FailedInChunk(state fwk.CycleState) bool {
	cs := StateOf(state)
	return cs != nil && slices.ContainsFunc(cs.Policies, func(cp *CyclePolicy) bool {
		f := cp.failed.Load()
		return f != nil && f.Foreign && cp.inSession.split
	})
}

// blameChunk is the fault of a call about several nodes that starved or ran out of fuel, else nil. Other namespaces can
// arrange that with pods or objects, also through the cycle's state, although each node alone passes. So nobody is charged.
// Later cycles of the pod's namespace ask about single nodes, and a fault there has a cause that can be found. That lasts
// as long as an isolation, so nobody gets more crashes of the shared instance by it.
func (t *Talk) blameChunk(err error) *guest.Fault {
	if f, ok := guest.AsFault(err); !errors.Is(err, errStarved) && (!ok || f.Cause != guest.Fuel) {
		return nil
	}
	pod := t.scene.About()
	namespace := world.NamespaceOf(pod)
	f, own := t.fault(t.point, pod, err)
	if f.Foreign = true; own {
		t.culprit = namespace + " or others"
		t.FaultedAt(InCycles, f, pod)
	}
	t.turn.split = true
	t.singly.add(namespace, t.World.Clock(), isolationTime)
	return f
}
