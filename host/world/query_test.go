// SPDX-License-Identifier: Apache-2.0

package world

import (
	"strings"
	"testing"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/fuel"
)

// Each list is checked, also if the library would stop at the first one.
func TestSelectorPaysForLists(t *testing.T) {
	r := readWorld(t, abi.Resource{Name: "v1/pods"})
	if spent, _ := r.spent(1<<40, abi.ReadObjects, "v1/pods\x00\x00"+strings.Repeat("(", 100)); spent < 100*fuel.Selector {
		t.Errorf("want at least %d units, got %d", 100*fuel.Selector, spent)
	}
}
