// SPDX-License-Identifier: Apache-2.0

package run

import (
	"cmp"
	"slices"
	"sync"
	"sync/atomic"
	"weak"
)

// joint is what the policies said of nodes for one kind of pod, so that a node of which
// all is known takes one look-up, however many policies there are.
//
// It sums up what the rows of the policies' memos have, and belongs to exactly these rows.
// An update, another table of strings, an audit that ends a memo: each leads to another row
// or to none, and with it to another joint or to none. An answer holds for one generation of
// a node, as in a row. What isn't in a row is in no joint: faults, answers that hold for a
// cycle only, states that AddPod and RemovePod changed. Policies without a row, as those that
// aren't pure, stay apart, and are asked beside it.
//
// Any goroutine may use it. A nil one knows nothing.
type joint struct {
	parts []jointPart
	nodes []atomic.Int64 // by slot: the node's generation, and what is known of it
	cycle uint64         // that had it last
}

// jointPart is what a joint has of one policy of the cycle.
type jointPart struct {
	row  weak.Pointer[row] // of none if the policy is apart, or neither filters nor scores
	skip bool              // PreFilter said so
}

// What is known of a node.
const (
	askFrom   = 1<<12 - 1 // 1 + the first policy to ask in Filter
	allScored = 1 << 12   // each policy's row has a score
	knownBits = 13
)

// known is what is known of this generation of a node.
func (j *joint) known(slot uint32, generation int64) int64 {
	if j == nil || int(slot) >= len(j.nodes) {
		return 0
	}
	if n := j.nodes[slot].Load(); n>>knownBits == generation {
		return n & (1<<knownBits - 1)
	}
	return 0
}

// from is the first policy to ask about a node: those before it accept the node, or are apart.
func (j *joint) from(slot uint32, generation int64) (_ int, known bool) {
	n := int(j.known(slot, generation) & askFrom)
	return max(n, 1) - 1, n != 0
}

// accepts says whether all policies that aren't apart are known to accept a node.
func (j *joint) accepts(slot uint32, generation int64) bool {
	return j != nil && int(j.known(slot, generation)&askFrom) > len(j.parts)
}

// scored says whether the rows' scores are about this generation of a node.
func (j *joint) scored(slot uint32, generation int64) bool {
	return j.known(slot, generation)&allScored != 0
}

const (
	jointBytes = 2 << 20 // that joints may take
	maxJoints  = 256     // each cycle goes through them
	jointIdle  = 100     // cycles after which one may have to make room
)

// joints are those of one scheduler. With more kinds of pods than there is room for, some have
// one all the time. They are safe for concurrent use.
type joints struct {
	limit int // bytes

	mu   sync.Mutex
	list []*joint
}

// of finds the joint for a cycle after PreFilter, or makes it. It is nil if no policy has a row.
func (x *joints) of(c *Cycle) *joint {
	if len(c.Policies) >= askFrom {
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
	if rows == 0 {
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
	if most := min(max(1, x.limit/(9*slots+1)), maxJoints); len(x.list) >= most {
		oldest := slices.MinFunc(x.list, func(a, b *joint) int { return cmp.Compare(a.cycle, b.cycle) })
		if oldest.cycle+jointIdle > c.ID {
			return nil
		}
		x.list = slices.DeleteFunc(x.list, func(j *joint) bool { return j == oldest })
	}
	j := &joint{parts: parts, nodes: make([]atomic.Int64, slots+slots/8), cycle: c.ID}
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
		n, ok := cp.known.row.Verdict(slot, generation)
		if !ok {
			return
		}
		if n != 0 {
			break
		}
	}
	c.joint.nodes[slot].Store(generation<<knownBits | int64(from+1))
}

// join notes that the rows have all scores of a node, if they do.
func (set *scoreSet) join(pos int) {
	slot := set.slots[pos]
	if set.joint == nil || slot == noSlot {
		return
	}
	generation := set.nodes[pos].GetGeneration()
	for k := range set.policies {
		if _, ok := set.policies[k].row.Score(slot, generation); !ok {
			return
		}
	}
	set.joint.nodes[slot].Store(generation<<knownBits | set.joint.known(slot, generation) | allScored)
}
