// SPDX-License-Identifier: Apache-2.0

package policy

import (
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/labels"
)

// ParseSelector accepts what the library accepts, and never lets it report several invalid values.
func TestParseSelector(t *testing.T) {
	for _, text := range []string{
		"a", "!a,b=c", "a in ()", "a in (,)", "a in ( b ,\tc\r\n),d notin (e,),f", "a>1",
		"a in (", "a in (b c)", "a=-b", "a in (-b,-c)", "a in (b),c notin (d/e,f/g)", "a in (\vb,\vc)", "a in (-b,-c",
	} {
		_, want := labels.Parse(text)
		_, got := ParseSelector(text)
		if (got == nil) != (want == nil) || got != nil && strings.Count(got.Error(), "Invalid value") > 1 {
			t.Errorf("%q: want at most one of the errors %v, got %v", text, want, got)
		}
	}
}
