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
	counted  int // open cycles whose domains these are
}

// afterPod pauses the last cycle of the group if its pod has a node, and else ends it.
func (s *stage) afterPod() {
	m, n := &s.group.kept, len(s.open)
	if n == 0 {
		return
	}
	c := s.open[n-1]
	if !c.assumed.Load() {
		m.inSet += 1 + int(c.Tried.Load())/nodesPerPlaced
		c.End()
		c.MoveOn() // the scheduler keeps its state
		s.open = s.open[:n-1]
		return
	}
	if c.Pause(); m.counted == n {
		return
	}
	m.counted = n
	if m.domains += c.Domains(); m.domains > MaxGroupDomains {
		c.MoveOn()
	}
}

// BeginSet is called before a group is tried on a set of nodes, and says why it isn't. It wouldn't do to reject each
// pod: any set fits a group that has its minimum already. The first set is always tried, for the sake of the group's parent.
func (x *Cycles) BeginSet(state fwk.PodGroupCycleState, group fwk.PodGroupInfo) *fwk.Status {
	s := x.lock()
	defer x.mu.Unlock()
	if !s.triesSets(state) {
		return nil
	}
	s.afterPod()
	s.group.kept.inSet = 0
	p := s.group.time.proposal
	if s.overdue(group.GetUnscheduledPods()[0]) && p.begun.Has(group.GetKey()) {
		return fwk.NewStatus(fwk.Unschedulable, p.by.Name+": "+slowPlacements)
	}
	p.begun.Insert(group.GetKey())
	return nil
}

// KeepSet is called after the last pod, if the set fits.
func (x *Cycles) KeepSet(state fwk.PodGroupCycleState) {
	s := x.lock()
	defer x.mu.Unlock()
	if s.triesSets(state) {
		s.afterPod()
		s.group.kept.rejected += s.group.kept.inSet
	}
}

// triesSets says whether a policy has proposed sets in a group's cycle.
func (s *stage) triesSets(state fwk.PodGroupCycleState) bool {
	return s.isAt(state) && s.group.time.proposal != nil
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
