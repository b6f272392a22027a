// SPDX-License-Identifier: Apache-2.0

package run

import (
	"sync/atomic"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"
	fwk "k8s.io/kube-scheduler/framework"

	"github.com/berth-scheduler/berth/abi"
)

// A group's attempt has a cycle for each of its pods on each set of nodes, and nobody else is scheduled
// meanwhile. In all of them together a policy has GroupTime, and MemberTime for each pod that was tried.
// After that no cycle begins with it. What was found until then stays.
const (
	GroupTime  = 10 * time.Second
	MemberTime = 100 * time.Millisecond
)

// MaxPlaced is how often a group's pods may get a node in the sets that a policy proposed. The scheduler
// and all policies keep their states for each time.
const MaxPlaced = 1 << 15

const (
	slowGroup      = "this attempt of the pod group has taken too much time"
	slowPlacements = "its sets of nodes for the pod group take too long to try"
)

// groupTime is the time of a group's attempt.
type groupTime struct {
	tried    sets.Set[types.UID]
	took     map[*Version]*atomic.Int64
	preempts bool        // it has come to look for victims
	cut      *fwk.Status // why a cycle began without a policy, if one did

	proposer *Entry // the first policy that proposed several sets of nodes: all time since then is its own
	proposed time.Time
}

func newGroupTime() groupTime {
	return groupTime{tried: sets.New[types.UID](), took: map[*Version]*atomic.Int64{}}
}

func (g *groupTime) most() time.Duration { return GroupTime + time.Duration(len(g.tried))*MemberTime }

// admits has a policy's time in a new cycle count, and says whether it has any left.
func (g *groupTime) admits(cp *CyclePolicy) bool {
	if g.took[cp.Version] == nil {
		g.took[cp.Version] = new(atomic.Int64)
	}
	cp.inGroup = g.took[cp.Version]
	return time.Duration(cp.inGroup.Load()) <= g.most()
}

// inTime takes the policies out of a pod's cycle that have no time left. Nobody is evicted without them.
func (s *stage) inTime(pod *v1.Pod, pinned []*CyclePolicy, without []LeftOut) (policies []*CyclePolicy, _ []LeftOut) {
	g := &s.group.time
	g.tried.Insert(pod.UID)
	overdue := s.overdue()
	if overdue { // to ignore the policy would save no time
		policies = append(policies, g.block(g.proposer, pod, slowPlacements))
	}
	for _, cp := range pinned {
		v := cp.Version
		if v == nil || !overdue && g.admits(cp) {
			policies = append(policies, cp)
			continue
		}
		if v.Release(); overdue { // the group holds the version, too
			continue
		}
		if blocked := g.block(cp.Entry, pod, slowGroup); v.needed(InCycles) || g.preempts {
			policies = append(policies, blocked)
		} else {
			without = append(without, LeftOut{v.Name, slowGroup})
		}
	}
	return policies, without
}

// block is a policy that rejects the pod without being asked.
func (g *groupTime) block(e *Entry, pod *v1.Pod, why string) *CyclePolicy {
	if g.cut == nil {
		e.Version.Log(pod.Namespace, abi.LogWarning, "pod "+pod.Namespace+"/"+pod.Name+": "+why)
	}
	g.cut = fwk.NewStatus(fwk.UnschedulableAndUnresolvable, e.Name+": "+why)
	return &CyclePolicy{Entry: e, Blocked: g.cut, Unfit: true}
}

// overdue says whether no further set of nodes is tried.
func (s *stage) overdue() bool {
	g := &s.group.time
	return g.proposer != nil && (time.Since(g.proposed) > g.most() || len(s.open) >= MaxPlaced)
}

// CutShort is why a group's attempt wasn't made in full, nil if it was.
func (c *Cycle) CutShort() *fwk.Status {
	c.Cycles.mu.Lock()
	defer c.Cycles.mu.Unlock()
	return c.group.time.cut
}

// Proposed notes that a policy has the group simulated on several sets of nodes.
func (c *Cycle) Proposed(cp *CyclePolicy) {
	c.Cycles.mu.Lock()
	defer c.Cycles.mu.Unlock()
	if g := &c.group.time; g.proposer == nil {
		g.proposer, g.proposed = cp.Entry, time.Now()
	}
}
