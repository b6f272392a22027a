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

// The library would repeat the key for each invalid value.
func TestInvalidValuesOfMatch(t *testing.T) {
	for _, field := range []string{"podSelector", "namespaceSelector"} {
		_, err := Parse([]byte(head + "spec: {match: {" + field + ": {matchExpressions: [{key: k, operator: In, values: [a, _b, _c]}]}}}"))
		if err == nil || !strings.HasSuffix(err.Error(), `want a valid label value, got "_b"`) {
			t.Errorf("%s: want only the first invalid value, got %v", field, err)
		}
	}
}
