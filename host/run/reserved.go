// SPDX-License-Identifier: Apache-2.0

package run

import (
	"fmt"
	"reflect"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
	fwk "k8s.io/kube-scheduler/framework"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/view"
	"github.com/berth-scheduler/berth/host/world"
)

// Implements says whether a policy of the cycle that can run has a point.
func (c *Cycle) Implements(p abi.Point) bool {
	return slices.ContainsFunc(c.Policies, func(cp *CyclePolicy) bool { return cp.Version != nil && cp.Points[p] })
}

// Outlives says whether a version has work outside of the scheduling cycle.
func (v *Version) Outlives() bool {
	return v.has(func(r *rule) bool { return r.Outside }) || v.MayPromise()
}

// MayPromise says whether a version may ask for a patch at reserve, which PreBind writes.
func (v *Version) MayPromise() bool {
	return v.Points[abi.Reserve] && slices.Contains(v.Desc.Intents, abi.IntentPatch)
}

func (c *Cycle) outlives() bool {
	return slices.ContainsFunc(c.Policies, func(cp *CyclePolicy) bool { return cp.Version != nil && cp.Outlives() })
}

// give notes the node that the pod was given: outside of the scheduling cycle the snapshot is the next pod's.
func (c *Cycle) give(ni fwk.NodeInfo) {
	if c.outlives() {
		c.Node = c.World.Give(ni)
		c.Slot, _ = c.World.Index.Slot(ni.Node().Name)
	}
}

// tell tells a policy what has happened to the pod, which can't fail: a fault is counted
// and reported. Time in a group's preemption counts, so that its next reserve fails.
func (cs *CycleState) tell(i int, p abi.Point) {
	_ = cs.Ask(i, p, func(t *Talk) (*fwk.Status, error) {
		if t.preempts && !t.counted.IsZero() {
			defer t.account(t.scene).spent(t.scene.Pod.Namespace, time.Now(), ordinaryView)
		}
		return t.About(nil)
	})
}

// passReserve notes which policies without reserve are to hear of an Unreserve, and
// which instances the pod needs until it is bound.
func (cs *CycleState) passReserve() {
	cs.joint, cs.whole, cs.noted = nil, nil, nil // they grow with the nodes: see forget
	for i, cp := range cs.Policies {
		if cp.Version == nil {
			continue
		}
		cp.forget()
		if cp.Points[abi.Unreserve] && !cp.Points[abi.Reserve] {
			cp.undo.Store(true)
		}
		if cs.states[i] != 0 && cp.has(func(r *rule) bool { return r.needs }) {
			t := cs.Part(i).talk(abi.Reserve)
			t.keep()
			t.end()
		}
	}
}

// maxReserves is how often placements of groups within groups may reserve one pod. More often, that is preemption, of
// which a policy that doesn't filter learns in no other way.
const maxReserves = 16

// Reserve tells the policies in order that the pod was given a node, until one doesn't agree.
func (cs *CycleState) Reserve(assumed *v1.Pod, node func() (fwk.NodeInfo, error)) *fwk.Status {
	if cs == nil {
		return nil
	}
	if cs.Done.Load() {
		return fwk.AsStatus(ErrClosed)
	}
	cs.Reserved.Store(true)
	cs.assumed.Store(true)
	if cs.reserves++; cs.reserves > maxReserves {
		cs.preempts = true
	}
	var ni fwk.NodeInfo
	if cs.Implements(abi.Reserve) || cs.outlives() {
		var err error
		if ni, err = node(); err != nil {
			return fwk.AsStatus(err)
		}
		cs.give(ni)
	}
	cs.passReserve()
	for i, cp := range cs.Policies {
		if f := cp.failed.Load(); cp.Asked(abi.Reserve) && (f == nil || !f.Strict) {
			cp.undo.Store(cp.Points[abi.Unreserve]) // also after a fault: what it did before that is to be undone
		}
		status := cs.Ask(i, abi.Reserve, func(t *Talk) (status *fwk.Status, err error) {
			if status, err = t.reserve(ni); err == nil {
				cp.Promised, err = world.Promised(&t.Result)
			}
			return status, err
		})
		if status.IsRejected() {
			return cs.Refuse(cp, status)
		}
		if status != nil {
			return status
		}
	}
	if cs.Promises() {
		all, err := cs.Join(cs.Promised())
		if err != nil {
			return fwk.AsStatus(err)
		}
		view.Promise(assumed, all.Annotations)
	}
	return nil
}

// Excludes says whether a newer policy.yaml has taken the pod from a policy. New labels of its namespace alone don't.
func (c *Cycle) Excludes(cp *CyclePolicy) bool {
	if cp.Version == nil {
		return false
	}
	newest := cp.Rules.Load()
	if newest == nil || newest == cp.Policy {
		return false
	}
	var namespace labels.Set // nil matches
	if !reflect.DeepEqual(newest.Match.NamespaceSelector, cp.Policy.Match.NamespaceSelector) {
		namespace = c.Cycles.Active.Load().labelsOf(c.Pod.Namespace)
	}
	return !newest.Matches(c.Profile, c.Pod, namespace)
}

// Promises says whether a policy has asked for a patch at reserve.
func (c *Cycle) Promises() bool {
	return slices.ContainsFunc(c.Policies, func(cp *CyclePolicy) bool { return cp.Promised != nil })
}

// Promised are copies of these patches, one for each policy of the cycle.
func (c *Cycle) Promised() []world.Patch {
	patches := make([]world.Patch, len(c.Policies))
	for i, cp := range c.Policies {
		if cp.Promised != nil {
			patches[i].Merge(cp.Promised)
		}
	}
	return patches
}

// Join makes one patch of those that the policies want. The later one counts, except for a key
// that was promised: other pods may be placed by it.
func (c *Cycle) Join(wanted []world.Patch) (all world.Patch, _ error) {
	for i, cp := range c.Policies {
		all.Merge(&wanted[i])
		if cp.Promised == nil {
			continue
		}
		for j, other := range c.Policies {
			if key := cp.Promised.Disputed(&wanted[i], &wanted[j]); key != "" {
				return all, fmt.Errorf("%s: want one value, got different ones from the policies %s and %s; let only one of them set it", key, cp.Name, other.Name)
			}
		}
	}
	return all, nil
}

// takeBackPromises ends those of a simulation. A group's preemption reserves the same copy of a pod again and again.
func (c *Cycle) takeBackPromises(pod *v1.Pod) {
	for _, cp := range c.Policies {
		if cp.Promised != nil {
			cp.Promised = nil
			view.Promise(pod, nil)
		}
	}
}

// reserve is About. A group's preemption reserves each of its pods again for each pod that it might evict.
func (t *Talk) reserve(ni fwk.NodeInfo) (status *fwk.Status, err error) {
	if !t.preempts {
		return t.About(ni)
	}
	if err := t.try(); err != nil {
		return nil, err
	}
	err = t.inTime(ordinaryView, func() (err error) {
		status, err = t.About(ni)
		return err
	})
	return status, err
}

// Unreserve tells the policies, the last first, that the pod loses its node: each that was
// asked to reserve, once. It ends the cycle, unless that is one of a pod group's simulation.
func (cs *CycleState) Unreserve(assumed *v1.Pod, simulated bool) {
	if cs == nil {
		return
	}
	if !cs.Done.Load() {
		for i := len(cs.Policies) - 1; i >= 0; i-- {
			if cs.Policies[i].undo.Swap(false) {
				cs.tell(i, abi.Unreserve)
			}
		}
	}
	if simulated {
		cs.Reserved.Store(false)
		cs.takeBackPromises(assumed)
		return
	}
	cs.End()
}

// PostBind tells the policies that the pod is bound, and ends the cycle.
func (cs *CycleState) PostBind() {
	if cs == nil {
		return
	}
	if !cs.Done.Load() {
		for i := range cs.Policies {
			cs.tell(i, abi.PostBind)
		}
	}
	cs.End()
}
