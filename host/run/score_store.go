// SPDX-License-Identifier: Apache-2.0

package run

import (
	"sync"
	"sync/atomic"

	fwk "k8s.io/kube-scheduler/framework"

	"github.com/berth-scheduler/berth/host/nodes"
)

// scoreStore keeps the score sets that a token may still name.
type scoreStore struct {
	mu     sync.RWMutex
	serial int64
	sets   map[int64]*scoreSet
	oldest int64
	index  *nodes.Index
	// By slot the token of a node in the newest set that has it. PreScore may make
	// room; Score looks without a lock.
	place atomic.Pointer[[]atomic.Int64]
}

// add gives a set its id, finds its nodes' slots, and drops sets past their life.
func (s *scoreStore) add(set *scoreSet) {
	set.slots, set.lacks = make([]uint32, len(set.nodes)), make([]bool, len(set.nodes))
	s.mu.Lock()
	defer s.mu.Unlock()
	s.serial++
	set.id, set.store = s.serial, s
	if s.sets == nil {
		s.sets, s.oldest = map[int64]*scoreSet{}, set.id
	}
	for s.oldest < set.id {
		old, ok := s.sets[s.oldest]
		if ok && set.made.Sub(old.made) < scoreSetLife {
			break
		}
		delete(s.sets, s.oldest)
		s.oldest++
	}
	s.sets[set.id] = set
	place := s.place.Load()
	if n := s.index.Slots(); place == nil || len(*place) < n {
		grown := make([]atomic.Int64, n+n/8)
		place = &grown
		s.place.Store(place)
	}
	for i, ni := range set.nodes {
		slot, ok := set.scene.SlotOf(ni)
		if set.slots[i] = slot; !ok {
			set.slots[i] = noSlot
			if slot, ok = s.index.Slot(ni.Node().Name); !ok {
				continue
			}
		}
		(*place)[slot].Store(set.id<<tokenBits | int64(i))
	}
}

// pos finds a node's place in a set.
func (s *scoreStore) pos(set *scoreSet, ni fwk.NodeInfo) (int, bool) {
	slot, ok := s.index.SlotOf(ni)
	if !ok {
		if slot, ok = s.index.Slot(ni.Node().Name); !ok {
			return 0, false
		}
	}
	if place := s.place.Load(); place != nil && int(slot) < len(*place) {
		if token := (*place)[slot].Load(); token>>tokenBits == set.id {
			return placeIn(token), true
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
