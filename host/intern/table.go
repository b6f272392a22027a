// SPDX-License-Identifier: Apache-2.0

// Package intern holds the table by which host and guest agree on strings: a
// label costs its two numbers to copy and to compare.
package intern

import (
	"strings"
	"sync"
	"unicode/utf8"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/clip"
)

// Bounds of a policy's table.
const (
	MaxBytes = 32 << 20 // of text
	MaxCount = 1 << 20  // strings
)

// Table is an append-only table of interned strings: id 0 is "", others
// count from 1 and are never reused. It is safe for concurrent use.
//
// Its texts are UTF-8 and at most abi.MaxInternBytes long: invalid bytes become
// U+FFFD and what is longer is cut, so that no object can make it unusable.
//
// Strings that come with the objects of a tenant have an owner, its namespace. An
// owner may take twice as much as it leaves free of three quarters of the
// table. A dozen owners can still leave next to nothing, so a sixteenth is a reserve
// for pods that are decided about. The rest is the cluster's own.
type Table struct {
	maxBytes int
	maxCount int

	mu     sync.RWMutex
	ids    map[string]uint32
	texts  []string
	bytes  int
	shares shares
}

// shares are what the strings of owners take.
type shares struct {
	most    amount // of all together
	owners  map[string]amount
	owned   amount // of all owners together
	crowded bool   // an owner has used most of its share, or something didn't fit

	reserve amount            // what is left of it
	ration  amount            // of each owner
	drawn   map[string]amount // from it
}

// Rations is for how many owners the reserve is enough.
const Rations = 32

// amount is what strings take.
type amount struct{ bytes, count int }

// New makes a table that refuses new strings past maxBytes of text or
// maxCount entries, the empty string included.
func New(maxBytes, maxCount int) *Table {
	reserve := amount{maxBytes / 16, maxCount / 16}
	return &Table{maxBytes: maxBytes, maxCount: maxCount, ids: map[string]uint32{}, texts: []string{""}, shares: shares{
		most: amount{maxBytes / 4 * 3, maxCount / 4 * 3}, reserve: reserve, ration: amount{reserve.bytes / Rations, reserve.count / Rations},
	}}
}

// ForMemory makes a table for instances of so many bytes of memory: each has a copy of
// the texts, and 8 bytes for each string.
func ForMemory(memory int64) *Table {
	return New(int(min(memory/4, MaxBytes)), int(min(memory/64, MaxCount)))
}

// ID is the id of s, which is added if it is new. It is false when the table is
// full: the caller starts a new epoch, with a new table and new instances.
func (t *Table) ID(s string) (uint32, bool) { return t.IDOf("", s) }

// IDOf is ID of a string that came with an object of owner, "" for the cluster
// itself. It is false, too, when the owner's share is used up.
func (t *Table) IDOf(owner, s string) (uint32, bool) {
	if s == "" {
		return 0, true
	}
	t.mu.RLock()
	id, ok := t.ids[s]
	t.mu.RUnlock()
	if ok {
		return id, true
	}
	return t.add(owner, s, (*shares).take)
}

// FromReserve is for a string that IDOf has refused, of a pod that is decided about. Other
// objects can be shown without their strings.
func (t *Table) FromReserve(owner, s string) (uint32, bool) { return t.add(owner, s, (*shares).draw) }

// IDBytesFor is IDOf of a string in b, which is copied only if it is new. A guest wants it in a call for owner.
// Past the owner's share it is the cluster's: it may stem from anybody's object, and a refusal would end the call.
func (t *Table) IDBytesFor(owner string, b []byte) (uint32, bool) {
	if len(b) == 0 {
		return 0, true
	}
	t.mu.RLock()
	id, ok := t.ids[string(b)]
	t.mu.RUnlock()
	if ok {
		return id, true
	}
	if id, ok = t.add(owner, string(b), (*shares).take); ok || owner == "" {
		return id, ok
	}
	return t.add("", string(b), (*shares).take)
}

func (t *Table) add(owner, s string, take func(x *shares, owner string, n int) bool) (uint32, bool) {
	s = strings.Clone(internable(s)) // not the object that it is a part of
	t.mu.Lock()
	defer t.mu.Unlock()
	if id, ok := t.ids[s]; ok {
		return id, true
	}
	if len(t.texts) >= t.maxCount || t.bytes+len(s) > t.maxBytes || owner != "" && !take(&t.shares, owner, len(s)) {
		t.shares.crowded = true
		return 0, false
	}
	id := uint32(len(t.texts))
	t.ids[s] = id
	t.texts = append(t.texts, s)
	t.bytes += len(s)
	return id, true
}

// times is how much an owner may take, as a multiple of what it leaves free.
const times = 2

// take counts a string of an owner, unless its share is used up.
func (x *shares) take(owner string, n int) bool {
	of := x.owners[owner]
	free := amount{x.most.bytes - x.owned.bytes - n, x.most.count - x.owned.count - 1}
	of.bytes, of.count = of.bytes+n, of.count+1
	if of.bytes > times*free.bytes || of.count > times*free.count {
		return false
	}
	if x.owners == nil {
		x.owners = map[string]amount{}
	}
	x.owners[owner] = of
	x.owned.bytes, x.owned.count = x.owned.bytes+n, x.owned.count+1
	x.crowded = x.crowded || of.crowds(free)
	return true
}

// draw counts a string in the reserve, unless that or the owner's ration is used up.
func (x *shares) draw(owner string, n int) bool {
	of := x.drawn[owner]
	of.bytes, of.count = of.bytes+n, of.count+1
	if of.bytes > x.ration.bytes || of.count > x.ration.count || n > x.reserve.bytes || x.reserve.count == 0 {
		return false
	}
	if x.drawn == nil {
		x.drawn = map[string]amount{}
	}
	x.drawn[owner] = of
	x.reserve.bytes, x.reserve.count = x.reserve.bytes-n, x.reserve.count-1
	return true
}

// crowds says whether an owner that leaves so much free has used most of its share.
func (a amount) crowds(free amount) bool {
	return a.bytes > times*free.bytes/4*3 || a.count > times*free.count/4*3
}

// IDs are those of the strings that a table holds. Who has them got them from RLock.
type IDs map[string]uint32

// RLock and RUnlock stand around many look-ups, for the price of one lock.
// Between them the table's other methods must not be called.
func (t *Table) RLock() IDs {
	t.mu.RLock()
	return t.ids
}

// RUnlock ends what RLock began.
func (t *Table) RUnlock() { t.mu.RUnlock() }

// Of is the id of a string; false if the table doesn't hold it.
func (ids IDs) Of(s string) (uint32, bool) {
	if s == "" {
		return 0, true
	}
	id, ok := ids[s]
	return id, ok
}

// Len is the number of ids, that of the empty string included.
func (t *Table) Len() int {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return len(t.texts)
}

// MaxLen is the most that Len can be.
func (t *Table) MaxLen() int { return t.maxCount }

// Crowded says whether three quarters of the table, or most of an owner's share, are
// used: time for a new epoch while there is still room for what a call may add.
func (t *Table) Crowded() bool {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return t.shares.crowded || t.bytes > t.maxBytes/4*3 || len(t.texts) > t.maxCount/4*3
}

// CrowdedFor says whether an owner has used most of its share, or may have no room for the next
// string. The share of the cluster, "", is all that the owners have left.
func (t *Table) CrowdedFor(owner string) bool {
	t.mu.RLock()
	defer t.mu.RUnlock()
	x := &t.shares
	if owner == "" {
		return t.maxBytes-t.bytes < (t.maxBytes-x.owned.bytes)/4 || t.maxCount-len(t.texts) < (t.maxCount-x.owned.count)/4
	}
	of := x.owners[owner]
	of.bytes, of.count = of.bytes+abi.MaxInternBytes, of.count+1
	return of.crowds(amount{x.most.bytes - x.owned.bytes - abi.MaxInternBytes, x.most.count - x.owned.count - 1})
}

// Floods says whether an owner would have over one part in so many of the table, with so many more
// strings and bytes.
func (t *Table) Floods(owner string, parts, count, bytes int) bool {
	t.mu.RLock()
	defer t.mu.RUnlock()
	of := t.shares.owners[owner]
	return of.bytes+bytes > t.maxBytes/parts || of.count+count > t.maxCount/parts
}

// HasMost says whether no other owner has a larger part of the table.
func (t *Table) HasMost(owner string) bool {
	t.mu.RLock()
	defer t.mu.RUnlock()
	part := func(a amount) int { return max(a.bytes*t.maxCount, a.count*t.maxBytes) }
	own := part(t.shares.owners[owner])
	for _, other := range t.shares.owners {
		if part(other) > own {
			return false
		}
	}
	return true
}

// Text is the string of an id, "" for one that was never given out.
func (t *Table) Text(id uint32) string {
	t.mu.RLock()
	defer t.mu.RUnlock()
	if int64(id) >= int64(len(t.texts)) {
		return ""
	}
	return t.texts[id]
}

// Since is the texts of the ids from n on, in their order: what an instance
// that knows the first n has to be told. The caller must not change the slice.
func (t *Table) Since(n uint32) []string {
	t.mu.RLock()
	defer t.mu.RUnlock()
	if int64(n) >= int64(len(t.texts)) {
		return nil
	}
	return t.texts[n:len(t.texts):len(t.texts)]
}

// internable is s as the table holds it.
func internable(s string) string {
	return clip.Head(UTF8(s[:min(len(s), abi.MaxInternBytes+utf8.UTFMax)]), abi.MaxInternBytes)
}

// UTF8 is s with U+FFFD for what isn't UTF-8. The API server doesn't check
// every field of what clients send as protobuf.
func UTF8(s string) string {
	if utf8.ValidString(s) {
		return s
	}
	return strings.ToValidUTF8(s, string(utf8.RuneError))
}
