// SPDX-License-Identifier: Apache-2.0

package data

import (
	"fmt"
	"strings"
	"testing"
)

// Reading ends at the first sample that is wrong or too many. The one after it would be another error.
func TestSamplesOneByOne(t *testing.T) {
	var many strings.Builder
	for i := range maxValues {
		fmt.Fprintf(&many, `{"metric":{"n":"%d"}},`, i)
	}
	for result, want := range map[string]string{
		`[{"metric":{"n":"a"}},{"metric":{"n":"a"}},0]`: "want one sample for each value",
		"[" + many.String() + "0]":                      "samples, got more",
		"[" + strings.Repeat("{},", maxValues) + "0]":   "samples, got more", // also those that are ignored
		`{}`: "want a list",
	} {
		_, err := Prometheus{Label: "n"}.read([]byte(`{"status":"success","data":{"resultType":"vector","result":` + result + `}}`))
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("want an error with %q, got %v", want, err)
		}
	}
}
