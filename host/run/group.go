// SPDX-License-Identifier: Apache-2.0

package run

import (
	"context"
	"runtime"
	"slices"
	"sync"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"
	fwk "k8s.io/kube-scheduler/framework"

	"github.com/berth-scheduler/berth/host/world"
)

// groupKey is where the cycle of a pod group is in the state of its root.
const groupKey fwk.StateKey = "berth-group"

// groupCycle is the cycle of a pod group with all that it holds: its children's, its
// pods' and, after it failed, the simulations that look for victims. One set of
// versions decides about all of it. Cycles.mu guards it.
type groupCycle struct {
	id     uint64
	set    *ActiveSet
	held   []*Version          // so that none of the set is closed before the cycle ends
	cycles []*Cycle            // of points that are about a group, not about a pod
	ended  sync.Once           // by the next cycle, or when the root's state is gone
	failed sets.Set[types.UID] // its pods, once its simulation is over and another plugin may look for victims
	time   groupTime
	kept   groupMemory
}

// groupRef is a group in the state of a root.
type groupRef struct{ *groupCycle }

// Clone shares the group.
func (r *groupRef) Clone() fwk.StateData { return r }

// RootOf finds the group that isn't part of another.
func RootOf(state fwk.PodGroupCycleState) fwk.PodGroupCycleState {
	for {
		placement := state.GetParentPlacementCycleState()
		if placement == nil || placement.GetPodGroupSchedulingCycle() == nil {
			return state
		}
		state = placement.GetPodGroupSchedulingCycle()
	}
}

// isAt says whether a state belongs to the group's cycle that the scheduler is at.
func (s *stage) isAt(state fwk.PodGroupCycleState) bool {
	d, _ := RootOf(state).Read(groupKey)
	r, ok := d.(*groupRef)
	return ok && r.groupCycle == s.group
}

// groupOf finds the cycle of a group, or begins it. A simulation that looks for
// victims is part of the cycle that failed, though the framework gives it a state of
// its own: while this host runs it, and when another plugin does, which is seen by the
// copies of the nodes.
func (s *stage) groupOf(state fwk.PodGroupCycleState, profile string, pod *v1.Pod, nodes []fwk.NodeInfo) *groupCycle {
	if s.isAt(state) {
		return s.group
	}
	root := RootOf(state)
	if g := s.group; g != nil && (s.simulating || g.failed.Has(pod.UID) && s.world.Index.Copied(nodes)) {
		g.failed = nil // the next time it is another attempt
		g.time.preempts = true
		root.Write(groupKey, &groupRef{g})
		return g
	}
	g := s.pinGroup(profile)
	ref := &groupRef{g}
	root.Write(groupKey, ref)
	runtime.AddCleanup(ref, func(g *groupCycle) {
		s.mu.Lock()
		defer s.mu.Unlock()
		g.end()
	}, g)
	return g
}

// number is what tells a group's cycle from others, 0 for none.
func (g *groupCycle) number() uint64 {
	if g == nil {
		return 0
	}
	return g.id
}

// pinGroup begins a group's cycle on the active set.
func (s *stage) pinGroup(profile string) *groupCycle {
	for {
		s.groups++
		g := &groupCycle{id: s.groups, set: s.Active.Load(), time: newGroupTime()}
		if g.retain(profile) {
			return g
		}
	}
}

// retain is false if a version of the set is closed already.
func (g *groupCycle) retain(profile string) bool {
	for _, e := range g.set.Entries {
		if e.Version == nil || e.Policy == nil || !e.Policy.MatchesProfile(profile) {
			continue
		}
		if !e.Version.Retain() {
			g.end()
			return false
		}
		g.held = append(g.held, e.Version)
	}
	return true
}

// end ends the cycles of the group's own points and gives the versions back.
// Those of its pods end by themselves.
func (g *groupCycle) end() {
	g.ended.Do(func() {
		for _, c := range g.cycles {
			c.End()
		}
		for _, v := range g.held {
			v.Release()
		}
		g.cycles, g.held = nil, nil
	})
}

// turn makes a group's cycle, or with a nil state none, the one that the
// scheduler is at, and ends what it is done with. Cycles past Reserve go on
// beside the next one. In a group's cycle those that had a node stay, too: they
// may be undone and, when the best placement is known, done again.
func (s *stage) turn(state fwk.PodGroupCycleState, profile string, pod *v1.Pod, nodes []fwk.NodeInfo) *groupCycle {
	var g *groupCycle
	if state != nil {
		g = s.groupOf(state, profile, pod, nodes)
	}
	if g != nil && g == s.group {
		s.afterPod()
		return g
	}
	for _, c := range s.open {
		if c.MoveOn(); !c.Reserved.Load() {
			c.End()
		}
	}
	s.open = nil
	if s.group != nil {
		s.group.end()
		s.group.set = nil // its waiting pods would keep the replaced versions of all policies
	}
	s.group = g
	return g
}

// EndAttempt ends what the scheduler is done with. The next cycle would do that, too, but in the time of another pod.
func (x *Cycles) EndAttempt() {
	defer x.mu.Unlock()
	x.lock().turn(nil, "", nil, nil)
}

// BeginGroup is the cycle of a group's own points: all of them, of one group,
// share it. Its policies are those that match all pods of the group that have no
// node yet, and can run: of the others the pods themselves hear. It is nil if
// there is no such pod.
func (x *Cycles) BeginGroup(state fwk.PodGroupCycleState, profile string, handle fwk.Handle, info fwk.PodGroupInfo) (*CycleState, error) {
	if state == nil || info == nil {
		return nil, nil
	}
	pods := info.GetUnscheduledPods()
	if len(pods) == 0 {
		return nil, nil
	}
	nodes, err := handle.SnapshotSharedLister().NodeInfos().List()
	if err != nil {
		return nil, err
	}
	s := x.lock()
	defer x.mu.Unlock()
	if x.world.Closed.Load() {
		return nil, ErrClosed
	}
	g := s.turn(state, profile, pods[0], nodes)
	s.noteNodes(g.set, nodes, x.world.Clock())
	if d, err := state.Read(StateKey); err == nil {
		if cs, ok := d.(*CycleState); ok && cs.group == g {
			return cs, nil
		}
	}
	s.count++
	c := &Cycle{
		Scene:  world.Scene{World: x.world, ID: s.count, Profile: profile, Now: x.world.Clock(), Nodes: len(nodes), Info: info, Pods: pods, Listed: world.ListingFuel(pods) + x.world.GroupFuel(pods[0]), Group: g.id},
		Cycles: x, Serial: g.set.Serial, group: g,
	}
	for _, e := range g.set.Matching(nil, profile, pods[0]) {
		if !g.set.matchesAll(e, profile, pods[1:]) {
			continue
		}
		v, _ := e.AvailableTo(pods[0].Namespace, x.world.Clock())
		if cp := (&CyclePolicy{Entry: e, Version: v}); v != nil && !s.overdue(pods[0]) && g.time.admits(cp, pods[0]) && v.Retain() {
			cp.open(&c.Scene, nil)
			c.Policies = append(c.Policies, cp)
		}
	}
	cs := &CycleState{Cycle: c, states: make([]uint32, len(c.Policies)), owned: make([]bool, len(c.Policies))}
	state.Write(StateKey, cs)
	g.cycles = append(g.cycles, c)
	return cs, nil
}

// joinPolicies lets the policies of a pod's cycle know what they keep for its
// group.
func joinPolicies(policies []*CyclePolicy, state fwk.PodGroupCycleState) {
	d, err := state.Read(StateKey)
	if err != nil {
		return // no point of the group was reached
	}
	cs, ok := d.(*CycleState)
	if !ok {
		return
	}
	for _, cp := range policies {
		for i, of := range cs.Policies {
			if of.Version == cp.Version && cp.Version != nil {
				cp.group = &groupPart{of, &cs.states[i]}
			}
		}
	}
}

// noteNodes brings the index of nodes to a list, and drops the views that are of no more use.
func (s *stage) noteNodes(set *ActiveSet, nodes []fwk.NodeInfo, now time.Time) {
	gone, sweep := s.world.Index.Update(nodes), now.Sub(s.swept) >= RestAfter
	if len(gone) == 0 && !sweep {
		return
	}
	if sweep {
		s.swept = now
	}
	for _, e := range set.Entries {
		if e.Version != nil {
			e.Version.dropViews(gone, sweep)
		}
	}
}

// LeaveGroup notes that other plugins may now look for victims for the group:
// their simulations are part of its cycle.
func (x *Cycles) LeaveGroup(c *Cycle) {
	x.mu.Lock()
	defer x.mu.Unlock()
	c.group.failed = sets.New[types.UID]()
	for _, p := range c.Pods {
		c.group.failed.Insert(p.UID)
	}
}

// Without is a group's simulation in which the policies' counts of pods lack the absent ones.
func (x *Cycles) Without(absent *world.Absent, simulate fwk.PodGroupSchedulingFunc) fwk.PodGroupSchedulingFunc {
	set := func(to *world.Absent) {
		defer x.mu.Unlock()
		x.lock().absent = to
	}
	return func(ctx context.Context) (*fwk.PodGroupAssignments, *fwk.Status) {
		set(absent)
		defer set(nil)
		return simulate(ctx)
	}
}

// StartSimulation says that the groups' cycles from here on are part of the one
// that the scheduler is at.
func (x *Cycles) StartSimulation() {
	s := x.lock()
	defer x.mu.Unlock()
	s.simulating, s.own = true, len(s.group.cycles)
}

// EndSimulation ends the cycles of a simulation and goes back to the scheduler's
// own nodes.
func (x *Cycles) EndSimulation(handle fwk.Handle) error {
	nodes, err := handle.SnapshotSharedLister().NodeInfos().List()
	if err != nil {
		return err
	}
	s := x.lock()
	defer x.mu.Unlock()
	for _, c := range s.open {
		c.End()
	}
	s.open = nil
	set := x.Active.Load()
	if s.group != nil {
		set, s.group.kept = s.group.set, groupMemory{}
	}
	if g := s.group; s.simulating && g != nil && s.own < len(g.cycles) {
		for _, c := range g.cycles[s.own:] {
			c.End()
		}
		g.cycles = slices.Delete(g.cycles, s.own, len(g.cycles))
	}
	s.simulating = false
	s.noteNodes(set, nodes, x.world.Clock())
	return nil
}
