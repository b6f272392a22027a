// SPDX-License-Identifier: Apache-2.0

package run

import (
	"container/list"
	"sync"
	"sync/atomic"
	"weak"

	basemetrics "k8s.io/component-base/metrics"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/answers"
	"github.com/berth-scheduler/berth/host/intern"
	"github.com/berth-scheduler/berth/host/metrics"
	"github.com/berth-scheduler/berth/host/world"
)

// memo is where a version's answers are kept: those of a cycle and, if the policy
// is pure, those of all pods that look alike to it, over cycles.
//
// What a pure policy answers follows from its module and its policy.yaml, which
// are the version's; from the pod's record, which is a row's key; and from the
// node's record, which has a version (a static verdict outlives some). It can't read anything else:
// a pure module may not import read, and its clock stands still. The records'
// strings are numbers of one table; with another one all rows are dropped.
//
// It is safe for concurrent use.
type memo struct {
	mu   sync.Mutex
	kept rowStore
}

// rowStore is what a memo keeps. Who has it got it from lock.
type rowStore struct {
	memo      *memo
	limit     int                     // bytes of rows; 0: none are kept
	held      basemetrics.GaugeMetric // bytes
	evictions basemetrics.CounterMetric
	off       string // why nothing is kept any more
	strings   *intern.Table
	rows      map[string]*row
	used      list.List         // of *row, the last used first
	bytes     int               // of rows
	owners    map[string]int    // the same by namespace
	verdicts  *answers.Verdicts // of cycles without a row
	group     uint64            // of the last cycle
}

func (m *memo) lock() *rowStore {
	m.mu.Lock()
	return &m.kept
}

// row is what is known about the pods of one record.
type row struct {
	answers.Table
	verdicts *answers.Verdicts // its own: a reason may quote the pod, and so a tenant makes up any number
	said     int               // bytes of them
	memo     *memo
	key      string
	strings  *intern.Table // of key
	owner    string        // the namespace whose pod came first
	place    *list.Element // nil: dropped
	self     weak.Pointer[row]
	bytes    int
	looked   atomic.Uint32   // nodes that its last cycle filtered
	chunks   [2]atomic.Int32 // byPoint the most nodes that a call has answered for
}

// rowBytes is what a row takes beside its key and its pages.
const rowBytes = 1024

// opened are the answers of a policy in one cycle.
type opened struct {
	verdicts *answers.Verdicts
	own      atomic.Pointer[answers.Table] // what holds for this cycle only; nil until there is any
	versions *answers.Versions
	slots    int
	row      *row // nil: nothing is kept over cycles
	looked   int  // of row, as the cycle began
}

// init says how much the memo may keep.
func (m *memo) init(policy string, limit int) {
	m.kept = rowStore{
		memo: m, limit: limit, rows: map[string]*row{}, owners: map[string]int{},
		held: metrics.MemoBytes.WithLabelValues(policy), evictions: metrics.MemoEvictions.WithLabelValues(policy),
	}
}

// open finds the answers for a cycle's pod. likely is nil, or what kinds have for it. Only to look for a row is
// the pod encoded.
func (m *memo) open(o *opened, c *world.Scene, x *views, likely *row, look bool) {
	slots := c.World.Index.Slots()
	k := m.lock()
	defer m.mu.Unlock()
	// The scheduler keeps the statuses of a group's pods until the group ends, so these share a table.
	if k.verdicts == nil || k.verdicts.Crowded() && (c.Group == 0 || c.Group != k.group) {
		k.verdicts = new(answers.Verdicts)
	}
	k.group = c.Group
	shown := x.lock()
	defer x.mu.Unlock()
	o.verdicts, o.versions, o.slots = k.verdicts, shown.versions, slots
	if look && shown.memoised && k.limit > 0 && k.off == "" && !c.Simulated() && !shown.lingers(c.Now) {
		if o.row = k.find(c, shown, slots, likely); o.row != nil {
			o.verdicts, o.looked = o.row.verdicts, int(o.row.looked.Load())
		}
	}
}

// find is the row of a cycle's pod, made if need be.
func (k *rowStore) find(c *world.Scene, shown *records, slots int, likely *row) *row {
	if shown.strings != k.strings {
		k.clear()
		k.strings = shown.strings
	}
	r := likely
	if r != nil && r.memo == k.memo && r.place != nil {
		shown.recallPod(c, r.key)
	} else if _, err := shown.podOf(c); err != nil {
		return nil // the first call will say so
	} else {
		r = k.rows[string(shown.pod)]
	}
	if r != nil && (!r.Room(slots) || r.verdicts.Crowded()) {
		k.drop(r)
		r = nil
	}
	if r != nil {
		k.used.MoveToFront(r.place)
		return r
	}
	r = &row{Table: *answers.New(shown.versions, slots+slots/8), verdicts: new(answers.Verdicts), memo: k.memo, key: string(shown.pod), strings: shown.strings, owner: c.Pod.Namespace}
	size := rowBytes + len(r.key) + r.Bytes()
	if !k.makeRoom(size, nil) {
		return nil
	}
	r.self = weak.Make(r)
	k.rows[r.key] = r
	r.place = k.used.PushFront(r)
	r.Take, r.verdicts.Grew = r.take, r.grew
	k.grow(r, size)
	return r
}

// take says whether the row may have so many bytes more, and counts them.
func (r *row) take(bytes int) bool {
	k := r.memo.lock()
	defer r.memo.mu.Unlock()
	if r.place == nil || !k.makeRoom(bytes, r) {
		return false
	}
	k.grow(r, bytes)
	return true
}

// grew counts more verdicts. A row that has no room for them is dropped.
func (r *row) grew(bytes int) {
	k := r.memo.lock()
	defer r.memo.mu.Unlock()
	switch {
	case r.place == nil:
	case r.said+bytes > k.limit/4 || !k.makeRoom(bytes, r):
		k.drop(r)
	default:
		r.said += bytes
		k.grow(r, bytes)
	}
}

// makeRoom drops the rows that weren't used for longest, but not one: of the namespaces
// that have more than others, if there are any, since a tenant may make pods without end
// of which none looks like another.
func (k *rowStore) makeRoom(size int, but *row) bool {
	for k.bytes+size > k.limit {
		last := k.used.Back()
		if last == nil || last.Value.(*row) == but {
			return false
		}
		most := k.limit / len(k.owners) / 4 * 5
		for e := last; e != nil; e = e.Prev() {
			if r := e.Value.(*row); r != but && k.owners[r.owner] > most {
				last = e
				break
			}
		}
		k.drop(last.Value.(*row))
		k.evictions.Inc()
	}
	return true
}

func (k *rowStore) grow(r *row, n int) {
	r.bytes += n
	k.bytes += n
	if k.owners[r.owner] += n; k.owners[r.owner] == 0 {
		delete(k.owners, r.owner)
	}
	k.held.Add(float64(n))
}

// drop forgets a row. A cycle that has it goes on with it.
func (k *rowStore) drop(r *row) {
	k.grow(r, -r.bytes)
	k.used.Remove(r.place)
	delete(k.rows, r.key)
	r.place = nil
}

// clear drops all rows.
func (k *rowStore) clear() {
	for e := k.used.Back(); e != nil; e = k.used.Back() {
		k.drop(e.Value.(*row))
	}
}

// turnOff drops all rows and keeps none from now on.
func (m *memo) turnOff(why string) {
	k := m.lock()
	defer m.mu.Unlock()
	k.clear()
	k.off = why
}

// whyOff is why nothing is kept any more; "" if it is.
func (m *memo) whyOff() string {
	k := m.lock()
	defer m.mu.Unlock()
	return k.off
}

// rest drops everything, which the next cycle begins anew.
func (m *memo) rest() {
	k := m.lock()
	defer m.mu.Unlock()
	k.clear()
	k.verdicts, k.strings = nil, nil
}

// close is rest for good.
func (m *memo) close() {
	m.rest()
	m.lock().limit = 0
	m.mu.Unlock()
}

// size is what the rows take, in bytes.
func (m *memo) size() uint64 {
	k := m.lock()
	defer m.mu.Unlock()
	return uint64(k.bytes)
}

// verdict finds a node's verdict without asking the guest.
func (o *opened) verdict(slot uint32, generation int64) (uint32, bool) {
	if o.row != nil {
		if n, ok := o.row.Verdict(slot, generation); ok {
			return n, true
		}
	}
	if own := o.own.Load(); own != nil {
		return own.Verdict(slot, generation)
	}
	return 0, false
}

// keepVerdict keeps what the guest said of a view: over cycles if it lasts and
// there is room, and else for the cycle.
func (o *opened) keepVerdict(slot uint32, view uint64, n uint32, lasts, static bool) {
	if lasts && o.row != nil && o.row.PutVerdict(slot, view, n, static) {
		return
	}
	if o.own.Load() == nil {
		o.own.CompareAndSwap(nil, answers.New(o.versions, o.slots))
	}
	o.own.Load().PutVerdict(slot, view, n, false)
}

// memoises says whether a version's answers may be kept over cycles.
func (v *Version) memoises() bool {
	return (v.Points[abi.Filter] || v.Points[abi.Score]) && v.unshared() == ""
}
