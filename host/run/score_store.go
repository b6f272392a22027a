// SPDX-License-Identifier: Apache-2.0

package run

import (
	"slices"
	"sync"

	fwk "k8s.io/kube-scheduler/framework"

	"github.com/berth-scheduler/berth/host/answers"
	"github.com/berth-scheduler/berth/host/nodes"
)

// scoreStore keeps the score sets that a token may still name.
type scoreStore struct {
	mu     sync.RWMutex
	serial int64
	sets   map[int64]*scoreSet
	oldest int64
	index  *nodes.Index
	spare  []uint32 // room of the set that was dropped last
	// By slot the token of a node in the newest set that has it. As the index, it changes
	// only where the cycle is serial, and Score reads it without a lock.
	place []int64
}

// add gives a set its id, finds its nodes, and drops sets past their life. It returns what locate does.
func (s *scoreStore) add(set *scoreSet) (stale []answers.Stale) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.serial++
	set.id, set.store = s.serial, s
	if s.sets == nil {
		s.sets, s.oldest = map[int64]*scoreSet{}, set.id
	}
	s.sets[set.id] = set
	for set.made.Sub(s.sets[s.oldest].made) >= scoreSetLife {
		s.dropOldest()
	}
	n := len(set.nodes)
	set.room, s.spare = slices.Grow(s.spare[:0], (1+len(set.policies))*n), nil
	set.slots, set.lacks = set.room[:n], make([]bool, n)
	if slots := s.index.Slots(); len(s.place) < slots {
		s.place = make([]int64, slots+slots/8)
	}
	return set.locate(s.index, s.place)
}

// locate finds the slots of the set's nodes, and notes their tokens in place. Of the stale
// ones the joint doesn't know that all scores hold.
func (set *scoreSet) locate(index *nodes.Index, place []int64) (stale []answers.Stale) {
	slots, joint := set.slots[:len(set.nodes)], set.joint
	simulated := set.scene.Simulated()
	for i, ni := range set.nodes {
		slot, generation, ok := index.Find(ni)
		if slots[i] = slot; !ok || simulated {
			slots[i] = noSlot
			slot, ok = index.Slot(ni.Node().Name)
		}
		if ok {
			place[slot] = set.token(i)
		}
		if !joint.scored(slots[i], generation) {
			stale = append(stale, answers.Stale{Place: i, Generation: generation})
		}
	}
	return stale
}

// dropBefore drops the sets that are older than one of which all scores were used. That ends a batch.
func (s *scoreStore) dropBefore(set *scoreSet) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for s.oldest < set.id {
		s.dropOldest()
	}
}

// dropOldest leaves a set without nodes and answers, and its room to the next one. Its cycle may go on for long.
func (s *scoreStore) dropOldest() {
	old := s.sets[s.oldest]
	s.spare, old.room, old.slots, old.nodes = old.room, nil, nil, nil
	old.lacks, old.lacking, old.joint = nil, nil, nil
	for k := range old.policies {
		ps := &old.policies[k]
		ps.row, ps.chunk.worked, ps.raw = nil, nil, answers.Scores{}
	}
	delete(s.sets, s.oldest)
	s.oldest++
}

// pos finds a node's place in a set.
func (s *scoreStore) pos(set *scoreSet, ni fwk.NodeInfo) (int, bool) {
	slot, ok := s.index.SlotOf(ni)
	if !ok {
		if slot, ok = s.index.Slot(ni.Node().Name); !ok {
			return 0, false
		}
	}
	if int(slot) < len(s.place) {
		if token := s.place[slot]; token>>tokenBits == set.id {
			return placeIn(token), placeIn(token) < len(set.nodes)
		}
	}
	for i, n := range set.nodes { // a newer set has the node too
		if n == ni {
			return i, true
		}
	}
	return 0, false
}

// placeIn is a token's place in its set.
func placeIn(token int64) int { return int(token & (1<<tokenBits - 1)) }

// get finds the set and the place that a token names.
func (s *scoreStore) get(token int64) (*scoreSet, int, bool) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	set, ok := s.sets[token>>tokenBits]
	pos := placeIn(token)
	if !ok || pos >= len(set.nodes) {
		return nil, 0, false
	}
	return set, pos, true
}
