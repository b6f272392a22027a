// SPDX-License-Identifier: Apache-2.0

package berth

import (
	"strconv"
	"testing"
)

func TestWholeNumber(t *testing.T) {
	for _, sign := range []string{"", "+", "-", "--", " "} {
		for _, digits := range []string{
			"", "0", "7", "007", "1_0", "1e3", "0x1", "1.0", "/", ":", "9223372036854775807", "9223372036854775808", "9223372036854775809",
			"9223372036854775810", "18446744073709551617", "92233720368547758080", "000000000000000000000000001",
		} {
			want, err := strconv.ParseInt(sign+digits, 10, 64)
			if got, ok := wholeNumber(sign + digits); ok != (err == nil) || ok && got != want {
				t.Errorf("%q: want %d and %v, got %d and %t", sign+digits, want, err, got, ok)
			}
		}
	}
}

func TestDigitsOf(t *testing.T) {
	for _, n := range []int64{0, 9, 10, -1, -10, 1<<63 - 1, -1 << 63} {
		if got, want := digitsOf(n), strconv.FormatInt(n, 10); got != want {
			t.Errorf("want %s, got %s", want, got)
		}
	}
}
