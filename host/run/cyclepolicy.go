// SPDX-License-Identifier: Apache-2.0

package run

import (
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"
	"weak"

	v1 "k8s.io/api/core/v1"
	fwk "k8s.io/kube-scheduler/framework"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/answers"
	"github.com/berth-scheduler/berth/host/clip"
	"github.com/berth-scheduler/berth/host/guest"
	"github.com/berth-scheduler/berth/host/world"
)

// CyclePolicy is one matching policy in a cycle.
type CyclePolicy struct {
	*Version // nil if no version can run: blocked says why
	Entry    *Entry
	Blocked  *fwk.Status
	Unfit    bool           // the pod can't be shown to it
	filters  bool           // the version has Filter
	known    opened         // what it answered, until Reserve
	group    *groupPart     // the same version in the cycle of the pod's group; nil if there is none
	prepared bool           // it was its turn in PreFilter, and it didn't reject the pod at a node
	skip     bool           // PreFilter said Skip: no Filter, AddPod, RemovePod
	out      bool           // PreFilter said Error, so it lacks its state, and no point has Fail
	rejected *guest.Verdict // PreFilter said Unschedulable without a state

	hadRow weak.Pointer[row] // see forget
	later  answers.Verdicts  // where the memo has none for the cycle

	asked   [2]atomic.Uint32 // see askedAt
	slow    atomic.Int64     // time that it took for nodes: see tooSlow
	inGroup *policyTime      // in the attempt of the pod's group, if there is one
	ended   atomic.Uint32    // calls of Filter that ended at this policy
	refused atomic.Bool      // Filter has told the queue
	outlook *outlook         // the cycle's
	before  []*CyclePolicy   // those that are asked before it
	chunk   chunkSize        // of filter
	next    atomic.Int32     // place in Scene.Order of the next node to go along

	reasonsMu sync.Mutex
	reasons   []string // different ones that it gave
	silenced  bool     // it gave more
	named     []string // nodes that couldn't be shown

	avoids        neighbours // whose pods aren't shown
	withheld      []string   // namespaces whose declared objects aren't
	beganIsolated bool
	inSession     turn // see CyclePolicy.turn

	failed atomic.Pointer[guest.Fault] // the policy has failed for the rest of the cycle, on every instance
	alone  atomic.Bool                 // after a fault in a chunk each node is asked alone

	faulted   atomic.Bool // see Unsettled
	unsettled atomic.Bool

	left    atomic.Pointer[string] // why the policy was ignored, if it was
	binding atomic.Pointer[v1.Pod] // the pod, once only its own goroutine asks
	place   place                  // in the line of such pods
	undo    atomic.Bool            // Unreserve is owed for a Reserve
	Idle    bool                   // PreBind has no work

	Promised *world.Patch // at Reserve
}

// turn is how a policy's own instance stands with a cycle.
type turn struct {
	isolated  bool // see isolationTime
	started   bool
	gen       uint64        // generation of the instance that holds the states
	states    bool          // the guest holds states of this cycle
	ranked    time.Duration // the time of score_placement
	faults    int
	split     bool // see blameChunk
	charged   bool // a fault counts for the policy's health
	neverFits bool // its states were lost for memory, as they would be again: see yieldCycles
	keeps     *int // session.kept that it is counted in, which may be a former's by now
}

// turn is for who has the session, since the same lock guards it.
func (cp *CyclePolicy) turn(*session) *turn { return &cp.inSession }

// open makes the policy ready for a cycle that nobody else knows yet.
func (cp *CyclePolicy) open(c *world.Scene, likely *row) {
	cp.place.party = world.NamespaceOf(c.About())
	if cp.group != nil { // where the group's state is
		cp.beganIsolated = cp.group.cp.beganIsolated
	} else {
		cp.beganIsolated = cp.isolation.has(world.NamespaceOf(c.About()), c.Now)
	}
	for _, n := range cp.avoided.all(c.Now) {
		switch {
		case !n.avoidedBy(world.NamespaceOf(c.About())):
		case n.objects:
			cp.withheld = append(cp.withheld, n.namespace)
		default:
			cp.avoids = append(cp.avoids, n)
		}
	}
	if cp.singly.has(world.NamespaceOf(c.About()), c.Now) {
		cp.alone.Store(true)
	}
	shown := &cp.views
	if cp.inSession.isolated = cp.beganIsolated; cp.beganIsolated {
		shown = &cp.isolatedViews
	}
	if cp.known.verdicts = &cp.later; c.Pod != nil && (cp.Points[abi.Filter] || cp.Points[abi.Score]) {
		cp.filters = cp.Points[abi.Filter]
		cp.openMemo(c, shown, likely)
		cp.chunk.begin(cp, abi.Filter)
	}
	if cp.known.row != nil {
		cp.hadRow = cp.known.row.self
	}
}

// forget drops the answers about nodes when the pod has one. The memo's limit counts only what the memo
// has, and thousands of pods may wait for approval, or be simulated in a group. A group's preemption
// may still filter.
func (cp *CyclePolicy) forget() {
	cp.known, cp.chunk.worked, cp.reasons = opened{verdicts: &cp.later, versions: cp.known.versions, slots: cp.known.slots}, nil, nil
}

// askedAt counts the nodes that weren't known at Filter, or at Score.
func (cp *CyclePolicy) askedAt(p abi.Point) *atomic.Uint32 { return &cp.asked[byPoint(p)] }

// byPoint is the place of Filter or Score in a pair.
func byPoint(p abi.Point) int {
	if p == abi.Filter {
		return 0
	}
	return 1
}

// chunkSize is how many nodes the next call is about. The first is about one: what goes wrong there is
// told as it is, with the cycle's state. A policy without such a state goes on where it was with the
// last pod of the row.
type chunkSize struct {
	next   atomic.Int32
	worked *atomic.Int32 // the row's; nil if the first call is about one
}

func (n *chunkSize) begin(cp *CyclePolicy, p abi.Point) {
	if cp.known.row != nil && !cp.keepsState() {
		n.worked = &cp.known.row.chunks[byPoint(p)]
		n.next.Store(n.worked.Load())
	}
}

func (n *chunkSize) of(cp *CyclePolicy) int {
	if cp.alone.Load() {
		return 1
	}
	return max(1, int(n.next.Load()))
}

// grow follows a call about so many nodes. One about more may run out of fuel.
func (n *chunkSize) grow(nodes int, times int32) {
	n.next.Store(min(max(1, n.next.Load())*times, MaxChunk))
	if n.worked != nil && int32(nodes) > n.worked.Load() {
		n.worked.Store(int32(nodes))
	}
}

// end ends the policy's part in a cycle, in which so many nodes were known.
func (cp *CyclePolicy) end(c *world.Scene, known uint64) {
	t := Part{Cp: cp, scene: c}.with(cp.lock(), abi.Unreserve)
	defer t.end()
	t.freeStates()
	cp.reasonsMu.Lock()
	cp.reasons = nil // the scheduler keeps the cycles of a group's rejected pods
	cp.reasonsMu.Unlock()
	if t.turn.keeps != nil {
		*t.turn.keeps--
	}
	delete(t.users.states, t.turn)
	if row := cp.hadRow.Value(); row != nil {
		row.looked.Store(uint32(cp.outlook.filtered.Sum()))
	}
	if (t.turn.started || known > 0) && t.turn.faults == 0 && cp.failed.Load() == nil {
		t.Health.okOf(InCycles, world.NamespaceOf(c.About()), c.World.Clock())
		t.worked(InCycles)
	}
}

// freeStates has the policy free what it keeps for the cycle. A group's attempt may end with thousands of
// these calls in a row, and none can be left out. If they take too long, the states go with the instance.
func (t *Talk) freeStates() {
	if !t.turn.states || !t.lives(t.turn.gen) || t.abandons() {
		return
	}
	t.restarts.served = world.NamespaceOf(t.scene.About())
	begun := time.Now()
	err := t.inst.EndCycle(t.scene.ID)
	if g := t.Cp.inGroup; err == nil && !t.counted.IsZero() && g.ends.Add(int64(time.Since(begun))) > g.most.Load() {
		_ = t.inst.Close()
		err = &guest.Fault{Cause: guest.Fuel, Err: fmt.Errorf("want all calls of cycle_end for this pod group within %s, got more", time.Duration(g.most.Load()))}
	}
	if err != nil {
		t.charge(err)
	}
}

// groupPart is a policy in the cycle of a group's own points.
type groupPart struct {
	cp    *CyclePolicy
	state *uint32
}

// handle is that of what the policy keeps for the group, 0 for nothing: it dies with its
// instance.
func (g *groupPart) handle(s *session) uint32 {
	if g == nil || !g.cp.turn(s).states || g.cp.turn(s).gen != s.gen || s.inst.Dead() {
		return 0
	}
	return *g.state
}

// died says whether the policy kept something for the group, in an instance that is no more.
func (g *groupPart) died(s *session) bool { return g != nil && *g.state != 0 && g.handle(s) == 0 }

// Status turns a guest's verdict into the framework's; the reasons have the
// policy's name already. Statuses aren't shared: the framework writes to them.
func Status(v guest.Verdict) *fwk.Status {
	if v.Code == abi.Success {
		return nil
	}
	if v.Code == abi.Error {
		v = asLogged(v)
	}
	return fwk.NewStatus(fwk.Code(v.Code), v.Reasons[:len(v.Reasons):len(v.Reasons)]...)
}

// asLogged cuts the reasons of a verdict that the scheduler logs as an error.
func asLogged(v guest.Verdict) guest.Verdict {
	if text := strings.Join(v.Reasons, ", "); len(text) > MaxErrorText {
		v.Reasons = []string{clip.Dotted(text, MaxErrorText)}
	}
	return v
}

// MaxErrorText is in bytes. The scheduler logs the error of each attempt, whatever the policy's limit on log lines is.
const MaxErrorText = 512
