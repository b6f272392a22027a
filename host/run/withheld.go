// SPDX-License-Identifier: Apache-2.0

package run

import (
	"math"
	"slices"

	"k8s.io/apimachinery/pkg/util/sets"
	fwk "k8s.io/kube-scheduler/framework"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/guest"
)

// A namespace's objects are to blame for a lack of fuel if they take one part in so many of a call's. Less is the last
// straw for a policy that was near its limit. As many namespaces as can be avoided can't share the work to stay below it.
const blamedPart = maxAvoided + 1

// failing is the weight of objects on which the policy fails.
const failing = math.MaxUint64

// findOwner is a namespace whose declared objects make the policy fail, although it works with those of the pod's
// own namespace. They may have been read at an earlier point than that of the fault.
func (q *inquest) findOwner(nodes []fwk.NodeInfo, cause guest.Cause) string {
	if len(q.Desc.Resources) == 0 {
		return ""
	}
	nodes = nodes[max(len(nodes)-MaxChunk, 0):] // of the last call
	if len(nodes) == 0 && (q.point == abi.PreFilter || q.point == abi.PreScore) {
		nodes = []fwk.NodeInfo{nil}
	}
	for _, ni := range slices.Backward(nodes) {
		if ni = q.hidden.from(q.point, ni); !q.ready() {
			break
		}
		if q.fails(ni) {
			return q.heaviest(ni, cause)
		}
	}
	return ""
}

// heaviest halves the namespaces whose objects were read, until one is left.
func (q *inquest) heaviest(ni fwk.NodeInfo, cause guest.Cause) string {
	others := slices.DeleteFunc(q.screen.Owners(), func(namespace string) bool {
		return namespace == "" || namespace == q.scene.Pod.Namespace || slices.Contains(q.withheld, namespace)
	})
	if len(others) == 0 {
		return ""
	}
	// weigh is the fuel of the dearest call, with the objects of only some of the others.
	weigh := func(shown []string) uint64 {
		q.screen.Without(sets.New(others...).Delete(shown...))
		if q.close(); q.ready() && q.fails(ni) { // the policy may keep what it has read
			return failing
		}
		return q.dearest
	}
	base, suspects := weigh(nil), others
	if base == failing {
		return ""
	}
	for len(suspects) > 1 && q.hasTime() {
		a, b := suspects[:len(suspects)/2], suspects[len(suspects)/2:]
		if w := weigh(a); w == failing || w > weigh(b) {
			suspects = a
		} else {
			suspects = b
		}
	}
	least := uint64(failing)
	if cause == guest.Fuel {
		least = base + uint64(q.Policy.Limits.Fuel.Base)/blamedPart
	}
	if weigh(suspects[:1]) < least || !q.hasTime() { // a play that was cut off proves nothing
		return ""
	}
	return suspects[0]
}
