// SPDX-License-Identifier: Apache-2.0

package run

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/guest"
	"github.com/berth-scheduler/berth/host/policy"
	"github.com/berth-scheduler/berth/host/world"
)

// errStarved is the fault of a call about several nodes that answered with an error after a read was too large.
// The reads for one node have less fuel after those for others, so each node alone may pass.
var errStarved = errors.New("the reads for several nodes don't fit into one call: each node is asked about alone")

// callAbout is call for nodes that could also be asked about one by one.
func (t *Talk) callAbout(call *guest.Call) error {
	if err := t.call(call); err != nil || len(call.Nodes) < 2 || !t.reading.Refused() {
		return err
	}
	failed := func(v guest.Verdict) bool { return v.Code == abi.Error }
	if failed(t.Result.Verdict) || slices.ContainsFunc(t.Result.Verdicts, failed) {
		return guest.Unfit(errStarved)
	}
	return nil
}

// blameChunk is the fault of a call about several nodes that starved, or ran out of fuel after it read objects of other
// namespaces, else nil. Their owners can arrange that, although each node alone passes, so nobody is charged. Later cycles
// of the pod's namespace ask about single nodes, and a fault there has a cause that can be found. That lasts
// as long as an isolation, so nobody gets more crashes of the shared instance by it.
func (t *Talk) blameChunk(err error) *guest.Fault {
	if f, ok := guest.AsFault(err); !errors.Is(err, errStarved) && (!ok || f.Cause != guest.Fuel || !t.reading.ReadOthers()) {
		return nil
	}
	pod := t.scene.About()
	namespace := world.NamespaceOf(pod)
	f, own := t.fault(t.point, pod, err)
	if f.Foreign = true; own {
		t.culprit = namespace + " or others"
		t.FaultedAt(InCycles, f, pod)
	}
	t.singly.add(namespace, t.World.Clock(), isolationTime)
	return f
}

// heavyRead is how many bytes of a namespace a policy must have read until they are taken for the cause of a lack of
// fuel. The host bounds its own work on them, but not the policy's: parsing can take hundreds of units for each byte.
const heavyRead = 4 << 10

// blameRead notes if the objects of another namespace may have used up the fuel of a call about a pod of a namespace.
// It says whether that namespace is left out of lists from now on, so that another try may pass.
//
// That is only for a policy that would else be ignored. A pod of its own can also make a policy run out of fuel,
// and a tenant would hide the objects of others in that way from a rule that must never be broken.
func (v *Version) blameRead(f *guest.Fault, namespace string, read world.Portion) (unlisted bool) {
	if f.Cause != guest.Fuel || f.Large || f.Long || read.Bytes < heavyRead || read.Namespace == namespace {
		return false
	}
	f.Overfed = true
	v.Log(namespace, abi.LogWarning, fmt.Sprintf("ran out of fuel after it read %d KiB of namespace %s: lower limits.read, or raise limits.fuel",
		read.Bytes>>10, read.Namespace))
	now := v.World.Clock()
	if known := v.unlistedFor(namespace, now); v.strict() || len(known) >= maxAvoided || slices.Contains(known, read.Namespace) {
		return false
	}
	v.leftOut.add(neighbour{of: namespace, namespace: read.Namespace}, now, avoidTime)
	return true
}

// unlistedFor are the namespaces that lists show as incomplete in calls about the pods of another.
func (v *Version) unlistedFor(namespace string, now time.Time) (list []string) {
	for _, n := range v.leftOut.all(now) {
		if n.of == namespace {
			list = append(list, n.namespace)
		}
	}
	return list
}

// strict says whether the failure policy keeps a pod pending at any of the version's points.
func (v *Version) strict() bool {
	for p := abi.Point(0); int(p) < len(Rules); p++ {
		if v.Points[p] && v.Policy.OnFailure(p) != policy.Ignore {
			return true
		}
	}
	return false
}
