// SPDX-License-Identifier: Apache-2.0

package berth

import (
	"slices"

	"github.com/berth-scheduler/berth/abi"
)

// Cycle is one attempt to schedule a pod. It is valid during the call.
type Cycle struct {
	guest  *guest
	point  abi.Point
	id     uint64
	now    Time
	handle uint32
	nodes  uint32
	lost   bool                // the state, with its instance
	group  uint32              // handle of the state of the pod's group
	space  *space              // of what it reads
	reply  reply               // what it answers beside a status
	finish func(*Cycle, frame) // writes the reply; nil where there is none
}

// Now is the wall clock, the same for the whole cycle; 0 for pure policies, whose
// answers mustn't depend on it.
func (c *Cycle) Now() Time { return c.now }

// NodeCount is the number of nodes that the scheduler knows, whatever a pod may
// run on; 0 outside a cycle and for pure policies, whose answers mustn't depend on
// it.
func (c *Cycle) NodeCount() int { return int(c.nodes) }

// State is what a policy keeps from one point of a cycle to the next.
type State interface {
	// Clone returns a copy that can be changed without changing the original.
	// The scheduler tries changes on clones: preemption, nominated pods.
	Clone() State
}

// SetState keeps v for the cycle's later points, in place of what was kept
// before; [Cycle.State] finds it. It may be called in PreFilter, PreScore and from Reserve
// to Bind, and where there is state already, in AddPod and RemovePod. In
// GeneratePlacements it is the group's state, which the points of the group find by
// State and those of its pods by GroupState; in ScorePlacement it is that of one
// placement. Anywhere else it panics.
func (c *Cycle) SetState(v State) {
	switch c.point {
	case abi.PreFilter, abi.PreScore, abi.GeneratePlacements, abi.ScorePlacement:
	case abi.Reserve, abi.Permit, abi.PreBindPreFlight, abi.PreBind, abi.Bind:
	case abi.AddPod, abi.RemovePod:
		if c.handle == 0 {
			panic("berth: SetState in " + pointName(c.point) + ": PreFilter set no state")
		}
	default:
		panic("berth: SetState in " + pointName(c.point) + ": cycle state may only be read there")
	}
	c.handle = c.guest.states.set(c.handle, c.id, c.point == abi.ScorePlacement, v)
}

// State returns the cycle's state. ok is false if no point of this cycle set one,
// as where PreFilter returned Skip: Score is called all the same, unless PreScore
// returns Skip, too.
//
//	counts, ok := c.State[*counts]()
//
// State dies with its instance, after a panic or at a limit. The points that could
// have read it aren't called then; failurePolicy decides. Unreserve and PostBind are
// called without it: see StateLost. A state of another type than T is a panic.
func (c *Cycle) State[T State]() (state T, ok bool) { return stateAs[T](c.guest.states.get(c.handle)) }

// StateLost says, in Unreserve and PostBind, that the cycle had state and lost it
// with its instance.
func (c *Cycle) StateLost() bool { return c.lost }

// GroupState is State for the state that GeneratePlacements set for the
// group of the cycle's pod. It must not be changed.
func (c *Cycle) GroupState[T State]() (state T, ok bool) {
	return stateAs[T](c.guest.states.get(c.group))
}

// StateOf is [Cycle.State].
//
// Deprecated: Use the method. go fix changes the calls.
//
//go:fix inline
func StateOf[T State](c *Cycle) (T, bool) { return c.State[T]() }

// GroupStateOf is [Cycle.GroupState].
//
// Deprecated: Use the method. go fix changes the calls.
//
//go:fix inline
func GroupStateOf[T State](c *Cycle) (T, bool) { return c.GroupState[T]() }

func stateAs[T State](v State) (state T, ok bool) {
	if v == nil {
		return state, false
	}
	if state, ok = v.(T); !ok {
		panic("berth: the cycle's state is of another type than it is read as")
	}
	return state, true
}

// states are the cycle states of an instance. Few live at once: one a cycle and
// one a candidate of a preemption.
type states struct {
	entries []stateEntry // by ascending handle
	last    uint32
}

type stateEntry struct {
	handle uint32
	cycle  uint64
	trial  bool // set in ScorePlacement: of one placement
	value  State
}

// find is a state's entry. Handle 0 is none.
func (st *states) find(handle uint32) *stateEntry {
	lo, hi := 0, len(st.entries)
	for lo < hi {
		mid := (lo + hi) / 2
		switch e := &st.entries[mid]; {
		case e.handle == handle:
			return e
		case e.handle < handle:
			lo = mid + 1
		default:
			hi = mid
		}
	}
	return nil
}

func (st *states) get(handle uint32) State {
	if handle == 0 {
		return nil
	}
	e := st.find(handle)
	if e == nil {
		panic("berth: the cycle's state is gone") // no host asks then
	}
	return e.value
}

func (st *states) set(handle uint32, cycle uint64, trial bool, v State) uint32 {
	if e := st.find(handle); e != nil && e.trial == trial {
		e.value = v
		return e.handle
	}
	return st.add(stateEntry{cycle: cycle, trial: trial, value: v})
}

func (st *states) add(e stateEntry) uint32 {
	st.last++
	if st.last == 0 {
		panic("berth: no handles are left")
	}
	e.handle = st.last
	st.entries = append(st.entries, e)
	return e.handle
}

func (st *states) clone(handle uint32) uint32 {
	e := st.find(handle)
	if e == nil {
		return 0
	}
	return st.add(stateEntry{cycle: e.cycle, value: e.value.Clone()})
}

// free drops a copy. It is among the last entries.
func (st *states) free(handle uint32) {
	for i := len(st.entries) - 1; i >= 0; i-- {
		if st.entries[i].handle == handle {
			st.entries = slices.Delete(st.entries, i, i+1)
			return
		}
	}
}

// end frees the states of a cycle.
func (st *states) end(cycle uint64) {
	kept := st.entries[:0]
	for _, e := range st.entries {
		if e.cycle != cycle {
			kept = append(kept, e)
		}
	}
	clear(st.entries[len(kept):])
	st.entries = kept
}
