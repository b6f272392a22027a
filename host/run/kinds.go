// SPDX-License-Identifier: Apache-2.0

package run

import (
	"weak"

	"github.com/berth-scheduler/berth/host/intern"
	"github.com/berth-scheduler/berth/host/view"
	"github.com/berth-scheduler/berth/host/world"
)

// kinds find the rows of all policies for a pod that is encoded once, instead of once per policy.
// [measured: cycle_warm_us_5000, with ten policies]
//
// A kind is a record with all that any policy of the set reads of a pod. Pods of one kind therefore have
// one record for each of these policies, too. No guest sees it or its strings. If a tenant's pods use up
// the room, kinds begin anew, which costs others what it would cost without them.
type kinds struct {
	set     *ActiveSet
	strings *intern.Table
	encoder *view.Encoder
	buf     []byte
	known   map[string]kind
}

// kind has the rows that the last cycle of such a pod had, in the order of its policies. A nil one has none.
type kind []weak.Pointer[row]

const (
	maxKinds     = 512
	maxKindBytes = 4 << 10
	kindsMemory  = 4 << 20 // see newStrings
)

// of is the kind of a cycle's pod; nil where it would save nothing.
func (x *kinds) of(set *ActiveSet, c *world.Scene, policies []*CyclePolicy) kind {
	several := 0
	for _, cp := range policies {
		if cp.Version != nil && cp.byKind {
			several++
		}
	}
	if several < 2 || c.Simulated() || c.Heavy {
		return nil
	}
	if x.set != set || len(x.known) >= maxKinds || x.strings.Crowded() {
		x.begin(set)
	}
	var err error
	if x.buf, err = x.encoder.Pod(x.buf[:0], c.Pod); err != nil || len(x.buf) > maxKindBytes {
		return nil
	}
	k := x.known[string(x.buf)]
	if len(k) < len(policies) {
		k = make(kind, len(policies))
		x.known[string(x.buf)] = k
	}
	return k
}

func (x *kinds) begin(set *ActiveSet) {
	var reads []string
	for _, e := range set.Entries {
		if e.Version != nil && e.Version.byKind {
			reads = append(reads, e.Version.Desc.Reads...)
		}
	}
	x.set, x.strings, x.known = set, intern.ForMemory(kindsMemory), map[string]kind{}
	x.encoder = view.NewEncoder(x.strings, reads)
}

// row is that of the i-th policy last time. It may be gone, or another policy's by now.
func (k kind) row(i int) *row {
	if k == nil {
		return nil
	}
	return k[i].Value()
}

// note keeps the row of the i-th policy.
func (k kind) note(i int, cp *CyclePolicy) {
	if k != nil && cp.byKind && cp.known.row != nil {
		k[i] = cp.known.row.self
	}
}
