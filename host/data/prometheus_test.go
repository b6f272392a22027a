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
		fmt.Fprintf(&many, `{"metric":{"n":"%d"},"value":[0,"1"]},`, i)
	}
	for result, want := range map[string]string{
		`[{"metric":{"n":"` + strings.Repeat("a", maxSample) + `"}},0]`: "bytes per sample",
		`[{"metric":{"n":"a"},"histogram":[]},0]`:                       "want a time and a number",
		`[{"metric":{"n":"a"},"value":[0,"1"]},{"metric":{"n":"a"}},0]`: "want one sample for each value",
		"[" + many.String() + "0]":                                      "samples, got more",
		"[" + strings.Repeat("{},", maxValues) + "0]":                   "samples, got more", // also those that are ignored
		`{}`: "want a list",
	} {
		_, err := Prometheus{Label: "n"}.read([]byte(`{"status":"success","data":{"resultType":"vector","result":` + result + `}}`))
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("want an error with %q, got %v", want, err)
		}
	}
}

// A value that is no pair isn't taken apart.
func TestLongValue(t *testing.T) {
	body := []byte(`{"status":"success","data":{"resultType":"scalar","result":[` + strings.Repeat(`{"":0},`, 10_000) + `0]}}`)
	var err error
	if n := testing.AllocsPerRun(1, func() { _, err = Prometheus{}.read(body) }); err == nil || n > 100 {
		t.Errorf("want an error after a few allocations, got %v after %v", err, n)
	}
}
