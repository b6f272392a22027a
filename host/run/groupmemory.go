// SPDX-License-Identifier: Apache-2.0

package run

import (
	"strings"

	fwk "k8s.io/kube-scheduler/framework"

	"github.com/berth-scheduler/berth/host/clip"
	"github.com/berth-scheduler/berth/host/guest"
)

// Until a group's attempt ends, the scheduler keeps a cycle for each of its pods in each set of nodes that fits.
// A policy chooses both how many these are and how large.
const (
	// MaxPlaced is how many there may be for the sets that a policy proposed. That of a rejected pod has a
	// status for each node, and nodesPerPlaced of these take as much as a cycle.
	MaxPlaced      = 1 << 15
	nodesPerPlaced = 64
	// GroupReasonBytes is after how many bytes a policy's reasons are cut to shortReason.
	GroupReasonBytes = 4 << 20
	shortReason      = 256
	// MaxGroupDomains is for how many topology domains all cycles keep their counts of pods, at about 45 bytes each.
	MaxGroupDomains = 1 << 21
)

// groupMemory is what is kept in addition to the open cycles.
type groupMemory struct {
	rejected int // pods in sets that fit, as they count for MaxPlaced
	inSet    int // the same in the set that is being tried
	domains  int
}

// pause is for a cycle that has a node, when the scheduler goes on to the next pod.
func (m *groupMemory) pause(c *Cycle) {
	c.Pause()
	if m.domains += c.Domains(); m.domains > MaxGroupDomains {
		c.MoveOn()
	}
}

// BeginSet is called before a group is tried on a set of nodes, and says why it isn't. It wouldn't do to reject each
// pod: any set fits a group that has its minimum already. The first set is always tried, for the sake of the group's parent.
func (x *Cycles) BeginSet(state fwk.PodGroupCycleState, group string) *fwk.Status {
	x.mu.Lock()
	defer x.mu.Unlock()
	g := proposing(state)
	if g == nil {
		return nil
	}
	p := g.time.proposal
	if g.kept.inSet = 0; p.over && p.begun.Has(group) {
		return fwk.NewStatus(fwk.Unschedulable, p.by.Name+": "+slowPlacements)
	}
	p.begun.Insert(group)
	return nil
}

// KeepSet is called after the last pod, if the set fits.
func (x *Cycles) KeepSet(state fwk.PodGroupCycleState) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if g := proposing(state); g != nil {
		g.kept.rejected += g.kept.inSet
	}
}

// proposing is a group's cycle, nil unless a policy has proposed sets in it.
func proposing(state fwk.PodGroupCycleState) *groupCycle {
	d, _ := RootOf(state).Read(groupKey)
	if g, ok := d.(*groupRef); ok && g.time.proposal != nil {
		return g.groupCycle
	}
	return nil
}

// brief is a verdict about a pod as it may be kept: see GroupReasonBytes.
func (cp *CyclePolicy) brief(said guest.Verdict) guest.Verdict {
	if cp.inGroup == nil {
		return said
	}
	for _, reason := range said.Reasons {
		if cp.inGroup.said.Add(int64(len(reason))) > GroupReasonBytes {
			said.Reasons = []string{strings.Clone(clip.Dotted(said.Reasons[0], shortReason))}
			break
		}
	}
	return said
}
