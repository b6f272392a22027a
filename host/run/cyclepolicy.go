// SPDX-License-Identifier: Apache-2.0

package run

import (
	"fmt"
	"strings"
	"sync"
	"sync/atomic"

	fwk "k8s.io/kube-scheduler/framework"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/guest"
	"github.com/berth-scheduler/berth/host/policy"
	"github.com/berth-scheduler/berth/host/world"
)

// MaxFaults is after how many faults a policy has failed for the rest of a
// cycle.
const MaxFaults = 3

// CyclePolicy is one matching policy in a cycle. What follows started is guarded
// by version.mu.
type CyclePolicy struct {
	*Version // nil if no version can run: blocked says why
	Entry    *Entry
	Blocked  *fwk.Status
	Unfit    bool             // the pod can't be shown to it
	filters  bool             // the version has Filter
	known    opened           // what it answered
	asked    [2]atomic.Uint32 // nodes that weren't known, in Filter and in Score
	ended    atomic.Uint32    // calls of Filter that ended at this policy
	refused  atomic.Bool      // Filter has told the queue

	reasonsMu sync.Mutex
	reasons   []string // different ones that it gave
	silenced  bool     // it gave more

	started  bool
	skip     bool           // PreFilter said Skip: no Filter, AddPod, RemovePod
	rejected *guest.Verdict // PreFilter said Unschedulable without a state
	gen      uint64         // generation of the instance that holds the states
	states   bool           // the guest holds states of this cycle
	faults   int
	group    *groupPart // the same version in the cycle of the pod's group; nil if there is none
	charged  bool       // a fault counts for the policy's health
	chunk    int        // nodes of the next guest call of filter
	next     int        // place in Scene.Order of the next node to go along
	keeps    *int       // version.kept that it is counted in, which may be a former's by now

	// What faults lead to holds on every instance: who finds the version's own one
	// busy must know without it. Both locks are held to write, either to read.
	faultsMu sync.Mutex
	failed   *guest.Fault // the policy has failed for the rest of the cycle
	alone    bool         // after a fault in a chunk each node is asked alone

	left atomic.Pointer[string] // why the policy was ignored, if it was
	undo atomic.Bool            // Unreserve is owed for a Reserve
	Idle bool                   // PreBind has no work
}

// Indices of CyclePolicy.asked.
const (
	inFilter = iota
	inScore
)

// end ends the policy's part in a cycle, in which so many nodes were known.
func (cp *CyclePolicy) end(c *world.Scene, known uint64) {
	t := Part{Cp: cp, scene: c}.with(cp.lock(), abi.Unreserve)
	defer t.end()
	if cp.states && t.inst != nil && !t.inst.Dead() && t.gen == cp.gen {
		if err := t.inst.EndCycle(c.ID); err != nil {
			t.charge(err)
		}
	}
	if cp.keeps != nil {
		*cp.keeps--
	}
	if (cp.started || known > 0) && cp.faults == 0 {
		t.Health.okOf(InCycles, world.NamespaceOf(c.About()), c.World.Clock())
		t.worked(InCycles)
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
	if g == nil || !g.cp.states || g.cp.gen != s.gen || s.inst.Dead() {
		return 0
	}
	return *g.state
}

// giveUp says that the policy has failed for the rest of the cycle, and returns the
// fault.
func (cp *CyclePolicy) giveUp(f *guest.Fault) *guest.Fault {
	cp.faultsMu.Lock()
	defer cp.faultsMu.Unlock()
	cp.failed = f
	return f
}

// askAlone has each node asked alone from now on: one of a chunk may be to blame
// for a fault.
func (cp *CyclePolicy) askAlone() {
	cp.faultsMu.Lock()
	defer cp.faultsMu.Unlock()
	cp.alone = true
}

// trouble is what faults have led to, for who doesn't hold the version's lock.
func (cp *CyclePolicy) trouble() (failed *guest.Fault, alone bool) {
	cp.faultsMu.Lock()
	defer cp.faultsMu.Unlock()
	return cp.failed, cp.alone
}

// OnFault is what a fault means for the pod at a point: nil if the policy is
// to be ignored, else an error status.
func (cp *CyclePolicy) OnFault(p abi.Point, f *guest.Fault) *fwk.Status {
	if cp.forgives(p, func() string { return faultText(p, f) }) {
		return nil
	}
	return fwk.NewStatus(fwk.Error, FaultReason(cp.Name, p, f))
}

// FaultReason is one line: policy, point, cause, and what a panic said.
func FaultReason(name string, p abi.Point, f *guest.Fault) string {
	return name + ": " + faultText(p, f)
}

func faultText(p abi.Point, f *guest.Fault) string {
	msg := fmt.Sprintf("%s: %s: %v", p, f.Cause, f.Err)
	if f.Panic != "" {
		msg += " (" + f.Panic + ")"
	}
	return msg
}

// forgives says whether the policy is to be ignored when it fails at a point,
// and notes why it failed: the first reason in a cycle is told.
func (cp *CyclePolicy) forgives(p abi.Point, why func() string) bool {
	if cp.Policy.OnFailure(p) != policy.Ignore {
		return false
	}
	cp.leave(why)
	return true
}

// ForgivesError is forgives for a verdict.
func (cp *CyclePolicy) ForgivesError(p abi.Point, said guest.Verdict) bool {
	return said.Code == abi.Error && cp.forgives(p, func() string { return strings.TrimPrefix(ErrorReason(cp.Name, p, said), cp.Name+": ") })
}

func (cp *CyclePolicy) leave(why func() string) {
	if cp.left.Load() == nil {
		s := why()
		cp.left.CompareAndSwap(nil, &s)
	}
}

// Status turns a guest's verdict into the framework's; the reasons have the
// policy's name already. Statuses aren't shared: the framework writes to them.
func Status(v guest.Verdict) *fwk.Status {
	if v.Code == abi.Success {
		return nil
	}
	return fwk.NewStatus(fwk.Code(v.Code), v.Reasons[:len(v.Reasons):len(v.Reasons)]...)
}

// ErrorReason is what a policy said with an error.
func ErrorReason(name string, p abi.Point, said guest.Verdict) string {
	if len(said.Reasons) > 0 {
		return said.Reasons[0]
	}
	return fmt.Sprintf("%s: %s: error", name, p)
}
