// SPDX-License-Identifier: Apache-2.0

package run

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"
	fwk "k8s.io/kube-scheduler/framework"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/guest"
	"github.com/berth-scheduler/berth/host/view"
)

// kube-scheduler's preemption takes out all pods that it may evict, and puts them back one by one. If Filter then fails,
// that pod is a victim and is taken out again. But a policy's data can change during the search. All remaining pods would be
// evicted then: those of the node, or for a pod group those of the whole cluster. So policies have to accept the node again.

// ErrUnsteady ends a search in which they don't.
var ErrUnsteady = errors.New("a policy's answer changed during the search for pods to evict")

// Unsteady is ErrUnsteady with the new answer. The pod is tried again.
func (c *Cycle) Unsteady(now *fwk.Status) *fwk.Status {
	for _, cp := range c.Policies {
		if cp.said(now) {
			cp.Unsettle()
		}
	}
	return fwk.AsStatus(fmt.Errorf("%w: %s", ErrUnsteady, now.Message()))
}

func (cp *CyclePolicy) said(status *fwk.Status) bool {
	return strings.HasPrefix(status.Message(), cp.Entry.Name+": ")
}

// reprieve follows such a search. The copies for nominated pods share it, in the same goroutine.
type reprieve struct {
	state    *CycleState      // that the search changes
	node     fwk.NodeInfo     // that it filters
	reserved sets.Set[string] // see Reprieves

	last      types.UID     // the pod that was put back last. A group's pods are taken out in the same order.
	refused   bool          // by a policy, since then
	nominated []fwk.PodInfo // that Filter has counted since then
	failed    *fwk.Status   // AddPod of a nominated pod, whose error the search takes for one of Filter
}

// Reprieves says that kube-scheduler's preemption goes on with this state and node.
//
// reserved are the nodes where policies reserve for other pods of the group. They do that anew beside each pod that is
// put back, and may choose another GPU because of it. Taking that pod out doesn't undo the choice, so it isn't checked.
func (cs *CycleState) Reprieves(node fwk.NodeInfo, reserved sets.Set[string]) {
	cs.reprieve = &reprieve{state: cs, node: node, reserved: reserved}
}

func (r *reprieve) filtered(status *fwk.Status) {
	if r != nil && status != nil {
		r.refused = true
	}
}

// changed is the answer for the search, given the policies' status about a pod that was put back or taken out.
func (r *reprieve) changed(cs *CycleState, pod fwk.PodInfo, back bool, status *fwk.Status) *fwk.Status {
	switch {
	case r == nil:
		return status
	case status != nil || r.failed != nil:
		r.failed = cmp.Or(r.failed, status)
		return r.failed
	case r.state != cs:
		r.nominated = append(r.nominated, pod)
	case back:
		r.last, r.refused, r.nominated = pod.GetPod().UID, false, nil
	case r.reserved.Has(pod.GetPod().Spec.NodeName):
		r.refused = false
	case r.refused && r.last == pod.GetPod().UID:
		if now := r.filterAgain(); now != nil {
			return cs.Unsteady(now)
		}
	}
	return nil
}

// filterAgain asks the policies as the framework does: without the nominated pods, and with them.
func (r *reprieve) filterAgain() *fwk.Status {
	if status := r.state.Filter(r.node); status != nil || len(r.nominated) == 0 {
		return status
	}
	with, node := r.state.Clone().(*CycleState), view.Copy(r.node)
	for _, pod := range r.nominated {
		node.AddPodInfo(pod)
		if status := with.changeEach(abi.AddPod, pod, node, 1); status != nil {
			return status
		}
	}
	return with.Filter(node)
}

// ignoring is Filter's answer without a policy that had a fault, or with nil an error. A search for victims still goes
// by what the policy said of the node before it. The next attempt would hear the same, and evict on another node.
func (cs *CycleState) ignoring(cp *CyclePolicy, ni fwk.NodeInfo, f *guest.Fault) *fwk.Status {
	if cs.Statuses == nil {
		return nil
	}
	before := cs.Statuses.Get(ni.Node().Name)
	if !before.IsRejected() || !cp.said(before) {
		return nil
	}
	cp.noteFailure(abi.Filter, f, false)
	return before.Clone()
}
