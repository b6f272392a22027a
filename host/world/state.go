// SPDX-License-Identifier: Apache-2.0

package world

import (
	"container/heap"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/metrics"
)

// policyState is what policies keep in the host, by policy: it survives swaps and
// goes with the policy. It isn't kept over a restart, nor shared by replicas: a
// policy must be able to build it anew. It is safe for concurrent use.
type policyState struct {
	expired func(policy string) // without locks, after values went by themselves

	by sync.Map // a *keptState for each policy
}

// keptState is the state of one policy. It has its own lock: [measured] 25,600 values that expire together take 10 ms.
type keptState struct {
	mu      sync.Mutex
	dropped bool
	keys    map[string]*keptValue
	ends    expiries
	bytes   int
	owned   map[string]int // bytes, by the namespace for whose pods they are kept
	version uint64         // of all keys: counts changes
	full    bool           // the last value was refused: the log knows
	untold  bool           // a put has dropped values that expired
	told    time.Time      // of expired values, last
	timer   *time.Timer
	expire  func(now time.Time) // what the timer does
}

type keptValue struct {
	key     string
	owner   string
	record  []byte
	expires time.Time // zero: never
	place   int       // in ends, if it expires
}

// expiries are the values that expire, as a heap, the next one first: a policy may
// have 40,000, and put 256 in each call.
type expiries []*keptValue

func (e expiries) Len() int           { return len(e) }
func (e expiries) Less(i, j int) bool { return e[i].expires.Before(e[j].expires) }
func (e expiries) Swap(i, j int)      { e[i], e[j], e[i].place, e[j].place = e[j], e[i], j, i }
func (e *expiries) Push(v any) {
	v.(*keptValue).place = len(*e)
	*e = append(*e, v.(*keptValue))
}

func (e *expiries) Pop() any {
	last := len(*e) - 1
	v := (*e)[last]
	(*e)[last] = nil
	*e = (*e)[:last]
	return v
}

// of is nil for a policy that has kept nothing.
func (s *policyState) of(policy string) *keptState {
	k, _ := s.by.Load(policy)
	state, _ := k.(*keptState)
	return state
}

// get is the record that a key has at a time, nil if it has none.
func (s *policyState) get(policy, key string, now time.Time) []byte {
	if k := s.of(policy); k != nil {
		k.mu.Lock()
		defer k.mu.Unlock()
		if v, ok := k.keys[key]; ok && !v.gone(now) {
			return v.record
		}
	}
	return nil
}

func (v *keptValue) gone(now time.Time) bool { return !v.expires.IsZero() && !now.Before(v.expires) }

// Put gives a key a record, or with nil none, where all may have so many bytes. It
// says whether anything changed. The error is for the log, once until a value is taken again.
func (s *policyState) Put(policy, key string, record []byte, ttl time.Duration, now time.Time, most int) (changed bool, err error) {
	return s.putFor("", policy, key, record, ttl, now, most)
}

// putFor is put in a call about a pod of a namespace, which may have twice as much kept for
// it as it leaves free: who creates many pods can't use up what is there for all.
func (s *policyState) putFor(namespace, policy, key string, record []byte, ttl time.Duration, now time.Time, most int) (changed bool, err error) {
	k := s.of(policy)
	if k == nil {
		if record == nil {
			return false, nil
		}
		fresh := &keptState{keys: map[string]*keptValue{}}
		fresh.expire = func(now time.Time) { s.expire(policy, fresh, now) }
		first, _ := s.by.LoadOrStore(policy, fresh)
		k = first.(*keptState)
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.dropped { // meanwhile
		return false, nil
	}
	if k.sweep(now) && !k.untold {
		k.untold = true
		k.wind(now)
	}
	old, known := k.keys[key]
	if record == nil {
		if known {
			k.remove(key)
		}
		return known, nil
	}
	size := k.bytes + len(key) + len(record)
	if known {
		size -= len(key) + len(old.record)
	}
	if size > most {
		if k.full {
			return false, nil
		}
		k.full = true
		return false, fmt.Errorf("action state: want at most %d bytes in all, got %d: %q is not kept", most, size, key)
	}
	if namespace == allHints && known && size <= k.bytes { // or a full share would keep it outdated
		namespace = old.owner
	}
	own := k.owned[namespace] + len(key) + len(record)
	if known && old.owner == namespace {
		own -= len(key) + len(old.record)
	}
	if namespace != "" && own > max(2*(most-size), k.owned[namespace]) { // what it has stays writable
		if k.full {
			return false, nil
		}
		k.full = true
		return false, fmt.Errorf("action state: want no more kept for %s than twice what is free, got %d bytes: %q is not kept", ownerName(namespace), own, key)
	}
	if known {
		k.forget(old)
	}
	v := &keptValue{key: key, owner: namespace, record: record}
	k.keys[key], k.bytes, k.full = v, size, false
	if k.owned == nil {
		k.owned = map[string]int{}
	}
	k.owned[namespace] = own
	k.version++
	if ttl > 0 {
		v.expires = now.Add(ttl)
		if heap.Push(&k.ends, v); v.place == 0 {
			k.wind(now)
		}
	}
	return !known || string(old.record) != string(record), nil
}

func ownerName(owner string) string {
	if owner == allHints {
		return owner
	}
	return "namespace " + owner
}

func (k *keptState) remove(key string) {
	v := k.keys[key]
	k.bytes -= len(key) + len(v.record)
	delete(k.keys, key)
	k.forget(v)
	k.version++
}

// forget takes a value out of the accounts of its owner, and of what expires.
func (k *keptState) forget(v *keptValue) {
	if k.owned[v.owner] -= len(v.key) + len(v.record); k.owned[v.owner] <= 0 {
		delete(k.owned, v.owner)
	}
	if !v.expires.IsZero() {
		heap.Remove(&k.ends, v.place)
	}
}

// sweep drops what has expired, and says whether there was any.
func (k *keptState) sweep(now time.Time) bool {
	before := k.version
	for len(k.ends) > 0 && k.ends[0].gone(now) {
		k.remove(k.ends[0].key)
	}
	return k.version != before
}

// tellEvery is the least time between two reports of expired values. Each has the policy's pods tried
// again, which may put more such values.
const tellEvery = time.Second

// wind sets the timer to the next report.
func (k *keptState) wind(now time.Time) {
	if k.timer != nil {
		k.timer.Stop()
	}
	wait, wound := k.told.Add(tellEvery).Sub(now), time.Now()
	switch {
	case k.untold:
	case len(k.ends) > 0:
		wait = max(wait, k.ends[0].expires.Sub(now))
	default:
		return
	}
	k.timer = time.AfterFunc(wait, func() { k.expire(now.Add(time.Since(wound))) })
}

// expire drops what has expired by itself and tells of it.
func (s *policyState) expire(policy string, k *keptState, now time.Time) {
	k.mu.Lock()
	if k.dropped {
		k.mu.Unlock()
		return
	}
	gone := now.Sub(k.told) >= tellEvery && (k.sweep(now) || k.untold) // a timer may have been stopped too late
	if gone {
		k.untold, k.told = false, now
	}
	k.wind(now)
	k.mu.Unlock()
	if gone && s.expired != nil {
		s.expired(policy)
	}
}

// Drop forgets a policy that is gone.
func (s *policyState) Drop(policy string) {
	if gone, ok := s.by.LoadAndDelete(policy); ok {
		k := gone.(*keptState)
		k.mu.Lock()
		defer k.mu.Unlock()
		if k.dropped = true; k.timer != nil {
			k.timer.Stop()
		}
	}
}

// DropState forgets the values of a version's policy, unless the name may be another's.
func (w *World) DropState(c *Client) { c.whileNamed(func() { w.State.Drop(c.Name) }) }

func checkState(_ *Asking, v abi.Value) error {
	if ttl, _ := v.Get("ttl_ns"); ttl.Int() < 0 { // kept for ever it would be the opposite of what was meant
		return fmt.Errorf("ttl_ns: want 0 or more, got %d", ttl.Int())
	}
	return nil
}

// allHints owns the values that are stored in queueing_hint. They may be about anybody's event, which would else use up
// the shares of all namespaces that have pending pods.
const allHints = "all calls of queueing_hint"

// keepState keeps what an intent state asks for. What is kept while
// a pod is being decided on wakes no other pod: two that turn each other's state
// over would never rest. When a pod was bound, the others are tried again.
func keepState(a *Asking, v abi.Value) {
	key, _ := v.Get("key")
	if n := len(key.Text()); n == 0 || n > abi.MaxStateKeyBytes {
		a.Client.Log(a.Namespace, abi.LogError, fmt.Sprintf("action state: key: want 1 to %d bytes, got %d", abi.MaxStateKeyBytes, n))
		return
	}
	var record []byte
	if value, ok := v.Get("value"); ok && value.Kind() != abi.Null {
		w := abi.NewValueWriter()
		w.Value(abi.ValueRoot, value)
		record = slices.Clone(w.Bytes()) // without the rest of its buffer, which no limit counts
	}
	ttl, _ := v.Get("ttl_ns")
	owner := a.Namespace
	if a.Point == abi.QueueingHint {
		owner = allHints
	}
	var changed bool
	var err error
	now := a.World.Clock()
	a.Client.whileNamed(func() {
		changed, err = a.World.State.putFor(owner, a.Client.Name, key.Text(), record, time.Duration(ttl.Int()), now, int(a.Client.Policy.Limits.State))
	})
	if err != nil {
		a.Client.Over(metrics.LimitState)
		a.Client.Log(a.Namespace, abi.LogError, err.Error())
	}
	if changed && a.Point == abi.PostBind {
		a.World.scheduler.Changed(a.Client.Name, nil, nil)
	}
}

// readState is what an intent state kept.
func readState(r *Reading) readAnswer {
	record := r.World.State.get(r.Client.Name, r.whole(), r.now())
	if record == nil || r.Client.Orphaned() {
		return absent
	}
	return readAnswer{record: record}
}
