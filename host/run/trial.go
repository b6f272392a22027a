// SPDX-License-Identifier: Apache-2.0

package run

import (
	"slices"

	fwk "k8s.io/kube-scheduler/framework"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/locked"
	"github.com/berth-scheduler/berth/host/world"
)

// Trial is a copy of a cycle's state that is needed for a moment, with the copies that are made of it. One
// policy may ask for thousands in a cycle, and each is in the memory of all policies that have a state.
// A nil one does nothing.
type Trial struct{ copies locked.Value[[]*CycleState] }

// Try begins a trial with a new copy.
func (cs *CycleState) Try() *Trial {
	if cs == nil {
		return nil
	}
	new(Trial).add(cs)
	cs.preempts, cs.tries = true, true
	return cs.trial
}

func (t *Trial) add(cs *CycleState) *CycleState {
	if cs.trial = t; t != nil {
		copies := t.copies.Lock()
		defer t.copies.Unlock()
		*copies = append(*copies, cs)
	}
	return cs
}

// PutsBack says whether AddPod undoes RemovePod for all policies.
func (c *Cycle) PutsBack() bool {
	return !slices.ContainsFunc(c.Policies, func(cp *CyclePolicy) bool {
		return cp.Version != nil && cp.Points[abi.AddPod] != cp.Points[abi.RemovePod]
	})
}

// End has the policies free what they copied.
func (t *Trial) End() { t.keep(0) }

// keep frees all copies but the first n.
func (t *Trial) keep(n int) {
	if t == nil {
		return
	}
	copies := t.copies.Lock()
	done := slices.Clone((*copies)[n:])
	*copies = (*copies)[:n]
	t.copies.Unlock()
	for _, cs := range done {
		for i, owned := range cs.owned {
			if owned {
				cs.Part(i).free()
			}
		}
	}
}

// changes is called before AddPod or RemovePod changes a state. A search for victims has a copy made for
// nominated pods each time that it has changed its own state. The last of these is of no more use then.
func (cs *CycleState) changes(p abi.Point, node string) {
	switch {
	case cs.trial == nil && cs.origin == nil && cs.Group != 0: // a group's preemption changes the states of its pods
		cs.Try()
	case cs.tries:
		cs.trial.keep(1)
	case p == abi.RemovePod || cs.origin == nil:
		cs.preempts = true
	case !cs.preempts && !cs.changed:
		cs.noteNominated(node)
	}
}

// noteNominated has a copy for the nominated pods of a node freed by Filtered.
func (cs *CycleState) noteNominated(node string) {
	trials := cs.nominated.Lock()
	defer cs.nominated.Unlock()
	if *trials == nil {
		*trials = map[string]*Trial{}
	}
	if (*trials)[node] == nil {
		(*trials)[node] = new(Trial)
	}
	(*trials)[node].add(cs)
	cs.Cycles.copied.Store(true)
}

// Filtered says that all plugins are done with a node. The framework copies the state for each node that has
// nominated pods, in anybody's attempt, and a few hundred copies would fill a policy's memory.
func (x *Cycles) Filtered(state fwk.CycleState, ni fwk.NodeInfo) {
	if !x.copied.Load() {
		return
	}
	cs := x.StateOf(state)
	if cs == nil {
		return
	}
	trials := *cs.nominated.Lock()
	t := trials[ni.Node().Name]
	delete(trials, ni.Node().Name)
	cs.nominated.Unlock()
	t.End()
}

func (x Part) free() {
	if x.Cp.tooSlow() { // it goes with the cycle
		return
	}
	t := x.talk(abi.RemovePod)
	defer t.end()
	if t.lives(t.turn.gen) {
		t.restarts.served = world.NamespaceOf(t.scene.About())
		if err := t.inst.FreeState(*x.state); err != nil {
			t.fail(err)
		}
	}
}

// try makes ready for a call about a state that AddPod or RemovePod changes. There may be any
// number of these in a cycle, so a guest that litters may collect its garbage in between.
func (t *Talk) try() error {
	if t.scene.Simulated() && t.point == abi.Filter && !t.preempts { // a group's pods are filtered so in any case
		return t.setMoved()
	}
	if t.trialCalls++; t.trialCalls%gcEvery == 0 && t.inst.Litters() {
		if err := t.inTime(0, t.inst.GC); err != nil {
			return err
		}
	}
	return t.setMoved()
}
