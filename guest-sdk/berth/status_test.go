// SPDX-License-Identifier: Apache-2.0

package berth

import (
	"fmt"
	"slices"
	"testing"
)

// Whatever earlier calls left, the reasons of this one are found quickly, and all stay alive until it ends.
func TestStatusesOfOthers(t *testing.T) {
	for _, others := range []int{maxStatuses / 2, 2 * maxStatuses} {
		statuses, unkept = nil, nil
		var made []*Status
		for i := range others {
			made = append(made, Unschedulable(fmt.Sprint("team ", i)))
		}
		first := Unschedulable("a").And("b")
		if again := Unschedulable("a").And("b"); again != first || !slices.Contains(statuses[:frontStatuses], first) {
			t.Errorf("after %d others: want one status near the front, got it at %d", others, slices.Index(statuses, again))
		}
		for _, s := range made {
			if !slices.Contains(statuses, s) && !slices.Contains(unkept, s) {
				t.Errorf("want %q alive, got it dropped", s.reason)
			}
		}
	}
}
