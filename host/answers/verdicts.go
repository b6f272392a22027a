// SPDX-License-Identifier: Apache-2.0

package answers

import (
	"strings"
	"sync"
	"sync/atomic"
	"unsafe"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/guest"
)

// OtherReasons stands for the reasons of a policy that gives too many.
const OtherReasons = "other reasons"

// maxBytes is how much the verdicts may take that have a number at a time. A policy has a handful. One that
// makes its reasons up fills the table.
const maxBytes = 256 << 10

// maxSeen is how many are known without a look at their texts, and verdictBytes what one takes
// in addition to its texts.
const (
	maxSeen      = 8
	verdictBytes = 128
)

// Verdicts numbers verdicts, so that a cell of a Table can hold one. Number 0 is Success.
// It only grows; any goroutine may use it. The zero value is ready.
type Verdicts struct {
	// Grew is told how many bytes more the table takes. It may be nil.
	Grew func(bytes int)

	list  atomic.Pointer[[]guest.Verdict] // from number 1
	bytes atomic.Int64

	mu   sync.Mutex // guards what follows
	ids  map[string]uint32
	seen map[reasonsKey]uint32 // without looking at the text: a guest's reasons are shared
}

type reasonsKey struct {
	code  abi.Code
	first *string
	count int
}

// At is the verdict of a number.
func (t *Verdicts) At(n uint32) guest.Verdict {
	if n == 0 {
		return guest.Verdict{}
	}
	return (*t.list.Load())[n-1]
}

// Crowded says whether it is time for a new table.
func (t *Verdicts) Crowded() bool { return t.bytes.Load() > maxBytes/2 }

// Number is a verdict's number. Where the table is full it is that of the code
// with the policy's other reasons, and false.
func (t *Verdicts) Number(v guest.Verdict, policy string) (uint32, bool) {
	if v.Code == abi.Success {
		return 0, true
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.ids == nil {
		t.ids, t.seen = map[string]uint32{}, map[reasonsKey]uint32{}
		t.list.Store(new([]guest.Verdict))
	}
	quick := reasonsKey{v.Code, unsafe.SliceData(v.Reasons), len(v.Reasons)}
	if n, ok := t.seen[quick]; ok {
		return n, true
	}
	n, ok := t.find(v)
	switch {
	case !ok && t.bytes.Load() >= maxBytes:
		v.Reasons = []string{policy + ": " + OtherReasons}
		if n, ok = t.find(v); !ok {
			n = t.add(v)
		}
		return n, false
	case !ok:
		n = t.add(v)
	}
	if len(t.seen) >= maxSeen {
		clear(t.seen)
	}
	t.seen[quick] = n
	return n, true
}

func (t *Verdicts) find(v guest.Verdict) (uint32, bool) {
	n, ok := t.ids[verdictKey(v)]
	return n, ok
}

func (t *Verdicts) add(v guest.Verdict) uint32 {
	list := append(*t.list.Load(), v)
	n := uint32(len(list))
	t.list.Store(&list)
	key := verdictKey(v)
	size := verdictBytes + 2*len(key)
	t.ids[key] = n
	if t.bytes.Add(int64(size)); t.Grew != nil {
		t.Grew(size)
	}
	return n
}

func verdictKey(v guest.Verdict) string {
	return v.Code.String() + "\x00" + strings.Join(v.Reasons, "\x00")
}
