// SPDX-License-Identifier: Apache-2.0

package world

import (
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/labels"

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

// parseSelector accepts what the library accepts, and never lets it report several invalid values.
func TestParseSelector(t *testing.T) {
	for _, text := range []string{
		"a", "!a,b=c", "a in ()", "a in (,)", "a in ( b ,\tc\r\n),d notin (e,),f", "a>1",
		"a in (", "a in (b c)", "a=-b", "a in (-b,-c)", "a in (b),c notin (d/e,f/g)", "a in (\vb,\vc)", "a in (-b,-c",
	} {
		_, want := labels.Parse(text)
		_, got := parseSelector(text)
		if (got == nil) != (want == nil) || got != nil && strings.Count(got.Error(), "Invalid value") > 1 {
			t.Errorf("%q: want at most one of the errors %v, got %v", text, want, got)
		}
	}
}
