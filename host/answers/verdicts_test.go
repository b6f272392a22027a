// SPDX-License-Identifier: Apache-2.0

package answers

import (
	"fmt"
	"testing"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/guest"
)

func TestVerdictWithFewerReasons(t *testing.T) {
	table, reasons := new(Verdicts), []string{"a", "b"}
	table.Number(guest.Verdict{Code: abi.Error, Reasons: reasons}, "p")
	if n, _ := table.Number(guest.Verdict{Code: abi.Error, Reasons: reasons[:1]}, "p"); len(table.At(n).Reasons) != 1 {
		t.Errorf("want one reason, got %q", table.At(n).Reasons)
	}
}

// A policy that makes its reasons up doesn't fill the table of verdicts.
func TestVerdictNumbers(t *testing.T) {
	const size, maxVerdicts = 1 << 10, maxBytes>>10 + 1 // with Success
	table := new(Verdicts)
	numbers := map[uint32]bool{}
	for i := range 3 * maxVerdicts {
		v := guest.Verdict{Code: abi.Unschedulable, Reasons: []string{fmt.Sprintf("%*d", (size-verdictBytes)/2-len("unschedulable "), i)}}
		n, ok := table.Number(v, "p")
		if ok != (i < maxVerdicts-1) {
			t.Fatalf("verdict %d: want a number while there is room, got %t", i, ok)
		}
		if got := table.At(n); got.Code != v.Code || ok && got.Reasons[0] != v.Reasons[0] || !ok && got.Reasons[0] != "p: other reasons" {
			t.Fatalf("verdict %d: got %v", i, got)
		}
		if again, _ := table.Number(v, "p"); again != n {
			t.Fatalf("verdict %d: want one number, got %d and %d", i, n, again)
		}
		numbers[n] = true
	}
	if len(numbers) != maxVerdicts || !table.Crowded() {
		t.Errorf("want %d numbers and a crowded table, got %d", maxVerdicts, len(numbers))
	}
	if n, ok := table.Number(guest.Verdict{}, ""); n != 0 || !ok {
		t.Errorf("want success to be 0, got %d", n)
	}
}
