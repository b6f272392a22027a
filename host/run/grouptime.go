// SPDX-License-Identifier: Apache-2.0

package run

import (
	"fmt"
	"math/rand/v2"
	"sync/atomic"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"
	fwk "k8s.io/kube-scheduler/framework"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/guest"
	"github.com/berth-scheduler/berth/host/world"
)

// A group's attempt has a cycle for each of its pods on each set of nodes, and nobody else is scheduled
// meanwhile. In all of them together a policy has GroupTime, and MemberTime for each pod that was tried.
// After that no cycle begins with it. What was found until then stays.
const (
	GroupTime  = 10 * time.Second
	MemberTime = 100 * time.Millisecond
)

const (
	slowGroup      = "this attempt of the pod group has taken too much time"
	slowPlacements = "its sets of nodes for the pod group take too long to try"
)

// overranFor is how long a group is remembered whose sets of nodes weren't all tried.
const overranFor = 10 * time.Minute

// groupTime is the time of a group's attempt.
type groupTime struct {
	tried    sets.Set[types.UID]
	took     map[*Version]*policyTime
	out      sets.Set[*Version] // have no time left, however many pods follow
	preempts bool               // it has come to look for victims
	cut      *fwk.Status        // why a cycle began without a policy, if one did

	proposal *proposal // the first of several sets of nodes
}

// policyTime is what a policy has taken of that, in nanoseconds.
type policyTime struct {
	all  atomic.Int64
	ends atomic.Int64 // in cycle_end
	late atomic.Int64 // at the points of isLate, beyond ordinaryView
	most atomic.Int64 // of each, for the pods that were tried so far

	stopped   atomic.Bool  // by overran
	said      atomic.Int64 // bytes of reasons
	disturbed atomic.Bool  // by a fault that another namespace caused
}

// isLate says whether calls may come for all pods in a row, without a new cycle: when a simulation is undone or carried out.
// Their fuel grows with the group.
func isLate(p abi.Point) bool { return p == abi.Reserve || p == abi.Permit || p == abi.Unreserve }

func (g *policyTime) took(p abi.Point, d time.Duration) {
	if g.all.Add(int64(d)); isLate(p) {
		g.late.Add(int64(max(d-ordinaryView, 0)))
	}
}

// overran is the fault of such a call after twice the policy's time, of which simulations may have used one half.
// The first ends the instance, whose reservations no unreserve would take back.
func (t *Talk) overran() *guest.Fault {
	g := t.Cp.inGroup
	if t.counted.IsZero() || !isLate(t.point) || g.late.Load() <= 2*g.most.Load() {
		return nil
	}
	f := &guest.Fault{
		Cause: guest.Fuel, Point: t.point, Strict: t.preempts,
		Err: fmt.Errorf("want all calls of reserve, permit and unreserve for this pod group within %s, got more", time.Duration(2*g.most.Load())),
	}
	if g.stopped.Swap(true) {
		return t.Cp.giveUp(f)
	}
	if t.restarts.served = world.NamespaceOf(t.scene.About()); t.inst != nil {
		_ = t.inst.Close()
	}
	return t.fail(f)
}

// proposal is sets of nodes for a group. All time since then counts for the policy.
type proposal struct {
	by    *Entry
	group string
	at    time.Time
	over  bool
	begun sets.Set[string] // groups that have had a set since then
}

// late says whether the time for the sets is over, after so many pods.
func (p *proposal) late(pods int) bool {
	if p.by.Version.ending() {
		return time.Since(p.at) > OffTime
	}
	return time.Since(p.at) > timeFor(pods)
}

func newGroupTime() groupTime {
	return groupTime{tried: sets.New[types.UID](), took: map[*Version]*policyTime{}, out: sets.New[*Version]()}
}

func timeFor(pods int) time.Duration { return GroupTime + time.Duration(pods)*MemberTime }

// admits has a policy's time in a new cycle count, and says whether it has any left.
func (g *groupTime) admits(cp *CyclePolicy, pod *v1.Pod) bool {
	v := cp.Version
	if g.took[v] == nil {
		g.took[v] = new(policyTime)
	}
	cp.inGroup = g.took[v]
	if cp.inGroup.most.Store(int64(timeFor(len(g.tried)))); !g.out.Has(v) && cp.inGroup.all.Load() > cp.inGroup.most.Load() {
		g.out.Insert(v)
		g.cutShort(cp.Entry, pod, slowGroup)
	}
	return !g.out.Has(v)
}

// overdue says whether no further set of nodes is tried.
func (s *stage) overdue(pod *v1.Pod) bool {
	g := &s.group.time
	p := g.proposal
	if p != nil && !p.over && (p.late(len(g.tried)) || len(s.open)+s.group.kept.rejected >= MaxPlaced) {
		p.over = true
		s.overran.add(p.group, time.Now(), overranFor)
		g.cutShort(p.by, pod, slowPlacements)
	}
	return p != nil && p.over
}

func (g *groupTime) cutShort(e *Entry, pod *v1.Pod, why string) {
	e.Version.Log(pod.Namespace, abi.LogWarning, "pod "+pod.Namespace+"/"+pod.Name+": "+why)
	g.cut = blocking(e, why).Blocked
}

// blocking is a policy that rejects a pod without being asked.
func blocking(e *Entry, why string) *CyclePolicy {
	return &CyclePolicy{Entry: e, Blocked: fwk.NewStatus(fwk.UnschedulableAndUnresolvable, e.Name+": "+why), Unfit: true}
}

// inTime takes the policies out of a pod's cycle that have no time left. Nobody is evicted without them.
func (s *stage) inTime(pod *v1.Pod, pinned []*CyclePolicy, without []LeftOut) (policies []*CyclePolicy, _ []LeftOut) {
	g := &s.group.time
	g.tried.Insert(pod.UID)
	overdue := s.overdue(pod)
	if overdue { // to ignore the policy would save no time
		policies = append(policies, blocking(g.proposal.by, slowPlacements))
	}
	for _, cp := range pinned {
		v := cp.Version
		if v == nil || !overdue && g.admits(cp, pod) {
			policies = append(policies, cp)
			continue
		}
		v.Release() // the group holds the version, too
		switch {
		case overdue:
		case v.needed(InCycles) || g.preempts:
			policies = append(policies, blocking(cp.Entry, slowGroup))
		default:
			without = append(without, LeftOut{v.Name, slowGroup})
		}
	}
	return policies, without
}

// CutShort is why a group's attempt wasn't made in full, nil if it was.
func (c *Cycle) CutShort() *fwk.Status {
	c.Cycles.mu.Lock()
	defer c.Cycles.mu.Unlock()
	return c.group.time.cut
}

// Proposed notes that a policy has the group simulated on several sets of nodes. If not all were tried the last
// time, it shuffles them. The only one that fits might else never have its turn.
func (c *Cycle) Proposed(cp *CyclePolicy, group string, placements []*fwk.Placement) {
	s := c.Cycles.lock()
	defer c.Cycles.mu.Unlock()
	g := &c.group.time
	if g.proposal == nil {
		g.proposal = &proposal{by: cp.Entry, group: group, at: time.Now(), begun: sets.New[string]()}
	}
	if s.overran.has(g.proposal.group, time.Now()) {
		rand.Shuffle(len(placements), func(i, j int) { placements[i], placements[j] = placements[j], placements[i] })
	}
}
