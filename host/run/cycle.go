// SPDX-License-Identifier: Apache-2.0

// Package run has policies asked in scheduling cycles.
//
// A Cycle is one turn of the scheduler, for a pod or for a pod group. It pins the versions of
// the policies that match (a CyclePolicy each), and a CycleState is what they know in one state
// of it: the framework copies it to try what would be without a pod. All points ask in one way:
// a Part of the state makes a Talk, which has the version's instance, its accounts and its
// faults. A node whose answer is known never comes that far: see filter.go, memo.go and joint.go.
package run

import (
	"cmp"
	"errors"
	"maps"
	"math/big"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/framework"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/index"
	"github.com/berth-scheduler/berth/host/locked"
	"github.com/berth-scheduler/berth/host/metrics"
	"github.com/berth-scheduler/berth/host/view"
	"github.com/berth-scheduler/berth/host/world"
)

// StateKey is where a cycle's state is in the framework's CycleState.
const StateKey fwk.StateKey = "berth"

// Cycle is one pod's scheduling attempt: the versions that it began with, and
// what they answered.
type Cycle struct {
	world.Scene
	outlook

	Cycles   *Cycles
	Serial   uint64      // of its active set, which would keep the replaced versions of all policies in memory
	group    *groupCycle // of a pod-group simulation, where generations don't tell what changed
	Policies []*CyclePolicy
	shunning []*CyclePolicy // see CyclePolicy.shuns
	without  []LeftOut      // policies that match, but can't run and are ignored
	narrowed []string       // policies that left only the nodes of Order
	within   big.Int        // a bit for each place of Order: thousands of cycles may be kept
	sets     []*scoreSet    // one a PreScore
	sampling sampling       // of slots at Filter
	Rejected bool           // as unschedulable in PreFilter, so no node was tried
	Patched  world.Patch    // by PreBind
	apart    int            // the first policy that filters and isn't in the joint

	nominated locked.Value[map[string]*Trial] // by node: see Filtered

	Tried    atomic.Int32 // nodes, if the pod is in a group
	Fits     atomic.Bool  // some node has passed the filters of all plugins
	Reserved atomic.Bool  // past Reserve: ends with PostBind or Unreserve
	assumed  atomic.Bool  // was past Reserve: a group's simulation may come back to it
	ended    sync.Once
	Done     atomic.Bool // ended: its versions may be closed
}

// CycleState is a cycle in a CycleState. Clones share the cycle; what AddPod
// and RemovePod change is copied when they do.
type CycleState struct {
	*Cycle
	origin *CycleState // nil in begin's; keeps that one from being cleaned up before its clones
	trial  *Trial      // that it is a copy for, if any
	whole  *joint      // the cycle's, if it speaks for all policies in this state

	reprieve *reprieve // nil outside kube-scheduler's preemption

	mu       sync.Mutex
	changed  bool     // by AddPod or RemovePod
	preempts bool     // it is changed to find victims, and not only for nominated pods, as in any attempt
	reserves int      // so far
	tries    bool     // its trial began with it
	states   []uint32 // handles, by index in cycle.policies
	owned    []bool   // states[i] was made for this clone
	scores   *scoreSet
	ranks    map[*fwk.Placement][]rank // of a group's own points: a rank a policy
	moves    []world.Moves             // by index in cycle.policies; nil before AddPod and RemovePod, or if no policy counts pods

	noted        *PolicyScores
	nodeMix      mixture[int64] // by token
	placementMix mixture[*fwk.Placement]
}

// Part is a policy's part in this state of the cycle.
func (cs *CycleState) Part(i int) Part {
	part := Part{Cp: cs.Policies[i], scene: &cs.Scene, state: &cs.states[i], owned: &cs.owned[i], preempts: cs.preempts}
	if cs.moves != nil {
		part.moves = cs.moves[i]
	}
	return part
}

// Ask asks a policy at a point; see part.ask. A policy that is excluded is only told how the attempt has ended.
func (cs *CycleState) Ask(i int, p abi.Point, say func(t *Talk) (*fwk.Status, error)) *fwk.Status {
	if !Rules[p].Outside || Rules[p].told {
		return cs.Part(i).ask(p, say)
	}
	if cs.Excludes(cs.Policies[i]) {
		return nil
	}
	return cs.Part(i).ask(p, func(t *Talk) (*fwk.Status, error) {
		if cs.Excludes(t.Cp) { // since the pod has lined up
			return nil, nil
		}
		return say(t)
	})
}

// Clone is called concurrently; the guest isn't asked before AddPod or
// RemovePod changes the copy.
func (cs *CycleState) Clone() fwk.StateData {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	moves := slices.Clone(cs.moves)
	for i := range moves {
		moves[i] = moves[i].Clone()
	}
	return cs.trial.add(&CycleState{
		Cycle:    cs.Cycle,
		origin:   cmp.Or(cs.origin, cs),
		reprieve: cs.reprieve,
		changed:  cs.changed,
		preempts: cs.preempts,
		states:   slices.Clone(cs.states),
		owned:    make([]bool, len(cs.owned)),
		scores:   cs.scores,
		moves:    moves,
	})
}

// Cycles are the scheduling cycles of one scheduler, and the policies that decide in them.
type Cycles struct {
	world  *world.World
	Active atomic.Pointer[ActiveSet]
	had    atomic.Bool // policies in an earlier set
	// Refused is told that a policy turned down the pod of a cycle; over, that a cycle has
	// ended.
	Refused func(c *Cycle, cp *CyclePolicy)
	over    func(c *Cycle)

	Running runningCycles
	last    lastState
	Scores  scoreStore
	joints  joints
	copied  atomic.Bool // for nominated pods, since a cycle last began: else Filtered needn't look for the state

	mu    sync.Mutex
	stage stage
}

// stage is what the scheduler is at. Who has it got it from lock.
type stage struct {
	*Cycles
	open       []*Cycle         // begun, and not known to have ended: one, or those of group
	group      *groupCycle      // that the scheduler is at
	simulating bool             // this host runs a simulation that looks for victims
	absent     *world.Absent    // in such a simulation, also one of kube-scheduler
	own        int              // cycles that group had when the simulation began
	overran    expiring[string] // groups with sets of nodes that weren't tried, by key
	swept      time.Time        // when outdated views were dropped
	kinds      kinds
	count      uint64
	groups     uint64
	serial     uint64 // of the set that the last cycle had
}

func (x *Cycles) lock() *stage {
	x.mu.Lock()
	return &x.stage
}

// Init makes cycles ready for a scheduler without policies.
func (x *Cycles) Init(w *world.World, refused func(c *Cycle, cp *CyclePolicy), over func(c *Cycle)) {
	x.world, x.Refused, x.over, x.stage.Cycles = w, refused, over, x
	x.Scores.index, x.joints.limit = &w.Index, jointBytes
	x.Active.Store(NewActiveSet(0, nil))
}

// Swap has another set of policies decide from now on.
func (x *Cycles) Swap(set *ActiveSet) {
	if x.HasPolicies() {
		x.had.Store(true)
	}
	x.Active.Store(set)
	x.last.forget()
	x.joints.forget()
}

// End ends all cycles: the scheduler has stopped.
func (x *Cycles) End() {
	s := x.lock()
	s.open = nil
	if s.group != nil {
		s.group.end()
	}
	x.mu.Unlock()
	for _, c := range x.Running.all() { // also those that wait in Permit, or bind
		c.End()
	}
}

// Begin starts a cycle for a pod and ends those before. It returns nil if no
// policy matches. All pods of a pod group's cycle get the same active set.
func (x *Cycles) Begin(state fwk.CycleState, profile string, pod *v1.Pod, nodes []fwk.NodeInfo) *CycleState {
	wanted := time.Now()
	s := x.lock()
	defer x.mu.Unlock()
	if x.world.Closed.Load() {
		state.Write(StateKey, Idle{})
		return nil
	}
	x.copied.Store(false)
	group := s.turn(state.GetPodGroupSchedulingCycle(), profile, pod, nodes)
	set := x.Active.Load()
	if group != nil {
		set = group.set
	}
	policies, without, ok := pin(set, profile, pod, x.world.Clock())
	for !ok {
		set = x.Active.Load()
		policies, without, ok = pin(set, profile, pod, x.world.Clock())
	}
	if group != nil {
		policies, without = s.inTime(pod, policies, without)
	}
	if set.Serial != s.serial {
		s.serial = set.Serial
		metrics.SwapWait.Observe(time.Since(wanted).Seconds())
	}
	if len(policies) == 0 {
		state.Write(StateKey, Idle{without})
		return nil
	}
	s.count++
	c := &Cycle{
		Scene:  world.Scene{World: x.world, ID: s.count, Profile: profile, Pod: pod, Heavy: Heavy(pod), Now: x.world.Clock(), Nodes: len(nodes), Group: group.number(), Absent: s.absent, Listed: x.world.GroupFuel(pod)},
		Cycles: x, Serial: set.Serial, group: group, Policies: policies, without: without,
	}
	c.sampling = samplingOf(&c.Scene)
	s.noteNodes(set, nodes, c.Now)
	if group != nil {
		joinPolicies(policies, state.GetPodGroupSchedulingCycle())
	}
	kind := s.kinds.of(set, &c.Scene, policies)
	for i, cp := range policies {
		cp.outlook, cp.before = &c.outlook, policies[:i]
		if cp.Version != nil {
			cp.open(&c.Scene, kind.row(i))
			kind.note(i, cp)
		}
	}
	cs := &CycleState{Cycle: c, states: make([]uint32, len(c.Policies)), owned: make([]bool, len(c.Policies))}
	state.Write(StateKey, cs)
	x.last.set(state, cs)
	if x.Active.Load() != set { // a swap didn't see it: see lastState
		x.last.forget()
	}
	runtime.AddCleanup(cs, func(c *Cycle) { c.End() }, c)
	s.open = append(s.open, c)
	x.Running.add(c)
	return cs
}

// pin holds the versions of the policies that match a pod; without are those that
// are to be ignored. It is false if one of the versions is closed already: the set
// is no longer the active one.
func pin(set *ActiveSet, profile string, pod *v1.Pod, now time.Time) (policies []*CyclePolicy, without []LeftOut, ok bool) {
	var buf [8]*Entry
	var unfit error
	matching := set.Matching(buf[:0], profile, pod)
	all := make([]CyclePolicy, len(matching))
	for i, e := range matching {
		if i == 0 {
			unfit, policies = view.Fits(pod), make([]*CyclePolicy, 0, len(matching))
		}
		cp := &all[i]
		cp.Entry = e
		cp.Version, cp.Blocked = e.AvailableTo(pod.Namespace, now)
		if unfit != nil && cp.Version != nil {
			cp.Version.hidden(pod, unfit.Error())
			if !cp.Version.needed(InCycles) {
				without = append(without, LeftOut{e.Name, unfit.Error()})
				continue
			}
			cp.Version, cp.Unfit = nil, true
			cp.Blocked = fwk.NewStatus(fwk.UnschedulableAndUnresolvable, e.Name+": "+unfit.Error())
		}
		switch {
		case cp.Version == nil && cp.Blocked == nil:
			without = append(without, LeftOut{e.Name, e.WhyOut()})
		case cp.Version == nil:
			policies = append(policies, cp)
		case cp.Version.Retain():
			cp.Version.asked.Store(true)
			policies = append(policies, cp)
		default:
			for _, cp := range policies {
				if cp.Version != nil {
					cp.Release()
				}
			}
			return nil, nil, false
		}
	}
	return policies, without, true
}

// StateOf finds the cycle's state. nil means that Berth has nothing to say in
// this cycle.
func StateOf(state fwk.CycleState) *CycleState {
	d, err := state.Read(StateKey)
	if err != nil {
		return nil
	}
	cs, _ := d.(*CycleState)
	return cs
}

// lastState is the state of the cycle that began last: finding it in a CycleState
// takes an allocation and longer than looking up a verdict. It keeps both alive,
// and so the versions of a cycle that nobody ends; whoever changes the active set
// has it forgotten, or a replaced version would stay until the next pod comes.
// [measured: weak pointers make a look-up twice as long]
type lastState struct {
	pair atomic.Pointer[statePair]
}

type statePair struct {
	in *framework.CycleState
	is *CycleState
}

func (l *lastState) set(in fwk.CycleState, is *CycleState) {
	if s, ok := in.(*framework.CycleState); ok {
		l.pair.Store(&statePair{s, is})
	}
}

func (l *lastState) forget() { l.pair.Store(nil) }

// StateOf is the function of the name, quicker for the cycle that began last.
func (x *Cycles) StateOf(state fwk.CycleState) *CycleState {
	if cs := x.Current(state); cs != nil {
		return cs
	}
	return StateOf(state)
}

// Current is the state of the cycle that began last, if it is this one and no copy; else nil.
func (x *Cycles) Current(state fwk.CycleState) *CycleState {
	if p := x.last.pair.Load(); p != nil {
		if s, ok := state.(*framework.CycleState); ok && p.in == s {
			return p.is
		}
	}
	return nil
}

// Idle marks a cycle that has begun and in which no policy has a say.
type Idle struct{ without []LeftOut }

// Clone is the same: nothing in it changes.
func (i Idle) Clone() fwk.StateData { return i }

// Begun says whether a cycle began, with or without policies.
func Begun(state fwk.CycleState) bool {
	_, err := state.Read(StateKey)
	return err == nil
}

// End frees what the cycle holds, once.
func (c *Cycle) End() {
	c.ended.Do(func() {
		c.Done.Store(true)
		defer c.Cycles.Running.remove(c) // the pod has its node until then: see Hurry
		c.Cycles.over(c)
		filtered := c.filtered.Sum()
		for _, cp := range c.Policies {
			if cp.Version == nil {
				continue
			}
			cp.end(&c.Scene, c.lookedUp(cp, &filtered))
			cp.Release()
		}
	})
}

// ErrClosed is the answer of points that are reached when the host is closed:
// nobody may go on without the policies' say.
var ErrClosed = errors.New("the scheduler ends")

// runningCycles are those of pods that haven't ended. It is safe for concurrent
// use.
type runningCycles struct {
	mu sync.Mutex
	of index.Map[types.UID, *Cycle, bool] // by pod
}

func (r *runningCycles) add(c *Cycle) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.of.Put(c.Pod.UID, c, true)
}

func (r *runningCycles) remove(c *Cycle) {
	if c.Pod == nil { // a group's
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.of.Delete(c.Pod.UID, c)
}

func (r *runningCycles) all() (list []*Cycle) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, cycles := range r.of {
		list = slices.AppendSeq(list, maps.Keys(cycles))
	}
	return list
}

// lookedUp accounts for the nodes that were asked for and known, and returns how many
// these were.
func (c *Cycle) lookedUp(cp *CyclePolicy, filtered *uint64) (known uint64) {
	account := func(p abi.Point, calls uint64, asked uint32) {
		hits := calls - min(calls, uint64(asked))
		known += hits
		cp.meters.lookedUp(p, hits)
	}
	if cp.filters && !cp.skip {
		account(abi.Filter, *filtered, cp.askedAt(abi.Filter).Load())
		*filtered -= min(*filtered, uint64(cp.ended.Load())) // the others come to the next policy
	}
	var scored uint64
	for _, set := range c.sets {
		for k := range set.policies {
			if set.policies[k].cp == cp {
				scored += set.scored.Sum()
			}
		}
	}
	if scored > 0 {
		account(abi.Score, scored, cp.askedAt(abi.Score).Load())
	}
	return known
}

// note counts a pod that AddPod or RemovePod is about.
func (cs *CycleState) note(pod *v1.Pod, ni fwk.NodeInfo, by int) {
	for i, cp := range cs.Policies {
		if cp.Version == nil || len(cp.Counts) == 0 {
			continue
		}
		if cs.moves == nil {
			cs.moves = make([]world.Moves, len(cs.Policies))
		}
		cs.moves[i] = cs.moves[i].Add(cp.Counts, cs.Pod, pod, ni.Node(), by)
	}
}

// Needed are the versions that decided about pods past Reserve, with these pods: what they keep for them is
// in their instances. A cycle before Reserve that nobody has asked a version in for so long
// is over, which the framework doesn't say.
func (r *runningCycles) Needed() map[*Version][]types.UID {
	needed := map[*Version][]types.UID{}
	for _, c := range r.all() {
		if !c.Reserved.Load() {
			continue
		}
		for _, cp := range c.Policies {
			needed[cp.Version] = append(needed[cp.Version], c.Pod.UID)
		}
	}
	return needed
}

// Refuse is the status of a policy that turned the cycle's pod down.
func (c *Cycle) Refuse(cp *CyclePolicy, status *fwk.Status) *fwk.Status {
	c.Cycles.Refused(c, cp)
	return status
}

// HasPolicies says whether there is any policy, whichever pods it matches.
func (x *Cycles) HasPolicies() bool { return len(x.Active.Load().Entries) > 0 }

// HadPolicies says whether there is any policy, or was one since the scheduler started.
func (x *Cycles) HadPolicies() bool { return x.HasPolicies() || x.had.Load() }
