// SPDX-License-Identifier: Apache-2.0

package weave

import (
	"strings"
	"testing"
)

func TestJoinedData(t *testing.T) {
	at := func(address int64, text string) string {
		return string(appendS64([]byte{0, opI32Const}, address)) + "\x0b" + str(text)
	}
	data := func(segments ...string) sections {
		return valid().without(secDataCount).with(secData, vec(segments...))
	}
	gap := strings.Repeat("\x00", maxGap)
	for name, test := range map[string]struct {
		module sections
		want   string // "" if the section stays
	}{
		"no gap":            {data(at(1, "a"), at(2, "b")), vec(at(1, "ab"))},
		"longest gap":       {data(at(1, "a"), at(2+maxGap, "b")), vec(at(1, "a"+gap+"b"))},
		"longer gap":        {data(at(1, "a"), at(3+maxGap, "b")), vec(at(1, "a"), at(3+maxGap, "b"))},
		"in an earlier gap": {data(at(1, "a"), at(5, "c"), at(3, "b")), vec(at(1, "a\x00b\x00c"))},
		"empty at the end":  {data(at(1<<16-1, "a"), at(1<<16+1, "")), vec(at(1<<16-1, "a\x00"))}, // still outside of the memory
		"overlapping":       {data(at(2, "b"), at(1, "aa")), ""},
		"negative address":  {data(at(-2, "a"), at(0, "b")), ""},
		"invalid address":   {data(at(0, "a"), at(1<<31, "b")), ""},
		"computed address":  {data(at(0, "a"), "\x00\x41\x01\x41\x01\x0b"+str("b")), ""},
		"passive":           {data(at(0, "a"), "\x01"+str("b")), ""},
		"named by code":     {data(at(0, "a"), at(1, "b")).with(secDataCount, "\x02"), ""},
		"none":              {data().without(secData), ""},
	} {
		wasm := test.module.wasm()
		m, err := parse(wasm, DefaultLimits())
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		if got := string(m.joinedData()); got != test.want || string(wasm) != string(test.module.wasm()) {
			t.Errorf("%s: want %q and the module unchanged, got %q", name, test.want, got)
		}
	}
}
