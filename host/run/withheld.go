// SPDX-License-Identifier: Apache-2.0

package run

import (
	"math"
	"slices"

	"k8s.io/apimachinery/pkg/util/sets"
	fwk "k8s.io/kube-scheduler/framework"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/policy"
)

// mayWithhold says whether a policy may decide without some of the objects that it reads. That is better than being
// ignored. With Fail it could break the rule: a pod can be made so large that any honest object is one too many.
func (v *Version) mayWithhold() bool {
	for p := range abi.Point(len(Rules)) {
		if v.Points[p] && v.Policy.OnFailure(p) != policy.Ignore {
			return false
		}
	}
	return len(v.Desc.Resources) > 0
}

// findOwner is another namespace without whose declared objects the policy works. They may have been read at an
// earlier point than that of the fault.
func (q *inquest) findOwner(nodes []fwk.NodeInfo) string {
	nodes = nodes[max(len(nodes)-MaxChunk, 0):] // of the last call
	if len(nodes) == 0 && (q.point == abi.PreFilter || q.point == abi.PreScore) {
		nodes = []fwk.NodeInfo{nil}
	}
	for _, ni := range slices.Backward(nodes) {
		if ni = q.hidden.from(q.point, ni); !q.ready() {
			break
		}
		if q.fails(ni) {
			return q.ownerOn(ni)
		}
	}
	return ""
}

// ownerOn is findOwner for a node on which the policy fails. The node's pods may be a second cause, which the next fault finds.
func (q *inquest) ownerOn(ni fwk.NodeInfo) string {
	if owner := q.halve(ni); owner != "" || ni == nil || len(ni.GetPods()) == 0 {
		return owner
	}
	alone := q.alone(ni)
	q.screen.Without(nil)
	if q.close(); !q.ready() || !q.fails(alone) {
		return ""
	}
	return q.halve(alone)
}

// halve narrows down the namespaces whose objects were read, to the half without which the policy works with less fuel.
// A policy that fails without either half may fail on any object, and nobody else is blamed for that.
func (q *inquest) halve(ni fwk.NodeInfo) string {
	const fails = math.MaxUint64
	without := func(namespaces []string) (fuel uint64) {
		if len(namespaces) == 0 {
			return fails
		}
		q.screen.Without(sets.New(namespaces...))
		q.close() // the policy may keep what it has read
		if !q.ready() || q.fails(ni) || !q.hasTime() {
			return fails
		}
		return q.dearest
	}
	suspects := slices.DeleteFunc(q.screen.Owners(), func(namespace string) bool {
		return namespace == "" || namespace == q.scene.Pod.Namespace || slices.Contains(q.withheld, namespace)
	})
	for {
		a, b := suspects[:len(suspects)/2], suspects[len(suspects)/2:]
		switch x, y := without(a), without(b); {
		case x < y:
			suspects = a
		case y < fails:
			suspects = b
		default:
			return ""
		}
		if len(suspects) == 1 {
			return suspects[0]
		}
	}
}
