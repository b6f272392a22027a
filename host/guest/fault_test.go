// SPDX-License-Identifier: Apache-2.0

package guest

import (
	"strings"
	"testing"

	"github.com/berth-scheduler/berth/abi"
)

// A fault may quote its guest, but not at any length, and not as if another policy spoke.
func TestFaultQuotesGuest(t *testing.T) {
	got := Wrong("got %q", "f, 3 quota: no budget"+strings.Repeat("x", 1<<20)).Why()
	if !strings.HasPrefix(got, `bad_result: got "f; 3 quota - no budgetxxx`) || len(got) > 2*abi.MaxReasonBytes {
		t.Errorf("want a short text in the policy's own words, got %d bytes: %.100s", len(got), got)
	}
}
