// SPDX-License-Identifier: Apache-2.0

package guest

import (
	"fmt"
	"testing"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/intern"
)

func TestStartSharesBudget(t *testing.T) {
	for burn, want := range map[uint64]int64{0: 1000, 600: 400, 1001: 0} {
		g := &fakeGuest{burn: burn}
		in, left := fake(t, g, Options{}), int64(-1)
		g.answer = func(*fakeGuest, []byte) uint32 {
			left = in.LeftFuel()
			return abi.Answered
		}
		if _ = in.Configure(nil); left != want {
			t.Errorf("after %d units: want %d for configure, got %d", burn, want, left)
		}
	}
}

// Each alloc has its own budget, and no clock is read between those for one call.
func TestStringsTakeFewAllocs(t *testing.T) {
	table := intern.New(intern.MaxBytes, intern.MaxCount)
	for i := range 2000 {
		if _, ok := table.IDBytesFor("", fmt.Appendf(nil, "%04000d", i)); !ok {
			t.Fatalf("string %d: want room", i)
		}
	}
	in := fake(t, &fakeGuest{}, Options{Strings: table})
	if err := in.syncStrings(abi.Filter); err != nil || in.Calls() > 16 {
		t.Errorf("want 8 MB in at most 16 calls, got %d and %v", in.Calls(), err)
	}
}
