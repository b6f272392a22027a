// SPDX-License-Identifier: Apache-2.0

package run

import (
	"cmp"
	"slices"
	"sync"
	"sync/atomic"
	"weak"
)

// joint is what several policies said of nodes for one kind of pod, so that a node of which
// all is known takes one look-up, however many policies there are.
//
// It repeats what the rows of the policies' memos have, and belongs to exactly these rows.
// An update, another table of strings, an audit that ends a memo: each leads to another row
// or to none, and with it to another joint or to none. An answer holds for one generation of
// a node, as in a row. What isn't in a row is in no joint: faults, answers that hold for a
// cycle only, states that AddPod and RemovePod changed. Policies without a row, as those that
// aren't pure, stay apart, and are asked beside it.
//
// Any goroutine may use it. A nil one knows nothing.
type joint struct {
	parts []jointPart
	nodes []jointNode // by slot
	cycle uint64      // that had it last
}

// jointPart is what a joint has of one policy of the cycle.
type jointPart struct {
	row  weak.Pointer[row] // of none if the policy is apart, or neither filters nor scores
	skip bool              // PreFilter said so
}

// jointNode is what the policies said of a node.
type jointNode struct {
	filtered atomic.Int64 // the node's generation, and in fromBits the first policy to ask
	scored   atomic.Pointer[said]
}

const fromBits = 12

// said are the scores of the policies that give any, in their order. It is never changed.
type said struct {
	generation int64
	scores     []int64
}

// from is the first policy to ask about a node: those before it accept the node, or are apart.
func (j *joint) from(slot uint32, generation int64) (_ int, known bool) {
	if j == nil || int(slot) >= len(j.nodes) {
		return 0, false
	}
	if f := j.nodes[slot].filtered.Load(); f>>fromBits == generation {
		return int(f & (1<<fromBits - 1)), true
	}
	return 0, false
}

// scores is nil unless all of a node are known.
func (j *joint) scores(slot uint32, generation int64) *said {
	if j == nil || int(slot) >= len(j.nodes) {
		return nil
	}
	if s := j.nodes[slot].scored.Load(); s != nil && s.generation == generation {
		return s
	}
	return nil
}

const (
	jointBytes = 8 << 20 // that joints may take
	jointIdle  = 100     // cycles after which one may have to make room
)

// joints are those of one scheduler. With more kinds of pods than there is room for, some have
// one all the time. They are safe for concurrent use.
type joints struct {
	limit int // bytes

	mu   sync.Mutex
	list []*joint
}

// of finds the joint for a cycle after PreFilter, or makes it. It is nil if only one policy has
// a row, which does as well.
func (x *joints) of(c *Cycle) *joint {
	if len(c.Policies) < 2 || len(c.Policies) >= 1<<fromBits {
		return nil
	}
	parts, rows := make([]jointPart, len(c.Policies)), 0
	c.apart = len(c.Policies)
	for i, cp := range c.Policies {
		if cp.known.row != nil {
			parts[i] = jointPart{cp.known.row.self, cp.skip}
			rows++
		} else if cp.filters {
			c.apart = min(c.apart, i)
		}
	}
	if rows < 2 {
		return nil
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	slots := c.World.Index.Slots()
	for _, j := range x.list {
		if slots <= len(j.nodes) && slices.Equal(j.parts, parts) {
			j.cycle = c.ID
			return j
		}
	}
	const each = 16 + 32 // bytes of a node, beside its scores
	if most := max(1, x.limit/(slots*(each+8*rows)+1)); len(x.list) >= most {
		oldest := slices.MinFunc(x.list, func(a, b *joint) int { return cmp.Compare(a.cycle, b.cycle) })
		if oldest.cycle+jointIdle > c.ID {
			return nil
		}
		x.list = slices.DeleteFunc(x.list, func(j *joint) bool { return j == oldest })
	}
	j := &joint{parts: parts, nodes: make([]jointNode, slots+slots/8), cycle: c.ID}
	x.list = append(x.list, j)
	return j
}

// forget drops all of them: other policies decide now.
func (x *joints) forget() {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.list = nil
}

// join notes what the rows have of a node's verdicts, up to the first that rejects it.
func (c *Cycle) join(slot uint32, generation int64) {
	from := 0
	for ; from < len(c.Policies); from++ {
		cp := c.Policies[from]
		if cp.skip || !cp.filters || cp.known.row == nil {
			continue
		}
		n, ok := cp.known.row.Verdict(slot, generation, 0)
		if !ok {
			return
		}
		if n != 0 {
			break
		}
	}
	c.joint.nodes[slot].filtered.Store(generation<<fromBits | int64(from))
}

// recallJoint takes what the joint has, and returns the places of the nodes of which it hasn't
// all scores; nil without a joint.
func (set *scoreSet) recallJoint() (rest []int32) {
	if set.joint == nil {
		return nil
	}
	rest = []int32{}
	set.known, set.rest = make([]*said, len(set.nodes)), make([]int32, len(set.nodes))
	for i, slot := range set.slots {
		if slot != noSlot && !sampled(set.scene, slot) {
			if s := set.joint.scores(slot, set.nodes[i].GetGeneration()); s != nil {
				set.known[i] = s
				continue
			}
		}
		set.rest[i] = int32(len(rest))
		rest = append(rest, int32(i))
	}
	return rest
}

// joined is a node of which the joint had all scores; else nil.
func (set *scoreSet) joined(pos int) *said {
	if set.known == nil {
		return nil
	}
	return set.known[pos]
}

// join notes what the rows have of a node's scores.
func (set *scoreSet) join(pos int) {
	slot := set.slots[pos]
	if set.joint == nil || slot == noSlot {
		return
	}
	s := &said{generation: set.nodes[pos].GetGeneration(), scores: make([]int64, len(set.policies))}
	for k, ps := range set.policies {
		var ok bool
		if s.scores[k], ok = ps.known.row.Score(slot, s.generation, 0); !ok {
			return
		}
	}
	set.joint.nodes[slot].scored.Store(s)
}
