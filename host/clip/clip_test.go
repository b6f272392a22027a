// SPDX-License-Identifier: Apache-2.0

package clip

import "testing"

func TestClip(t *testing.T) {
	for _, c := range []struct{ got, want string }{
		{Head("äö", 4), "äö"},
		{Head("äö", 3), "ä"},
		{Head("äö", 1), ""},
		{Dotted("äö", 4), "äö"},
		{Dotted("äö", 3), "ä..."},
		{Printable("a ä\x1b[2J\n\xff\u202e"), "a ä?[2J???"},
		{OneLine(" a\n\tb "), "a b"},
	} {
		if c.got != c.want {
			t.Errorf("want %q, got %q", c.want, c.got)
		}
	}
}

func TestJoin(t *testing.T) {
	texts := []string{"aaaaaaaaaa", "bb", "cccccccccccc"}
	for most, want := range map[int]string{
		28: "aaaaaaaaaa, bb, cccccccccccc",
		27: "aaaaaaaaaa, bb, cccccccc...",
		18: "aaa..., bb, ccc...",
		0:  "..., ..., ...",
	} {
		if got := Join(texts, ", ", most); got != want {
			t.Errorf("%d bytes: want %q, got %q", most, want, got)
		}
	}
}
