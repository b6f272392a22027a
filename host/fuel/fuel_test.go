// SPDX-License-Identifier: Apache-2.0

package fuel

import "testing"

func TestExponents(t *testing.T) {
	for text, powers := range map[string]int64{
		`[1.5, true, false]`:       0,
		`[5e-324, 1E+0020, 2e3]`:   324 + 20 + 3,
		`{"3e99\"e9\\": 1e2}`:      2,
		`1e9999999999999999999999`: 400,
		`["\`:                      0,
		`1e-`:                      0,
	} {
		if got := Exponents([]byte(text)); got != powers*Power {
			t.Errorf("%s: want %d units, got %d", text, powers*Power, got)
		}
	}
}
