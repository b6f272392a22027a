// SPDX-License-Identifier: Apache-2.0

package world

import (
	"sync"
	"time"

	v1 "k8s.io/api/core/v1"
	fwk "k8s.io/kube-scheduler/framework"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/view"
)

// Scene is what a scheduling cycle is about: a pod, or a pod group.
type Scene struct {
	World   *World
	ID      uint64
	Profile string
	Pod     *v1.Pod   // nil in the cycle of a group's own points
	Heavy   bool      // it takes long to show the pod
	Now     time.Time // at its begin
	Nodes   int       // in the snapshot

	// Group is the number of the pod group's cycle that it is a part of, 0 for a pod by itself.
	Group  uint64
	Absent *Absent // if the group is simulated in a search for victims
	Order  []int32 // places in World.Index of what PreFilter narrowed the nodes to, until Pause; nil is all
	Node   *Given  // at Reserve, if a policy is asked beside later cycles
	Slot   uint32  // of Node

	Info   fwk.PodGroupInfo // of a group's own points, as are pods
	Pods   []*v1.Pod
	Listed uint64 // fuel to read them, and the state of their group or the pod's

	Statuses  fwk.NodeToStatusReader // from PostFilter on: why nodes were rejected
	nominated Nominations

	countsMu sync.Mutex
	counts   map[abi.PodCount]view.PodCount // as they were when a policy first needed them
	left     bool                           // see MoveOn
}

// MoveOn drops what grows with the cluster: the scheduler goes on to other pods, and thousands may wait for approval.
func (s *Scene) MoveOn() {
	s.Pause()
	s.countsMu.Lock()
	defer s.countsMu.Unlock()
	s.counts, s.left = nil, true
}

// Pause drops what only saves time, while the scheduler is at other pods of the group.
func (s *Scene) Pause() {
	s.nominated.mu.Lock()
	defer s.nominated.mu.Unlock()
	s.nominated.by, s.Order = nil, nil
}

// Domains is how many entries the counts of pods have that are kept until MoveOn.
func (s *Scene) Domains() (n int) {
	s.countsMu.Lock()
	defer s.countsMu.Unlock()
	for _, c := range s.counts {
		n += len(c.Pods)
	}
	return n
}

// About is the cycle's pod, or one of its group, whose namespace all of them share.
func (s *Scene) About() *v1.Pod {
	if s.Pod == nil && len(s.Pods) > 0 {
		return s.Pods[0]
	}
	return s.Pod
}

// Subjects are the pods that the cycle decides about: its own, or those of its group.
func (s *Scene) Subjects() []*v1.Pod {
	if s.Pod == nil {
		return s.Pods
	}
	return []*v1.Pod{s.Pod}
}

// Simulated says that generations of nodes don't tell what changed: the scheduler tries a group's
// pods on them, and takes that back.
func (s *Scene) Simulated() bool { return s.Group != 0 }

// SlotOf finds a node's slot, and says whether what is known of the node's generation holds.
func (s *Scene) SlotOf(ni fwk.NodeInfo) (uint32, bool) {
	slot, ok := s.World.Index.SlotOf(ni)
	return slot, ok && !s.Simulated()
}
